/** What watchers cost the partitions: each round asks all of them, and lets idle ones write. */
import assert from 'node:assert/strict';
import type { ChangeListener, FeedPage, KeyChange } from '../../src/cluster/api.ts';
import { ClusterChangeFeed } from '../../src/cluster/changes/change-feed.ts';
import { ChangeValues } from '../../src/cluster/changes/change-values.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

const GROUPS = [1, 2];
const WATCHERS = 5;

/** Partitions that close everything up to their last change, and count how often they are asked. */
class World {
  readonly time = new VirtualTime();
  #listener: ChangeListener | null = null;
  #last = 1;
  closes = 0;
  closeMs = 0;
  searches = 0;
  /** A prepared transaction keeps the partitions from being closed any further. */
  preparedFloor = Infinity;
  readonly feed = new ClusterChangeFeed({
    clock: this.time,
    timers: this.time,
    topology: { groups: GROUPS, groupOf: () => 1, groupOfSlot: () => 1 },
    subscriptions: {
      attach: (listener) => {
        this.#listener = listener;
        for (const group of GROUPS) listener.began(group, this.#last);
        return () => undefined;
      },
      fence: () => Promise.resolve(true),
    },
    calls: {
      latestTimestamp: () => Promise.resolve(this.#last),
      close: async () => {
        this.closes++;
        if (this.closeMs > 0) await new Promise<void>((resolve) => void this.time.after(this.closeMs, resolve));
        return Math.min(this.#last, this.preparedFloor);
      },
      revisions: () => Promise.resolve([]),
      changes: (group, { after, upTo }) => {
        this.searches++;
        const changes = [];
        for (let timestamp = after + 1; group === 1 && timestamp <= upTo; timestamp++)
          changes.push({ key: 'a', timestamp, type: 1 });
        return Promise.resolve({ changes, flushes: [], next: new Uint8Array(0) });
      },
    },
  });

  change(key: string): void {
    const change: KeyChange = { kind: 'set', database: 0, key, type: 1, timestamp: ++this.#last };
    this.#listener?.changed(1, [change]);
  }

  ask(after: number | null, text: string, { countMax = 100, waitMs = 0 } = {}): Promise<FeedPage> {
    return this.feed.read({ database: 0, filter: { isPrefix: true, text }, after, countMax, waitMs });
  }

  /** Lets time pass until it is answered. */
  async read(...asked: Parameters<World['ask']>): Promise<FeedPage> {
    let page: FeedPage | null = null;
    const answered = this.ask(...asked).then((answer) => (page = answer));
    await this.time.until(() => page !== null);
    return answered;
  }
}

describe('a watcher', () => {
  it('asks the partitions once and waits, whatever happens to other keys', async () => {
    const world = new World();
    const { upTo } = await world.read(null, 'a');
    world.closes = 0;
    const waiting = Array.from({ length: WATCHERS }, () => world.ask(upTo, 'a', { waitMs: 1_000 }));
    for (let i = 0; i < 90; i++) {
      world.change('b');
      await world.time.pass(10);
    }
    // Those that begin during a round share the next.
    assert.ok(world.closes <= 2 * GROUPS.length, String(world.closes));
    world.change('a');
    await world.time.pass(100);
    for (const page of await Promise.all(waiting)) assert.equal(page.changes.length, 1);
    assert.ok(world.closes <= 4 * GROUPS.length, String(world.closes));
  });

  it('gets a change after one round, however slow rounds are', async () => {
    const world = new World();
    let after = (await world.read(null, 'a')).upTo;
    world.closes = 0;
    world.closeMs = 200;
    const startMs = world.time.monotonicMs();
    for (let i = 0; i < 10; i++) {
      world.time.after(1, () => world.change('a'));
      after = (await world.read(after, 'a', { waitMs: 1_000 })).upTo;
    }
    assert.equal(world.closes, 10 * GROUPS.length);
    assert.ok(world.time.monotonicMs() - startMs < 11 * world.closeMs);
  });

  it('gets no revision beyond a prepared transaction, although another watcher began there', async () => {
    const world = new World();
    for (let i = 0; i < 9; i++) world.change('a');
    world.preparedFloor = 5;
    assert.equal((await world.read(10, 'a')).upTo, 10);
    assert.equal((await world.read(1, 'a')).upTo, 5);
  });

  it('goes on as soon as a prepared transaction has ended, although that changes other keys', async () => {
    const world = new World();
    for (let i = 0; i < 9; i++) world.change('a');
    world.preparedFloor = 5;
    await world.read(10, 'a');
    world.time.after(100, () => (world.preparedFloor = Infinity));
    const startMs = world.time.monotonicMs();
    assert.equal((await world.read(5, 'a', { waitMs: 1_000 })).upTo, 10);
    assert.ok(world.time.monotonicMs() - startMs < 300);
  });

  it('gets changes in small pages without asking the partitions for each', async () => {
    const world = new World();
    const first = await world.read(null, 'a');
    for (let i = 0; i < 100; i++) world.change('a');
    // Both from memory and from the history.
    for (const from of [first.upTo, first.upTo - 1]) {
      world.closes = 0;
      let after = from;
      for (let i = 0; i < 100; i++) after = (await world.read(after, 'a', { countMax: 1 })).upTo;
      assert.equal(after, from + 100);
      assert.ok(world.closes <= 2 * GROUPS.length, String(world.closes));
    }
    assert.ok(world.searches <= GROUPS.length, String(world.searches));
  });
});

describe('the values of a page', () => {
  it('end with the transaction that passes the limit, wherever the answers of the partitions end', async () => {
    const value = 'x'.repeat(2 * 1024 * 1024);
    const values = new ChangeValues({
      topology: { groups: [1], groupOf: () => 1 },
      calls: { revisions: async (_group, { names }) => names.slice(0, 2).map(() => value) },
    });
    // One key, and then two keys in each transaction.
    const timestamps = Array.from({ length: 101 }, (_, i) => 1 + Math.ceil(i / 2));
    const changes = timestamps.map((timestamp, i) => ({ kind: 'set', database: 0, key: `k${i}`, type: 1, timestamp }));
    assert.equal((await values.of(changes)).length, 11);
  });
});
