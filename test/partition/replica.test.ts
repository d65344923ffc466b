/**
 * A replica and two others, over real Raft cores: the amount of work that it accepts, and its requests during a failed
 * transfer of leadership.
 */
import { DEFAULT_ENCODING_LIMITS } from '../../src/commands/framework/encoding-limits.ts';
import { strict as assert } from 'node:assert';
import { silentLogger } from '../../src/base/log.ts';
import type { Timers } from '../../src/base/platform.ts';
import { slotOfKey } from '../../src/base/slots.ts';
import { Job, type JobOwner } from '../../src/partition/evaluate/job.ts';
import { EventDemand } from '../../src/partition/evaluate/event-demand.ts';
import { KeyspaceStats } from '../../src/partition/evaluate/keyspace-stats.ts';
import { memorySharesOf } from '../../src/config/memory-shares.ts';
import { LogBudget } from '../../src/partition/leader/flow/log-budget.ts';
import { MemoryBudget } from '../../src/partition/evaluate/cache/resident.ts';
import { BATCH_BYTES_MAX, FOLLOWED_BYTES_MAX, LOG_BYTES_MAX, LONG_WRITE_BYTES } from '../../src/partition/limits.ts';
import { emptyPartitionState } from '../../src/partition/records/partition-state.ts';
import { ApplyPace } from '../../src/partition/replica/apply-pace.ts';
import type { ReplicaHost } from '../../src/partition/replica/replica-host.ts';
import { Replica } from '../../src/partition/replica/replica.ts';
import { RaftCore } from '../../src/raft/core.ts';
import { BLANK_CONF } from '../../src/raft/membership.ts';
import type { Message } from '../../src/raft/types.ts';
import type { RaftLog } from '../../src/storage/log/types.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { DEFAULT_CONFIG } from '../raft/scenario-group.ts';
import { specOf, TestLeader, told } from './leader.ts';
import { A, lockPayload } from './transaction-world.ts';

const GROUP = 1;
const TICK_MS = 50;
const CONF = { ...BLANK_CONF, voters: [1, 2, 3] };

function coreOf(id: number): RaftCore {
  const config = { ...DEFAULT_CONFIG, id, randomU32: () => id };
  const snapshot = { index: 0, term: 0, confState: CONF };
  return new RaftCore(config, { hardState: { term: 1, vote: 0, commit: 0 }, snapshot, entries: [], applied: 0 });
}

class Group {
  nowMs = 0;
  readonly replica: Replica;
  readonly followers = [coreOf(2), coreOf(3)];
  /** Nodes that receive no messages. */
  readonly deaf = new Set<number>();
  /** The role of the replica each time it reported that it serves. */
  readonly servedAs: string[] = [];
  readonly answers: string[] = [];
  transactionsOpened = 0;
  readonly shares = { ...memorySharesOf(0) };
  readonly budget = new MemoryBudget(0);
  #messages: Message[] = [];
  #wakeAtMs = Number.POSITIVE_INFINITY;
  #counter = 0;

  /** Creates a replica that leads and serves. */
  static async create(logMemoryBytes = 1_000_000): Promise<Group> {
    const group = new Group(await TestLeader.create(), logMemoryBytes);
    group.replica.core.campaign();
    await group.settle();
    assert.ok(group.replica.isServing);
    return group;
  }

  private constructor({ data, random, reader, scanner }: TestLeader, logMemoryBytes: number) {
    const clock = { monotonicMs: () => this.nowMs, wallMs: () => 1_700_000_000_000 + this.nowMs };
    const timers: Timers = {
      after: (_, work) => {
        setImmediate(work);
        return { cancel: () => undefined };
      },
      endOfTick: (work) => void setImmediate(work),
    };
    const nothing = (): void => undefined;
    const host: ReplicaHost<Replica> = {
      node: 1,
      clock,
      log: silentLogger,
      raftLog: { stageEntries: nothing, stageHardState: nothing } as unknown as RaftLog,
      data,
      budget: this.budget,
      logBudget: new LogBudget(this.shares),
      applyPace: new ApplyPace(clock, timers),
      keyspaceStats: new KeyspaceStats(),
      eventDemand: new EventDemand(),
      encodingLimits: () => DEFAULT_ENCODING_LIMITS,
      lockRecordsMax: () => Number.POSITIVE_INFINITY,
      onceRecordsMax: () => Number.POSITIVE_INFINITY,
      random,
      timeLagMs: () => 0,
      hasFeature: () => false,
      publish: nothing,
      wake: nothing,
      wakeSoon: nothing,
      wakeAt: (atMs) => {
        this.#wakeAtMs = Math.min(this.#wakeAtMs, atMs);
      },
      send: (_, message) => this.#messages.push(message),
      lastProgressMs: () => Number.NEGATIVE_INFINITY,
      noteProgress: nothing,
      sendSnapshot: nothing,
      installSnapshot: nothing,
      flushed: nothing,
      servingChanged: ({ role }, isServing) => {
        if (isServing) this.servedAs.push(role);
      },
      quarantined: nothing,
      rebuilt: nothing,
      appliedTo: nothing,
      holdsChanged: () => Promise.resolve(),
      isListed: () => true,
      transactionOpened: () => {
        this.transactionsOpened++;
      },
    };
    this.replica = new Replica(
      host,
      {
        group: GROUP,
        core: coreOf(1),
        slots: { first: 0, last: 16_383 },
        reader,
        scanner,
        slotOf: slotOfKey,
        readConsistency: 'quorum',
        leaseMs: 0,
        commandTimeoutMs: () => 5_000,
        requestWindowMs: 10_000,
        logMemoryBytes,
        logFileBytes: 1_000_000,
        applied: { index: 0, term: 0, state: emptyPartitionState(CONF) },
        earlier: [],
        damage: null,
      },
      { index: 0, term: 0 },
    );
  }

  readonly #owner: JobOwner = {
    complete: (job, reply) => {
      this.answers.push(`${job.call?.argv[0]?.toString() ?? ''}: ${told(reply)}`);
    },
    retry: (job) => {
      this.answers.push(`${job.call?.argv[0]?.toString() ?? ''} is to be repeated`);
    },
  };

  submit(...argv: readonly string[]): Job {
    this.#counter++;
    const job = new Job({
      owner: this.#owner,
      call: { command: specOf(argv), argv: argv.map((word) => Buffer.from(word, 'latin1')), database: 0 },
      transaction: null,
      protocol: 2,
      deadlineMs: this.nowMs + 5_000,
      sessionOrder: this.#counter,
      node: 1,
      epoch: 1,
      counter: this.#counter,
    });
    this.replica.requests.submit(job);
    return job;
  }

  /** Runs ticks and delivers messages until there are no more. */
  async settle(): Promise<void> {
    for (let rounds = 0; rounds < 40; rounds++) {
      const ready = this.replica.handleReady(false);
      if (ready !== null) this.replica.persisted(ready);
      const messages = this.#messages;
      this.#messages = [];
      for (const message of messages) if (!this.deaf.has(message.to)) this.followers[message.to - 2]?.step(message);
      for (const core of this.followers) this.#turn(core);
      await drainPromises();
    }
  }

  #turn(core: RaftCore): void {
    if (!core.hasReady()) return;
    const { number, messages, messagesAfterPersist, committed } = core.ready();
    core.persisted(number);
    const last = committed.at(-1);
    if (last !== undefined) core.applied(last.index);
    for (const message of [...messages, ...messagesAfterPersist]) if (message.to === 1) this.replica.step(message);
  }

  async pass(ms: number): Promise<void> {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      this.nowMs += TICK_MS;
      this.replica.tickRaft();
      if (this.#wakeAtMs <= this.nowMs) {
        this.#wakeAtMs = Number.POSITIVE_INFINITY;
        this.#wakeAtMs = Math.min(this.#wakeAtMs, this.replica.runDue());
      }
      await this.settle();
    }
  }

  /** Begins a transfer to a node that receives nothing: leadership returns after ten ticks. */
  handOverInVain(): void {
    this.deaf.add(2);
    assert.ok(this.replica.leadership.transfer(2));
    assert.ok(!this.replica.isServing);
  }
}

/** Makes the log's entries count as this long. */
function pretendLogBytes({ replica }: Group, bytes: number): void {
  Object.defineProperty(replica.core, 'logBytes', { configurable: true, value: bytes });
}

describe('a replica whose log is long', () => {
  it('takes writes as long as the log is only as long as it is to be kept', async () => {
    const group = await Group.create(LOG_BYTES_MAX * 3);
    pretendLogBytes(group, LOG_BYTES_MAX * 3);
    group.submit('SET', 'k', 'v');
    await group.settle();
    pretendLogBytes(group, LOG_BYTES_MAX * 4);
    group.submit('SET', 'k', 'w'.repeat(LONG_WRITE_BYTES));
    await group.settle();
    assert.deepEqual(group.answers, ['SET: +OK']);
    // Entries that do not leave as they age suspend no deadline for ever.
    for (let i = 0; i < 60; i++) await group.pass(1_000);
    assert.match(group.answers[1] ?? '', /^SET: -TRYAGAIN/);
  });
});

describe('a replica whose data falls behind its log', () => {
  it('is spared further entries by its leader until there is headroom', async () => {
    const group = await Group.create();
    const { replica } = group;
    const leader = group.followers[0] ?? assert.fail('there are others');
    replica.leadership.transfer(2);
    await group.settle();
    assert.equal(leader.role, 'leader');
    const lacksWith = async (pendingBytes: number): Promise<number> => {
      Object.defineProperty(replica.applier, 'pendingBytes', { configurable: true, value: pendingBytes });
      for (let ticks = 0; ticks < 4; ticks++) {
        leader.tick();
        await group.settle();
      }
      leader.propose(new Uint8Array(0));
      await group.settle();
      return leader.lastIndex - replica.core.lastIndex;
    };
    assert.equal(await lacksWith(FOLLOWED_BYTES_MAX), 0);
    assert.equal(await lacksWith(FOLLOWED_BYTES_MAX + 1), 1);
    assert.equal(await lacksWith(FOLLOWED_BYTES_MAX + 1), 2);
    assert.equal(await lacksWith(0), 0);
    group.shares.unappliedBytes = 1_000;
    assert.equal(await lacksWith(2_000), 0);
    assert.equal(await lacksWith(2_001), 1);
  });
});

describe('a replica on a node that is about to run out of memory', () => {
  it('keeps few writes waiting, because their values cannot leave memory, and takes more when they are stored', async () => {
    const delayedOf = async (overfullBytes: number): Promise<number> => {
      const group = await Group.create();
      group.budget.overfullBytes = overfullBytes;
      for (let i = 0; i < 100; i++) group.submit('SET', `k${i}`, 'x'.repeat(10_000));
      const delayed = [...group.replica.leadership.leaderState.waitTable.jobs()].length;
      for (let i = 0; i < 10; i++) await group.pass(200);
      assert.deepEqual(group.answers, Array(100).fill('SET: +OK'));
      return delayed;
    };
    assert.equal(await delayedOf(Number.POSITIVE_INFINITY), 0);
    assert.ok((await delayedOf(1)) > 50);
  });
});

describe('a replica that hands leadership over in vain', () => {
  it('evaluates what was loaded meanwhile when it leads on', async () => {
    const group = await Group.create();
    group.submit('SET', 'long', 'x'.repeat(BATCH_BYTES_MAX));
    await group.settle();
    group.budget.limitBytes = 1;
    await group.pass(100);
    group.budget.limitBytes = 0;
    assert.equal(group.replica.leadership.leaderState?.residentKeys ?? 0, 0);
    const { core } = group.replica;
    const propose = core.propose.bind(core);
    let refusals = 0;
    core.propose = (data) => {
      const index = propose(data);
      if (index === 0) refusals++;
      return index;
    };
    group.submit('COPY', 'long', 'copy');
    group.handOverInVain();
    await group.settle();
    assert.deepEqual(group.answers, ['SET: +OK']);
    await group.pass(600);
    assert.deepEqual(group.answers, ['SET: +OK', 'COPY: :1']);
    assert.equal(refusals, 0);
  });

  it('ends waits at their time, and serves no client that has left', async () => {
    const group = await Group.create();
    const acquire = (owner: string, ...more: string[]): Job =>
      group.submit('KAHUNA.LOCK', 'ACQUIRE', 'r', owner, 'PX', '60000', ...more);
    acquire('holder');
    const gone = acquire('gone', 'WAIT', '50000');
    acquire('late', 'WAIT', '700');
    acquire('next', 'WAIT', '50000');
    await group.settle();
    group.answers.length = 0;
    await group.pass(650);
    group.handOverInVain();
    group.replica.requests.cancel(gone);
    await group.pass(600);
    assert.deepEqual(group.answers, ['KAHUNA.LOCK: $-1']);
    group.submit('KAHUNA.LOCK', 'RELEASE', 'r', 'holder');
    await group.settle();
    assert.deepEqual(group.answers, ['KAHUNA.LOCK: $-1', 'KAHUNA.LOCK: :1', 'KAHUNA.LOCK: :2']);
  });

  it('does not say that it serves if it steps down just as it gives up', async () => {
    // The leader checks every ten ticks whether it still has a majority.
    for (let ticks = 0; ticks < 10; ticks++) {
      const group = await Group.create();
      await group.pass(ticks * TICK_MS);
      group.deaf.add(2).add(3);
      await group.pass(TICK_MS);
      group.handOverInVain();
      await group.pass(25 * TICK_MS);
      assert.notEqual(group.replica.role, 'leader');
      assert.deepEqual(new Set(group.servedAs), new Set(['leader']));
    }
  });

  it('has transactions looked after again that are open in its partition', async () => {
    const group = await Group.create();
    group.submit('%TXLOCK', lockPayload(A, ['k']));
    await group.settle();
    group.handOverInVain();
    const { transactionsOpened } = group;
    assert.equal(group.replica.leadership.activeLeaderState(), null, 'it cannot tell now');
    await group.pass(600);
    assert.ok(group.transactionsOpened > transactionsOpened);
    assert.equal(
      group.replica.leadership.activeLeaderState()?.dropParticipants(() => false),
      true,
    );
  });
});
