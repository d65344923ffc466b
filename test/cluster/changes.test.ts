/**
 * Reports of committed changes between two nodes. Links are doubles: a message arrives when the test delivers it. The
 * partitions are 1 and 2, and a test says who leads them.
 */
import assert from 'node:assert/strict';
import { ByteWriter } from '../../src/base/bytes.ts';
import type { ChangeListener } from '../../src/cluster/api.ts';
import { type SourceReplica, UNTAKEN_BYTES_MAX } from '../../src/cluster/changes/change-source.ts';
import { ClusterChanges } from '../../src/cluster/changes/changes.ts';
import { CommittedChanges, type KeyChange } from '../../src/partition/records/changes/committed-changes.ts';
import { emptyPartitionState } from '../../src/partition/records/partition-state.ts';
import { BLANK_CONF } from '../../src/raft/membership.ts';
import type { Entry } from '../../src/raft/types.ts';
import { TestLeader } from '../partition/leader.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';
import { LinkDouble } from './link-double.ts';
import { kindNamed } from './all-messages.ts';

const GROUPS = [1, 2];
const NODES = [1, 2];

class Listener implements ChangeListener {
  readonly heard: string[] = [];

  changed(partition: number, changes: readonly KeyChange[]): void {
    for (const change of changes)
      this.heard.push(`${partition} ${'key' in change ? change.key.slice(0, 9) : change.kind}`);
  }

  lost(partition: number): void {
    this.heard.push(`${partition} lost`);
  }

  began(partition: number): void {
    this.heard.push(`${partition} began`);
  }

  taken(): readonly string[] {
    return this.heard.splice(0);
  }
}

type Writable<T> = { -readonly [K in keyof T]: T[K] };

interface Node {
  readonly link: LinkDouble;
  readonly changes: ClusterChanges;
  readonly replicas: ReadonlyMap<number, Writable<SourceReplica>>;
  readonly routes: ReadonlyMap<number, { leader: number; term: number }>;
}

class World {
  readonly time = new VirtualTime();
  readonly nodes: ReadonlyMap<number, Node>;

  constructor() {
    this.nodes = new Map(NODES.map((id) => [id, this.#node(id)]));
    for (const group of GROUPS) this.lead(group, group, 1);
  }

  #node(id: number): Node {
    const link = new LinkDouble();
    const nextChanges = (): CommittedChanges => new CommittedChanges(emptyPartitionState(BLANK_CONF));
    const replicas = new Map(
      GROUPS.map((group): [number, Writable<SourceReplica>] => [
        group,
        {
          group,
          term: 0,
          isServing: false,
          commitIndex: 0,
          data: { historyFloor: 0 },
          leadership: { leaderState: null },
          commits: { handedIndex: 0, onCommit: null, nextChanges, missedChanges: () => null },
        },
      ]),
    );
    const routes = new Map(GROUPS.map((group) => [group, { leader: 0, term: 0 }]));
    const changes = new ClusterChanges({
      node: id,
      groups: GROUPS,
      timers: this.time,
      messenger: link.messenger,
      routes: { route: (group) => routes.get(group) ?? assert.fail() },
      replicas: { get: (group) => replicas.get(group) },
    });
    return { link, changes, replicas, routes };
  }

  node(id: number): Node {
    return this.nodes.get(id) ?? assert.fail();
  }

  replica(id: number, group: number): Writable<SourceReplica> {
    return this.node(id).replicas.get(group) ?? assert.fail();
  }

  /** A node begins to lead a group; the other one hears it if they are connected. An earlier leader notices nothing. */
  lead(id: number, group: number, term: number): void {
    Object.assign(this.replica(id, group), { term, isServing: true });
    for (const node of [this.node(id), ...this.nodes.values()]) {
      if (node.link.down.size > 0 && node !== this.node(id)) continue;
      Object.assign(node.routes.get(group) ?? assert.fail(), { leader: id, term });
      node.changes.subscriptions.leaderServes(group);
    }
  }

  cease(id: number, group: number): void {
    this.replica(id, group).isServing = false;
    this.node(id).changes.ceasedHere(group);
  }

  commit(id: number, group: number, data: Uint8Array): void {
    const replica = this.replica(id, group);
    replica.commits.handedIndex++;
    replica.commitIndex = Math.max(replica.commitIndex, replica.commits.handedIndex);
    replica.commits.onCommit?.({ type: 0, data, index: replica.commits.handedIndex } as Entry, null);
  }

  deliver(): void {
    for (let isMore = true; isMore;) {
      isMore = false;
      for (const [from, { link }] of this.nodes) {
        for (const { to, kind, payload } of link.taken()) {
          isMore = true;
          this.node(to).link.messenger.received(from, kind, payload);
        }
      }
    }
  }

  cut(): void {
    for (const [id, { link }] of this.nodes) {
      link.down.add(3 - id);
      link.taken();
      link.messenger.linkDown(3 - id);
    }
  }

  mend(): void {
    for (const { link } of this.nodes.values()) link.down.clear();
  }
}

/** Pieces of one change each; null: the leader does not have it any more. */
function missedOf(keys: readonly (string | null)[]): ReturnType<SourceReplica['commits']['missedChanges']> {
  const left = [...keys];
  return {
    next: () => {
      const key = left.shift() ?? null;
      return key === null ? null : [{ kind: 'deleted', database: 0, key, timestamp: 9 }];
    },
    get isAtEnd() {
      return left.length === 0;
    },
  };
}

/** An entry that sets a key. */
async function setting(key: string): Promise<Uint8Array> {
  const leader = await TestLeader.create();
  leader.submit('r', ['SET', key, 'v']);
  await leader.settle();
  return leader.entries[0] ?? assert.fail();
}

describe('committed changes', () => {
  let a: Uint8Array;
  let b: Uint8Array;
  before(async () => {
    [a, b] = await Promise.all([setting('a'), setting('b')]);
  });

  it('reach the nodes that listen, in order, and nobody reads them while none does', () => {
    const world = new World();
    const isRead = (): boolean =>
      NODES.some((id) => GROUPS.some((group) => world.replica(id, group).commits.onCommit !== null));
    assert.ok(!isRead());
    const listener = new Listener();
    const detach = world.node(1).changes.subscriptions.attach(listener);
    world.deliver();
    assert.deepEqual(listener.taken(), ['1 began', '2 began']);
    assert.ok(GROUPS.every((group) => world.node(1).changes.subscriptions.isComplete(group)));
    for (const data of [a, b]) for (const group of GROUPS) world.commit(group, group, data);
    world.deliver();
    assert.deepEqual(listener.taken(), ['1 a', '1 b', '2 a', '2 b']);
    detach();
    world.deliver();
    assert.ok(!isRead());
  });

  it('reach every listener of a node, from its own beginning', () => {
    const world = new World();
    const [first, second] = [new Listener(), new Listener()];
    world.node(1).changes.subscriptions.attach(first);
    world.deliver();
    world.commit(2, 2, a);
    world.deliver();
    first.taken();
    const detach = world.node(1).changes.subscriptions.attach(second);
    assert.deepEqual(second.taken(), ['1 began', '2 began']);
    world.commit(2, 2, b);
    world.deliver();
    assert.deepEqual([first.taken(), second.taken()], [['2 b'], ['2 b']]);
    detach();
    world.commit(2, 2, a);
    world.deliver();
    assert.deepEqual([first.taken(), second.taken()], [['2 a'], []]);
  });

  it('are lost with the leader, and begin again with the next one, although the earlier one still reports', () => {
    const world = new World();
    const listener = new Listener();
    world.node(1).changes.subscriptions.attach(listener);
    world.deliver();
    listener.taken();
    world.lead(1, 2, 2);
    assert.deepEqual(listener.taken(), ['2 lost', '2 began']);
    world.commit(2, 2, a);
    world.commit(1, 2, b);
    world.deliver();
    assert.deepEqual(listener.taken(), ['2 b']);
  });

  it('are lost when a leader ceases, and begin again if it goes on without being announced', async () => {
    const world = new World();
    const listener = new Listener();
    world.node(1).changes.subscriptions.attach(listener);
    world.deliver();
    listener.taken();
    for (const group of GROUPS) world.cease(group, group);
    world.deliver();
    assert.deepEqual(listener.taken(), ['1 lost', '2 lost']);
    await world.time.pass(500);
    world.deliver();
    assert.deepEqual(listener.taken(), []);
    for (const group of GROUPS) world.replica(group, group).isServing = true;
    await world.time.pass(500);
    world.deliver();
    assert.deepEqual(listener.taken(), ['1 began', '2 began']);
  });

  it('are lost with the link', () => {
    const world = new World();
    const listener = new Listener();
    world.node(1).changes.subscriptions.attach(listener);
    world.deliver();
    listener.taken();
    world.cut();
    assert.deepEqual(listener.taken(), ['2 lost']);
    assert.equal(world.replica(2, 2).commits.onCommit, null);
    world.mend();
    world.node(1).changes.subscriptions.leaderServes(2);
    world.deliver();
    assert.deepEqual(listener.taken(), ['2 began']);
  });

  it('are lost when the node takes them too slowly, and begin again once it has', async () => {
    const world = new World();
    const listener = new Listener();
    world.node(1).changes.subscriptions.attach(listener);
    world.deliver();
    listener.taken();
    const long = await setting('x'.repeat(1_000_000));
    const count = Math.floor(UNTAKEN_BYTES_MAX / 1_000_000);
    for (let i = 0; i <= count; i++) world.commit(2, 2, long);
    assert.equal(world.replica(2, 2).commits.onCommit, null);
    world.deliver();
    const expected = [...Array.from({ length: count }, () => '2 xxxxxxxxx'), '2 lost'];
    assert.deepEqual(listener.taken(), expected);
    await world.time.pass(100);
    world.deliver();
    for (let i = 0; i < count + 2; i++) {
      world.commit(2, 2, long);
      world.deliver();
    }
    assert.deepEqual(listener.taken(), ['2 began', ...Array.from({ length: count + 2 }, () => '2 xxxxxxxxx')]);
  });

  it('that were missed come again if the leader still has them', () => {
    const world = new World();
    const listener = new Listener();
    world.replica(2, 2).commits.missedChanges = (after) => (after === 7 ? missedOf(['missed']) : null);
    world.node(1).changes.subscriptions.attach(Object.assign(listener, { known: () => 7 }));
    world.deliver();
    assert.deepEqual(listener.taken(), ['1 began', '2 began', '2 missed']);
  });

  it('that were missed come in pieces, so that a leader is not held up, and a fence behind all of them', async () => {
    for (const last of ['c', null]) {
      const world = new World();
      const { subscriptions } = world.node(1).changes;
      const listener = new Listener();
      world.replica(2, 2).commits.missedChanges = () => missedOf(['a', 'b', last]);
      subscriptions.attach(Object.assign(listener, { known: () => 7 }));
      world.deliver();
      assert.deepEqual(listener.taken(), ['1 began', '2 began', '2 a']);
      const passed = subscriptions.fence(2).then((hasPassed) => listener.heard.push(String(hasPassed)));
      world.commit(2, 2, a);
      world.deliver();
      assert.deepEqual(listener.taken(), ['2 a']);
      await world.time.pass(10);
      world.deliver();
      await passed;
      // What the leader does not have any more must be searched for.
      assert.deepEqual(listener.taken(), ['2 b', last === null ? '2 began' : '2 c', 'true']);
    }
  });

  it('have all arrived when a fence has, also those that a leader has not read yet', async () => {
    const world = new World();
    const { subscriptions } = world.node(1).changes;
    assert.equal(await subscriptions.fence(2), false);
    const listener = new Listener();
    subscriptions.attach(listener);
    world.deliver();
    for (const group of GROUPS) {
      world.replica(group, group).commitIndex = 2;
      listener.taken();
      const passed = subscriptions.fence(group).then((hasPassed) => listener.heard.push(String(hasPassed)));
      world.deliver();
      for (const data of [a, b, a]) world.commit(group, group, data);
      await Promise.resolve();
      world.deliver();
      await passed;
      assert.deepEqual([...listener.taken()].sort(), [`${group} a`, `${group} a`, `${group} b`, 'true']);
    }
    world.replica(2, 2).commitIndex = 9;
    const lost = subscriptions.fence(2);
    world.cut();
    assert.equal(await lost, false);
  });

  it('that cannot be read end the link', () => {
    const writer = new ByteWriter();
    writer.u32(1);
    writer.u64(1);
    writer.u8(9);
    const payload = Buffer.from(writer.finishCopy());
    const { messenger } = new World().node(1).link;
    assert.throws(() => messenger.received(2, kindNamed('changes'), payload), { code: 'CHANGES_MALFORMED' });
    assert.throws(() => messenger.received(2, kindNamed('changesTaken'), Buffer.of(1)), { code: 'BYTES_MALFORMED' });
  });
});
