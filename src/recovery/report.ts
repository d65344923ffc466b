/** What a recovery has found. `kahuna-cli recover --json` prints it as it is. */
import type { GroupId, LogIndex, Slot, Term } from '../base/ids.ts';
import type { Unusable } from './replay.ts';
import type { Settlement } from './transactions.ts';

/** No list in a report has more items. */
const LISTED_MAX = 1_000;

/** complete: no acknowledged write is missing. uncertain: the lost nodes may have had later ones. missing: there is no replica. */
export type RangeState = 'complete' | 'uncertain' | 'missing';

export interface RangeReport {
  readonly state: RangeState;
  /** Null if it is missing. */
  readonly source: {
    readonly directory: string;
    readonly partition: GroupId;
    readonly term: Term;
    readonly index: LogIndex;
    /** Time of the last change; 0 if there was none. */
    readonly timeMs: number;
    readonly uncommittedEntries: number;
    readonly isQuarantined: boolean;
  } | null;
}

export interface Report {
  /** Keys, locks and sequences that were read, with those that have expired since. */
  readonly keys: number;
  readonly ranges: readonly (RangeReport & { readonly firstSlot: Slot; readonly lastSlot: Slot })[];
  /** Users, scripts and functions. */
  readonly metadata: RangeReport;
  readonly unusable: readonly Unusable[];
  readonly transactions: {
    readonly committed: number;
    readonly aborted: number;
    readonly undecided: Listing<Settlement['undecided'][number]>;
    readonly partial: Listing<Settlement['partial'][number]>;
  };
  /** Without a key, any keys of this slot and the following ones of its range may be missing. */
  readonly damaged: Listing<{ readonly directory: string; readonly slot: Slot; readonly key: string | null }>;
  /** New tokens are greater than these. */
  readonly tokens: { readonly durable: number; readonly ephemeral: number };
  readonly sequences: { readonly advance: number; readonly exhausted: Listing<string> };
}

/** Counts all items, and keeps the first ones. */
export class Listing<T> {
  count = 0;
  readonly first: T[] = [];

  constructor(items: readonly T[] = []) {
    for (const item of items) this.add(item);
  }

  add(item: T): void {
    if (this.count++ < LISTED_MAX) this.first.push(item);
  }
}
