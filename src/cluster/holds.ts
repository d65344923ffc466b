/**
 * Holds: past timestamps that users can read for as long as they renew a lease (KAHUNA.HOLD).
 *
 * Problem. Every node collects old versions by itself. The clocks of nodes and partitions differ, replicas lag behind,
 * and nodes are cut off or shut down and return with an old state. No node may ever collect a version that an
 * acknowledged hold protects.
 *
 * Idea. The list of holds is a record of the metadata group: durable, with one order of all changes, and with leases by
 * that group's time. A hold is acknowledged when the *log of every partition* contains an entry with the oldest
 * timestamp of the list, and the list's revision. A node collects only versions that its applied entries release
 * (partition/replica/history-keeper.ts). So no node needs to be asked, and a node that is down or cut off delays
 * nothing.
 *
 * Why no held version is collected. Let entry e of a partition say that timestamps from f on are held.
 * - After e. A replica that has applied e collects nothing that a reader at f or later sees, until it applies an entry
 *   with a higher revision and a later floor. Such an entry follows from a list without the hold: the metadata group
 *   has an entry that released it, or ended its lease. An entry with a lower revision changes nothing, so messages may
 *   arrive late.
 * - Before e. A replica that has not applied e has collected at most up to the time in its log minus the retention.
 *   Time in a log never decreases, so that is at most e's time minus the retention, and the leader accepts f only if it
 *   is not earlier (partition/evaluate/past/hold-specs.ts). Without a retention, only earlier holds kept history. Then a
 *   replica has collected at most up to the timestamp that entries before e have released, which is part of the
 *   partition's state (`passed`).
 * - If there was no history before, it begins on each replica with the first such entry that it applies, before any
 *   later change of that partition. Timestamps from the greatest of these entries on can be read completely. The hold
 *   begins there, and its user is told so. Later holds find that timestamp in the states of the partitions, each of
 *   which has passed its own entry, and of the metadata group.
 * - A replica that gets a copy instead of entries gets the partition's state with it. If the copy was taken after e,
 *   the state contains the hold, and the versions come with it; if before, e follows.
 * - After a crash a node begins with the holds in its own states (history-keeper.ts), and replays the rest. If the
 *   number of versions per key is limited too, versions that a hold in the past needs may be gone already: reading such
 *   a key is refused, as always. From e on they are kept. So a hold of the present begins at a timestamp after all of
 *   these entries.
 *
 * All nodes must have the same `version-retention`: a replica with a shorter one may have collected more. It then
 * refuses to read these versions, and never returns a wrong one.
 *
 * The node that leads the metadata group periodically expires leases and updates the logs. So a hold may last some
 * seconds longer than its lease, but never less.
 */
import { rethrowIfBug } from '../base/assert.ts';
import { type GroupId, METADATA_GROUP, type Timestamp } from '../base/ids.ts';
import type { Logger } from '../base/log.ts';
import type { Clock } from '../base/platform.ts';
import * as s from '../base/schema.ts';
import type { Args } from '../commands/framework/args.ts';
import { defineCommand } from '../commands/framework/define.ts';
import type { DataCommand } from '../commands/framework/spec.ts';
import type { View } from '../commands/framework/view.ts';
import { ReplicaDamaged } from '../partition/damage.ts';
import { evaluationOf, hold, holdSpec } from '../partition/evaluate/past/hold-specs.ts';
import type { RecordReader } from '../partition/records/record-reader.ts';
import type { Replica } from '../partition/replica/replica.ts';
import { fail, historyGone, stepMalformed } from '../resp/errors.ts';
import { ErrorReply, type Reply, ReplyError } from '../resp/reply.ts';
import { parseInt64 } from '../values/integer.ts';
import { isStringValue, stringFromBytes, toBytes } from '../values/string.ts';
import { mustItems, mustSucceed, mustText } from './internal-replies.ts';
import type { LiveTopology } from './topology.ts';

const TOO_MANY_HOLDS = new ErrorReply(
  'OOM the cluster has reached its limit of holds; release some, or let their leases expire',
);
export const HOLD_LAPSED = new ErrorReply('TRYAGAIN the lease was over before the hold was in effect; nothing is held');

const NAMESPACE = 1;
const KEY = 'holds';
/** Maximum number of holds in the cluster. */
const HOLDS_MAX = 1_000;
const NO_HOLD: readonly number[] = [0, 0, 0, 0, 0, 0];
/** Time between two attempts to inform a partition, in ms. */
const AGAIN_MS = 1_000;

const HOLD = s.struct({
  id: s.u64,
  at: s.timestamp,
  /** Time of the metadata group at which the lease ends, in ms. */
  expiresAtMs: s.u64,
  /** Name of the holder, one character per byte. */
  holder: s.latin1,
});
export type Hold = s.Infer<typeof HOLD>;

/** On disk: append-only. */
export const HOLDS = s.list(HOLD);

/** The result of a change of the list. */
interface Changed {
  /** 0 if the hold does not exist. The id of a new hold is its revision. */
  readonly id: number;
  readonly at: Timestamp;
  readonly revision: Timestamp;
  readonly floor: Timestamp;
  readonly expiresAtMs: number;
  /** Without a retention, the metadata group has kept no history before this timestamp. */
  readonly passed: Timestamp;
}

// ---------------------------------------------------------------------------------------------------------------
// Commands of the metadata group: they answer [id, timestamp, revision, floor, end of the lease, passed], all 0 if
// there is no such hold

/**
 * Arguments: holder, timestamp, lease in ms. The same holder and timestamp renew an existing hold. The id of a new one
 * is its revision.
 */
const acquireSpec = spec('%HOLD-ACQUIRE', 'write', (view, args) => {
  const holder = args.text();
  const at = numberOf(args);
  const expiresAtMs = view.nowMs + numberOf(args);
  const holds = liveHolds(view);
  const present = holds.find((one) => one.holder === holder && one.at === at);
  if (present === undefined && holds.length >= HOLDS_MAX) fail(TOO_MANY_HOLDS);
  const changed = { id: present?.id ?? view.timestamp, holder, at, expiresAtMs: otherThan(present, expiresAtMs) };
  return store(view, [...holds.filter((one) => one !== present), changed], changed);
});

/** Each renewal changes the end of the lease, so that `%HOLD-RELEASE` can detect a renewal. */
function otherThan(present: Hold | undefined, expiresAtMs: number): number {
  return present?.expiresAtMs === expiresAtMs ? expiresAtMs + 1 : expiresAtMs;
}

/** Arguments: id, lease in ms. */
const renewSpec = spec('%HOLD-RENEW', 'write', (view, args) => {
  const id = numberOf(args);
  const expiresAtMs = view.nowMs + numberOf(args);
  return update(view, id, (present) => ({ ...present, expiresAtMs: otherThan(present, expiresAtMs) }));
});

/** A hold of the present begins when all partitions keep it. Arguments: id, timestamp. */
const moveSpec = spec('%HOLD-MOVE', 'write', (view, args) => {
  const id = numberOf(args);
  const at = numberOf(args);
  return update(view, id, (present) => ({ ...present, at }));
});

function update(view: View, id: number, change: (present: Hold) => Hold): Reply {
  const holds = liveHolds(view);
  const present = holds.find((one) => one.id === id);
  if (present === undefined) return NO_HOLD;
  const changed = change(present);
  return store(view, [...holds.filter((one) => one !== present), changed], changed);
}

/** Arguments: id; optionally the end of its lease in ms, to release it only if it was not renewed since. */
const releaseSpec = spec('%HOLD-RELEASE', 'write', (view, args) => {
  const id = numberOf(args);
  const expiresAtMs = args.remaining === 0 ? null : numberOf(args);
  const holds = liveHolds(view);
  const present = holds.find((one) => one.id === id);
  if (present === undefined || (expiresAtMs !== null && present.expiresAtMs !== expiresAtMs)) return NO_HOLD;
  return store(
    view,
    holds.filter((one) => one !== present),
    present,
  );
});

/** Removes holds whose lease has expired. */
const expireSpec = spec('%HOLD-EXPIRE', 'write', (view) => {
  const holds = liveHolds(view);
  if (holds.length === storedHolds(view).length) return NO_HOLD;
  return store(view, holds, { id: 0, at: 0, expiresAtMs: 0 });
});

/** Answers with id, holder, timestamp and remaining lease of each hold. */
const listSpec = spec('%HOLD-LIST', 'readonly', (view) =>
  liveHolds(view).map(({ id, holder, at, expiresAtMs }) => [id, holder, at, expiresAtMs - view.nowMs]),
);

export const holdSpecs: readonly DataCommand[] = [acquireSpec, renewSpec, moveSpec, releaseSpec, expireSpec, listSpec];

function spec(name: string, flag: 'readonly' | 'write', run: (view: View, args: Args) => Reply): DataCommand {
  return defineCommand({
    name,
    group: 'kahuna',
    since: '0.2.0',
    summary: 'The list of holds; internal',
    complexity: 'O(N)',
    flags: [flag, 'no_mandatory_keys'],
    args: [],
    arity: -1,
    run,
  });
}

function storedHolds(view: View): readonly Hold[] {
  const value = view.find(NAMESPACE, KEY)?.value;
  return value === undefined || !isStringValue(value) ? [] : s.decode(HOLDS, toBytes(value));
}

function liveHolds(view: View): readonly Hold[] {
  return storedHolds(view).filter(({ expiresAtMs }) => expiresAtMs > view.nowMs);
}

/**
 * The metadata group has versions of its own on all nodes, so its log contains the holds too, as those of the
 * partitions do.
 */
function store(view: View, holds: readonly Hold[], { id, at, expiresAtMs }: Omit<Hold, 'holder'>): Reply {
  const revision = view.timestamp;
  const floor = holds.length === 0 ? 0 : Math.min(...holds.map((one) => one.at));
  view.put(NAMESPACE, KEY, stringFromBytes(s.encode(HOLDS, holds)), 0);
  const passed = hold(evaluationOf(view), { revision, floor, retentionMs: 0 });
  return [id, at, revision, floor, expiresAtMs, passed];
}

/** The list as this node has applied it; empty if the record is damaged, which the reader reports. */
function readHolds(reader: RecordReader): readonly Hold[] {
  try {
    const value = reader.readKey(NAMESPACE, KEY)?.value;
    return value === undefined || value === null || !isStringValue(value) ? [] : s.decode(HOLDS, toBytes(value));
  } catch (error) {
    if (error instanceof ReplicaDamaged) return [];
    throw error;
  }
}

function numberOf(args: Args): number {
  const number = parseInt64(args.bytes());
  return typeof number === 'number' && number >= 0 ? number : fail(stepMalformed('a number is none'));
}

// ---------------------------------------------------------------------------------------------------------------

export interface HoldsHost {
  readonly clock: Clock;
  readonly log: Logger;
  readonly topology: Pick<LiveTopology, 'groups'>;
  retentionMs(): number;
  /** See GroupCalls. */
  readonly calls: {
    call(group: GroupId, spec: DataCommand, args: readonly Buffer[], options?: { deadlineMs: number }): Promise<Reply>;
    latestTimestamp(): Promise<Timestamp>;
    pass(at: Timestamp): Promise<void>;
    newDeadlineMs(): number;
  };
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  /** Reads the records of the metadata group on this node. */
  readonly reader: RecordReader;
}

type Held = Pick<Changed, 'revision' | 'floor'>;
type WantedHold = { readonly at: Timestamp; readonly leaseMs: number };

/** The operations of KAHUNA.HOLD. All reject with ReplyError. */
export interface HoldsApi {
  /** `at` 0 = now. Resolves when the hold is in effect everywhere. */
  acquire(holder: string, wanted: WantedHold): Promise<{ readonly id: number; readonly at: Timestamp }>;
  /** False if the hold does not exist. */
  renew(id: number, leaseMs: number): Promise<boolean>;
  release(id: number): Promise<boolean>;
  list(): Promise<
    readonly { readonly id: number; readonly holder: string; readonly at: Timestamp; readonly ttlMs: number }[]
  >;
}

export class Holds implements HoldsApi {
  readonly #host: HoldsHost;
  /** Revision in the log of each partition, as far as this node knows; only while it leads the metadata group. */
  readonly #told = new Map<GroupId, Timestamp>();
  #isRunningDue = false;
  #againMs = 0;

  constructor(host: HoldsHost) {
    this.#host = host;
  }

  async acquire(holder: string, { at, leaseMs }: WantedHold): ReturnType<HoldsApi['acquire']> {
    const wanted = at === 0 ? await this.#host.calls.latestTimestamp() : at;
    const args = [Buffer.from(holder, 'latin1'), numeral(wanted), numeral(leaseMs)];
    const acquired = await this.#change(acquireSpec, args);
    try {
      const kept = await this.#tellAll(acquired);
      if (at !== 0) {
        if (kept > at) throw new ReplyError(historyGone(at, kept));
        return { id: acquired.id, at };
      }
      const present = Math.max(kept, await this.#host.calls.latestTimestamp());
      const moved = await this.#change(moveSpec, [numeral(acquired.id), numeral(present)]);
      if (moved.id === 0) throw new ReplyError(HOLD_LAPSED);
      // Changes that are requested after the answer must get a later timestamp.
      await this.#host.calls.pass(present);
      return { id: acquired.id, at: present };
    } catch (error) {
      this.#undo(acquired);
      throw error;
    }
  }

  async renew(id: number, leaseMs: number): Promise<boolean> {
    return (await this.#change(renewSpec, [numeral(id), numeral(leaseMs)])).id !== 0;
  }

  /** Partitions are informed later. */
  async release(id: number): Promise<boolean> {
    return (await this.#change(releaseSpec, [numeral(id)])).id !== 0;
  }

  async list(): ReturnType<HoldsApi['list']> {
    const reply = await this.#host.calls.call(METADATA_GROUP, listSpec, []);
    return mustItems(reply)
      .map(mustItems)
      .map(([id, holder, at, ttlMs]) => ({
        id: Number(id),
        holder: mustText(holder),
        at: Number(at),
        ttlMs: Number(ttlMs),
      }));
  }

  /**
   * Removes a new hold whose user was not told of it, unless the same holder has acquired the same timestamp since. If
   * this fails as well, the hold expires with its lease.
   */
  #undo({ id, revision, expiresAtMs }: Changed): void {
    if (id !== revision) return;
    this.#change(releaseSpec, [numeral(id), numeral(expiresAtMs)]).catch(rethrowIfBug);
  }

  async #change(command: DataCommand, args: readonly Buffer[]): Promise<Changed> {
    const reply = await this.#host.calls.call(METADATA_GROUP, command, args);
    const [id = 0, at = 0, revision = 0, floor = 0, expiresAtMs = 0, passed = 0] = mustItems(reply).map(Number);
    return { id, at, revision, floor, expiresAtMs, passed };
  }

  /**
   * Writes the holds into the log of every partition. Resolves with the timestamp from which on all versions are kept
   * everywhere.
   */
  async #tellAll(held: Changed, deadlineMs = this.#host.calls.newDeadlineMs()): Promise<Timestamp> {
    const wanted = held.at;
    const { groups } = this.#host.topology;
    const timestamps = await Promise.all(groups.map((group) => this.#tell(group, held, deadlineMs)));
    // A partition that was split off meanwhile may not know the hold.
    if (groups !== this.#host.topology.groups) return this.#tellAll(held, deadlineMs);
    // If the metadata group kept no history before, it begins with this change of the list, or with an earlier hold,
    // even one that was not acknowledged.
    const isLater = timestamps.some((timestamp) => timestamp > wanted);
    const passed = this.#host.retentionMs() === 0 ? held.passed : 0;
    return Math.max(wanted, ...timestamps, passed, isLater ? held.revision : 0);
  }

  async #tell(
    group: GroupId,
    { revision, floor }: Held,
    deadlineMs = this.#host.calls.newDeadlineMs(),
  ): Promise<Timestamp> {
    const args = [numeral(revision), numeral(floor), numeral(this.#host.retentionMs())];
    return Number(mustSucceed(await this.#host.calls.call(group, holdSpec, args, { deadlineMs })));
  }

  // -------------------------------------------------------------------------------------------------------------
  // At the leader of the metadata group

  /** Removes expired holds, and informs partitions that lack the latest revision. */
  runDue(): void {
    const metadata = this.#host.replicas.get(METADATA_GROUP);
    if (metadata?.isServing !== true) {
      this.#told.clear();
      return;
    }
    const nowMs = this.#host.clock.monotonicMs();
    if (this.#isRunningDue || nowMs < this.#againMs) return;
    const { holds } = metadata.applier.state;
    const isOver = readHolds(this.#host.reader).some(({ expiresAtMs }) => expiresAtMs <= metadata.time.now());
    const untold = this.#host.topology.groups.filter((group) => (this.#told.get(group) ?? 0) < holds.revision);
    if (!isOver && untold.length === 0) return;
    this.#isRunningDue = true;
    this.#againMs = nowMs + AGAIN_MS;
    this.#bringUpToDate(isOver, untold, holds).then(
      () => {
        this.#isRunningDue = false;
      },
      (error: unknown) => {
        this.#isRunningDue = false;
        const text = error instanceof ReplyError ? error.reply.text : String(error);
        this.#host.log.debug('could not bring the holds up to date', { error: text });
      },
    );
  }

  async #bringUpToDate(isOver: boolean, untold: readonly GroupId[], held: Held): Promise<void> {
    if (isOver) await this.#change(expireSpec, []);
    await Promise.all(
      untold.map(async (group) => {
        await this.#tell(group, held);
        this.#told.set(group, held.revision);
      }),
    );
  }
}

function numeral(number: number): Buffer {
  return Buffer.from(String(number));
}
