/**
 * Sessions whose requests cross partitions: the order of the requests, their cancellation, and the effect of invalid
 * answers. A router and real leaders of two partitions on one node; the test may delay the jobs of one of them.
 */
import { encode } from '../../src/base/schema.ts';
import type { Call } from '../../src/commands/framework/call.ts';
import { DEFAULT_ENCODING_LIMITS } from '../../src/commands/framework/encoding-limits.ts';
import { strict as assert } from 'node:assert';
import type { GroupId } from '../../src/base/ids.ts';
import type { LogFields } from '../../src/base/log.ts';
import { silentLogger } from '../../src/base/log.ts';
import { type Work, WriteMark } from '../../src/cluster/work.ts';
import { createTransactions, type Transactions } from '../../src/cluster/requests/transactions/transactions.ts';
import { RouteTable } from '../../src/cluster/requests/route-table.ts';
import type { Router } from '../../src/cluster/requests/router.ts';
import { Args } from '../../src/commands/framework/args.ts';
import type { View } from '../../src/commands/framework/view.ts';
import { WrongPartition } from '../../src/partition/evaluate/evaluation-interrupts.ts';
import type { Job } from '../../src/partition/evaluate/job.ts';
import { EventDemand } from '../../src/partition/evaluate/event-demand.ts';
import { KeyspaceStats } from '../../src/partition/evaluate/keyspace-stats.ts';
import { LOCK_REQUEST, TRANSACTION_IDS } from '../../src/partition/records/transaction-messages.ts';
import { uncertain } from '../../src/resp/errors.ts';
import { EncodedReply, ErrorReply, type Reply } from '../../src/resp/reply.ts';
import { TransactionView } from '../../src/txn/evaluation/transaction-view.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { TestLeader } from '../partition/leader.ts';
import { callOf, shown } from '../txn/partitions.ts';
import { replicasOf, routerOf, topologyWith } from './routers.ts';

const TOPOLOGY = topologyWith(['n1'], 2);

function groupOf(key: string): GroupId {
  return TOPOLOGY.groupOf(key);
}

/** Keys of the first and of the second partition. */
const [A, C, B, D] = [keyOf(1, 'a'), keyOf(1, 'c'), keyOf(2, 'b'), keyOf(2, 'd')];

function keyOf(group: GroupId, prefix: string): string {
  for (let i = 0; ; i++) if (groupOf(`${prefix}${i}`) === group) return `${prefix}${i}`;
}

/** A session order that the router does not use here. */
const STRANGER = 1_000;

class World {
  readonly leaders: ReadonlyMap<GroupId, TestLeader>;
  readonly router: Router;
  readonly transactions: Transactions;
  /** `name: reply`, in the order in which the replies left. */
  readonly replies: string[] = [];
  readonly failures: string[] = [];
  /** Jobs for these partitions wait here. */
  readonly held = new Map<GroupId, Job[]>();
  /** Answers a job in place of the leader if it returns a reply. */
  answer: (job: Job) => Reply | undefined = () => undefined;
  readonly mark = new WriteMark();
  keepsHistory = false;

  static async create(): Promise<World> {
    return new World(
      new Map([
        [1, await TestLeader.create(1)],
        [2, await TestLeader.create(2)],
      ]),
    );
  }

  private constructor(leaders: ReadonlyMap<GroupId, TestLeader>) {
    this.leaders = leaders;
    const clock = { monotonicMs: () => this.leader(1).nowMs, wallMs: () => 1_700_000_000_000 };
    this.router = routerOf(TOPOLOGY, {
      clock,
      timers: { endOfTick: (callback) => void setImmediate(callback) },
      replicas: replicasOf(TOPOLOGY, (group) => ({
        isServing: true,
        requests: {
          submit: (job: Job) => {
            const held = this.held.get(group);
            const answer = this.answer(job);
            if (held !== undefined) held.push(job);
            else if (answer === undefined) this.leader(group).leaderState.requests.submit(job);
            else job.owner.complete(job, answer, 0);
          },
          cancel: (job: Job) => this.leader(group).leaderState.cancel(job),
          unblock: () => false,
        },
      })),
      submitAcross: (...work) => this.transactions.sessions.submit(...work),
      sessionIsIdle: (mark) => this.transactions.sessions.mayBegin(mark),
    });
    this.transactions = createTransactions({
      distances: { nearestMs: 0, baseLatencyMs: 0 },
      node: 1,
      bootEpoch: 1,
      clock,
      timers: { after: () => ({ cancel: () => undefined }), endOfTick: (callback) => void setImmediate(callback) },
      random: new SeededRandom(1),
      log: {
        ...silentLogger,
        error: (event: string, fields?: LogFields) => this.failures.push(`${event} ${String(fields?.['error'])}`),
      },
      keyspaceStats: new KeyspaceStats(),
      eventDemand: new EventDemand(),
      encodingLimits: () => DEFAULT_ENCODING_LIMITS,
      commandTimeoutMs: () => 5_000,
      budget: { heldBytesMax: Number.POSITIVE_INFINITY },
      topology: TOPOLOGY,
      keepsHistory: () => this.keepsHistory,
      version: { has: () => true },
      replicas: new Map(),
      transport: { isUp: () => true, silenceMs: () => 0 },
      peers: { bootEpochOf: () => 1 },
      router: this.router,
      lastProgressMs: () => Number.NEGATIVE_INFINITY,
      leaderOf: () => 1,
      pubsub: { publishAll: () => undefined },
      submit: (work) => {
        this.submit(work);
      },
      isAcross: (work) => new RouteTable(TOPOLOGY).routeOf(work) === 'several',
      readEach: async (command, parts, deadlineMs, take) => {
        await Promise.all(
          parts.map(
            (part, position) =>
              new Promise<void>((resolve) => {
                this.transactions.leaders.readAlone(command, part, deadlineMs, (reply) => {
                  take(position, reply);
                  resolve();
                });
              }),
          ),
        );
      },
    });
    for (const { id } of TOPOLOGY.partitions) this.router.leaderServes(id, 1, 1);
  }

  leader(group: GroupId): TestLeader {
    return this.leaders.get(group) ?? assert.fail(`no partition ${group}`);
  }

  /** Submits work like the cluster node. */
  submit(work: Work): void {
    if (work.mark.isHeld) work.mark.waitBehind(work);
    else this.router.submit(work);
  }

  /** Sends a request of the session; several commands are a transaction. */
  send(name: string, ...calls: readonly (readonly string[] | Call)[]): Work {
    return this.sendFor(this.mark, name, ...calls);
  }

  sendFor(mark: WriteMark, name: string, ...argvs: readonly (readonly string[] | Call)[]): Work {
    const calls = argvs.map((one) => ('command' in one ? one : callOf(one)));
    const work: Work = {
      call: calls.length === 1 ? (calls[0] ?? null) : null,
      transaction: calls.length === 1 ? null : { calls, watched: [] },
      protocol: 2,
      isNoTouch: false,
      deadlineMs: this.leader(1).nowMs + 5_000,
      mark,
      complete: (reply) => this.replies.push(`${name}: ${shown(reply)}`),
    };
    this.submit(work);
    return work;
  }

  hold(group: GroupId): void {
    this.held.set(group, []);
  }

  async letGo(group: GroupId): Promise<void> {
    const jobs = this.held.get(group) ?? [];
    this.held.delete(group);
    for (const job of jobs) this.leader(group).leaderState.requests.submit(job);
    await this.settle();
  }

  async settle(): Promise<void> {
    for (let rounds = 0; rounds < 60; rounds++) {
      for (const leader of this.leaders.values()) {
        leader.endTurn();
        leader.commit();
      }
      await drainPromises();
    }
  }
}

/**
 * A script that writes keys that it does not declare: it begins in any partition, and finds that the keys lie in
 * another one.
 */
function scriptOf(value: string, ...keys: readonly string[]): Call {
  const call = callOf(['DBSIZE']);
  const run = (view: View): Reply => {
    if (!(view instanceof TransactionView)) throw new WrongPartition();
    for (const key of keys) {
      view.find(0, key);
      view.put(0, key, value, 0);
    }
    return value;
  };
  return { ...call, command: { ...call.command, flags: ['write'], run } };
}

describe('pipelined writes across partitions', () => {
  const COUNTS = [
    ['INCR', A],
    ['INCR', B],
  ] as const;

  /** Counts the commits, and lets `answer` replace the outcome of each. */
  function commitsOf(world: World, answer: (number: number) => Reply | undefined = () => undefined): () => number {
    let count = 0;
    world.answer = ({ call }) => (call?.command.name === '%TXCOMMIT' ? answer(++count) : undefined);
    return () => count;
  }

  it('share one commit while they wait, and get their own replies in order', async () => {
    const world = await World.create();
    const commits = commitsOf(world);
    world.send('first', ...COUNTS);
    world.send('exec', ...COUNTS);
    world.send('error', ['RENAME', C, D]);
    world.send('command', ['MSETNX', C, 'x', D, 'y']);
    world.send('last', ['INCR', C], ['INCR', B]);
    await world.settle();
    assert.deepEqual(world.replies, [
      'first: *2 :1 :1',
      'exec: *2 :2 :2',
      'error: -ERR no such key',
      'command: :1',
      'last: *2 -ERR value is not an integer or out of range :3',
    ]);
    assert.equal(commits(), 2);
  });

  const TAKERS = [
    [['RPUSH', B, 'x'], ['LPOP', B], 'BLPOP'],
    [['RPUSH', B, 'x'], ['DEL', B], 'BLPOP'],
    [['ZADD', B, '1', 'x'], ['ZPOPMIN', B], 'BZPOPMIN'],
  ] as const;
  for (const [push, take, wait] of TAKERS) {
    it(`serve a client in ${wait} between ${push[0]} and ${take[0]}`, async () => {
      const world = await World.create();
      world.leader(2).submit('waiter', [wait, B, '0'], { sessionOrder: STRANGER });
      world.send('first', ['INCR', A], ['INCR', D]);
      world.send('push', ['INCR', A], push);
      world.send('take', ['INCR', A], take);
      await world.settle();
      assert.deepEqual((world.leader(2).replies.get('waiter') as Reply[] | undefined)?.slice(0, 2), [B, 'x']);
      assert.match(world.replies.join(), /push: \*2 :2 :1,take: \*2 :3 (\$-1|:0|\*0)$/);
    });
  }

  it('share a commit if they only add to a new list, or take from one that existed', async () => {
    const world = await World.create();
    const commits = commitsOf(world);
    world.send('first', ['INCR', A], ['RPUSH', B, 'x', 'y']);
    world.send('push', ['INCR', A], ['RPUSH', B, 'z']);
    for (const name of ['a', 'b']) world.send(name, ['LMOVE', B, C, 'LEFT', 'RIGHT']);
    await world.settle();
    assert.deepEqual([commits(), ...world.replies.slice(2)], [2, 'a: $1 x', 'b: $1 y']);
  });

  /** Commits four requests together, which takes 5 ms. */
  async function afterFour(): Promise<{ readonly world: World; readonly commits: () => number }> {
    const world = await World.create();
    const commits = commitsOf(world, () => void (world.leader(1).nowMs += 5));
    for (const name of ['first', 'a', 'b', 'c', 'd']) world.send(name, ...COUNTS);
    await world.settle();
    return { world, commits };
  }

  it('wait until the client has replaced the requests that were answered', async () => {
    const { world, commits } = await afterFour();
    for (const name of ['e', 'f', 'g', 'h']) {
      assert.equal(commits(), 2);
      world.send(name, ...COUNTS);
      await world.settle();
    }
    assert.deepEqual([commits(), world.replies.at(-1)], [3, 'h: *2 :9 :9']);
  });

  it('do not wait once the client sends something else', async () => {
    const { world } = await afterFour();
    world.send('e', ...COUNTS);
    world.send('read', ['GET', A]);
    await world.settle();
    assert.deepEqual(world.replies.slice(5), ['e: *2 :6 :6', 'read: $1 6']);
  });

  it('keep a version each while history is kept', async () => {
    const world = await World.create();
    world.keepsHistory = true;
    const commits = commitsOf(world);
    for (const name of ['a', 'b', 'c']) world.send(name, ...COUNTS);
    await world.settle();
    assert.equal(commits(), 3);
  });

  it('run one by one after an error, so that only the request at fault fails', async () => {
    const world = await World.create();
    commitsOf(world, (number) => (number === 2 || number === 4 ? new ErrorReply('OOM full') : undefined));
    for (const name of ['a', 'b', 'c', 'd']) world.send(name, ...COUNTS);
    world.send('read', ['GET', A]);
    await world.settle();
    assert.deepEqual(world.replies, ['a: *2 :1 :1', 'b: *2 :2 :2', 'c: -OOM full', 'd: *2 :3 :3', 'read: $1 3']);
  });

  it('are not repeated if the outcome is unknown, which a read behind them is not told', async () => {
    const world = await World.create();
    const commits = commitsOf(world, (number) => (number === 2 ? uncertain('lost') : undefined));
    for (const name of ['a', 'b', 'c']) world.send(name, ...COUNTS);
    world.send('read', ['MGET', A, B]);
    await world.settle();
    assert.deepEqual(world.replies, ['a: *2 :1 :1', 'b: -UNCERTAIN lost', 'c: -UNCERTAIN lost', 'read: *2 $1 1 $1 1']);
    assert.equal(commits(), 2);
  });

  it('show a script the committed revision of a key that an earlier one has changed', async () => {
    const world = await World.create();
    const commits = commitsOf(world);
    const { command, ...call } = callOf(['MSET', C, 'x', D, 'x']);
    const inner = callOf(['KAHUNA.GET', A]);
    const run = (view: View): Reply => view.run(inner.command, new Args().reset(inner.argv, 0));
    world.send('a', ...COUNTS);
    world.send('b', ...COUNTS);
    world.send('script', { ...call, command: { ...command, run } });
    world.send('plain', inner);
    await world.settle();
    assert.equal(world.replies[2]?.replace('script', 'plain'), world.replies[3]);
    assert.equal(commits(), 2);
  });
});

describe('work of a session across partitions', () => {
  it('begins when all earlier requests are done, and later ones wait for it', async () => {
    const world = await World.create();
    world.hold(1);
    world.send('set', ['SET', A, '1']);
    world.send('mset', ['MSET', A, '2', B, '2']);
    world.send('append', ['APPEND', B, 'x']);
    world.send('get', ['GET', D]);
    await world.settle();
    assert.deepEqual(world.replies, [], 'other partitions would have been free');
    await world.letGo(1);
    assert.deepEqual(world.replies, ['set: +OK', 'mset: +OK', 'get: $-1', 'append: :2'].sort(byName(['set', 'mset'])));
    assert.equal(world.mark.isHeld, false);
    assert.equal(world.mark.underWay, 0);
  });

  it('is done one after the other, each with what lies between', async () => {
    const world = await World.create();
    const names: string[] = [];
    for (let i = 0; i < 5; i++) {
      for (const [name, call] of [
        [`across ${i}`, ['MSET', A, `${i}`, B, `${i}`]],
        [`one ${i}`, ['APPEND', A, 'x']],
        [`other ${i}`, ['APPEND', B, 'y']],
        [`both ${i}`, ['MGET', A, B]],
      ] as const) {
        world.send(name, call);
        names.push(name);
      }
    }
    await world.settle();
    const both = world.replies.filter((reply) => reply.startsWith('both'));
    assert.deepEqual(
      both,
      [0, 1, 2, 3, 4].map((i) => `both ${i}: *2 $2 ${i}x $2 ${i}y`),
    );
    assert.equal(world.replies.length, names.length);
  });

  it('gets its full timeout when it starts, unless an earlier request ran out of time', async () => {
    const world = await World.create();
    const { command, ...call } = callOf(['MGET', A, B]);
    for (const seconds of [3, 3, 3, 6, 1]) {
      const run = (view: View): Reply => {
        view.find(0, A);
        world.leader(1).nowMs += seconds * 1_000;
        return 'done';
      };
      world.send(`${seconds} s`, { ...call, command: { ...command, run } });
    }
    await world.settle();
    assert.deepEqual(world.replies, [
      '3 s: $4 done',
      '3 s: $4 done',
      '3 s: $4 done',
      '6 s: $4 done',
      '1 s: -TRYAGAIN other transactions kept its keys; nothing was applied',
    ]);
  });

  it('does not concern other sessions', async () => {
    const world = await World.create();
    world.hold(1);
    world.send('set', ['SET', A, '1']);
    world.send('mset', ['MSET', A, '2', B, '2']);
    world.sendFor(new WriteMark(), 'other', ['SET', D, '1']);
    await world.settle();
    assert.deepEqual(world.replies, ['other: +OK']);
    await world.letGo(1);
    assert.equal(world.replies.length, 3);
  });

  it('comes before later requests, even if it is recognised late', async () => {
    const world = await World.create();
    world.send('first', scriptOf('1', A, B));
    world.send('second', ['MSET', A, '2', B, '2']);
    world.send('third', scriptOf('3', C, D));
    world.send('fourth', ['MSET', C, '4', D, '4']);
    world.send('all', ['MGET', A, B, C, D]);
    await world.settle();
    assert.deepEqual(world.replies, [
      'first: $1 1',
      'second: +OK',
      'third: $1 3',
      'fourth: +OK',
      'all: *4 $1 2 $1 2 $1 4 $1 4',
    ]);
  });

  it('keeps its order if it is recognised late, whichever partition reports that first', async () => {
    // The second script begins in the partition of the first one, or in one that answers earlier.
    for (const declared of [C, D]) {
      const world = await World.create();
      world.hold(1);
      world.send('first', scriptOf('1', A, B));
      const { command, argv, database } = callOf(['GET', declared]);
      const { run, flags } = scriptOf('2', A, B).command;
      world.send('second', { command: { ...command, run, flags }, argv, database });
      world.send('third', scriptOf('3', A, B));
      await world.settle();
      await world.letGo(1);
      world.send('get', ['MGET', A, B]);
      await world.settle();
      assert.deepEqual(world.replies, ['first: $1 1', 'second: $1 2', 'third: $1 3', 'get: *2 $1 3 $1 3']);
    }
  });

  it('cannot deadlock with transactions that its earlier requests wait for', async () => {
    // It locked D while its lock of C waited behind APPEND, which waited for A, whose holder waited for D.
    const world = await World.create();
    const second = world.leader(2);
    const id = { node: 9, epoch: 1, counter: 1 };
    const keys = [{ namespace: 0, key: B, mode: 'write' as const }];
    const lock = encode(LOCK_REQUEST, { id, waits: false, isConfirmed: false, leaseMs: 60_000, keys });
    second.submit('lock', ['%TXLOCK', lock.toString('latin1')], { sessionOrder: STRANGER });
    world.sendFor(new WriteMark(), 'other', ['INCR', A], ['INCR', B], ['INCR', D]);
    await world.settle();
    assert.equal(world.leader(1).leaderState.locks.participantCount, 1, 'it has A and waits for B');
    world.send('append', ['APPEND', A, '0']);
    world.send('exec', ['INCR', C], ['INCR', D]);
    await world.settle();
    second.submit('release', ['%TXRELEASE', encode(TRANSACTION_IDS, [id]).toString('latin1')], {
      sessionOrder: STRANGER,
    });
    await world.settle();
    assert.deepEqual([...world.replies].sort(), ['append: :2', 'exec: *2 :1 :2', 'other: *3 :1 :1 :1']);
  });

  it('is removed while it waits when its client is gone, with the requests behind it', async () => {
    const world = await World.create();
    world.hold(1);
    world.send('set', ['SET', A, '1']);
    const works = [
      world.send('mset', ['MSET', A, '2', B, '2']),
      world.send('get', ['GET', B]),
      world.send('incr', ['INCR', A], ['INCR', B]),
    ];
    for (const work of works) work.mark.abandon(work, false);
    assert.deepEqual(works[0].mark.waiting, []);
    await world.letGo(1);
    assert.deepEqual(world.replies, ['set: +OK']);
    world.send('mget', ['MGET', A, B]);
    await world.settle();
    assert.deepEqual(world.replies.slice(1), ['mget: *2 $1 1 $-1']);
  });

  it('that has begun goes on without its client', async () => {
    const world = await World.create();
    world.hold(1);
    const work = world.send('mset', ['MSET', A, '2', B, '2']);
    work.mark.abandon(work, false);
    await world.letGo(1);
    assert.deepEqual(world.replies, ['mset: +OK']);
  });
});

describe('the answer to a step', () => {
  for (const text of [
    '',
    '$',
    '$5',
    '$5\r\nab',
    '$1\r\nab\r\n',
    '$x\r\nab\r\n',
    '*2\r\n:1\r\n',
    '?',
    ':',
    '$2\r\nok\r\n',
  ]) {
    it(`that is invalid is an error for the client only: ${JSON.stringify(text)}`, async () => {
      const world = await World.create();
      world.answer = ({ call }) => (call?.command.name === '%TXLOCK' ? new EncodedReply(Buffer.from(text)) : undefined);
      world.send('exec', ['INCR', A], ['INCR', B]);
      await world.settle();
      assert.match(
        world.replies[0] ?? '(no reply)',
        /^exec: -(TRYAGAIN|UNCERTAIN) what (a partition|another node) answered cannot be read/,
      );
      assert.deepEqual(world.failures, []);
      world.answer = () => undefined;
      world.send('next', ['INCR', A], ['INCR', B]);
      await world.settle();
      assert.equal(world.replies[1], 'next: *2 :1 :1');
    });
  }
});

/** Replies of single partitions may leave in any order: only the given ones come first. */
function byName(first: readonly string[]): (a: string, b: string) => number {
  const rank = (reply: string): number => {
    const at = first.findIndex((name) => reply.startsWith(`${name}:`));
    return at === -1 ? first.length : at;
  };
  return (a, b) => rank(a) - rank(b);
}
