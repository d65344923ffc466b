/**
 * A leader state over a real data store in memory. The test controls everything around it: the closing, commit and
 * application of its batches, the confirmation of reads, and the time.
 */
import { DEFAULT_ENCODING_LIMITS, type EncodingLimits } from '../../src/commands/framework/encoding-limits.ts';
import type { LogIndex } from '../../src/base/ids.ts';
import { silentLogger } from '../../src/base/log.ts';
import type { Timers } from '../../src/base/platform.ts';
import { tagOfSlot } from '../../src/base/slots.ts';
import { slotOfKey } from '../../src/base/slots.ts';
import type { DataCommand } from '../../src/commands/framework/spec.ts';
import { dataCommands } from '../../src/commands/index.ts';
import { floorSpec, holdSpec } from '../../src/partition/evaluate/past/hold-specs.ts';
import { Job, type JobOwner } from '../../src/partition/evaluate/job.ts';
import type { Announcement } from '../../src/commands/framework/publication.ts';
import { EventDemand } from '../../src/partition/evaluate/event-demand.ts';
import { KeyspaceStats } from '../../src/partition/evaluate/keyspace-stats.ts';
import { asOfSpecs } from '../../src/partition/evaluate/past/as-of-specs.ts';
import { participantSpecs } from '../../src/partition/evaluate/steps/participant.ts';
import { MemoryBudget } from '../../src/partition/evaluate/cache/resident.ts';
import type { LeaderHost } from '../../src/partition/leader/leader-host.ts';
import { LeaderState } from '../../src/partition/leader/leader-state.ts';
import { PartitionTime } from '../../src/partition/partition-time.ts';
import { answersOf } from '../../src/partition/records/entry-format.ts';
import { NO_TRANSACTIONS, readOpenTransactions } from '../../src/partition/records/open-transactions.ts';
import { emptyPartitionState, type PartitionState } from '../../src/partition/records/partition-state.ts';
import { partitionRange } from '../../src/partition/records/ranges.ts';
import { RecordReader } from '../../src/partition/records/record-reader.ts';
import type { RequestLedger } from '../../src/partition/records/request-ledger.ts';
import { Scanner } from '../../src/partition/records/scanner.ts';
import { INDEXES } from '../../src/partition/records/index-table.ts';
import { IndexedNames } from '../../src/partition/records/indexed-names.ts';
import { Applier } from '../../src/partition/replica/applier.ts';
import { ApplyPace } from '../../src/partition/replica/apply-pace.ts';
import { WallTime } from '../../src/partition/wall-time.ts';
import { encodeReply } from '../../src/resp/encode.ts';
import type { Reply } from '../../src/resp/reply.ts';
import type { KeyValueStore } from '../../src/storage/data/key-value-store.ts';
import { openDataStore } from '../../src/storage/data/state.ts';
import type { DataStore } from '../../src/storage/data/types.ts';
import { MemoryProcess } from '../doubles/memory-process.ts';
import { MemoryDevice } from '../doubles/memory-store.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

export const GROUP = 1;
const SLOTS = { first: 0, last: 16_383 };
const WAKE_GAP_MS = 20;

const specs = new Map<string, DataCommand>();
for (const spec of [...dataCommands, ...participantSpecs, ...asOfSpecs, holdSpec, floorSpec]) {
  specs.set(spec.name, spec);
  for (const sub of spec.subcommands) specs.set(sub.name, sub);
}

/** The spec of a request: containers by their second word. */
export function specOf(argv: readonly string[]): DataCommand {
  const [name = '', sub = ''] = argv.map((word) => word.toUpperCase());
  const spec = specs.get(`${name}|${sub}`) ?? specs.get(name);
  if (spec === undefined) throw new Error(`no command ${name}`);
  return spec;
}

export interface JobFields {
  readonly sessionOrder?: number;
  readonly counter?: number;
  readonly isRetry?: boolean;
  readonly isUnblocked?: boolean;
  readonly isNoTouch?: boolean;
  readonly waitedMs?: number;
  readonly deadlineMs?: number;
  readonly supporter?: number;
}

export class TestLeader implements LeaderHost {
  readonly group = GROUP;
  readonly node = 1;
  commandTimeoutMs = 5_000;
  baseLatencyMs = 0;
  readonly random: SeededRandom;
  readonly time: PartitionTime;
  readonly wallTime: WallTime;
  readonly log = silentLogger;
  term = 1;
  readonly transactionTag = tagOfSlot(SLOTS.first);
  /** Number of calls for transactions that were prepared, decided or taken over; this double settles none of them. */
  transactionsOpened = 0;
  readonly budget = new MemoryBudget(0);
  readonly keyspaceStats = new KeyspaceStats();
  readonly eventDemand = new EventDemand();
  readonly lockRecordsMax = (): number => Number.POSITIVE_INFINITY;
  readonly onceRecordsMax = (): number => Number.POSITIVE_INFINITY;
  encodingLimits = (): EncodingLimits => DEFAULT_ENCODING_LIMITS;
  readonly slots = SLOTS;
  readonly range = partitionRange(SLOTS);
  readonly data: DataStore;
  readonly reader: RecordReader;
  readonly scanner: Scanner;
  readonly applier: Applier;
  /** True: the pause of the applier does not end by itself. */
  isApplierPaused = false;
  isSoleMember = false;
  readonly pressure = this;
  isBackedUp = false;
  fullnessForShort = 0;
  get takesUpkeep(): boolean {
    return !this.isBackedUp;
  }
  noteWaitForHeadroom = (): void => undefined;
  chargeWrite = (): void => undefined;
  isReported = false;
  hasFeature = (): boolean => true;
  longUncommittedBytes = 0;
  graceUntilMs = Number.NEGATIVE_INFINITY;
  noteProgress = (): void => undefined;
  isActive = true;
  isLeaseValid = false;
  voterCount = 3;
  commitIndex: LogIndex = 0;
  readonly entries: Uint8Array[] = [];
  /** Messages that have left with entries, by the index of the entry. */
  readonly announced = new Map<LogIndex, readonly Announcement[]>();
  nowMs = 0;
  /** Total steps of the wall clock. */
  wallStepMs = 0;
  /** The time at which the leader state wants `runDue` to be called. */
  #wakeAtMs = Number.POSITIVE_INFINITY;
  /** Decides between two steps whether long work pauses. */
  pauses: () => boolean = () => false;
  readonly clock = {
    monotonicMs: () => this.nowMs,
    wallMs: () => 1_700_000_000_000 + this.nowMs + this.wallStepMs,
    isPauseDue: () => this.pauses(),
  };
  /** Answers in the order in which they left: `name: reply`. */
  readonly answers: string[] = [];
  /** The last reply for each name, undecoded. */
  readonly replies = new Map<string, Reply>();
  onAnswer: ((name: string, reply: Reply, index: LogIndex) => void) | null = null;
  onPublish: ((announcements: readonly Announcement[]) => void) | null = null;
  /** Messages of entries that were uncommitted when the leader state ended. */
  readonly handedOver: { index: LogIndex; term: number; announcements: readonly Announcement[] }[] = [];
  readonly retried: Job[] = [];
  leaderState: LeaderState;
  #counter = 0;
  /** Log index of the write behind each of `answers`; 0 = none. */
  readonly indices: number[] = [];
  readonly #names = new Map<Job, string>();

  publish(announcements: readonly Announcement[]): void {
    this.announced.set(this.commitIndex, [...(this.announced.get(this.commitIndex) ?? []), ...announcements]);
    this.onPublish?.(announcements);
  }

  announce(index: LogIndex, term: number, announcements: readonly Announcement[]): void {
    this.handedOver.push({ index, term, announcements });
  }

  readonly #owner: JobOwner = {
    complete: (job, reply, index) => {
      this.indices.push(index);
      this.replies.set(this.#names.get(job) ?? '', reply);
      this.answers.push(`${this.#names.get(job) ?? ''}: ${told(reply)}`);
      this.onAnswer?.(this.#names.get(job) ?? '', reply, index);
    },
    retry: (job) => {
      this.retried.push(job);
    },
  };

  /** `openStore` replaces the store in memory. */
  static async create(
    seed = 1,
    openStore = (device: MemoryDevice): KeyValueStore => device.open(),
  ): Promise<TestLeader> {
    const random = new SeededRandom(seed);
    const device = new MemoryDevice({
      random: random.fork('device'),
      schedule: (callback) => void setImmediate(callback),
    });
    const process = new MemoryProcess();
    const data = await openDataStore({
      store: openStore(device),
      identity: { clusterId: 'c', nodeId: 1 },
      machineBootId: 'boot',
      process,
      disk: device.disk,
      directory: '/data',
      log: silentLogger,
      // No background work runs, because the timers never fire.
      indexes: { definitions: INDEXES, timers: new VirtualTime(), journalBytesMax: 16_384 },
    });
    return new TestLeader(data, random);
  }

  private constructor(data: DataStore, random: SeededRandom) {
    this.data = data;
    this.random = random;
    const soon = (work: () => void): void => void setImmediate(work);
    const timers: Timers = {
      after: (_, work) => {
        soon(work);
        return { cancel: () => undefined };
      },
      endOfTick: soon,
    };
    this.reader = new RecordReader(data, { process: new MemoryProcess(), timers }, (key) => this.slotOf(key));
    this.scanner = new Scanner(data, SLOTS, SLOTS.last, {
      names: new IndexedNames(data.indexes),
      reader: this.reader,
      timers,
    });
    this.time = new PartitionTime(this.clock);
    this.time.anchor();
    this.wallTime = new WallTime(this.clock, this.time);
    const state = emptyPartitionState({ voters: [1, 2, 3], votersOutgoing: [], learners: [], learnersNext: [] });
    this.applier = new Applier({
      group: GROUP,
      pace: new ApplyPace(this.clock, {
        ...timers,
        after: (ms, work) => timers.after(ms, this.isApplierPaused ? () => undefined : work),
      }),
      data,
      index: 0,
      term: 1,
      state,
      events: {
        applied: (index) => {
          this.leaderState.applied(index);
        },
        damaged: (error) => {
          throw error;
        },
        holdsChanged: () => Promise.resolve(),
        confStateAfter: () => state.confState,
      },
    });
    this.leaderState = new LeaderState(this, state, NO_TRANSACTIONS);
  }

  // -------------------------------------------------------------------------------------------------------------
  // LeaderHost

  get lastIndex(): LogIndex {
    return this.entries.length;
  }

  get appliedState(): PartitionState {
    return this.applier.state;
  }

  get appliedIndex(): LogIndex {
    return this.applier.index;
  }

  hurryApplier(): void {
    // The tests decide when entries are applied.
  }

  prioritizeUpTo(index: LogIndex): void {
    this.applier.prioritizeUpTo(index);
  }

  isQuorumWith(_node: number): boolean {
    return this.voterCount <= 3;
  }

  slotOf(key: string): number {
    return slotOfKey(key);
  }

  propose(entry: Uint8Array): LogIndex {
    this.entries.push(entry);
    return this.entries.length;
  }

  /** Number of ticks that were requested; the test decides when one ends. */
  wakes = 0;

  wake(): void {
    this.wakes++;
  }

  transactionOpened(): void {
    this.transactionsOpened++;
  }

  /** Number of ledgers that were built. */
  ledgers = 0;

  fillLedger(ledger: RequestLedger): void {
    this.ledgers++;
    this.entries.forEach((entry, i) => {
      ledger.addAll(answersOf(entry), i + 1);
    });
  }

  // -------------------------------------------------------------------------------------------------------------
  // Calls of the test

  /** Submits one request; its answer appears under `name`. */
  submit(name: string, argv: readonly string[], fields: JobFields = {}): Job {
    return this.#submit(name, fields, {
      call: { command: specOf(argv), argv: argv.map((word) => Buffer.from(word, 'latin1')), database: 0 },
      transaction: null,
    });
  }

  /** Submits a command of the test's own. */
  submitOwn(name: string, run: DataCommand['run']): Job {
    const command = { ...specOf(['GET']), run };
    return this.#submit(name, {}, { call: { command, argv: [], database: 0 }, transaction: null });
  }

  /** Submits a command of another table. */
  submitSpec(name: string, command: DataCommand, argv: readonly string[]): Job {
    const call = { command, argv: argv.map((word) => Buffer.from(word, 'latin1')), database: 0 };
    return this.#submit(name, {}, { call, transaction: null });
  }

  submitTransaction(
    name: string,
    calls: readonly (readonly string[])[],
    watched: readonly { readonly key: string; readonly version: number }[] = [],
  ): Job {
    return this.#submit(
      name,
      {},
      {
        call: null,
        transaction: {
          calls: calls.map((argv) => ({
            command: specOf(argv),
            argv: argv.map((word) => Buffer.from(word, 'latin1')),
            database: 0,
          })),
          watched: watched.map(({ key, version }) => ({ database: 0, key: Buffer.from(key), version })),
        },
      },
    );
  }

  #submit(name: string, fields: JobFields, what: Pick<Job, 'call' | 'transaction'>): Job {
    this.#counter++;
    const job = new Job({
      owner: this.#owner,
      ...what,
      protocol: 2,
      deadlineMs: fields.deadlineMs ?? this.nowMs + this.commandTimeoutMs,
      sessionOrder: fields.sessionOrder ?? this.#counter,
      node: 2,
      epoch: 9,
      counter: fields.counter ?? this.#counter,
    });
    job.isRetry = fields.isRetry ?? false;
    job.isUnblocked = fields.isUnblocked ?? false;
    job.isNoTouch = fields.isNoTouch ?? false;
    job.waitedMs = fields.waitedMs ?? 0;
    job.supporter = fields.supporter ?? 0;
    this.#names.set(job, name);
    this.leaderState.requests.submit(job);
    return job;
  }

  /** Ends the tick; confirms leadership for the reads of the round that starts. */
  endTurn(): void {
    this.leaderState.closeBatch();
    const context = this.leaderState.answers.reads.startRound(this.clock, false);
    if (context !== 0) this.leaderState.answers.reads.confirm(context);
    this.leaderState.answers.releaseReads();
  }

  /** Commits everything in the log; the answers leave. */
  commit(upTo = this.entries.length): void {
    for (let index = this.commitIndex + 1; index <= upTo; index++) {
      this.commitIndex = index;
      this.applier.enqueue({ type: 0, term: 1, index, data: this.entries[index - 1] as Uint8Array });
      this.leaderState.answers.committed(index);
    }
    this.leaderState.answers.releaseReads();
  }

  /** Ends ticks, commits and applies until nothing is left to do. */
  async settle(): Promise<void> {
    for (let rounds = 0, last = 40; rounds < Math.min(last, 10_000); rounds++) {
      const before = this.entries.length;
      this.leaderState.nextSlice();
      this.endTurn();
      this.commit();
      await drainPromises();
      // Long strings take many entries.
      if (this.entries.length > before) last = rounds + 40;
    }
  }

  /** The answer to one request, after everything has settled. */
  async ask(...argv: readonly string[]): Promise<string> {
    this.submit('ask', argv);
    await this.settle();
    const answer = this.answers.pop() ?? '';
    return answer.replace(/^ask: /, '');
  }

  /** Grants a lock, releases it, and grants it to another owner: its token is 2. */
  async grantTwice(resource: string): Promise<void> {
    await this.ask('KAHUNA.LOCK', 'ACQUIRE', resource, 'first', 'PX', '60000');
    await this.ask('KAHUNA.LOCK', 'RELEASE', resource, 'first');
    await this.ask('KAHUNA.LOCK', 'ACQUIRE', resource, 'second', 'PX', '60000');
  }

  /** Ends the leader state, and begins another one with the applied state. */
  begin(): readonly Job[] {
    const jobs = this.leaderState.end();
    this.time.logged(this.applier.state.timeMs);
    this.leaderState = new LeaderState(this, this.applier.state, NO_TRANSACTIONS);
    return jobs;
  }

  /** Another leader, in another term, takes over the open transactions. */
  async takeOver(): Promise<readonly Job[]> {
    const jobs = this.leaderState.end();
    this.term++;
    this.time.logged(this.applier.state.timeMs);
    const open = await readOpenTransactions(this.data, this.reader, SLOTS.first);
    this.leaderState = new LeaderState(this, this.applier.state, open);
    return jobs;
  }

  /** The store is like one of an earlier format from now on. */
  loseIndexes(): void {
    this.data.indexes.isComplete = () => false;
    this.data.indexes.read = () => null;
  }

  /** Drops all clean keys from memory. */
  unloadAll(): void {
    this.budget.limitBytes = 1;
    this.leaderState.applied(this.appliedIndex);
    this.leaderState.applied(this.appliedIndex);
    this.budget.limitBytes = 0;
  }

  wakeAt(atMs: number): void {
    this.#wakeAtMs = Math.min(this.#wakeAtMs, atMs);
  }

  /** Due work runs only when the leader state has asked for it, and at least WAKE_GAP_MS apart. */
  pass(ms: number): void {
    const untilMs = this.nowMs + ms;
    while (this.#wakeAtMs <= untilMs) {
      this.nowMs = Math.max(this.nowMs, this.#wakeAtMs);
      this.#wakeAtMs = Number.POSITIVE_INFINITY;
      this.wakeAt(Math.max(this.leaderState.runDue(), this.nowMs + WAKE_GAP_MS));
    }
    this.nowMs = untilMs;
  }
}

export function told(reply: Reply): string {
  return Buffer.from(encodeReply(reply, 2)).toString('latin1').replaceAll('\r\n', ' ').trim();
}
