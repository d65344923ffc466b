/**
 * Requests on their way to a remote leader: a router on node 1, a forwarder in front of a leader state on node 2, and
 * real links between them in a network in memory.
 */
import { strict as assert } from 'node:assert';
import { type Work, WriteMark } from '../../src/cluster/work.ts';
import { Forwarder } from '../../src/cluster/requests/forwarder.ts';
import { RemoteLeaders } from '../../src/cluster/requests/remote-leaders.ts';
import type { Router } from '../../src/cluster/requests/router.ts';
import type { DataCommand } from '../../src/commands/framework/spec.ts';
import { dataCommands } from '../../src/commands/index.ts';
import type { Replica } from '../../src/partition/replica/replica.ts';
import { encodeReply } from '../../src/resp/encode.ts';
import { EncodedReply } from '../../src/resp/reply.ts';
import type { Transport } from '../../src/transport/transport.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';
import { TestLeader } from '../partition/leader.ts';
import { TwoNodes } from './two-nodes.ts';
import { routerOf, topologyWith } from './routers.ts';

const GROUP = 1;
const TERM = 1;

const specs = new Map<string, DataCommand>();
for (const spec of dataCommands) for (const one of [spec, ...spec.subcommands]) specs.set(one.name, one);

class Bench {
  readonly time = new VirtualTime();
  readonly answers: string[] = [];
  readonly router: Router;
  readonly leader: TestLeader;
  readonly nodes = new TwoNodes(this.time);
  /** The state of the leader's replica on node 2, and its answers; tests change them. */
  readonly replica: { isServing: boolean; term: number; readonly core: { isTransferring: boolean } };
  readonly cancelled: number[] = [];
  readonly forwarder: Forwarder;
  /** Scripts that node 2 does not know, and the requests that wait until they are fetched. */
  readonly unknownScripts = new Set<string>();
  readonly fetches: (() => void)[] = [];
  /** Commands that node 2 does not know: its version is older. */
  readonly unknownCommands = new Set<string>();
  /** True if node 1 confirms that it has voted for no successor of the leader. */
  isSupported = false;
  readonly #entry: Transport;
  readonly #remote: Transport;

  static async create(): Promise<Bench> {
    const bench = new Bench(await TestLeader.create());
    await bench.#remote.start();
    await bench.#entry.start();
    await bench.time.pass(100);
    bench.router.leaderServes(GROUP, 2, TERM);
    return bench;
  }

  private constructor(leader: TestLeader) {
    this.leader = leader;
    const replica = {
      isServing: true as boolean,
      term: TERM,
      core: { isTransferring: false as boolean },
      requests: {
        submit: (job: Parameters<Replica['requests']['submit']>[0]) => {
          leader.leaderState.requests.submit(job);
        },
        cancel: (job: Parameters<Replica['requests']['cancel']>[0]) => {
          this.cancelled.push(job.counter);
          leader.leaderState.cancel(job);
        },
        unblock: (...asked: Parameters<Replica['requests']['unblock']>) =>
          leader.leaderState.requests.unblock(...asked),
      },
    };
    this.replica = replica;
    const remote = this.nodes.node(2);
    this.#remote = remote.transport;
    this.forwarder = new Forwarder({
      routes: new Map(),
      messenger: remote.messenger,
      peers: { bootEpochOf: () => 7 },
      replicas: { get: () => replica as unknown as Replica },
      commands: { get: (name) => (this.unknownCommands.has(name) ? undefined : specs.get(name)) },
      clock: this.time,
      transactions: { take: () => false },
      metadata: {
        mustFetch: ({ call }, then) => {
          const isUnknown = this.unknownScripts.has(call?.argv[1]?.toString() ?? '');
          if (isUnknown) this.fetches.push(then);
          return isUnknown;
        },
      },
    });
    const entry = this.nodes.node(1);
    this.#entry = entry.transport;
    const requests = new RemoteLeaders(entry.messenger, () => this.isSupported);
    this.router = this.#createRouter(requests);
    requests.answerTo(this.router);
  }

  #createRouter(peers: RemoteLeaders): Router {
    const topology = topologyWith(['a', 'b', 'c'], 1);
    return routerOf(topology, {
      clock: this.time,
      timers: this.time,
      bootEpoch: 7,
      commandTimeoutMs: () => 1_000,
      peers,
    });
  }

  submit(name: string, argv: readonly string[], { isNoTouch = false, mark = new WriteMark() } = {}): Work {
    const words = argv.map((word) => word.toUpperCase());
    const command = specs.get(`${words[0] ?? ''}|${words[1] ?? ''}`) ?? specs.get(words[0] ?? '');
    if (command === undefined) throw new Error(`no command ${argv.join(' ')}`);
    const work: Work = {
      call: { command, argv: argv.map((word) => Buffer.from(word)), database: 0 },
      transaction: null,
      protocol: 2,
      isNoTouch,
      deadlineMs: this.time.monotonicMs() + 60_000,
      mark,
      complete: (reply) => {
        const bytes = reply instanceof EncodedReply ? reply.bytes : encodeReply(reply, 2);
        this.answers.push(`${name}: ${Buffer.from(bytes).toString('latin1').replaceAll('\r\n', ' ').trim()}`);
      },
    };
    this.router.submit(work);
    return work;
  }

  async settle(): Promise<void> {
    await this.time.pass(5);
    await this.leader.settle();
    await this.time.pass(5);
  }
}

const HOLD = ['KAHUNA.LOCK', 'ACQUIRE', 'r', 'holder', 'PX', '60000'];
const WAIT = ['KAHUNA.LOCK', 'ACQUIRE', 'r', 'waiter', 'PX', '60000', 'WAIT', '50000'];

describe('a request to a remote leader', () => {
  it('is answered over the link', async () => {
    const bench = await Bench.create();
    bench.submit('set', ['SET', 'k', 'v']);
    bench.submit('get', ['GET', 'k']);
    await bench.settle();
    assert.deepEqual(bench.answers, ['set: +OK', 'get: $1 v']);
  });

  for (const [how, answer] of [
    ['timeout', 'waiter: $-1'],
    ['error', 'waiter: -UNBLOCKED client unblocked via CLIENT UNBLOCK'],
  ] as const) {
    it(`stops waiting when it is asked to (${how}), and answers before that is confirmed`, async () => {
      const bench = await Bench.create();
      bench.submit('holder', HOLD);
      const waiter = bench.submit('waiter', WAIT);
      await bench.settle();
      const asked = bench.router.unblock(waiter, how);
      await bench.settle();
      assert.equal(await asked, true);
      assert.deepEqual(bench.answers, ['holder: :1', answer]);
      assert.equal(await bench.router.unblock(waiter, how), false);
    });
  }

  it('is left alone if it was served meanwhile', async () => {
    const bench = await Bench.create();
    bench.submit('holder', HOLD);
    const waiter = bench.submit('waiter', WAIT);
    await bench.settle();
    bench.submit('release', ['KAHUNA.LOCK', 'RELEASE', 'r', 'holder']);
    const asked = bench.router.unblock(waiter, 'error');
    await bench.settle();
    assert.equal(await asked, false);
    assert.deepEqual([...bench.answers].sort(), ['holder: :1', 'release: :1', 'waiter: :2']);
  });

  it('comes back untouched from a node that does not lead in the term that it names, and is sent again', async () => {
    const bench = await Bench.create();
    bench.replica.term = TERM + 1;
    bench.submit('set', ['SET', 'k', 'v']);
    await bench.settle();
    assert.deepEqual([bench.answers, bench.leader.entries.length], [[], 0]);
    bench.router.leaderServes(GROUP, 2, TERM + 1);
    await bench.settle();
    assert.deepEqual(bench.answers, ['set: +OK']);
  });

  it('comes back untouched from a node that does not serve, and waits for one that does', async () => {
    const bench = await Bench.create();
    bench.replica.isServing = false;
    bench.submit('set', ['SET', 'k', 'v']);
    await bench.settle();
    assert.deepEqual([bench.answers, bench.leader.entries.length], [[], 0]);
    bench.replica.isServing = true;
    bench.replica.term = TERM + 1;
    bench.router.leaderServes(GROUP, 2, TERM + 1);
    await bench.settle();
    assert.deepEqual(bench.answers, ['set: +OK']);
  });

  it('waits while leadership is handed over, so that none behind it is taken first if that fails', async () => {
    const bench = await Bench.create();
    const mark = new WriteMark();
    Object.assign(bench.replica, { isServing: false, core: { isTransferring: true } });
    // The news of the first leader is delayed.
    bench.nodes.network.cut('h2', 'h1');
    bench.submit('first', ['APPEND', 'k', '1'], { mark });
    await bench.time.pass(5);
    bench.submit('second', ['APPEND', 'k', '2'], { mark });
    Object.assign(bench.replica, { isServing: true, core: { isTransferring: false } });
    bench.forwarder.servingChanged(GROUP);
    await bench.settle();
    bench.nodes.network.healAll();
    await bench.settle();
    bench.router.leaderServes(GROUP, 2, TERM);
    bench.submit('get', ['GET', 'k'], { mark });
    await bench.settle();
    assert.deepEqual(bench.answers, ['first: :1', 'second: :2', 'get: $2 12']);
  });

  it('comes back from a node that has handed leadership over', async () => {
    const bench = await Bench.create();
    Object.assign(bench.replica, { isServing: false, core: { isTransferring: true } });
    bench.submit('set', ['SET', 'k', 'v']);
    await bench.settle();
    Object.assign(bench.replica, { term: TERM + 1, core: { isTransferring: false } });
    bench.forwarder.servingChanged(GROUP);
    await bench.settle();
    assert.deepEqual([bench.answers, bench.leader.entries.length], [[], 0]);
    bench.replica.isServing = true;
    bench.router.leaderServes(GROUP, 2, TERM + 1);
    await bench.settle();
    assert.deepEqual(bench.answers, ['set: +OK']);
  });

  it('waits behind an earlier one of its session whose script is fetched, and behind no other', async () => {
    const bench = await Bench.create();
    const mark = new WriteMark();
    // Lua would evaluate the script; this test only needs that it is fetched first.
    bench.unknownScripts.add('k');
    bench.submit('first', ['APPEND', 'k', '1'], { mark });
    bench.submit('second', ['APPEND', 'other', '2'], { mark });
    bench.submit('third', ['APPEND', 'k', '3'], { mark });
    bench.submit('stranger', ['APPEND', 'other', '4']);
    await bench.settle();
    assert.deepEqual([bench.answers, bench.fetches.length], [['stranger: :1'], 1]);
    bench.fetches.shift()?.();
    await bench.settle();
    assert.deepEqual([bench.answers.slice(1), bench.fetches.length], [['first: :1', 'second: :2'], 1]);
    bench.fetches.shift()?.();
    await bench.settle();
    assert.deepEqual(bench.answers.slice(3), ['third: :2']);
  });

  it('is refused alone if the leader does not know its command, and the link stays up for other requests', async () => {
    const bench = await Bench.create();
    bench.unknownCommands.add('APPEND');
    bench.submit('holder', HOLD);
    bench.submit('waiter', WAIT);
    bench.submit('append', ['APPEND', 'k', 'v']);
    bench.submit('set', ['SET', 'k', 'v']);
    await bench.settle();
    const why = 'the node that leads partition 1 runs a version without APPEND';
    assert.deepEqual(bench.answers, [`append: -TRYAGAIN ${why}; nothing was applied`, 'holder: :1', 'set: +OK']);
    assert.deepEqual(bench.cancelled, [], 'whoever waited still waits');
    // The previous leader may have known it.
    bench.answers.length = 0;
    bench.replica.term = TERM + 1;
    bench.submit('append', ['APPEND', 'k', 'v']);
    await bench.settle();
    bench.router.leaderServes(GROUP, 2, TERM + 1);
    await bench.settle();
    assert.deepEqual(bench.answers, [`append: -UNCERTAIN ${why}; another may have applied it`]);
  });

  it('leaves the queue of its leader when its client is gone', async () => {
    const bench = await Bench.create();
    bench.submit('holder', HOLD);
    const waiter = bench.submit('waiter', WAIT);
    await bench.settle();
    bench.router.cancel(waiter);
    await bench.settle();
    assert.deepEqual(bench.cancelled, [2]);
    bench.submit('release', ['KAHUNA.LOCK', 'RELEASE', 'r', 'holder']);
    bench.submit('taken', ['KAHUNA.LOCK', 'ACQUIRE', 'r', 'other', 'PX', '1000']);
    await bench.settle();
    assert.deepEqual(bench.answers, ['holder: :1', 'release: :1', 'taken: :2']);
  });

  it('leaves the queue when the link to its entry node is lost, and is applied once when it comes again', async () => {
    const bench = await Bench.create();
    bench.submit('holder', HOLD);
    bench.submit('waiter', WAIT);
    await bench.settle();
    assert.equal(bench.nodes.network.reset('h1', 'h2'), 2);
    await bench.settle();
    assert.deepEqual(bench.cancelled, [2]);
    await bench.time.pass(1_000);
    bench.router.leaderServes(GROUP, 2, TERM + 1);
    bench.replica.term = TERM + 1;
    bench.router.runDue();
    await bench.settle();
    bench.submit('release', ['KAHUNA.LOCK', 'RELEASE', 'r', 'holder']);
    await bench.settle();
    assert.deepEqual([...bench.answers].sort(), ['holder: :1', 'release: :1', 'waiter: :2']);
  });

  it('does not overtake a waiting request of its session when the link is lost', async () => {
    const bench = await Bench.create();
    const mark = new WriteMark();
    bench.submit('holder', HOLD);
    bench.submit('waiter', WAIT, { mark });
    bench.submit('incr', ['INCR', 'n'], { mark });
    await bench.settle();
    bench.nodes.network.reset('h1', 'h2');
    await bench.settle();
    assert.match(await bench.leader.ask('EXISTS', 'n'), /0/);
  });

  it('gets the answer of its first attempt if that was applied before the link was lost', async () => {
    const bench = await Bench.create();
    bench.submit('incr', ['INCR', 'n']);
    await bench.time.pass(5);
    bench.leader.endTurn();
    bench.leader.commit();
    // The link breaks while the answer is under way.
    assert.equal(bench.nodes.network.reset('h1', 'h2'), 2);
    await bench.settle();
    assert.deepEqual(bench.answers, []);
    await bench.time.pass(1_000);
    bench.replica.term = TERM + 1;
    bench.router.leaderServes(GROUP, 2, TERM + 1);
    await bench.settle();
    assert.deepEqual(bench.answers, ['incr: :1']);
    bench.submit('get', ['GET', 'n']);
    await bench.settle();
    assert.deepEqual(bench.answers, ['incr: :1', 'get: $1 1']);
  });

  it('needs no round of confirmation if its entry node supports the leader', async () => {
    const bench = await Bench.create();
    bench.submit('set', ['SET', 'k', 'v']);
    await bench.settle();
    bench.submit('round', ['GET', 'k']);
    await bench.time.pass(5);
    assert.deepEqual(bench.answers, ['set: +OK']);
    bench.isSupported = true;
    bench.submit('none', ['GET', 'k']);
    await bench.time.pass(5);
    assert.deepEqual(bench.answers, ['set: +OK', 'none: $1 v']);
    await bench.settle();
    assert.deepEqual(bench.answers.slice(2), ['round: $1 v']);
  });

  it('is confirmed by a round if an earlier request of its session is under way, which might be', async () => {
    const bench = await Bench.create();
    bench.isSupported = true;
    const mark = new WriteMark();
    bench.submit('set', ['SET', 'k', 'v'], { mark });
    bench.submit('behind', ['GET', 'other'], { mark });
    bench.submit('alone', ['GET', 'other']);
    await bench.time.pass(5);
    assert.deepEqual(bench.answers, ['alone: $-1']);
    await bench.settle();
    assert.deepEqual([...bench.answers].sort(), ['alone: $-1', 'behind: $-1', 'set: +OK']);
  });

  it('takes NO-TOUCH along', async () => {
    const bench = await Bench.create();
    bench.submit('set', ['SET', 'k', 'v']);
    await bench.settle();
    bench.leader.nowMs += 60_000;
    bench.submit('get', ['GET', 'k'], { isNoTouch: true });
    bench.submit('idle', ['OBJECT', 'IDLETIME', 'k']);
    bench.submit('get', ['GET', 'k']);
    bench.submit('idle', ['OBJECT', 'IDLETIME', 'k']);
    await bench.settle();
    assert.deepEqual(bench.answers.slice(-1), ['idle: :0']);
    assert.match(bench.answers[2] ?? '', /^idle: :(59|60)$/);
  });
});
