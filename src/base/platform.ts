/**
 * Interfaces to everything outside the program. `node/` provides the real implementations, the simulator its own. Code
 * below the socket uses clocks, timers, randomness, disk and network only through these.
 */

export interface Clock {
  /** Milliseconds on a clock that never jumps; its origin is arbitrary and differs between processes. */
  monotonicMs(): number;
  /** Milliseconds since 1970 according to the machine; may jump in both directions. */
  wallMs(): number;
  /**
   * True if long work should pause now and continue in a later tick of the event loop. Absent: `monotonicMs` decides
   * (pause.ts). In a simulation no time passes within a tick, so it decides by itself.
   */
  readonly isPauseDue?: () => boolean;
  /**
   * The time that the process has spent on its own work, in ms: its CPU time, and an estimate of its waits for reads
   * from the disk. Absent: it counts as always working.
   */
  readonly workMs?: () => number;
}

export interface TimerHandle {
  /** Prevents the call of the callback; does nothing if it has run or was cancelled before. */
  cancel(): void;
}

export interface Timers {
  /** Calls `callback` once, not before `delayMs` have passed. */
  after(delayMs: number, callback: () => void): TimerHandle;
  /**
   * Calls `callback` once everything that is ready in this tick of the event loop has been handled. If the end of the
   * tick has begun, the callback waits for the next one, unless `mayJoin`. So work that repeats must not set that.
   */
  endOfTick(callback: () => void, mayJoin?: boolean): void;
}

export interface Random {
  /** Uniform in 0 … 2^32 - 1. */
  u32(): number;
  /** Uniform in [0, 1). */
  float(): number;
  bytes(count: number): Uint8Array;
  /** An independent stream; if the parent is seeded, the same name gives the same stream. */
  fork(name: string): Random;
}

/** Ends the process. Calls never return: the real implementation exits, the simulator drops the node. */
export interface ProcessControl {
  /**
   * Identifies the machine's boot: the page cache has survived since the last start if this value is the same. Empty if
   * unknown.
   */
  readonly machineBootId: string;
  fatal(reason: FatalReason, message: string, cause?: unknown): never;
}

/** Exit codes of a node that stops itself, by reason; fixed, because scripts depend on them. */
export const FATAL_EXIT_CODES = {
  configuration: 64,
  logWrite: 70,
  logDamaged: 71,
  dataWrite: 72,
  dataDamaged: 73,
  wrongDirectory: 74,
  invariant: 75,
  listen: 76,
  removed: 77,
  incompatible: 78,
} as const;
export type FatalReason = keyof typeof FATAL_EXIT_CODES;

// ---------------------------------------------------------------------------------------------------------------
// Network

export interface Connection {
  readonly remoteAddress: string;
  readonly localAddress: string;
  /**
   * Present if the connection is encrypted. `commonName` is that of the peer's verified certificate; null without one.
   */
  readonly tls?: { readonly commonName: string | null };
  /** Bytes passed to `write` that the operating system has not accepted yet. */
  readonly bufferedBytes: number;
  /** Takes ownership of `chunk`: the caller must not change it afterwards. */
  write(chunk: Uint8Array): void;
  /** As `write`, but the caller keeps `chunk`. Only the bytes that have to wait are copied. */
  writeBorrowed(chunk: Uint8Array): void;
  /** Combines the writes until `uncork` into as few system calls as possible. */
  cork(): void;
  uncork(): void;
  /** Stops the delivery of data until `resume`: back-pressure towards the peer. */
  pause(): void;
  resume(): void;
  /** From now on, the peer is probed after this idle time. The connection closes if it ignores probes or data. */
  probeWhenIdle(idleMs: number): void;
  /** Sends the written data, then closes. */
  end(): void;
  /** Closes at once. */
  destroy(): void;
  /** Sets the handlers; call it once, in the tick in which the connection was received. */
  attach(handler: ConnectionHandler): void;
}

export interface ConnectionHandler {
  /** The chunk belongs to the receiver until the next call; copy data that is needed longer. */
  onData(chunk: Buffer): void;
  /** `bufferedBytes` fell to zero. */
  onDrain(): void;
  /**
   * The peer will send nothing more, but may still read (half-closed); the handler ends the connection after its last
   * answer. Without this handler the connection ends at once.
   */
  onEnd?(): void;
  /** The connection is closed; called exactly once, and last. */
  onClose(error?: Error): void;
}

export interface ListenOptions {
  readonly host: string;
  readonly port: number;
}

export interface AcceptOptions extends ListenOptions {
  /**
   * Called for each connection: the idle time in ms after which TCP checks whether the other side still exists; 0 =
   * never.
   */
  readonly keepAliveMs?: () => number;
  /** With TLS: the number of connections that may be in their handshake now. */
  readonly handshakesMax?: () => number;
}

export interface Listener {
  /** The actual port (differs from the requested one if that was 0). */
  readonly port: number;
  close(): Promise<void>;
}

export interface Network {
  listen(options: AcceptOptions, onConnection: (connection: Connection) => void): Promise<Listener>;
  /** Settles when connected; rejects with the system's error. `timeoutMs` does not include the look-up of a name. */
  connect(options: ListenOptions & { readonly timeoutMs: number }): Promise<Connection>;
}

// ---------------------------------------------------------------------------------------------------------------
// Files (the Raft log). Callback style on the write path: no promise per flush.

export interface Disk {
  /** Creates the directory and its parents, mode 0700; no error if present. */
  makeDirectory(path: string): Promise<void>;
  /** Names (not paths) in the directory, sorted; empty if the directory is absent. */
  list(path: string): Promise<string[]>;
  readFile(path: string): Promise<Buffer>;
  /**
   * Writes the whole file, and fsyncs it and its directory: after a crash there is either the new file, the old one, or
   * none if there was none.
   */
  writeFileAtomically(path: string, content: Uint8Array): Promise<void>;
  /** `isPaced`: its space may be freed a little later, in steps that do not delay the syncs of other files. */
  remove(path: string, isPaced?: boolean): Promise<void>;
  /**
   * Opens for writing at positions; if the file does not exist, creates it with `sizeBytes` of zeros, preallocated and
   * synced. That takes many writes, and `isUrgent` is asked before each. While it says no, they yield to other writes.
   * If it throws, the call rejects and leaves a shorter file.
   */
  openForWriting(path: string, sizeBytes: number, isUrgent?: (filledShare: number) => boolean): Promise<WritableFile>;
  /** Opens and fsyncs an existing file; resolves without an error if the file does not exist any more. */
  syncFile(path: string): Promise<void>;
  syncDirectory(path: string): Promise<void>;
  /**
   * The size of the directory's file system, and the part of it that this process may still use; null if the system
   * does not report it. This and the next two calls block, because they decide about a write that is about to begin.
   */
  space(directory: string): { readonly totalBytes: number; readonly freeBytes: number } | null;
  /** 0 if the file is absent. */
  fileBytes(path: string): number;
  /** As `remove`. */
  removeNow(path: string): void;
  /** Takes the lock of a data directory; rejects if another live process holds it. */
  lock(directory: string): Promise<{ release(): Promise<void> }>;
}

export interface WritableFile {
  /**
   * Writes `chunk` at `position` and makes it durable (fdatasync), then calls back. One call at a time per file. The
   * chunk must not change before the callback. After an error the outcome is unknown. `mayBlock`: no other node waits
   * for this one, so a short write on a fast disk may block its thread. A write beyond the end of the file may be
   * padded with zeros to a whole page.
   */
  writeAndSync(chunk: Uint8Array, position: number, done: (error: Error | null) => void, mayBlock?: boolean): void;
  close(): Promise<void>;
}

export interface Platform {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly process: ProcessControl;
  readonly network: Network;
  readonly disk: Disk;
}
