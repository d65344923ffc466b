/** An entry node forwards requests to the node that leads all partitions here. */
import { strict as assert } from 'node:assert';
import { encode } from '../../src/base/schema.ts';
import { ForwardedTransactions } from '../../src/cluster/requests/transactions/forwarded-transactions.ts';
import type { DataCommand } from '../../src/commands/framework/spec.ts';
import type { RunningScript } from '../../src/commands/framework/view.ts';
import { dataCommandsByName } from '../../src/commands/index.ts';
import { createScriptCommands } from '../../src/commands/scripts/scripts.ts';
import { Job } from '../../src/partition/evaluate/job.ts';
import { forwardSpec } from '../../src/partition/evaluate/steps/participant.ts';
import { decodeReplies } from '../../src/resp/decode.ts';
import { encodeReply } from '../../src/resp/encode.ts';
import { uncertain } from '../../src/resp/errors.ts';
import type { Reply } from '../../src/resp/reply.ts';
import { Coordinator } from '../../src/txn/coordinator.ts';
import { ContendedKeys } from '../../src/txn/batch/contended-keys.ts';
import {
  CONTENDED_MS,
  INDEPENDENT_FORWARDED_MAX,
  INDEPENDENT_PAUSE_MS,
  INDEPENDENT_PREPARE_MS,
  INDEPENDENT_RUNNING_MAX,
  MEMBER_SLICES_MAX,
} from '../../src/txn/batch/limits.ts';
import type { Leaders } from '../../src/txn/host.ts';
import { TwoPhaseClient } from '../../src/txn/commit/two-phase-client.ts';
import { createTestHost } from '../scripting/script-client.ts';
import { callOf, Partitions, shown } from './partitions.ts';

type Calls = readonly (readonly string[])[];

const COUNTS: Calls = [
  ['INCR', '2a'],
  ['INCR', '3b'],
];

/** A second node, which leads nothing. */
class EntryNode {
  /** Submit the forwarded requests again, in the order of their first submission. */
  readonly repeats: (() => void)[] = [];
  /** The commands of the node that requests are forwarded to. */
  readonly remoteCommands = new Map<string, DataCommand>(dataCommandsByName);
  unansweredCount = 0;
  readonly #world: Partitions;
  readonly #coordinator: Coordinator;
  readonly #forwarded: ForwardedTransactions;

  constructor(world: Partitions) {
    this.#world = world;
    const leaders = {
      step: this.#step,
      newMark: () => world.newMark(),
      await: world.await.bind(world),
      readEach: world.readEach.bind(world),
    };
    const host = Object.assign(Object.create(world), { node: 8, leaders });
    this.#coordinator = new Coordinator(host, new TwoPhaseClient(host));
    this.#forwarded = new ForwardedTransactions({
      commands: this.remoteCommands,
      metadata: { mustFetch: () => false },
      transactions: { host: world, coordinator: world.coordinator },
    });
  }

  start(calls: Calls, request = this.#world.request({ calls })): Promise<Reply> {
    return this.#coordinator.run(request);
  }

  /** Only the answer to the latest copy of a request counts, as in the router. */
  readonly #step: Leaders['step'] = (group, step, request, { deadlineMs, mark, ...rest }) => {
    if (step.name !== forwardSpec.name) return this.#world.step(group, step, request, { deadlineMs, mark, ...rest });
    const leader = this.#world.leader(group);
    const call = { command: step, argv: [Buffer.from('%'), encode(step.request, request)], database: 0 };
    const counter = this.repeats.length + 1;
    this.unansweredCount++;
    return new Promise((resolve) => {
      let latest: Job | null = null;
      const complete = (job: Job, reply: Reply, index: number): void => {
        if (job !== latest) return;
        this.unansweredCount--;
        if (index > 0) mark.wrote(group, index);
        resolve(decodeReplies(encodeReply(reply, 3))[0] ?? null);
      };
      const send = (): void => {
        const owner = { complete, retry: () => assert.fail('the leader stays') };
        const id = { node: 8, epoch: 1, counter, sessionOrder: 5_000 + counter };
        const job = new Job({ owner, call, transaction: null, protocol: 3, deadlineMs, ...id });
        job.isRetry = latest !== null;
        latest = job;
        const submit = (): void => {
          if (!this.#forwarded.take(job, { group, term: leader.term, isServing: true }, submit))
            leader.leaderState.requests.submit(job);
        };
        submit();
      };
      this.repeats.push(send);
      send();
    });
  };
}

describe('forwarding of contending requests', () => {
  let world: Partitions;
  let entry: EntryNode;

  /** Two requests meet at the entry node, so the counters are 2 and their keys count as contended. */
  beforeEach(async () => {
    world = await Partitions.create();
    entry = new EntryNode(world);
    await repliesOf([entry.start(COUNTS), entry.start(COUNTS)]);
    world.lines.length = 0;
    world.stats.reset();
  });

  afterEach(() => {
    assert.deepEqual(world.failures, []);
  });

  const count = (pattern: RegExp): number => world.lines.filter((line) => pattern.test(line)).length;
  const counted = (...numbers: readonly number[]): readonly string[] => numbers.map((n) => `*2 :${n} :${n}`);

  async function repliesOf(started: readonly Promise<Reply>[]): Promise<readonly string[]> {
    const replies: string[] = [];
    for (const reply of started) replies.push(await world.settled(reply));
    return replies;
  }

  it('commits the requests of both nodes together, and locks their keys in one round', async () => {
    const request = world.request({ calls: COUNTS });
    const started = [world.start(...COUNTS), entry.start(COUNTS, request), world.start(...COUNTS), entry.start(COUNTS)];
    assert.deepEqual(await repliesOf(started), counted(3, 4, 5, 6));
    assert.deepEqual([count(/COMMIT/), count(/LOCK-WAIT/)], [2, 0]);
    assert.ok(request.mark.group === 2 && request.mark.index > 0);
  });

  it('ends when the keys are no longer contended', async () => {
    await repliesOf([entry.start(COUNTS), entry.start(COUNTS)]);
    const { forwarded } = world.stats;
    await world.pass(3 * CONTENDED_MS);
    assert.deepEqual([await repliesOf([entry.start(COUNTS)]), world.stats.forwarded], [counted(5), forwarded]);
  });

  it('answers a repetition that arrives before the commit with the reply of the first copy', async () => {
    const reply = entry.start(COUNTS);
    entry.repeats.at(-1)?.();
    assert.deepEqual([await repliesOf([reply]), await world.ask('GET', '2a')], [counted(3), '$1 3']);
  });

  it('commits nothing in a later term than that of the leader that took the request', async () => {
    const sets: Calls = [['MSET', '2a', '7', '3b', '7']];
    world.interfere = ({ line }) => {
      if (line.startsWith('3 PREPARE')) world.leader(2).term++;
      return undefined;
    };
    void entry.start(sets);
    await world.settle();
    assert.deepEqual([count(/^2 COMMIT/), count(/RESOLVE commit/)], [1, 0]);
  });

  for (const isCommitted of [true, false])
    it(`learns from the log that an uncertain commit has ${isCommitted ? 'succeeded' : 'failed'}`, async () => {
      world.interfere = ({ line, run }) => {
        if (!line.includes('COMMIT') || count(/COMMIT/) > 1) return undefined;
        return isCommitted ? run().then(() => uncertain('lost')) : uncertain('lost');
      };
      assert.deepEqual([await repliesOf([entry.start(COUNTS)]), await world.ask('GET', '3b')], [counted(3), '$1 3']);
    });

  it('returns a request that waits for locks while its entry node could still ask another leader', async () => {
    const waiting: (() => void)[] = [];
    world.interfere = ({ run }) => new Promise((resolve) => waiting.push(() => resolve(run())));
    // The first is in a batch, and the second in the queue behind it.
    const started = [entry.start(COUNTS), entry.start(COUNTS)];
    assert.equal(entry.unansweredCount, 2);
    for (let ms = 0; ms < 0.7 * world.commandTimeoutMs; ms += 50) await world.pass(50);
    assert.equal(entry.unansweredCount, 0);
    world.interfere = () => undefined;
    for (const run of waiting) run();
    assert.deepEqual([(await repliesOf(started)).toSorted(), await world.ask('GET', '3b')], [counted(3, 4), '$1 4']);
  });

  it('commits the rest of a batch without a member that has returned', async () => {
    const started = [world.start(...COUNTS), world.start(...COUNTS), entry.start(COUNTS)];
    const waiting: (() => void)[] = [];
    world.interfere = ({ line, run }) =>
      line.includes('LOCK') && count(/COMMIT/) > 0
        ? new Promise((resolve) => waiting.push(() => resolve(run())))
        : undefined;
    await world.settle();
    for (let ms = 0; ms < 0.7 * world.commandTimeoutMs; ms += 50) await world.pass(50);
    assert.equal(entry.unansweredCount, 0);
    world.interfere = () => undefined;
    for (const run of waiting) run();
    assert.deepEqual([await repliesOf(started), await world.ask('GET', '3b')], [counted(3, 4, 5), '$1 5']);
  });

  it('keeps a request that is already evaluated, however long its commit takes', async () => {
    world.interfere = ({ line, run }) =>
      line.includes('COMMIT')
        ? new Promise((resolve) => world.after(0.8 * world.commandTimeoutMs, resolve)).then(run)
        : undefined;
    assert.deepEqual([await repliesOf([entry.start(COUNTS)]), count(/COMMIT/)], [counted(3), 1]);
  });

  it('lets a blocked request wait at its entry node', async () => {
    await world.run(['DEL', '2a', '3b']);
    const calls = [['BLMOVE', '2a', '3b', 'LEFT', 'RIGHT', '0']];
    const moved = entry.start(calls, world.request({ calls, deadlineMs: Number.POSITIVE_INFINITY }));
    await world.settle();
    assert.deepEqual([world.stats.forwarded, count(/AWAIT/)], [1, 1]);
    await world.ask('RPUSH', '2a', 'job');
    assert.equal(await world.settled(moved), '$3 job');
  });

  it('returns a long script to its entry node, where it can be killed, and commits the rest of its batch', async () => {
    const host = await createTestHost();
    const evalWith = (paused: Set<RunningScript>): DataCommand =>
      createScriptCommands({ host, paused, bodyOf: () => undefined, commandOf: () => undefined }).find(
        ({ name }) => name === 'EVAL',
      ) ?? assert.fail();
    const [atEntry, atCoordinator] = [new Set<RunningScript>(), new Set<RunningScript>()];
    entry.remoteCommands.set('EVAL', evalWith(atCoordinator));
    const argv = ['EVAL', 'while true do end', '0'].map((word) => Buffer.from(word));
    const calls = [...COUNTS.map((words) => callOf(words)), { command: evalWith(atEntry), argv, database: 0 }];
    Object.assign(world.clock, { isPauseDue: () => true });
    const first = world.start(...COUNTS);
    const long = entry.start([], { ...world.request({ calls: COUNTS }), transaction: { calls, watched: [] } });
    const other = entry.start(COUNTS);
    let hasRunAtCoordinator = false;
    for (let tick = 0; tick < 10 * MEMBER_SLICES_MAX; tick++) {
      await world.settle();
      await world.pass(5);
      hasRunAtCoordinator ||= atCoordinator.size > 0;
    }
    assert.deepEqual([hasRunAtCoordinator, atCoordinator.size], [true, 0]);
    assert.deepEqual(await repliesOf([first, other]), counted(3, 4));
    assert.deepEqual(
      [...atEntry].map((script) => shown(script.kill('SCRIPT'))),
      ['+OK'],
    );
    assert.match(await world.settled(long), /^\*3 :5 :5 -ERR Script killed/);
  });

  it('sends requests that share a contended key to the lowest of their partitions', () => {
    const contended = new ContendedKeys(world);
    const names = (...keys: readonly string[]) => keys.map((key) => ({ namespace: 0, key }));
    contended.note(names('2a', '3b'));
    assert.deepEqual([contended.anchorOf(names('3b', '3c')), contended.anchorOf(names('2c', '3c'))], [2, null]);
    contended.note(names('1d', '3b'));
    assert.equal(contended.anchorOf(names('2a', '3b')), 1);
  });
});

describe('forwarding of independent requests', () => {
  let world: Partitions;
  let entry: EntryNode;
  let next: number;

  beforeEach(async () => {
    world = await Partitions.create();
    entry = new EntryNode(world);
    next = 0;
  });

  afterEach(() => {
    assert.deepEqual(world.failures, []);
  });

  const count = (pattern: RegExp): number => world.lines.filter((line) => pattern.test(line)).length;
  const times = <T>(length: number, make: () => T): T[] => Array.from({ length }, make);
  const increments = (): Calls => [
    ['INCR', `2a${++next}`],
    ['INCR', `3b${next}`],
  ];
  /** Each node runs its first requests by themselves, and this many follow. */
  const ofEntry = (more: number) => times(INDEPENDENT_RUNNING_MAX + more, () => entry.start(increments()));
  const ofLeader = (more: number) => times(INDEPENDENT_RUNNING_MAX + more, () => world.start(...increments()));

  async function mustApplyOnce(started: readonly Promise<Reply>[]): Promise<void> {
    for (const reply of started) assert.equal(await world.settled(reply), '*2 :1 :1');
    for (let i = 1; i <= next; i++) assert.equal(await world.run(['MGET', `2a${i}`, `3b${i}`]), '*2 $1 1 $1 1');
  }

  it('commits those of two busy nodes together, with the first partition as the anchor', async () => {
    await mustApplyOnce([...ofLeader(3), ...ofEntry(3)]);
    assert.deepEqual([world.stats.forwarded, count(/^1 COMMIT/)], [3, 1]);
    assert.equal(count(/COMMIT/), 2 * INDEPENDENT_RUNNING_MAX + 2);
  });

  it('goes on while the nodes are busy, and ends afterwards', async () => {
    await mustApplyOnce([...ofLeader(1), ...ofEntry(1)]);
    await mustApplyOnce([entry.start(increments())]);
    assert.equal(world.stats.forwarded, 2);
    await world.pass(INDEPENDENT_PAUSE_MS);
    await mustApplyOnce(ofEntry(0));
    assert.equal(world.stats.forwarded, 2);
  });

  it('does not happen between distant nodes', async () => {
    world.distances = { nearestMs: 5, baseLatencyMs: 5 };
    await mustApplyOnce([...ofLeader(3), ...ofEntry(3)]);
    assert.equal(world.stats.forwarded, 0);
  });

  it('pauses if no other node is busy', async () => {
    await mustApplyOnce(ofEntry(2));
    await mustApplyOnce(ofEntry(2));
    assert.equal(world.stats.forwarded, 2);
  });

  it('pauses if the node has enough work for its own batches', async () => {
    await mustApplyOnce([...ofLeader(1), ...ofEntry(INDEPENDENT_FORWARDED_MAX)]);
    await mustApplyOnce(ofEntry(2));
    assert.equal(world.stats.forwarded, INDEPENDENT_FORWARDED_MAX - INDEPENDENT_RUNNING_MAX);
  });

  it('chooses a partition with the same replicas as those of the request', async () => {
    world.replicasOf = (group) => (group === 1 ? [4, 5, 7] : [1, 2, 7]);
    await mustApplyOnce([...ofLeader(1), ...ofEntry(1)]);
    assert.deepEqual([world.stats.forwarded, count(/^1 /)], [1, 0]);
  });

  it('sends only a limited number of requests to a coordinator that does not answer', async () => {
    world.interfere = ({ group }) => (group === 1 ? new Promise<Reply>(() => undefined) : undefined);
    void [...ofLeader(1), ...ofEntry(1)];
    await world.settle();
    await world.pass(INDEPENDENT_PREPARE_MS + 1);
    assert.equal(await world.settled(entry.start(increments())), '*2 :1 :1');
    void ofEntry(2 * INDEPENDENT_FORWARDED_MAX);
    assert.ok(world.stats.forwarded <= INDEPENDENT_FORWARDED_MAX);
  });

  it('returns the requests of an abandoned batch, which then applies nothing', async () => {
    let answer = (): void => undefined;
    const held = new Promise<void>((resolve) => (answer = resolve));
    world.interfere = ({ line, run }) => (/^3 PREPARE .*write \S+ \S+/.test(line) ? held.then(run) : undefined);
    const started = [...ofLeader(1), ...ofEntry(2)];
    await world.settle();
    await world.pass(INDEPENDENT_PREPARE_MS);
    answer();
    await mustApplyOnce(started);
    assert.deepEqual([world.stats.forwarded, count(/^1 COMMIT/)], [2, 0]);
  });

  it('answers a repetition with the reply of the first copy', async () => {
    const started = [...ofLeader(1), ...ofEntry(2)];
    entry.repeats[0]?.();
    await mustApplyOnce(started);
    assert.equal(entry.repeats.length, 2);
  });

  it('lets a request wait for a forwarded one that has one of its keys', async () => {
    const started = [...ofLeader(1), ...ofEntry(1)];
    const same = world.start(['INCR', `2a${next}`], ['INCR', '3c']);
    for (const reply of started) assert.equal(await world.settled(reply), '*2 :1 :1');
    assert.deepEqual([await world.settled(same), count(/LOCK-WAIT/)], ['*2 :2 :1', 0]);
  });
});
