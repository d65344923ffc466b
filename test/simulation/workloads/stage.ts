/**
 * The environment of a workload: clients, time, randomness, and reporting. The simulator implements it (sim-stage.ts),
 * and so does a run on real processes; workloads do not know the difference.
 */
import type { Reply } from '../../../src/resp/reply.ts';
import type { SeededRandom } from '../../doubles/seeded-random.ts';

/**
 * The outcome of a request, classified as in checkers/history.ts; negative replies (nil, WRONGTYPE) are ok. Replies are
 * those of resp/reply.ts: bulk strings are latin1 strings, integers are numbers.
 */
export type Outcome =
  | { readonly kind: 'ok'; readonly reply: Reply }
  | { readonly kind: 'failed'; readonly error: string }
  | { readonly kind: 'unknown'; readonly error: string };

export type Request = readonly (string | number)[];

/** A connection that is opened when it is first needed, and again after it was lost. It repeats nothing. */
export interface StageClient {
  /** Sends the requests at once. The outcomes are in the order of the requests. Never rejects. */
  pipeline(requests: readonly Request[]): Promise<readonly Outcome[]>;
  /** True if the connection of the last requests still exists: watched keys belong to it. */
  readonly isConnected: boolean;
  /** Closes the connection; the outcome of open requests is unknown. */
  disconnect(): void;
}

/** A connection that has subscribed to a channel. */
export interface Subscription {
  /** Resolves when it has everything that its node had sent before; false if the connection is lost. */
  ping(): Promise<boolean>;
  disconnect(): void;
}

export interface CacheMode {
  /** The words after CLIENT TRACKING ON. */
  readonly options: Request;
  /** The invalidations come over a second connection, which may lead to another node. */
  readonly isRedirected: boolean;
}

/** A connection with a client-side cache. */
export interface CachingConnection {
  /** By key. Empty once the connection is lost. */
  readonly values: ReadonlyMap<string, Reply>;
  /** Reads a key and keeps its value until the server says that it is outdated. False if the connection is lost. */
  read(key: string): Promise<boolean>;
  /** Resolves when it has everything that its node had sent before; false if the connection is lost. */
  ping(): Promise<boolean>;
  disconnect(): void;
}

/** The amount of work. */
export interface Load {
  /** Clients of each workload. */
  readonly clientCount: number;
  /** A client's average pause between two requests, ms. */
  readonly thinkMs: number;
  /** Fraction of reads, unless a workload decides itself. */
  readonly readChance: number;
  /**
   * A client's pause before a command that locks all partitions (SWAPDB, FLUSHDB), ms; absent = none. Slow machines
   * need one, or other clients would wait for such commands most of the time.
   */
  readonly wholePauseMs?: number;
}

export interface Stage {
  readonly load: Load;
  /** Set on a stage that slows its clients down while the machine is busy (compat/faults/chaos/pacing.ts). */
  readonly pacing?: { readonly thinkMs: number };
  /** Faults occur in this run, so conditions that hold only without them are not checked. */
  readonly hasFaults: boolean;
  /** Nodes may run the real last release, with its known bugs. */
  readonly hasLastRelease?: boolean;
  /** A machine may be suspended while its wall clock is set back, so that neither clock shows the pause. */
  readonly mayHidePauses?: boolean;
  /** Even after the faults, a round trip to a leader may take longer than `command-timeout`. */
  readonly mayOutlastTimeout?: boolean;
  readonly nodeCount: number;
  /**
   * Settings of the history of keys: time in ms, and number of versions. Undefined for the default: only held versions
   * are kept.
   */
  readonly history?: { readonly retentionMs: number; readonly retentionCount: number };
  /** True once revisions follow real time, which needs cluster version 6. */
  readonly ordersRevisions?: boolean;
  /** The position of a host's zone in `leader-zones`; Infinity if it has none. Only the simulator has zones. */
  readonly zoneRankOf?: (host: string) => number;
  /** Number of replicas per partition, leader included. */
  readonly replicaCount: number;
  readonly random: SeededRandom;
  /** The time of one monotonic clock for all clients, ms. */
  readonly nowMs: number;
  /** Clients must not start anything new. */
  readonly isStopping: boolean;
  /** Time for which all clients pause from now on, ms; absent = none. */
  readonly idleLeftMs?: number;
  sleep(ms: number): Promise<void>;
  after(ms: number, callback: () => void): void;
  /** A new client, for a node that the stage chooses. */
  createClient(name: string): StageClient;
  /** Subscribes at a node that the stage chooses; null if that fails. Absent if the stage has no subscribers. */
  readonly subscribe?: (name: string, channel: string, heard: (text: string) => void) => Promise<Subscription | null>;
  /** Connects with these options of CLIENT TRACKING; null if that fails. Absent if the stage has no such clients. */
  readonly openCache?: (name: string, mode: CacheMode) => Promise<CachingConnection | null>;
  /** Time until which a lease, or a time to live, requested at `startMs` certainly lasts, on the clock of `nowMs`. */
  surelyUntil(startMs: number, ttlMs: number): number;
  /**
   * Number of replicas besides the leader that may hold a write with this text; Infinity if unknown. Call it right
   * after a reply, so that no more replicas can have received the write.
   */
  readonly holdersOf?: (text: string) => number;
  /**
   * The last time at which two nodes had no connection, according to the nodes. Undefined if the stage does not know.
   */
  readonly lastApartMs?: number;
  /**
   * The correct wall-clock time, ms, if enough clocks are right for every leader to know it. Undefined otherwise, or if
   * the stage does not know.
   */
  readonly wallMs?: number | undefined;
  /** Counts an event as evidence that a run did its work. */
  mark(name: string, times?: number): void;
  /** Reports the end of an operation. */
  ended(
    operation: { readonly client: string; readonly request: Request; readonly startMs: number },
    outcome: Outcome,
  ): void;
  /** Reports a broken rule; the run may end here. */
  violation(text: string): void;
}

const FAILED =
  /^(TRYAGAIN|CLUSTERDOWN|LOADING|READONLY|OOM|ONCEFULL|MISCONF|MOVED|NOAUTH|EXECABORT|BUSY|CROSSSLOT|NOSCRIPT|FENCED|CONFLICT|NOTX|MASTERDOWN|ERR Function not found|ERR This call of .* needs cluster version|ERR a transaction or script about all keys)\b/;

/** The class of an error reply, by its text. */
export function classOfError(text: string): 'ok' | 'failed' | 'unknown' {
  if (FAILED.test(text)) return 'failed';
  return text.startsWith('UNCERTAIN ') ? 'unknown' : 'ok';
}

/** True if a script has failed by itself. The refusal of one of its commands by a full disk names the script too. */
export function isScriptError(text: string): boolean {
  return text.includes('user_script') && !text.startsWith('OOM');
}

/** A reply in readable form, for traces. */
export function plain(reply: unknown): unknown {
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString('latin1');
  if (Array.isArray(reply)) return reply.map(plain);
  if (typeof reply === 'bigint') return reply.toString();
  if (reply !== null && typeof reply === 'object') {
    if ('text' in reply) return reply.text;
    if ('entries' in reply && Array.isArray(reply.entries)) return reply.entries.map(plain);
    return {};
  }
  return reply;
}
