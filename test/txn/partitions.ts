/**
 * Partitions for coordinators: each is a leader of its own (test/partition/leader.ts), reached without a network. The
 * first character of a key is its partition: `1a` belongs to the first; keys without such a character are spread. Every
 * step is recorded as a line, and the test may answer the step itself, delay it, or lose its answer.
 */
import { decode, encode } from '../../src/base/schema.ts';
import type { Call, WatchedKey } from '../../src/commands/framework/call.ts';
import type { Step } from '../../src/partition/evaluate/steps/transaction-steps.ts';
import type { LockablePartition } from '../../src/partition/records/open-transactions.ts';
import { DEFAULT_ENCODING_LIMITS } from '../../src/commands/framework/encoding-limits.ts';
import type { GroupId, LogIndex, NodeId } from '../../src/base/ids.ts';
import type { LogFields, Logger } from '../../src/base/log.ts';
import { silentLogger } from '../../src/base/log.ts';
import type { TimerHandle } from '../../src/base/platform.ts';
import type { Publication } from '../../src/commands/framework/publication.ts';
import type { DataCommand } from '../../src/commands/framework/spec.ts';
import { dataCommands } from '../../src/commands/index.ts';
import { EventDemand } from '../../src/partition/evaluate/event-demand.ts';
import { KeyspaceStats } from '../../src/partition/evaluate/keyspace-stats.ts';
import { PARTS_REQUEST } from '../../src/partition/records/collection-parts.ts';
import { transactionName } from '../../src/partition/records/key-locks.ts';
import {
  AWAIT_REQUEST,
  CALL_REQUEST,
  CHECK_REQUEST,
  COMMIT_REQUEST,
  COPY_REQUEST,
  INTENT,
  type Intent,
  KEY_NAMES,
  RENEWAL_NOTICE,
  LOCK_REQUEST,
  RESOLVE_REQUEST,
  STAGE_REQUEST,
  TRANSACTION_IDS,
} from '../../src/partition/records/transaction-messages.ts';
import { decodeReplies } from '../../src/resp/decode.ts';
import { encodeReply } from '../../src/resp/encode.ts';
import { EncodedReply, type Reply } from '../../src/resp/reply.ts';
import type { SlotMap } from '../../src/txn/past/as-of-reads.ts';
import { Coordinator } from '../../src/txn/coordinator.ts';
import type { EndOfWait, Mark, TransactionHost, Request, StepOptions, PartitionStep } from '../../src/txn/host.ts';
import { TwoPhaseClient } from '../../src/txn/commit/two-phase-client.ts';
import { FETCHED_ELEMENT_BYTES_MAX, READ_BYTES_MAX } from '../../src/txn/limits.ts';
import { TransactionStats } from '../../src/txn/transaction-stats.ts';
import { TRANSACTION_NAMESPACE } from '../../src/values/value.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { TestLeader } from '../partition/leader.ts';

const TAG_PREFIX = 'tag';
const specs = new Map<string, DataCommand>();
for (const spec of dataCommands) for (const one of [spec, ...spec.subcommands]) specs.set(one.name, one);

/** Commands that only some tests need. */
export function addSpecs(more: readonly DataCommand[]): void {
  for (const spec of more) specs.set(spec.name, spec);
}

/** `argv` as a call of the first database, or of another one. */
export function callOf(argv: readonly string[], database = 0): Call {
  const [name = '', sub = ''] = argv.map((word) => word.toUpperCase());
  const command = specs.get(`${name}|${sub}`) ?? specs.get(name);
  if (command === undefined) throw new Error(`no command ${name}`);
  return { command, argv: argv.map((word) => Buffer.from(word, 'latin1')), database };
}

/** Each leader here has all slots, so keys are listed at the first one. */
export const ALL_SLOTS_AT_FIRST: SlotMap = { groupOfSlot: () => 1, partitions: [{ firstSlot: 0 }] };

export class TestMark implements Mark {
  group: GroupId = 0;
  index: LogIndex = 0;
  client = '';
  readonly sessionOrder: number;
  constructor(sessionOrder: number) {
    this.sessionOrder = sessionOrder;
  }

  wrote(group: GroupId, index: LogIndex): void {
    this.group = group;
    this.index = index;
  }
}

export interface SentStep {
  /** The recorded line: `1 LOCK a b`. */
  readonly line: string;
  readonly group: GroupId;
  /** Length of the message. */
  readonly bytes: number;
  readonly deadlineMs: number;
  /** Lets the partition carry out the step, and returns its answer. */
  readonly run: () => Promise<Reply>;
}

/** The test's reaction to a step: its answer, or undefined to let the partition carry it out. */
export type Interference = (step: SentStep) => Promise<Reply> | Reply | undefined;

export class Partitions implements TransactionHost {
  readonly partitions = this;
  readonly leaders = this;
  readonly clients = this;
  readonly timers = this;
  readonly node = 7;
  readonly bootEpoch = 3;
  readonly commandTimeoutMs = 5_000;
  readBytesMax = READ_BYTES_MAX;
  distances = { nearestMs: 0, baseLatencyMs: 0 };
  copiedBytesMax = FETCHED_ELEMENT_BYTES_MAX;
  readonly random = new SeededRandom(1);
  readonly keyspaceStats = new KeyspaceStats();
  readonly eventDemand = new EventDemand();
  readonly encodingLimits = () => DEFAULT_ENCODING_LIMITS;
  readonly stats = new TransactionStats();
  readonly lockablePartitions: readonly LockablePartition[];
  readonly groups: readonly GroupId[];
  keepsHistory = false;
  hasFeature = (_feature: string): boolean => true;
  leaderOf: (group: GroupId) => NodeId = () => this.node;
  replicasOf: (group: GroupId) => readonly NodeId[] = () => [this.node];
  lastProgressMs = () => Number.NEGATIVE_INFINITY;
  readonly log: Logger;
  readonly clock = { monotonicMs: () => this.nowMs, wallMs: () => 1_700_000_000_000 + this.nowMs };
  nowMs = 0;
  readonly byGroup = new Map<GroupId, TestLeader>();
  /** Steps in the order in which they were sent. */
  readonly lines: string[] = [];
  readonly failures: string[] = [];
  /** Ends the wait of a request for keys. */
  readonly waiting = new Map<Request, (how: EndOfWait) => void>();
  interfere: Interference = () => undefined;
  /** The start times that determine the positions of lock requests in the queues. */
  readonly queuedSince = new Set<number>();
  readonly twoPhase: TwoPhaseClient;
  readonly coordinator: Coordinator;
  readonly #timers: { readonly atMs: number; readonly callback: () => void }[] = [];
  readonly #waiting = new Map<string, (reply: Reply, index: LogIndex) => void>();
  #marks = 100;
  #count = 0;

  static async create(count = 3): Promise<Partitions> {
    const leaders = await Promise.all(Array.from({ length: count }, (_, i) => TestLeader.create(i + 1)));
    return new Partitions(leaders);
  }

  private constructor(leaders: readonly TestLeader[]) {
    leaders.forEach((leader, i) => {
      this.byGroup.set(i + 1, leader);
      leader.onAnswer = (name, reply, index) => {
        const answer = this.#waiting.get(name);
        this.#waiting.delete(name);
        answer?.(reply instanceof EncodedReply ? (decodeReplies(reply.bytes)[0] ?? null) : reply, index);
      };
    });
    this.lockablePartitions = leaders.map((_, i) => ({ transactionTag: `${TAG_PREFIX}${i + 1}`, lastSlot: null }));
    this.groups = [...this.byGroup.keys()];
    this.log = {
      ...silentLogger,
      error: (event: string, fields?: LogFields) => {
        const error = fields?.['error'];
        this.failures.push(`${event}: ${error instanceof Error ? (error.stack ?? error.message) : ''}`);
      },
    };
    this.twoPhase = new TwoPhaseClient(this);
    this.coordinator = new Coordinator(this, this.twoPhase);
  }

  leader(group: GroupId): TestLeader {
    const leader = this.byGroup.get(group);
    if (leader === undefined) throw new Error(`no partition ${group}`);
    return leader;
  }

  // -------------------------------------------------------------------------------------------------------------
  // TransactionHost

  groupOf(key: string): GroupId {
    const group = Number(/^\{tag(\d)\}/.exec(key)?.[1] ?? key[0]);
    if (this.byGroup.has(group)) return group;
    return ((key.charCodeAt(0) || 0) % this.byGroup.size) + 1;
  }

  newMark(): TestMark {
    this.#marks++;
    return new TestMark(this.#marks);
  }

  waits(request: Request, end: (how: EndOfWait) => void): void {
    this.waiting.set(request, end);
  }

  waitsNoMore(request: Request): void {
    this.waiting.delete(request);
  }

  await<T>(
    group: GroupId,
    command: Step<T>,
    request: T,
    { deadlineMs, mark, sinceMs = this.nowMs }: StepOptions,
    complete: (reply: Reply) => void,
  ): () => void {
    if (!(mark instanceof TestMark)) throw new Error('marks come from here');
    const payload = encode(command.request, request);
    this.lines.push(`${group} ${lineOf(command.name, payload)}`);
    const name = `request ${this.#count++}`;
    const leader = this.leader(group);
    this.#waiting.set(name, complete);
    const fields = { sessionOrder: mark.sessionOrder, deadlineMs, waitedMs: this.nowMs - sinceMs };
    const job = leader.submit(name, [command.name, payload.toString('latin1')], fields);
    return () => {
      this.lines.push(`${group} withdrawn`);
      this.#waiting.delete(name);
      leader.leaderState.cancel(job);
    };
  }

  runIn(group: GroupId, calls: readonly Call[], { mark }: Request): Promise<Reply> {
    const name = `request ${this.#count++}`;
    const argvs = calls.map(({ command, argv }) => [
      command.name,
      ...argv.slice(1).map((word) => word.toString('latin1')),
    ]);
    this.lines.push(`${group} run ${argvs[0]?.join(' ') ?? ''}`);
    return new Promise((resolve) => {
      this.#waiting.set(name, (reply, index) => {
        if (index > 0) mark.wrote(group, index);
        resolve(reply);
      });
      if (argvs[1] === undefined) this.leader(group).submit(name, argvs[0] ?? [], { isUnblocked: true });
      else this.leader(group).submitTransaction(name, argvs);
    });
  }

  after(ms: number, callback: () => void): TimerHandle {
    const timer = { atMs: this.nowMs + ms, callback };
    this.#timers.push(timer);
    return {
      cancel: () => {
        const at = this.#timers.indexOf(timer);
        if (at !== -1) this.#timers.splice(at, 1);
      },
    };
  }

  readonly published: string[] = [];

  publish(publications: readonly Publication[]): void {
    for (const { payload } of publications) this.published.push(Buffer.from(payload).toString('latin1'));
  }

  step<T>(group: GroupId, command: Step<T>, request: T, options: StepOptions): Promise<Reply> {
    return this.#send(group, command, encode(command.request, request), options);
  }

  #send(group: GroupId, command: DataCommand, payload: Buffer, options: StepOptions): Promise<Reply> {
    const { deadlineMs, mark, sinceMs = this.nowMs } = options;
    if (command.name === '%TXLOCK') this.queuedSince.add(sinceMs);
    const line = `${group} ${lineOf(command.name, payload)}`;
    this.lines.push(line);
    if (!(mark instanceof TestMark)) throw new Error('marks come from here');
    const run = (): Promise<Reply> =>
      this.submit(group, [command.name, payload.toString('latin1')], { mark, deadlineMs });
    const answer = this.interfere({ line, group, bytes: payload.length, deadlineMs, run });
    return answer === undefined ? run() : Promise.resolve(answer);
  }

  async readEach(
    command: DataCommand,
    parts: readonly PartitionStep[],
    deadlineMs: number,
    take: (position: number, reply: Reply) => void,
  ): Promise<void> {
    await Promise.all(
      parts.map(async ({ group, payload }, position) => {
        take(position, await this.#send(group, command, payload, { deadlineMs, mark: this.newMark() }));
      }),
    );
  }

  // -------------------------------------------------------------------------------------------------------------
  // Calls of the test

  /** A request to one partition, as a plain client would send it. */
  submit(
    group: GroupId,
    argv: readonly string[],
    { mark = this.newMark(), deadlineMs }: { readonly mark?: TestMark; readonly deadlineMs?: number } = {},
  ): Promise<Reply> {
    const name = `request ${this.#count++}`;
    return new Promise((resolve) => {
      this.#waiting.set(name, (reply, index) => {
        if (index > 0) mark.wrote(group, index);
        resolve(reply);
      });
      const { sessionOrder } = mark;
      this.leader(group).submit(name, argv, deadlineMs === undefined ? { sessionOrder } : { sessionOrder, deadlineMs });
    });
  }

  /** A plain command, settled. */
  async ask(...argv: readonly string[]): Promise<string> {
    return this.settled(this.submit(this.groupOf(argv[1] ?? ''), argv));
  }

  request(fields: {
    readonly calls: readonly (readonly string[])[];
    readonly isExec?: boolean;
    readonly watched?: readonly WatchedKey[];
    readonly deadlineMs?: number;
    readonly mark?: TestMark;
  }): Request {
    const calls = fields.calls.map((argv) => callOf(argv));
    const { isExec = calls.length > 1, watched = [] } = fields;
    return {
      call: isExec ? null : (calls[0] ?? null),
      transaction: isExec ? { calls, watched } : null,
      protocol: 2,
      isNoTouch: false,
      deadlineMs: fields.deadlineMs ?? this.nowMs + this.commandTimeoutMs,
      mark: fields.mark ?? this.newMark(),
    };
  }

  /** Runs MULTI/EXEC of several commands, or one command, and settles it. */
  run(...calls: readonly (readonly string[])[]): Promise<string> {
    return this.settled(this.coordinator.run(this.request({ calls })));
  }

  start(...calls: readonly (readonly string[])[]): Promise<Reply> {
    return this.coordinator.run(this.request({ calls }));
  }

  /** Ends ticks, and commits and applies entries, in all partitions, until no work is left. */
  async settle(): Promise<void> {
    for (let quiet = 0, before = -1; quiet < 4;) {
      let isOpen = false;
      for (const leader of this.byGroup.values()) {
        leader.leaderState.nextSlice();
        leader.endTurn();
        leader.commit();
        isOpen ||= leader.leaderState.isOpen;
      }
      await drainPromises();
      const moved =
        this.lines.length +
        [...this.byGroup.values()].reduce((sum, { answers, applier }) => sum + answers.length + applier.index, 0);
      quiet = moved === before && !isOpen ? quiet + 1 : 0;
      before = moved;
    }
  }

  /** The answer, as RESP without line breaks, once everything has settled; time passes in between if it must. */
  async settled(reply: Promise<Reply>): Promise<string> {
    let told: string | undefined;
    reply.then(
      (answer) => {
        told = shown(answer);
      },
      (error: unknown) => {
        told = `broke: ${String(error)}`;
      },
    );
    for (let rounds = 0; rounds < 2_000; rounds++) {
      await this.settle();
      if (told !== undefined) return told;
      await this.pass(5);
    }
    return '(no answer)';
  }

  async pass(ms: number): Promise<void> {
    this.nowMs += ms;
    for (const leader of this.byGroup.values()) leader.pass(ms);
    for (const timer of [...this.#timers]) {
      if (timer.atMs > this.nowMs) continue;
      this.#timers.splice(this.#timers.indexOf(timer), 1);
      timer.callback();
    }
    await drainPromises();
  }

  /** Remaining participants and records, by partition. */
  get leftovers(): readonly string[] {
    return [...this.byGroup].flatMap(([group, { leaderState, applier }]) => {
      const records = applier.state.keyCounts[TRANSACTION_NAMESPACE] ?? 0;
      const parts = [...leaderState.locks.participants].map(
        ({ name, isPrepared }) => `${group}: ${name}${isPrepared ? ' prepared' : ''}`,
      );
      return records === 0 ? parts : [...parts, `${group}: ${records} records`];
    });
  }
}

export function shown(reply: Reply): string {
  return Buffer.from(encodeReply(reply, 2)).toString('latin1').replaceAll('\r\n', ' ').trim();
}

/** A step in words: keys without their partition, versions and ids left out. */
function lineOf(name: string, payload: Buffer): string {
  if (!name.startsWith('%TX')) return name;
  const short = name.slice('%TX'.length);
  switch (short) {
    case 'LOCK': {
      const { keys, waits } = decode(LOCK_REQUEST, payload);
      return [waits ? 'LOCK-WAIT' : 'LOCK', ...keys.map(bare)].join(' ');
    }
    case 'AWAIT':
      return [short, ...decode(AWAIT_REQUEST, payload).keys.map(bare)].join(' ');
    case 'NOTICE':
      return [short, ...decode(RENEWAL_NOTICE, payload).keys.map(bare)].join(' ');
    case 'FIND':
    case 'GET':
      return [short, ...decode(KEY_NAMES, payload).map(bare)].join(' ');
    case 'CHECK':
      return [short, ...decode(CHECK_REQUEST, payload).checks.map(bare)].join(' ');
    case 'CALL': {
      const { writes, calls } = decode(CALL_REQUEST, payload);
      const asked = calls.map(({ argv }) => argv.map(String).join(' ')).join(', ');
      const changed = writes.flatMap(({ elements }) => [...(elements?.keys() ?? ['all'])]);
      const besides = changed.length === 0 ? '' : ` besides ${changed.join(' ')}`;
      return `${short} ${asked}${besides}`;
    }
    case 'PARTS': {
      const { keys, parts } = decode(PARTS_REQUEST, payload);
      return [short, ...keys.map(bare), ...parts.map(({ check }) => `(part) ${bare(check)}`)].join(' ');
    }
    case 'COPY': {
      const { check, position } = decode(COPY_REQUEST, payload);
      return `${short} ${bare(check)} from ${position}`;
    }
    case 'DRAFT': {
      const { name: key, position, elements } = decode(STAGE_REQUEST, payload);
      return elements === null ? `${short}?` : `${short} ${bare(key)} from ${position}`;
    }
    case 'PREPARE':
      return intentLine(short, decode(INTENT, payload));
    case 'COMMIT': {
      const { intent, participants, settled } = decode(COMMIT_REQUEST, payload);
      const others = participants.length === 0 ? '' : ` with ${participants.join(' ')}`;
      return intentLine(short, intent) + others + (settled.length === 0 ? '' : ` forgets ${settled.length}`);
    }
    case 'RESOLVE':
      return `${short} ${decode(RESOLVE_REQUEST, payload).timestamp === 0 ? 'abort' : 'commit'}`;
    case 'RENEW':
    case 'WAITS':
      return short;
    case 'STATUS':
      return `${short} ${transactionName(decode(RESOLVE_REQUEST, payload).id)}`;
    default:
      return `${short} ${decode(TRANSACTION_IDS, payload).length}`;
  }
}

function intentLine(name: string, { checks, writes }: Intent): string {
  const read = checks.length === 0 ? '' : ` read ${checks.map(bare).join(' ')}`;
  const written = writes.length === 0 ? '' : ` write ${writes.map(bare).join(' ')}`;
  return `${name}${read}${written}`;
}

function bare({ key }: { readonly key: string }): string {
  return key.slice(1);
}
