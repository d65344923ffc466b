/**
 * Reads of several partitions: node 1 sends them, and leads partition 1; node 2 leads 2 and 3; 4 has no known leader.
 * Leaders and links are real, the network is in memory. The test answers reads that the router sends as requests of
 * their own.
 */
import { strict as assert } from 'node:assert';
import type { GroupId, NodeId } from '../../src/base/ids.ts';
import { encode } from '../../src/base/schema.ts';
import type { Messenger } from '../../src/cluster/messenger.ts';
import { ForwardedReads, type ForwardedReadsHost } from '../../src/cluster/requests/forwarded-reads.ts';
import { GroupReads, type GroupReadsHost } from '../../src/cluster/requests/group-reads.ts';
import { Route } from '../../src/cluster/route.ts';
import type { DataCommand } from '../../src/commands/framework/spec.ts';
import { dataCommands } from '../../src/commands/index.ts';
import type { Job } from '../../src/partition/evaluate/job.ts';
import { participantSpecs } from '../../src/partition/evaluate/steps/participant.ts';
import { readSpec } from '../../src/partition/evaluate/steps/participant-reads.ts';
import { FETCHED, KEY_NAMES } from '../../src/partition/records/transaction-messages.ts';
import type { Replica } from '../../src/partition/replica/replica.ts';
import type { Reply } from '../../src/resp/reply.ts';
import type { Transport } from '../../src/transport/transport.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';
import { TestLeader } from '../partition/leader.ts';
import { A, fetchedOf, put, valuesOf, World } from '../partition/transaction-world.ts';
import { TwoNodes } from './two-nodes.ts';
import { encodeAs, kindNamed } from './all-messages.ts';

const TERM = 1;
const TIMEOUT_MS = 5_000;
const LEADERS: ReadonlyMap<GroupId, NodeId> = new Map([
  [1, 1],
  [2, 2],
  [3, 2],
  [4, 0],
]);

const specs = new Map<string, DataCommand>([...dataCommands, ...participantSpecs].map((spec) => [spec.name, spec]));

/** The state of a partition's replica as its node reports it, and the calls that it received. */
interface TestReplica {
  isServing: boolean;
  term: number;
  readonly submit: (job: Job) => void;
  readonly answerAtOnce: Replica['requests']['answerAtOnce'];
  readonly isQuorumWith: Replica['core']['isQuorumWith'];
  readonly cancel: (job: Job) => void;
}

/** The double stands for the replica and for its parts. */
const asReplica = (replica?: TestReplica): Replica =>
  (replica && Object.assign(replica, { requests: replica, core: replica })) as unknown as Replica;

/** A read that was sent as a request of its own. */
interface Alone {
  readonly group: GroupId;
  readonly deadlineMs: number;
  readonly complete: (reply: Reply) => void;
}

interface Asked {
  /** `partition: value`, in the order in which they were taken. */
  readonly answers: string[];
  isDone: boolean;
}

class Bench {
  readonly time = new VirtualTime();
  readonly nodes = new TwoNodes(this.time);
  readonly leaders: ReadonlyMap<GroupId, TestLeader>;
  readonly replicas = new Map<GroupId, TestReplica>();
  readonly routes = new Map<GroupId, Route>();
  readonly alone: Alone[] = [];
  readonly cancelled: GroupId[] = [];
  /** Kinds of messages about reads, as they arrived. */
  readonly messages: string[] = [];
  readonly asking: GroupReads;
  /** The messengers of node 1 and node 2. */
  readonly here: Messenger;
  readonly there: Messenger;
  readonly leading: ForwardedReads;
  /** The transport of node 2. */
  readonly transport: Transport;
  readonly #entry: Transport;
  /** Node 2 runs an older version without these reads. */
  isOld = false;
  /** The counter of the last request of either node. */
  counter = 0;
  /** True if the nodes confirm that they have voted for no successors of the leaders. */
  isSupported = false;
  /** `partition: term` of each request for support. */
  readonly supportAsked: string[] = [];

  static async create(): Promise<Bench> {
    const leaders = new Map<GroupId, TestLeader>();
    for (const group of [1, 2, 3]) {
      const leader = await TestLeader.create(group);
      leader.submit('set', ['SET', 'k', `v${group}`]);
      await leader.settle();
      leaders.set(group, leader);
    }
    const bench = new Bench(leaders);
    await bench.transport.start();
    await bench.#entry.start();
    await bench.time.pass(100);
    return bench;
  }

  private constructor(leaders: ReadonlyMap<GroupId, TestLeader>) {
    this.leaders = leaders;
    for (const [group, leader] of leaders) {
      this.replicas.set(group, {
        isServing: true,
        term: TERM,
        submit: (job) => {
          leader.leaderState.requests.submit(job);
        },
        answerAtOnce: (call, supporter) => leader.leaderState.requests.answerAtOnce(call, supporter),
        isQuorumWith: (node) => leader.isQuorumWith(node),
        cancel: (job) => {
          this.cancelled.push(group);
          leader.leaderState.cancel(job);
        },
      });
    }
    for (const [group, leader] of LEADERS) {
      this.routes.set(group, Object.assign(new Route(group), { leader, term: TERM }));
    }
    const heard = (kind: number): void => {
      if (kind === kindNamed('reads')) this.messages.push('reads');
      if (kind === kindNamed('readAnswers')) this.messages.push('answers');
    };
    ({ transport: this.#entry, messenger: this.here } = this.nodes.node(1, heard));
    ({ transport: this.transport, messenger: this.there } = this.nodes.node(2, heard));
    this.asking = new GroupReads(this.#host(1, this.here));
    this.leading = new ForwardedReads(this.#host(2, this.there));
  }

  #host(node: NodeId, messenger: Messenger): GroupReadsHost & ForwardedReadsHost {
    return {
      node,
      bootEpoch: node,
      messenger,
      routes: { route: (group) => this.routes.get(group) ?? assert.fail(`no partition ${group}`) },
      router: { nextCounter: () => ++this.counter },
      peers: { bootEpochOf: (other) => other },
      replicas: { get: (group) => (LEADERS.get(group) === node ? asReplica(this.replicas.get(group)) : undefined) },
      commands: { get: (name) => (this.isOld && node === 2 ? undefined : specs.get(name)) },
      supports: (group, term) => {
        this.supportAsked.push(`${group}: ${term}`);
        return this.isSupported;
      },
      submitAlone: (_command, { group }, deadlineMs, complete) => {
        this.alone.push({ group, deadlineMs, complete });
      },
    };
  }

  /** Reads `k` in each of the partitions. */
  read(...groups: readonly GroupId[]): Asked {
    return this.readKey('k', ...groups);
  }

  readKey(key: string, ...groups: readonly GroupId[]): Asked {
    const asked: Asked = { answers: [], isDone: false };
    const parts = groups.map((group) => ({ group, payload: encode(KEY_NAMES, [{ namespace: 0, key }]) }));
    const take = (position: number, reply: Reply): void => {
      assert.ok(!asked.isDone, 'nothing is taken after the end');
      asked.answers.push(`${String(groups[position])}: ${String(valuesOf(fetchedOf(reply)))}`);
    };
    void this.asking.read(readSpec, parts, this.time.monotonicMs() + TIMEOUT_MS, take).then(() => {
      asked.isDone = true;
    });
    return asked;
  }

  leader(group: GroupId): TestLeader {
    return this.leaders.get(group) ?? assert.fail(`partition ${group} has no leader`);
  }

  /** Delivers all messages; these partitions confirm their reads. */
  async settle(...groups: readonly GroupId[]): Promise<void> {
    await this.time.pass(5);
    for (const group of groups) await this.leader(group).settle();
    await this.time.pass(5);
  }

  /** Answers the reads that were sent as requests of their own; returns their partitions. */
  async answerAlone(): Promise<readonly GroupId[]> {
    const groups = this.alone.map(({ group }) => group);
    for (const { group, complete } of this.alone.splice(0)) complete(`${group} alone`);
    await this.time.settle();
    return groups;
  }

  /**
   * From now on a transaction on node 2 holds the key that is read in a partition; the returned function ends the
   * transaction.
   */
  async prepare(group: GroupId): Promise<() => Promise<unknown>> {
    const world = new World(this.leader(group));
    const { timestamp } = await world.prepare(A, { writes: [put('k', 'changed')] });
    return () => world.resolve(A, timestamp);
  }
}

describe('reads of several partitions', () => {
  it('are one message and one answer for each node that leads some of them', async () => {
    const bench = await Bench.create();
    const asked = bench.read(3, 1, 2);
    await bench.settle(2, 3);
    await bench.settle(1);
    assert.deepEqual(asked, { answers: ['3: v3', '2: v2', '1: v1'], isDone: true });
    assert.deepEqual([bench.messages, bench.alone], [['reads', 'answers'], []]);
  });

  it('are answered by a node when all of its sub-reads are done', async () => {
    const bench = await Bench.create();
    const asked = bench.read(2, 3);
    await bench.settle(2);
    assert.deepEqual([asked.answers, bench.messages], [[], ['reads']]);
    await bench.settle(3);
    assert.deepEqual(asked, { answers: ['2: v2', '3: v3'], isDone: true });
  });

  it('need no round of confirmation if the node that asks supports the leaders', async () => {
    const bench = await Bench.create();
    bench.isSupported = true;
    const asked = bench.read(2, 3);
    await bench.time.pass(5);
    assert.deepEqual(asked, { answers: ['2: v2', '3: v3'], isDone: true });
  });

  it('need none here either if the node that is asked supports this one, which it says with its answer', async () => {
    const bench = await Bench.create();
    bench.isSupported = true;
    const asked = bench.read(1, 2);
    // Writes acknowledged during the read may be visible; writes acknowledged before it must be.
    assert.deepEqual(asked.answers, []);
    await bench.time.pass(5);
    assert.deepEqual(asked, { answers: ['2: v2', '1: v1'], isDone: true });
    assert.deepEqual(bench.supportAsked, [`2: ${TERM}`, `1: ${TERM}`]);
  });

  it('need a round here if the other one does not support this node, or if the two are no majority', async () => {
    for (const isMajority of [true, false]) {
      const bench = await Bench.create();
      bench.isSupported = !isMajority;
      bench.leader(1).voterCount = isMajority ? 3 : 5;
      const asked = bench.read(1, 2);
      await bench.settle(2);
      assert.deepEqual(asked.answers, ['2: v2']);
      await bench.settle(1);
      assert.deepEqual(asked, { answers: ['2: v2', '1: v1'], isDone: true });
    }
  });

  it('of nothing are done', async () => {
    const bench = await Bench.create();
    await bench.asking.read(readSpec, [], 0, () => assert.fail('there is nothing to take'));
  });

  it('delay no other request on either node while they wait for a key', async () => {
    const bench = await Bench.create();
    const ends = [await bench.prepare(1), await bench.prepare(2)];
    const waiting = bench.read(1, 2);
    const other = bench.readKey('absent', 1, 2);
    await bench.settle(2);
    await bench.settle(1);
    assert.deepEqual([waiting.answers, other.answers], [[], ['2: ', '1: ']]);
    // A session of node 1, whose session order has the same number, waits for the key as well.
    bench.leader(2).submit('session', ['GET', 'k'], { sessionOrder: 2 ** 32 + bench.counter + 1 });
    const third = bench.readKey('absent', 2);
    await bench.settle(2);
    assert.deepEqual(third.answers, ['2: ']);
    for (const end of ends) await end();
    await bench.settle();
    await bench.settle(1);
    assert.deepEqual(waiting, { answers: ['2: changed', '1: changed'], isDone: true });
  });
});

describe('a read goes alone', () => {
  it('if no leader is known, or if there is no link to it', async () => {
    const bench = await Bench.create();
    Object.assign(bench.routes.get(3) ?? {}, { leader: 3 });
    const asked = bench.read(4, 2, 3);
    await bench.settle(2);
    assert.deepEqual(asked.answers, ['2: v2']);
    assert.equal(bench.alone[0]?.deadlineMs, 100 + TIMEOUT_MS, 'until the same deadline');
    assert.deepEqual(await bench.answerAlone(), [4, 3]);
    assert.deepEqual(asked, { answers: ['2: v2', '4: 4 alone', '3: 3 alone'], isDone: true });
  });

  for (const [why, change] of [
    ['does not serve', { isServing: false }],
    ['leads in another term', { term: TERM + 1 }],
  ] as const) {
    it(`if the node that was asked ${why}; the others are answered`, async () => {
      const bench = await Bench.create();
      Object.assign(bench.replicas.get(2) ?? {}, change);
      const asked = bench.read(2, 3);
      await bench.settle(3);
      assert.deepEqual(asked.answers, ['3: v3']);
      assert.deepEqual(await bench.answerAlone(), [2]);
      assert.deepEqual(asked, { answers: ['3: v3', '2: 2 alone'], isDone: true });
    });
  }

  it('if the node that was asked, be it this one, leads no more before it is done', async () => {
    const bench = await Bench.create();
    const asked = bench.read(1, 2, 3);
    await bench.settle(3);
    for (const job of bench.leader(2).begin()) job.owner.retry(job);
    await bench.settle(2, 3);
    assert.deepEqual(asked.answers, ['3: v3']);
    for (const job of bench.leader(1).begin()) job.owner.retry(job);
    await bench.settle(1);
    assert.deepEqual(await bench.answerAlone(), [2, 1]);
    assert.equal(asked.isDone, true);
  });

  it('if this node has ceased to serve', async () => {
    const bench = await Bench.create();
    Object.assign(bench.replicas.get(1) ?? {}, { isServing: false });
    const asked = bench.read(1);
    assert.deepEqual(await bench.answerAlone(), [1]);
    assert.deepEqual(asked, { answers: ['1: 1 alone'], isDone: true });
  });

  it('if there is a new leader, and so do the others of its message, which the old one may keep for ever', async () => {
    const bench = await Bench.create();
    const [asked, other] = [bench.read(2, 3), bench.read(3)];
    await bench.settle(3);
    assert.deepEqual([asked.answers, other.answers], [[], ['3: v3']]);
    bench.asking.leaderChanged(4);
    assert.deepEqual(bench.alone, []);
    bench.asking.leaderChanged(2);
    assert.deepEqual(await bench.answerAlone(), [2, 3]);
    assert.deepEqual(asked, { answers: ['2: 2 alone', '3: 3 alone'], isDone: true });
  });

  it('once: what was asked before does not answer any more', async () => {
    const bench = await Bench.create();
    const asked = bench.read(2, 3);
    await bench.settle();
    bench.asking.leaderChanged(2);
    await bench.settle(2, 3);
    assert.deepEqual([bench.messages, asked.answers], [['reads', 'answers'], []]);
    bench.asking.leaderChanged(3);
    bench.here.linkDown(2);
    assert.deepEqual(await bench.answerAlone(), [2, 3]);
    assert.deepEqual(asked, { answers: ['2: 2 alone', '3: 3 alone'], isDone: true });
  });

  it('only if it is not answered', async () => {
    const bench = await Bench.create();
    const asked = bench.read(2, 3);
    await bench.settle(2, 3);
    bench.asking.leaderChanged(2);
    bench.here.linkDown(2);
    bench.there.linkDown(1);
    await bench.time.pass(TIMEOUT_MS);
    assert.deepEqual([asked.answers, bench.alone, bench.cancelled], [['2: v2', '3: v3'], [], []]);
  });

  it('if the link is lost; the other node then drops its waits, and sends no answer over the next link', async () => {
    const bench = await Bench.create();
    const resolve = await bench.prepare(2);
    const [asked, unconfirmed] = [bench.read(1, 2), bench.read(3)];
    await bench.settle(1);
    bench.there.linkDown(3);
    assert.deepEqual(bench.cancelled, [], 'it is another that was lost');
    assert.equal(bench.nodes.network.reset('h1', 'h2'), 2);
    await bench.settle();
    assert.deepEqual(await bench.answerAlone(), [2, 3]);
    await bench.settle(1);
    assert.deepEqual(asked, { answers: ['2: 2 alone', '1: v1'], isDone: true });
    assert.deepEqual(unconfirmed, { answers: ['3: 3 alone'], isDone: true });
    assert.deepEqual(bench.cancelled, [2, 3]);
    await bench.time.pass(1_000);
    assert.ok(bench.transport.isUp(1));
    await resolve();
    await bench.settle(2, 3);
    assert.deepEqual(bench.messages, ['reads', 'reads']);
  });

  it('if an answer is malformed: nothing of it is taken, and the link is closed', async () => {
    for (const replies of [['2 wrong'], ['2 wrong', '3 wrong', 'more'], ['2 wrong', 'cut']]) {
      const bench = await Bench.create();
      const asked = bench.read(2, 3);
      await bench.settle();
      const encoded = encodeAs('readAnswers', {
        id: 1,
        isSupported: false,
        replies: replies.map((reply) => Buffer.from(reply)),
      });
      const payload = encoded.subarray(0, replies[1] === 'cut' ? -1 : undefined);
      bench.transport.begin(1, kindNamed('readAnswers'), false)?.bytes(payload);
      bench.transport.end(1);
      bench.transport.flush();
      await bench.time.pass(5);
      assert.equal(bench.transport.isUp(1), false);
      assert.deepEqual(await bench.answerAlone(), [2, 3]);
      assert.deepEqual(asked, { answers: ['2: 2 alone', '3: 3 alone'], isDone: true });
    }
  });
});

describe('a read that waits', () => {
  it('ends with its deadline, and ignores later answers', async () => {
    const bench = await Bench.create();
    const asked = bench.read(2, 3, 1);
    await bench.time.pass(1_000);
    const later = bench.read(3);
    await bench.time.pass(TIMEOUT_MS - 1_001);
    assert.deepEqual(asked.answers, []);
    await bench.time.pass(1);
    const late = 'TRYAGAIN the leader did not answer in time';
    assert.deepEqual(asked, { answers: [`2: ${late}`, `3: ${late}`, `1: ${late}`], isDone: true });
    await bench.time.pass(999);
    assert.deepEqual(later.answers, []);
    await bench.time.pass(1);
    assert.deepEqual(later, { answers: [`3: ${late}`], isDone: true });
    await bench.settle(2, 3);
    assert.deepEqual(bench.messages, ['reads', 'reads', 'answers', 'answers']);
    assert.deepEqual([asked.answers.length, later.answers.length], [3, 1]);
  });

  it('is given up by its leader soon after that', async () => {
    const bench = await Bench.create();
    await bench.prepare(2);
    const asked = bench.read(2);
    await bench.settle(2);
    bench.leader(2).pass(100 + TIMEOUT_MS - 1);
    await bench.settle(2);
    assert.deepEqual(asked.answers, []);
    bench.leader(2).pass(20);
    await bench.settle(2);
    assert.deepEqual(asked.answers, ['2: TRYAGAIN a transaction holds its keys']);
  });

  it('is answered by the node that was asked, and by no other', async () => {
    const bench = await Bench.create();
    const asked = bench.read(2);
    const encoded = encodeAs('readAnswers', { id: 1, isSupported: false, replies: ['of another'] });
    bench.here.received(3, kindNamed('readAnswers'), encoded);
    assert.deepEqual(asked.answers, []);
    await bench.settle(2);
    assert.deepEqual(asked.answers, ['2: v2']);
  });

  it('is asked for again, alone, if too much waits there for the rest of its answer', async () => {
    const bench = await Bench.create();
    let reply: Buffer = Buffer.alloc(64 * 1024 * 1024 + 1);
    const waiting: Job[] = [];
    Object.assign(bench.replicas.get(2) ?? {}, {
      submit: (job: Job) => {
        job.owner.complete(job, reply, 0);
      },
    });
    Object.assign(bench.replicas.get(3) ?? {}, { submit: (job: Job) => waiting.push(job) });
    const answerLast = async (): Promise<void> => {
      const job = waiting.pop() ?? assert.fail('nothing waits');
      job.owner.complete(job, null, 0);
      await bench.settle();
    };
    bench.read(2, 3);
    const second = bench.read(2, 3);
    await bench.settle();
    await answerLast();
    assert.deepEqual(second.answers, ['3: null']);
    assert.deepEqual(await bench.answerAlone(), [2]);
    assert.equal(second.isDone, true);
    // When the link ends, the data kept for it is deleted.
    bench.there.linkDown(1);
    reply = encode(FETCHED, { hasObjects: true, term: TERM, closed: 0, settled: 0, nowMs: 1, wallMs: 1, objects: [] });
    const third = bench.read(2, 3);
    await bench.settle();
    await answerLast();
    assert.deepEqual([third.answers, bench.alone], [['2: ', '3: null'], []]);
  });
});

describe('a message that asks for reads', () => {
  function payloadOf(name: string): Buffer {
    const parts = [{ group: 2, term: TERM, isSupported: false, payload: Buffer.from('k') }];
    return encodeAs('reads', { id: 1, remainingMs: 1, name, led: [], parts });
  }

  it('gets its sub-reads back, each to be asked for alone, if it names a command that is unknown', async () => {
    const bench = await Bench.create();
    const asked = bench.read(2, 3);
    bench.isOld = true;
    await bench.settle();
    assert.deepEqual([asked.answers, bench.messages], [[], ['reads', 'answers']]);
    assert.deepEqual(await bench.answerAlone(), [2, 3]);
    assert.equal(asked.isDone, true);
  });

  it('is refused if it names a command that writes, or is no step', async () => {
    const { there } = await Bench.create();
    for (const name of ['%TXPREPARE', 'MGET']) {
      assert.throws(() => there.received(1, kindNamed('reads'), payloadOf(name)), { code: 'REQUEST_MALFORMED' }, name);
    }
  });
});
