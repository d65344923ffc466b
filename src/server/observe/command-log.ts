/**
 * A log of the latest commands that passed a threshold, newest first, in memory only: the slow log, or the log of large
 * requests or large replies.
 */
import type { Work } from '../../cluster/work.ts';
import type { Reply } from '../../resp/reply.ts';
import type { CommandEntry } from '../command-entry.ts';
import {
  SLOWLOG_ARGUMENT_BYTES_MAX,
  SLOWLOG_ARGUMENTS_MAX,
  SLOWLOG_ENTRIES_MAX,
  SLOWLOG_RECORDS_PER_SECOND_MAX,
} from '../limits.ts';

export interface LoggedCommand {
  readonly wallSeconds: number;
  /** Microseconds in the slow log, and bytes in the others. */
  readonly amount: number;
  readonly entry: Pick<CommandEntry, 'session'>;
  readonly argv: readonly Buffer[];
  readonly trace?: Work['trace'];
  readonly client: { readonly name: string; readonly connection: { readonly remoteAddress: string } };
}

export class CommandLog {
  /** As SLOWLOG GET answers them, newest first; at most `lengthMax` of the latest call of `record`. */
  #entries: Reply[] = [];
  #nextId = 0;
  /** The second of the latest record, and how many were kept in it. */
  #second = 0;
  #keptInSecond = 0;
  /** The ends of the transactions that have yet to run commands on this node. */
  readonly #execs = new Set<Promise<void>>();

  get length(): number {
    return this.#entries.length;
  }

  /**
   * Keeps a truncated copy of the arguments, without secrets. It keeps only SLOWLOG_RECORDS_PER_SECOND_MAX commands a
   * second: logging must not slow down a node on which every command is slow.
   */
  record({ wallSeconds, amount, entry, argv, trace, client }: LoggedCommand, lengthMax: number): void {
    if (wallSeconds !== this.#second) this.#keptInSecond = 0;
    this.#second = wallSeconds;
    if (this.#keptInSecond >= SLOWLOG_RECORDS_PER_SECOND_MAX) return;
    if (lengthMax <= 0) {
      this.#entries = [];
      return;
    }
    this.#keptInSecond++;
    const shown = cutArguments(argv, entry.session?.secretsOf?.(argv.slice(0, SLOWLOG_ARGUMENTS_MAX)) ?? []);
    // A note among the arguments, like those of Redis, keeps the format that clients parse.
    const steps = trace?.describe() ?? null;
    if (steps !== null) shown.push(`... (${steps})`);
    const { connection, name } = client;
    this.#entries.unshift([this.#nextId++, wallSeconds, Math.round(amount), shown, connection.remoteAddress, name]);
    this.#entries.length = Math.min(this.#entries.length, lengthMax, SLOWLOG_ENTRIES_MAX);
  }

  /** An EXEC with commands of this node has begun. `ended` resolves after its own record, and never rejects. */
  noteExec(ended: Promise<void>): void {
    this.#execs.add(ended);
    void ended.then(() => this.#execs.delete(ended));
  }

  /**
   * Records a blocking command. An EXEC that has woken it comes first, with all its commands. Those of this node, such
   * as SLOWLOG RESET, run only after the commit that ended the wait.
   */
  recordWoken(command: LoggedCommand, lengthMax: number): void {
    if (this.#execs.size === 0) this.record(command, lengthMax);
    else void Promise.all(this.#execs).then(() => this.record(command, lengthMax));
  }

  reset(): void {
    this.#entries = [];
    // Whoever resets the log wants to see the next commands.
    this.#keptInSecond = 0;
  }

  /** The newest `count` entries as SLOWLOG GET answers them; -1 = all. */
  reply(count: number): Reply {
    return this.#entries.slice(0, count === -1 ? undefined : count);
  }
}

/** As slowlogCreateEntry of Redis 7: at most 32 arguments of at most 128 bytes, and notes on what was left out. */
function cutArguments(argv: readonly Buffer[], secrets: readonly number[]): string[] {
  const count = argv.length > SLOWLOG_ARGUMENTS_MAX ? SLOWLOG_ARGUMENTS_MAX - 1 : argv.length;
  const cut = argv.slice(0, count).map((word, i) => (secrets.includes(i) ? '(redacted)' : cutArgument(word)));
  if (count < argv.length) cut.push(`... (${argv.length - count} more arguments)`);
  return cut;
}

function cutArgument(bytes: Buffer): string {
  const text = bytes.toString('latin1', 0, SLOWLOG_ARGUMENT_BYTES_MAX);
  const left = bytes.length - SLOWLOG_ARGUMENT_BYTES_MAX;
  return left > 0 ? `${text}... (${left} more bytes)` : text;
}
