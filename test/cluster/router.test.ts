/**
 * The router with a host that only records its calls: order, repetition, and errors that tell the truth.
 */
import { strict as assert } from 'node:assert';
import type { NodeId } from '../../src/base/ids.ts';
import { encode } from '../../src/base/schema.ts';
import { type QuickRead, type Work, WriteMark } from '../../src/cluster/work.ts';
import { RemoteLeaders } from '../../src/cluster/requests/remote-leaders.ts';
import { UNBLOCK_ANSWER } from '../../src/cluster/requests/request-codec.ts';
import type { Router } from '../../src/cluster/requests/router.ts';
import { type EntryJob, SENDS_MAX } from '../../src/cluster/route.ts';
import type { DataCommand } from '../../src/commands/framework/spec.ts';
import { dataCommands } from '../../src/commands/index.ts';
import { encodeReply } from '../../src/resp/encode.ts';
import { WRONG_PARTITION } from '../../src/resp/errors.ts';
import { EncodedReply, ErrorReply, type Reply } from '../../src/resp/reply.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';
import { LinkDouble } from './link-double.ts';
import { replicasOf, routerOf, topologyWith } from './routers.ts';

const SELF = 1;
const GROUP = 1;
const TIMEOUT_MS = 1_000;

function spec(name: string): DataCommand {
  for (const command of dataCommands) {
    for (const one of [command, ...command.subcommands]) if (one.name === name) return one;
  }
  throw new Error(`no command ${name}`);
}

const CALLS: Readonly<Record<string, readonly string[]>> = {
  BLPOP: ['BLPOP', 'k', '0'],
  DEL: ['DEL', 'other'],
  INCR: ['INCR', 'k'],
  GET: ['GET', 'other'],
  'KAHUNA.LOCK|ACQUIRE': ['KAHUNA.LOCK', 'ACQUIRE', 'r', 'o', 'PX', '1000', 'WAIT', '500'],
};

interface Sent {
  readonly to: NodeId;
  readonly job: EntryJob;
  readonly isRetry: boolean;
}

class World {
  nowMs = 0;
  /** Time that the monotonic clock has missed. */
  suspendedMs = 0;
  silenceMs = 0;
  readonly sent: Sent[] = [];
  readonly here: EntryJob[] = [];
  readonly cancelled: string[] = [];
  readonly unblocked: string[] = [];
  readonly replies: string[] = [];
  readonly reachable = new Set<NodeId>([2, 3]);
  isServingHere = false;
  onIdle = (): void => undefined;
  #due: (() => void)[] = [];
  #wakeAtMs = Number.POSITIVE_INFINITY;
  readonly mark = new WriteMark();
  readonly router: Router;
  graceUntilMs = Number.NEGATIVE_INFINITY;
  /** For CLIENT UNBLOCK, which goes through the real messages. */
  readonly linkTime = new VirtualTime();
  readonly link = new LinkDouble(this.linkTime);

  constructor(partitions = 1) {
    const topology = topologyWith(['a', 'b', 'c'], partitions);
    const isServing = (): boolean => this.isServingHere;
    const replica = {
      get isServing() {
        return isServing();
      },
      term: 0,
      core: { resign: () => undefined },
      runDue: () => this.giveBack(),
      requests: {
        submit: (job: EntryJob) => this.here.push(job),
        readAtOnce: ({ argv }: QuickRead) => `read ${String(argv[1])}`,
        cancel: (job: EntryJob) => this.cancelled.push(`here ${job.counter}`),
        unblock: (job: EntryJob, how: string) => this.unblocked.push(`here ${job.counter} ${how}`) > 0,
      },
    };
    const remote = new RemoteLeaders(this.link.messenger, () => false);
    this.router = routerOf(topology, {
      clock: { monotonicMs: () => this.nowMs, wallMs: () => this.nowMs + this.suspendedMs },
      timers: { endOfTick: (callback) => this.#due.push(callback) },
      node: SELF,
      sessionIsIdle: () => this.onIdle(),
      bootEpoch: 5,
      silenceMs: () => this.silenceMs,
      commandTimeoutMs: () => TIMEOUT_MS,
      progress: { lastProgressTo: () => this.graceUntilMs - TIMEOUT_MS },
      replicas: replicasOf(topology, () => replica),
      peers: {
        sendRequest: (to, _, job) => {
          if (!this.reachable.has(to)) return false;
          this.sent.push({ to, job, isRetry: job.isRetry });
          return true;
        },
        sendCancel: (to, counter) => this.cancelled.push(`${to} ${counter}`),
        sendUnblock: (job, how, ...rest) => {
          this.unblocked.push(`${job.sentTo} ${job.counter} ${how}`);
          remote.sendUnblock(job, how, ...rest);
        },
      },
      alarm: {
        at: (atMs) => {
          this.#wakeAtMs = Math.min(this.#wakeAtMs, atMs);
        },
      },
    });
  }

  answerUnblock(from: NodeId, id: number, wasWaiting: boolean): void {
    this.link.messenger.received(from, UNBLOCK_ANSWER.kind, encode(UNBLOCK_ANSWER.schema, { id, wasWaiting }));
  }

  submit(name: string, text = name, more: Partial<Work> = {}): Work {
    const work: Work = {
      call: { command: spec(name), argv: (CALLS[name] ?? []).map((word) => Buffer.from(word)), database: 0 },
      transaction: null,
      protocol: 2,
      isNoTouch: false,
      deadlineMs: this.nowMs + TIMEOUT_MS,
      mark: this.mark,
      complete: (reply) => this.replies.push(`${text}: ${told(reply)}`),
      ...more,
    };
    this.router.submit(work);
    return work;
  }

  /** This node has lost its leadership. */
  giveBack(): void {
    this.isServingHere = false;
    for (const job of this.here.splice(0)) this.router.retry(job);
  }

  endTurn(): void {
    const due = this.#due;
    this.#due = [];
    for (const callback of due) callback();
  }

  answer(
    sent: Sent | undefined,
    fields: { readonly text?: string; readonly isRepeat?: boolean; readonly term: number },
  ): void {
    if (sent === undefined) throw new Error('nothing was sent');
    const { text = '', isRepeat = false, term } = fields;
    const reply = Buffer.from(text);
    const outcome = isRepeat ? 'repeat' : 'reply';
    this.router.answered(sent.to, { counter: sent.job.counter, group: GROUP, term, index: 7, outcome, reply });
    this.endTurn();
  }

  /** The router's checks run only when it has asked for them. */
  pass(ms: number): void {
    const untilMs = this.nowMs + ms;
    while (this.#wakeAtMs <= untilMs) {
      this.nowMs = Math.max(this.nowMs, this.#wakeAtMs);
      this.#wakeAtMs = Number.POSITIVE_INFINITY;
      this.#wakeAtMs = Math.min(this.#wakeAtMs, Math.max(this.router.runDue(), this.nowMs + 1));
    }
    this.nowMs = untilMs;
  }

  /** Counters of the requests that were sent since the last call. */
  taken(): readonly string[] {
    return this.sent.splice(0).map(({ to, job, isRetry }) => `${job.counter}→${to}${isRetry ? ' again' : ''}`);
  }
}

function told(reply: Reply): string {
  if (reply instanceof EncodedReply) return Buffer.from(reply.bytes).toString('latin1');
  return reply instanceof ErrorReply ? reply.text.split(' ', 1).join() : JSON.stringify(reply);
}

/** Counts how often a field of the jobs is read. */
function countReads(jobs: readonly EntryJob[], field: keyof EntryJob): () => number {
  let count = 0;
  for (const job of jobs) {
    const value = job[field];
    const get = (): unknown => {
      count++;
      return value;
    };
    Object.defineProperty(job, field, { get });
  }
  return () => count;
}

describe('router', () => {
  it('gives up a request whose link keeps breaking, unless it waits for a key', () => {
    const world = new World();
    for (const name of ['INCR', 'GET', 'KAHUNA.LOCK|ACQUIRE']) world.submit(name);
    for (let i = 0; i < SENDS_MAX; i++) {
      world.router.leaderServes(GROUP, 2, 1);
      assert.equal(world.taken().length, 3);
      world.router.nodeLost(2);
    }
    world.router.leaderServes(GROUP, 2, 1);
    world.pass(20);
    assert.deepEqual(world.replies, ['INCR: UNCERTAIN', 'GET: CLUSTERDOWN']);
    world.pass(20);
    assert.deepEqual(world.taken(), ['3→2 again']);
  });

  it('sends no held request while retries are delayed, and afterwards only those that were not cancelled', () => {
    const world = new World();
    const abandoned = Array.from({ length: 100 }, () => world.submit('INCR'));
    world.submit('INCR');
    world.router.isDelayingRetries = true;
    world.router.leaderServes(GROUP, 2, 1);
    world.pass(50);
    assert.deepEqual(world.taken(), []);
    for (const work of abandoned) world.router.cancel(work);
    world.router.isDelayingRetries = false;
    world.pass(100);
    assert.deepEqual(world.taken(), ['101→2']);
  });

  it('sends the held request of a client that has left if retries are not delayed', () => {
    const world = new World();
    world.router.cancel(world.submit('INCR'));
    world.router.leaderServes(GROUP, 2, 1);
    assert.deepEqual(world.taken(), ['1→2']);
  });

  it('answers a read at once only where it leads, and behind no unanswered request of the session', () => {
    const world = new World();
    const { mark } = world;
    const argv = [Buffer.from('GET'), Buffer.from('k')];
    const read = (of = mark): Reply | undefined =>
      world.router.answerAtOnce({ command: spec('GET'), argv, database: 0, protocol: 2, isNoTouch: false, mark: of });
    assert.equal(read(), undefined, 'no leader is known');
    world.router.leaderServes(GROUP, 2, 1);
    assert.equal(read(), undefined, 'another node leads');
    world.isServingHere = true;
    world.router.leaderServes(GROUP, SELF, 2);
    assert.equal(read(), 'read k');
    world.submit('INCR');
    assert.equal(read(), undefined, 'it would overtake the write');
    assert.equal(read(new WriteMark()), 'read k');
    world.router.complete(world.here[0] ?? assert.fail(), 1, 5);
    assert.equal(read(), 'read k');
    mark.waitBehind(world.submit('GET'));
    world.router.complete(world.here[1] ?? assert.fail(), 1, 0);
    assert.equal(read(), undefined, 'it would overtake a request that waits');
  });

  it('answers a read of one key at once where there are several partitions, if this node leads that of the key', () => {
    const world = new World(2);
    world.isServingHere = true;
    world.router.leaderServes(1, SELF, 1);
    world.router.leaderServes(2, 2, 1);
    const read = (name: string, ...keys: readonly string[]): Reply | undefined => {
      const argv = [name, ...keys].map((word) => Buffer.from(word));
      const { mark } = world;
      return world.router.answerAtOnce({ command: spec(name), argv, database: 0, protocol: 2, isNoTouch: false, mark });
    };
    // Their slots are 3300 and 15495.
    assert.equal(read('GET', 'b'), 'read b');
    assert.equal(read('GET', 'a'), undefined, 'another node leads');
    assert.equal(read('MGET', 'b', 'a'), undefined, 'it concerns both');
    assert.equal(read('DBSIZE'), undefined, 'it concerns all');
  });

  it('sends requests that this node has not finished as leader to the next one, before any later ones', () => {
    const world = new World();
    world.isServingHere = true;
    world.router.leaderServes(GROUP, SELF, 1);
    for (let i = 0; i < 2; i++) world.submit('INCR');
    assert.deepEqual([world.here.length, world.taken()], [2, []]);
    // In one tick: news of the next leader arrives, a client continues, and then this node's leadership would have
    // ended.
    world.router.leaderServes(GROUP, 2, 2);
    world.submit('INCR');
    world.giveBack();
    world.endTurn();
    assert.deepEqual(world.taken(), ['1→2 again', '2→2 again', '3→2']);
  });

  it('sends a write behind a read of its key at once, and says which replies must be logged', () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    for (const name of ['GET', 'INCR', 'DEL']) world.submit(name);
    for (const at of [1, 0]) {
      world.answer(world.sent[at], { term: 1 });
      world.submit('DEL');
    }
    assert.deepEqual(
      world.sent.map(({ job }) => `${job.unansweredFrom} ${job.followsRead}`),
      ['1 false', '1 false', '1 true', '1 true', '3 false'],
    );
  });

  it('holds requests until a leader is known, then sends them in order of submission', () => {
    const world = new World();
    for (let i = 0; i < 3; i++) world.submit('INCR');
    assert.deepEqual(world.taken(), []);
    world.router.leaderServes(GROUP, 2, 1);
    assert.deepEqual(world.taken(), ['1→2', '2→2', '3→2']);
  });

  it('sends unanswered requests to the next leader, marked as repetitions, before any newer ones', () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    world.submit('INCR');
    world.submit('GET');
    world.router.nodeLost(2);
    world.submit('INCR');
    world.taken();
    world.router.leaderServes(GROUP, 3, 2);
    assert.deepEqual(world.taken(), ['1→3 again', '2→3 again', '3→3']);
  });

  it('puts refused requests back into their order', () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    for (let i = 0; i < 3; i++) world.submit('INCR');
    const [first, second, third] = world.sent.splice(0);
    for (const sent of [second, third, first]) world.answer(sent, { isRepeat: true, term: 1 });
    world.router.leaderServes(GROUP, 3, 2);
    assert.deepEqual(world.taken(), ['1→3 again', '2→3 again', '3→3 again']);
  });

  it('recalls many requests behind a later one in linear time', () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    for (let i = 0; i < 500; i++) world.submit('INCR');
    const sent = world.sent.splice(0);
    const jobs = sent.map(({ job }) => job);
    world.answer(sent.at(-1), { isRepeat: true, term: 1 });
    const reads = countReads(jobs, 'counter');
    world.router.leaderServes(GROUP, 3, 2);
    assert.ok(reads() <= 20 * jobs.length, `${reads()} reads`);
    assert.deepEqual(
      world.taken(),
      jobs.map(({ counter }) => `${counter}→3 again`),
    );
  });

  it('takes no word from a former leader about a request that the next one has', () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    world.submit('KAHUNA.LOCK|ACQUIRE');
    const [old] = world.sent.splice(0);
    world.router.leaderServes(GROUP, 3, 2);
    const [present] = world.sent.splice(0);
    // The former leader answers late. If the router believed it, the request would wait twice in the queue of the new
    // leader.
    world.answer(old, { isRepeat: true, term: 1 });
    world.answer(old, { text: '$-1\r\n', term: 1 });
    assert.deepEqual(world.taken(), []);
    assert.deepEqual(world.replies, []);
    world.answer(present, { text: ':4\r\n', term: 2 });
    assert.deepEqual(world.replies, ['KAHUNA.LOCK|ACQUIRE: :4\r\n']);
  });

  it('tells the next leader how long a request has waited, if it may wait', () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    world.submit('KAHUNA.LOCK|ACQUIRE');
    world.submit('INCR');
    assert.deepEqual(
      world.sent.splice(0).map(({ job }) => job.waitedMs),
      [0, 0],
    );
    world.pass(700);
    world.router.nodeLost(2);
    world.router.leaderServes(GROUP, 3, 2);
    assert.deepEqual(
      world.sent.splice(0).map(({ job }) => job.waitedMs),
      [700, 0],
    );
  });

  it('tells the first leader, too, how long a client has already waited', () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    world.pass(1_000);
    world.submit('KAHUNA.LOCK|ACQUIRE', 'a client that waits in several partitions', { sinceMs: 400 });
    world.submit('INCR', 'a step of a transaction that is made again', { sinceMs: 500 });
    const waited = (): readonly number[] => world.sent.splice(0).map(({ job }) => job.waitedMs);
    assert.deepEqual(waited(), [600, 500]);
    world.pass(100);
    world.router.nodeLost(2);
    world.router.leaderServes(GROUP, 3, 2);
    assert.deepEqual(waited(), [700, 600]);
  });

  it('repeats requests sent over a lost link, also when the leader had refused one of them', () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    world.submit('INCR');
    world.submit('INCR');
    const [first] = world.sent.splice(0);
    world.answer(first, { isRepeat: true, term: 1 });
    world.router.nodeLost(2);
    // The same node continues to lead in the same term: a transfer has failed.
    world.router.leaderServes(GROUP, 2, 1);
    assert.deepEqual(world.taken(), ['1→2 again', '2→2 again']);
  });

  it('answers once, whatever comes twice', () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    world.submit('INCR');
    const [sent] = world.sent.splice(0);
    world.answer(sent, { text: ':1\r\n', term: 1 });
    world.answer(sent, { text: ':1\r\n', term: 1 });
    world.pass(TIMEOUT_MS + 1);
    assert.deepEqual(world.replies, ['INCR: :1\r\n']);
  });

  it('notes the position of the last write in the mark of the session', () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    world.submit('INCR');
    world.answer(world.sent[0], { text: ':1\r\n', term: 1 });
    assert.deepEqual([world.mark.group, world.mark.index], [GROUP, 7]);
  });

  it('answers that nothing was applied if no leader has received the write', () => {
    const world = new World();
    world.submit('INCR');
    world.submit('GET');
    world.pass(TIMEOUT_MS + 1);
    assert.deepEqual(world.replies, ['INCR: CLUSTERDOWN', 'GET: CLUSTERDOWN']);
  });

  it('answers that the outcome is unknown if a leader may have applied the write', () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    world.submit('INCR', 'lost');
    world.submit('GET', 'lost read');
    world.router.nodeLost(2);
    world.pass(TIMEOUT_MS / 2);
    world.router.leaderServes(GROUP, 3, 2);
    world.submit('INCR', 'silent');
    world.pass(TIMEOUT_MS / 2);
    assert.deepEqual(world.replies, ['lost: UNCERTAIN', 'lost read: TRYAGAIN']);
    world.pass(TIMEOUT_MS / 2);
    assert.deepEqual(world.replies.slice(2), ['silent: UNCERTAIN']);
  });

  it('does not visit the requests under way before one is due, while another partition has no leader', () => {
    const world = new World(2);
    // The keys are in partitions 1 and 2.
    world.router.leaderServes(1, 2, 1);
    world.submit('INCR');
    const reads = countReads([world.sent[0].job], 'deadlineMs');
    world.submit('GET');
    world.pass(TIMEOUT_MS - 1);
    assert.deepEqual([world.sent.length, reads()], [1, 0]);
    world.pass(1);
    assert.deepEqual(world.replies, ['INCR: UNCERTAIN', 'GET: CLUSTERDOWN']);
  });

  it('repeats no write from before the machine was suspended: the answer to it may be forgotten', () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    world.submit('INCR', 'before');
    world.submit('GET', 'read');
    world.suspendedMs += 60_000;
    world.router.leaderServes(GROUP, 3, 2);
    world.submit('INCR', 'after');
    world.pass(100);
    assert.deepEqual(world.replies, ['before: UNCERTAIN']);
    assert.deepEqual(
      world.sent.filter(({ to }) => to === 3).map(({ job }) => job.call?.command.name),
      ['GET', 'INCR'],
    );
  });

  describe('with a write that waits for a key', () => {
    let world: World;
    let term: number;
    const elect = () => world.router.leaderServes(GROUP, 2 + (term % 2), ++term);

    beforeEach(() => {
      [world, term] = [new World(), 0];
      elect();
      world.submit('BLPOP', 'pop', { deadlineMs: Number.POSITIVE_INFINITY });
      world.pass(60_000);
    });

    it('repeats it at any number of leaders', () => {
      for (let i = 0; i < 2 * SENDS_MAX; i++) {
        elect();
        world.pass(5_000);
      }
      assert.deepEqual([world.sent.length, world.replies], [1 + 2 * SENDS_MAX, []]);
    });

    it('does not repeat it if its leader was last heard from so long ago that the reply may be forgotten', () => {
      world.silenceMs = 10_000;
      elect();
      world.pass(100);
      assert.deepEqual([world.sent.length, world.replies], [1, ['pop: UNCERTAIN']]);
    });

    for (const [pauseMs, replies] of [
      [0, []],
      [10_000, ['pop: UNCERTAIN']],
    ]) {
      it(`${replies.length === 0 ? 'lets it wait again' : 'does not repeat it'} ${pauseMs} ms after it was served here`, () => {
        world.isServingHere = true;
        world.router.leaderServes(GROUP, SELF, ++term);
        world.pass(60_000);
        Object.assign(world.here[0], { loggedMs: world.nowMs, deadlineMs: world.nowMs + TIMEOUT_MS });
        world.nowMs += pauseMs;
        elect();
        world.pass(60_000);
        assert.deepEqual([world.sent.length, world.replies], [2 - replies.length, replies]);
      });
    }

    it('gains no time for it by repetitions that may not have arrived', () => {
      for (world.silenceMs = 4_000; term < 5; world.pass(4_000)) elect();
      assert.deepEqual([world.sent.length, world.replies], [3, ['pop: UNCERTAIN']]);
    });
  });

  it('repeats a write from after a suspension, even if nothing else happened since then', () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    world.submit('INCR', 'before');
    world.suspendedMs += 60_000;
    world.submit('INCR', 'after');
    world.router.leaderServes(GROUP, 3, 2);
    world.pass(100);
    assert.deepEqual(world.replies, ['before: UNCERTAIN']);
    assert.deepEqual(
      world.sent.filter(({ to }) => to === 3).map(({ job }) => job.counter),
      [world.sent[1].job.counter],
    );
  });

  it('gives up no request while a long message moves, and repeats none whose answer may have left the log', () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    world.submit('INCR', 'long');
    world.graceUntilMs = 3 * TIMEOUT_MS;
    world.pass(2 * TIMEOUT_MS);
    assert.deepEqual(world.replies, []);
    const { length } = world.sent;
    world.router.leaderServes(GROUP, 3, 2);
    world.pass(TIMEOUT_MS / 10);
    assert.equal(world.sent.length, length);
    assert.deepEqual(world.replies, ['long: UNCERTAIN']);
  });

  it('repeats a read at the next leader after its deadline, as long as its partition makes progress', () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    world.submit('GET');
    world.graceUntilMs = 3 * TIMEOUT_MS;
    world.pass(2 * TIMEOUT_MS);
    world.router.nodeLost(2);
    world.pass(TIMEOUT_MS / 2);
    world.router.leaderServes(GROUP, 3, 2);
    assert.deepEqual([world.taken(), world.replies], [['1→2', '1→3 again'], []]);
    world.pass(TIMEOUT_MS / 2);
    assert.deepEqual(world.replies, ['GET: TRYAGAIN']);
  });

  it('sends on when a node that could not be reached can be', () => {
    const world = new World();
    world.reachable.clear();
    world.router.leaderServes(GROUP, 2, 1);
    world.submit('INCR');
    world.reachable.add(2);
    world.pass(20);
    assert.deepEqual(world.taken(), ['1→2']);
  });

  it('gives requests to the replica on this node when it serves', () => {
    const world = new World();
    world.isServingHere = true;
    world.router.leaderServes(GROUP, SELF, 1);
    world.submit('INCR');
    assert.deepEqual([world.here.map(({ counter }) => counter), world.taken()], [[1], []]);
  });

  describe('after a disconnect', () => {
    let world: World;
    beforeEach(() => {
      world = new World();
      world.onIdle = () => {
        for (const { work } of world.mark.release()) world.router.submit(work);
      };
      world.router.leaderServes(GROUP, 2, 1);
    });

    function stop(counter: number): void {
      world.router.answered(2, { counter, group: GROUP, term: 1, index: 0, outcome: 'stopped', reply: Buffer.of() });
    }

    const sentCounters = (): number[] => world.sent.map(({ job }) => job.counter);

    for (const how of ['stopped', 'recalled']) {
      it(`starts the requests before a dropped one again, but no later one that is ${how}`, () => {
        const [, dropped] = [world.submit('INCR'), world.submit('INCR'), world.submit('INCR')];
        stop(2);
        world.mark.abandon(dropped, true);
        if (how === 'stopped') for (const counter of [1, 3]) stop(counter);
        else world.router.leaderServes(GROUP, 3, 2);
        assert.deepEqual([sentCounters(), world.mark.waiting.length], [[1, 2, 3, 1], 0]);
      });
    }

    it('drops a stopped request that was cancelled while retries were delayed', () => {
      const work = world.submit('INCR');
      world.router.isDelayingRetries = true;
      world.router.cancel(work);
      stop(1);
      assert.deepEqual(sentCounters(), [1]);
    });

    it('starts the work behind a cancelled blocking request at the end of the tick', () => {
      const blocking = world.submit('KAHUNA.LOCK|ACQUIRE');
      world.submit('INCR');
      stop(2);
      world.router.cancel(blocking);
      assert.deepEqual(sentCounters(), [1, 2]);
      world.endTurn();
      assert.deepEqual([sentCounters(), world.sent[2].job.unansweredFrom], [[1, 2, 2], 2]);
    });

    it('abandons waiting requests in linear time', () => {
      const first = world.submit('INCR');
      const works = Array.from({ length: 100 }, () => ({ ...first }));
      let visits = 0;
      for (const work of works) {
        world.mark.enqueue({
          get work() {
            visits++;
            return work;
          },
          run: null,
          count: Number.POSITIVE_INFINITY,
        });
      }
      for (const work of works) world.mark.abandon(work, false);
      assert.ok(visits <= 2 * works.length, `${visits} visits`);
    });
  });

  it('lets a waiting request of a client that is gone leave its queue, wherever that is', () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    const remote = world.submit('KAHUNA.LOCK|ACQUIRE');
    world.router.cancel(remote);
    world.router.nodeLost(2);
    const held = world.submit('KAHUNA.LOCK|ACQUIRE');
    world.router.cancel(held);
    world.isServingHere = true;
    world.taken();
    world.router.leaderServes(GROUP, SELF, 2);
    const local = world.submit('KAHUNA.LOCK|ACQUIRE');
    world.router.cancel(local);
    assert.deepEqual(
      world.here.map(({ counter }) => counter),
      [3],
    );
    assert.ok(world.cancelled.includes('2 1') && world.cancelled.includes('here 3'));
    world.pass(TIMEOUT_MS * 2);
    assert.deepEqual(world.replies, []);
  });

  it('ends the wait of a command on this node at once', async () => {
    const world = new World();
    world.isServingHere = true;
    world.router.leaderServes(GROUP, SELF, 1);
    const work = world.submit('KAHUNA.LOCK|ACQUIRE');
    assert.equal(await world.router.unblock(work, 'error'), true);
    assert.deepEqual(world.unblocked, ['here 1 error']);
    assert.equal(await world.router.unblock(world.submit('GET'), 'error'), false, 'what cannot wait is left alone');
  });

  it('asks the node that a waiting command was sent to, and believes that node alone', async () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    const work = world.submit('KAHUNA.LOCK|ACQUIRE');
    const asked = world.router.unblock(work, 'timeout');
    assert.equal(await world.router.unblock(work, 'timeout'), false, 'it was asked for already');
    assert.deepEqual(world.unblocked, ['2 1 timeout']);
    world.answerUnblock(3, 1, false);
    world.answerUnblock(2, 1, true);
    assert.equal(await asked, true);
  });

  it('tells the next leader that a command waits no more', async () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    const asked = world.router.unblock(world.submit('KAHUNA.LOCK|ACQUIRE'), 'timeout');
    world.answerUnblock(2, 1, true);
    assert.equal(await asked, true);
    world.sent.length = 0;
    world.router.leaderServes(GROUP, 3, 2);
    assert.deepEqual(
      world.sent.map(({ to, job }) => [to, job.isUnblocked]),
      [[3, true]],
    );
  });

  it('does not claim to have ended a wait that went on at the next leader', async () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    const asked = world.router.unblock(world.submit('KAHUNA.LOCK|ACQUIRE'), 'error');
    world.router.leaderServes(GROUP, 3, 2);
    world.answerUnblock(2, 1, true);
    assert.equal(await asked, false);
    assert.equal(world.sent.at(-1)?.job.isUnblocked, false);
  });

  it('gives up when nothing is heard of a wait that was to end', async () => {
    const world = new World();
    world.router.leaderServes(GROUP, 2, 1);
    const asked = world.router.unblock(world.submit('KAHUNA.LOCK|ACQUIRE'), 'error');
    await world.linkTime.pass(TIMEOUT_MS);
    assert.equal(await asked, false);
  });

  it('repeats no request at the next leader before an earlier one has run as a transaction', () => {
    const sent: EntryJob[] = [];
    const mark = new WriteMark();
    const router = routerOf(topologyWith(['a', 'b', 'c'], 2), {
      clock: { monotonicMs: () => 0, wallMs: () => 0 },
      peers: {
        sendRequest: (_to, _route, job) => sent.push(job) > 0,
        sendCancel: () => undefined,
        sendUnblock: () => undefined,
      },
      submitAcross: (work, count) => mark.enqueue({ work, run: () => assert.fail(), count }),
      sessionIsIdle: () => undefined,
    });
    router.leaderServes(GROUP, 2, 1);
    for (const words of [
      ['SORT', 'b', 'GET', '*'],
      ['INCR', 'b'],
    ]) {
      const call = { command: spec(words[0]), argv: words.map((word) => Buffer.from(word)), database: 0 };
      router.submit({
        call,
        transaction: null,
        protocol: 2,
        isNoTouch: false,
        deadlineMs: 100,
        mark,
        complete: () => assert.fail(),
      });
    }
    const [sort, incr] = sent.splice(0);
    const reply = encodeReply(WRONG_PARTITION, 2);
    router.answered(2, { counter: sort.counter, group: GROUP, term: 1, index: 0, outcome: 'reply', reply });
    router.leaderServes(GROUP, 3, 2);
    assert.equal(sent.length, 0);
    assert.equal(mark.beginAcross()?.work, sort.work);
    mark.endAcross(0);
    for (const { work } of mark.release()) router.submit(work);
    assert.deepEqual(
      sent.map(({ counter, isRetry }) => [counter, isRetry]),
      [[sort.counter + 1, true]],
    );
    assert.ok(incr.pipeline > sort.pipeline);
  });

  it('has keys of several partitions coordinated', () => {
    const topology = topologyWith(['a'], 4);
    const across: Work[] = [];
    const router = routerOf(topology, {
      clock: { monotonicMs: () => 0, wallMs: () => 0 },
      replicas: replicasOf(topology, () => ({
        isServing: true,
        requests: { submit: () => assert.fail('it is sent nowhere') },
      })),
      submitAcross: (work) => across.push(work),
    });
    const argv = ['MGET', 'a', 'b', 'c'].map((word) => Buffer.from(word));
    const work: Work = {
      call: { command: spec('MGET'), argv, database: 0 },
      transaction: null,
      protocol: 2,
      isNoTouch: false,
      deadlineMs: 100,
      mark: new WriteMark(),
      complete: () => assert.fail('it is not answered yet'),
    };
    router.submit(work);
    assert.deepEqual(across, [work]);
  });
});
