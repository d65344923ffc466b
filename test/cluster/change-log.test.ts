/** The order of changes over two partitions. The test says up to which timestamp each can be closed. */
import assert from 'node:assert/strict';
import type { KeyChange } from '../../src/cluster/api.ts';
import { ChangeLog } from '../../src/cluster/changes/change-log.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

const GROUPS = [1, 2];

class World {
  readonly time = new VirtualTime();
  /** By group: how far it can be closed. */
  readonly closable = new Map(GROUPS.map((group) => [group, 0]));
  onFence = (): void => undefined;
  readonly log = new ChangeLog(
    {
      clock: this.time,
      timers: this.time,
      topology: { groups: GROUPS },
      calls: { close: (group) => Promise.resolve(this.closable.get(group) ?? 0) },
      subscriptions: {
        fence: () => {
          this.onFence();
          return Promise.resolve(true);
        },
      },
    },
    0,
  );

  async round(closable: readonly [number, number]): Promise<boolean> {
    GROUPS.forEach((group, i) => this.closable.set(group, closable[i] ?? 0));
    await this.time.pass(100);
    return this.log.round();
  }

  after(timestamp: number): readonly string[] {
    return [...this.log.after(timestamp)].map(
      (change) => `${change.timestamp} ${'key' in change ? change.key[0] : change.kind}`,
    );
  }
}

function set(timestamp: number, key: string): KeyChange {
  return { kind: 'set', database: 0, key, type: 1, timestamp };
}

describe('the log of changes', () => {
  it('puts changes in order up to what all partitions have closed, each once', async () => {
    const world = new World();
    const { log } = world;
    log.changed(1, [set(10, 'a'), set(30, 'c'), set(30, 'c')]);
    log.changed(2, [set(40, 'd'), set(20, 'b')]);
    assert.deepEqual(world.after(0), []);
    assert.ok(await world.round([50, 25]));
    assert.deepEqual([world.after(0), log.closed], [['10 a', '20 b'], 25]);
    assert.ok(await world.round([50, 50]));
    assert.deepEqual(world.after(10), ['20 b', '30 c', '40 d']);
  });

  it('keeps what is in order when a partition is lost, and takes what is reported again once', async () => {
    const world = new World();
    const { log } = world;
    log.changed(1, [set(10, 'a'), set(30, 'c')]);
    assert.ok(await world.round([20, 20]));
    log.lost(1);
    assert.equal(log.known(), 20);
    log.began(1, 20);
    log.changed(1, [set(10, 'a'), set(30, 'c')]);
    assert.ok(await world.round([40, 40]));
    assert.deepEqual([world.after(0), log.floor], [['10 a', '30 c'], 0]);
    // Another time the leader does not have them any more.
    log.lost(1);
    log.began(1, 60);
    assert.deepEqual([log.floor, world.after(60)], [60, []]);
  });

  it('keeps both swaps of a database within one transaction', async () => {
    const world = new World();
    world.log.changed(
      1,
      [1, 2].map((other) => ({ kind: 'swapped', database: 0, other, timestamp: 10 })),
    );
    assert.ok(await world.round([20, 20]));
    assert.deepEqual(world.after(0), ['10 swapped', '10 swapped']);
  });

  it('closes nothing in a round during which something was lost', async () => {
    const world = new World();
    world.log.changed(1, [set(10, 'a')]);
    world.onFence = () => {
      world.log.lost(2);
    };
    assert.equal(await world.round([20, 20]), false);
    assert.equal(world.log.closed, 0);
  });

  it('drops the oldest changes when it is full, and says so', async () => {
    const world = new World();
    const long = 'x'.repeat(1_000_000);
    for (let i = 1; i <= 40; i++) {
      world.log.changed(1, [set(i, long)]);
      if (i % 10 === 0) assert.ok(await world.round([i, i]));
    }
    const { floor } = world.log;
    assert.ok(floor > 0 && floor < 20, String(floor));
    assert.equal(world.after(floor).length, 40 - floor);
  });
});
