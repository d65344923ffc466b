/**
 * The rules for reads of the past. The workload moves amounts between accounts, each in another partition, and reads
 * them at timestamps. Reads of the same timestamp return the same values, at any time and in any way; the sum is always
 * the same; the writes of a transaction are visible at the timestamp of its commit, and the values that it read at the
 * timestamp just before.
 */
import type { BankRead } from '../../../../test/simulation/checkers/bank.ts';
import { type Span, when } from '../../../../test/simulation/checkers/history.ts';

/** A past timestamp that the workload reads again. */
export interface Moment {
  readonly at: number;
  /**
   * The time at which the timestamp was the present: writes acknowledged before it are included, requests sent after it
   * are not. Null: unknown.
   */
  readonly present: Span | null;
  /** By key: the value that it must have at the timestamp. */
  readonly known: ReadonlyMap<string, number>;
}

/** The values of all keys at a timestamp, read later. */
export interface PastRead extends Span {
  readonly moment: Moment;
  /** The way of reading. */
  readonly by: string;
  readonly values: ReadonlyMap<string, number>;
}

const TOLD_MAX = 5;

/** Broken rules, in words. */
export function checkPast(reads: readonly PastRead[]): readonly string[] {
  const broken: string[] = [];
  const firsts = new Map<number, PastRead>();
  for (const read of reads) {
    const first = firsts.get(read.moment.at);
    if (first === undefined) firsts.set(read.moment.at, read);
    else if (told(first.values) !== told(read.values)) {
      broken.push(
        `timestamp ${read.moment.at} was ${told(first.values)} (${first.by}, ${when(first)}), and then ${told(read.values)} (${read.by}, ${when(read)})`,
      );
    }
    for (const [key, value] of read.moment.known) {
      if (read.values.get(key) === value) continue;
      broken.push(
        `${key} was ${read.values.get(key) ?? 'not read'} at timestamp ${read.moment.at} (${read.by}, ${when(read)}); who committed then knows of ${value}`,
      );
    }
  }
  return broken.slice(0, TOLD_MAX);
}

/** The reads in the form that the checker of sums takes, each at the time when its timestamp was the present. */
export function bankReads(
  reads: readonly PastRead[],
  keys: { readonly accounts: readonly string[]; readonly counters: readonly string[] },
): readonly BankRead[] {
  return reads.map(({ client, startMs, endMs, moment, values }) => {
    const balances = keys.accounts.map((key) => values.get(key) ?? 0);
    const moves = keys.counters.reduce((sum, key) => sum + (values.get(key) ?? 0), 0);
    if (moment.present === null) return { client, startMs, endMs, balances, moves: null };
    return { ...moment.present, balances, moves };
  });
}

function told(values: ReadonlyMap<string, number>): string {
  return [...values].map(([key, value]) => `${key}=${value}`).join(' ');
}
