/** Records who has run which administrative command on this node, and who was refused. */
import type { LogFields } from '../../base/log.ts';
import type { TimerHandle, Timers } from '../../base/platform.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import { type CommandEntry, ENTRY } from '../command-entry.ts';
import { REDACTED, shownArguments } from './shown-arguments.ts';

/** Writes one record before it returns; never throws. */
export type AuditOutput = (record: LogFields) => void;

interface Actor {
  readonly id: number;
  readonly connection: { readonly remoteAddress: string };
  readonly user: { readonly name: string };
}

interface Request {
  readonly entry: CommandEntry;
  readonly argv: readonly Buffer[];
  /** Inside EXEC, a log-in may have come before the command. */
  readonly user?: { readonly name: string };
}

/** Refusals need no rights, so they could fill the disk. Beyond this many in a window they are only counted. */
const REFUSALS_MAX = 100;
const WINDOW_MS = 10_000;

export class AuditLog {
  readonly #write: AuditOutput;
  readonly #timers: Timers;
  #window: TimerHandle | null = null;
  #refusalCount = 0;

  constructor(write: AuditOutput, timers: Timers) {
    this.#write = write;
    this.#timers = timers;
  }

  /** Call it before the command runs, since the command may shut the node down. */
  command(actor: Actor, request: Request): void {
    if (isRecorded(request.entry)) this.#write({ event: 'command', ...describe(actor, request) });
  }

  /** Only the error's code is recorded: its text may quote a secret. */
  failed(actor: Actor, entry: CommandEntry, { text }: ErrorReply): void {
    if (isRecorded(entry))
      this.#write({ event: 'failed', ...origin(actor), command: entry.fullName, error: text.split(' ', 1)[0] });
  }

  /** Without arguments, so that unauthorized clients can cause only short records. */
  denied(actor: Actor, { entry, user = actor.user }: Request): void {
    if (isRecorded(entry))
      this.#refusal({ event: 'denied', ...origin(actor), user: textOf(user.name), command: entry.fullName });
  }

  /** `user` is undefined if there is none of the given name, which may be a misplaced password. */
  loginRefused(
    actor: Actor,
    user: Actor['user'] | undefined,
    reason: 'password' | 'certificate' | 'connections',
  ): void {
    this.#refusal({ event: 'login-refused', ...origin(actor), user: textOf(user?.name ?? REDACTED), reason });
  }

  /** Ends the window, and records how many refusals it has left out. */
  flush(): void {
    if (this.#refusalCount > REFUSALS_MAX)
      this.#write({ event: 'refusals-omitted', count: this.#refusalCount - REFUSALS_MAX });
    this.#window?.cancel();
    this.#window = null;
    this.#refusalCount = 0;
  }

  #refusal(record: LogFields): void {
    this.#window ??= this.#timers.after(WINDOW_MS, () => this.flush());
    if (++this.#refusalCount <= REFUSALS_MAX) this.#write(record);
  }
}

const isRecorded = ({ bits }: CommandEntry): boolean => (bits & ENTRY.audited) !== 0;
const origin = ({ id, connection }: Actor): LogFields => ({ client: id, address: connection.remoteAddress });
/** Names of users have one character per byte. */
const textOf = (name: string): string => Buffer.from(name, 'latin1').toString('utf8');

function describe(actor: Actor, { entry, argv, user = actor.user }: Request): LogFields {
  return {
    ...origin(actor),
    user: textOf(user.name),
    command: entry.fullName,
    arguments: shownArguments(entry, argv),
  };
}
