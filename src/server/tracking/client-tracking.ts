/** The options of CLIENT TRACKING that one client has set. */
import type { WriteMark } from '../../cluster/work.ts';
import type { Protocol, Reply } from '../../resp/reply.ts';
import { upperAt } from '../arguments.ts';
import type { CommandEntry } from '../command-entry.ts';
import { SUBSCRIPTION_BYTES } from '../limits.ts';
import type { Request } from '../wrapped-command.ts';

export interface TrackingOptions {
  /** Id of the client that gets the messages; 0 = the client itself. */
  readonly redirect: number;
  readonly isBroadcast: boolean;
  readonly isOptIn: boolean;
  readonly isOptOut: boolean;
  readonly isNoLoop: boolean;
}

export class ClientTracking {
  options: TrackingOptions;
  /** The prefixes of BCAST. */
  readonly prefixes = new Set<string>();
  #prefixBytes = 0;
  /** CLIENT CACHING was called for the present command or transaction. */
  isCaching = false;
  /** The client that should get the messages is gone. */
  isRedirectBroken = false;
  /** The keys of the client's blocked read, and those of them whose invalidation has overtaken its reply. */
  blockedRead: { readonly keys: ReadonlySet<string>; readonly outdated: Set<string> } | null = null;
  /** CLIENT CACHING holds for the next command, too. */
  #keepsCaching = false;

  constructor(options: TrackingOptions) {
    this.options = options;
  }

  /** Memory of the prefixes. */
  get memoryBytes(): number {
    return this.#prefixBytes;
  }

  addPrefix(prefix: string): void {
    if (this.prefixes.has(prefix)) return;
    this.prefixes.add(prefix);
    this.#prefixBytes += prefix.length + SUBSCRIPTION_BYTES;
  }

  /** True if the keys of reads are to be remembered. */
  get isReading(): boolean {
    const { isBroadcast, isOptIn, isOptOut } = this.options;
    if (isBroadcast) return false;
    return isOptIn ? this.isCaching : !(isOptOut && this.isCaching);
  }

  /** CLIENT CACHING; false if its word does not fit the mode. */
  cacheNext(argv: readonly Buffer[]): boolean {
    const { isOptIn, isOptOut } = this.options;
    const isYes = upperAt(argv, 2) === 'YES';
    if (isYes ? !isOptIn : !isOptOut) return false;
    this.isCaching = true;
    return true;
  }

  /**
   * A command begins. CLIENT CACHING holds for the next command or transaction; other subcommands of CLIENT in between
   * do not count (networking.c resetClient).
   */
  begin(entry: CommandEntry | null, isInMulti: boolean): void {
    if (!this.#keepsCaching && !isInMulti) this.isCaching = false;
    this.#keepsCaching = entry?.session?.keepsCaching ?? false;
  }
}

/** A client, as its tracking uses it. */
export interface TrackingClient {
  readonly id: number;
  readonly protocol: Protocol;
  readonly tracking: ClientTracking | null;
  readonly subscriptions: object | null;
  readonly mark: Pick<WriteMark, 'authorAt'>;
  /** The blocking command that it waits for, if any. */
  readonly blockedWork: Request | null;
  setTracking(tracking: ClientTracking | null): void;
  push(message: Reply): void;
  /** The commands that are not answered and whose keys are tracked. */
  unansweredReads(): Iterable<Request>;
  /**
   * Calls `reached` when the replies to its earlier requests have been written; never if the client leaves before.
   * A blocking command does not delay it.
   */
  afterReplies(reached: () => void): void;
}
