/** The commands that a client queues between MULTI and EXEC, within bounds. */
import { genericError } from '../../resp/errors.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import type { User } from '../access/users.ts';
import { type CommandEntry, ENTRY } from '../command-entry.ts';
import { ARGUMENT_BYTES, COMMAND_BYTES, MULTI_BYTES_MAX, MULTI_COMMANDS_MAX } from '../limits.ts';

export interface QueuedCommand {
  readonly entry: CommandEntry;
  readonly argv: readonly Buffer[];
  /** The user of EXEC, and the error if that user may not run it. Absent before EXEC, or if the session's user may. */
  readonly user?: User;
  readonly refusal?: ErrorReply | null;
}

/** The id of KAHUNA.ONCE, and how long its record is kept. */
export interface OnceId {
  readonly id: string;
  readonly ttlMs: number;
}

/** The commands between MULTI and EXEC. */
export class QueuedTransaction {
  /** The commands in order; empty once the transaction is aborted. */
  queued: QueuedCommand[] = [];
  /** Size of the commands on the wire. */
  #bytes = 0;
  #argumentCount = 0;
  #isAborted = false;
  /** Some command publishes a message. */
  isPublishing = false;
  /** Set if KAHUNA.ONCE was queued. */
  once: OnceId | null = null;
  /** The database of the next command, if a SELECT was queued. */
  database: number | null = null;

  /** An error at queueing time: EXEC will refuse. */
  get isAborted(): boolean {
    return this.#isAborted;
  }

  /** Bytes in memory, which exceed the size on the wire. */
  get memoryBytes(): number {
    return this.#bytes + this.queued.length * COMMAND_BYTES + this.#argumentCount * ARGUMENT_BYTES;
  }

  abort(): void {
    this.#isAborted = true;
    this.queued = [];
    this.#bytes = 0;
    this.#argumentCount = 0;
  }

  /** Takes the command, or returns the error that refuses it. */
  queue(entry: CommandEntry, argv: readonly Buffer[], bytes: number): ErrorReply | null {
    if (this.#isAborted) return null;
    if (this.queued.length >= MULTI_COMMANDS_MAX || this.#bytes + bytes > MULTI_BYTES_MAX) {
      this.abort();
      return genericError(
        `transaction too large (at most ${MULTI_COMMANDS_MAX} commands and ${MULTI_BYTES_MAX} bytes)`,
      );
    }
    this.queued.push({ entry, argv });
    this.database = entry.session?.databaseOf?.(argv) ?? this.database;
    if ((entry.bits & ENTRY.publishing) !== 0) this.isPublishing = true;
    this.#bytes += bytes;
    this.#argumentCount += argv.length;
    return null;
  }
}
