/**
 * Compares Kahuna with snapshots of the source: an RDB file, or a new snapshot from each running primary.
 *
 * Each key of a snapshot is read from Kahuna, and must have the same type, value and expiry. No key is in two
 * snapshots, so Kahuna has other keys exactly if a database is larger than the number of keys found in it. A Bloom
 * filter then gives their names. Memory holds that filter, one batch of values for each snapshot, and the first
 * differences.
 */
import { readLibraries } from '../../values/rdb/functions.ts';
import type { Connection, Request } from '../connection.ts';
import { CLOCK_SLACK_MS, suspendedTimeOf } from '../expiries.ts';
import { KeyFilter } from '../key-filter.ts';
import type { Progress } from '../progress.ts';
import { retryIn, retryOn } from '../retry.ts';
import { dumpOf, type KeyRecord, type SnapshotRecord } from '../snapshot-reader.ts';
import { differenceOf, type ExpiryRule, hasOnlyExpiredFields } from './value-comparison.ts';
import { counted, printable } from '../words.ts';

export interface ComparisonOptions {
  /** An estimate. */
  readonly keyCount: number;
  /** Expiries are suspended in Kahuna (expiries.ts), so that none of its keys can have expired. */
  readonly isSuspended: boolean;
  /** How much later than in the source a key may expire, besides the difference of the clocks. */
  readonly lagMs: number;
}

const BATCH_COUNT_MAX = 256;
const BATCH_BYTES_MAX = 1024 * 1024;
const NAMED_DIFFERENCES_MAX = 20;

export class Comparison {
  /** Keys of the snapshots that Kahuna rightly lacks. */
  expiredCount = 0;
  readonly #options: ComparisonOptions;
  readonly #report: (count: number, share: number) => void;
  readonly #names: KeyFilter;
  /** By database: the keys of the snapshots that Kahuna has. */
  readonly #foundCounts = new Map<number, number>();
  readonly #libraries = new Set<string>();
  readonly #named: string[] = [];
  #differenceCount = 0;
  #keyCount = 0;

  constructor(progress: Progress, options: ComparisonOptions) {
    this.#options = options;
    this.#report = progress.step('Comparing', 'key');
    this.#names = new KeyFilter(options.keyCount);
  }

  /** The differences as human-readable text, one on each line after the first; null if there are none. */
  get differences(): string | null {
    if (this.#differenceCount === 0) return null;
    const unnamed = this.#differenceCount - this.#named.length;
    const lines = unnamed > 0 ? [...this.#named, `and ${unnamed.toLocaleString('en-US')} more`] : this.#named;
    return [`The comparison found ${counted(this.#differenceCount, 'difference')}:`, ...lines].join('\n  ');
  }

  /** Looks for the keys of one snapshot in Kahuna. Calls with different connections may run at once. */
  async compareSnapshot(kahuna: Connection, records: AsyncIterable<SnapshotRecord>): Promise<void> {
    let database = 0;
    let batch: KeyRecord[] = [];
    let batchBytes = 0;
    const compareBatch = async (): Promise<void> => {
      if (batch.length > 0) await this.#compareKeys(kahuna, database, batch);
      batch = [];
      batchBytes = 0;
    };
    for await (const record of records) {
      if (record.kind === 'library') this.#libraries.add(record.code.toString('latin1'));
      else if (record.kind === 'database') {
        await compareBatch();
        database = record.database;
      } else if (record.kind === 'key') {
        batchBytes += record.name.length + record.value.length;
        if (batch.push(record) >= BATCH_COUNT_MAX || batchBytes >= BATCH_BYTES_MAX) await compareBatch();
      }
    }
    await compareBatch();
  }

  /** After all snapshots: compares the libraries. With `isExclusive`, Kahuna must have nothing but what they have. */
  async finish(kahuna: Connection, { isExclusive }: { readonly isExclusive: boolean }): Promise<void> {
    const libraries = readLibraries(await retryOn(kahuna, () => kahuna.call<Buffer>('FUNCTION', 'DUMP')));
    if ('problem' in libraries) throw new Error(`Kahuna's functions cannot be read: ${libraries.problem}`);
    for (const code of this.#libraries) {
      if (!libraries.includes(code)) this.#note(`library ${nameOf(code)} is missing in Kahuna, or has other code`);
    }
    if (!isExclusive) return;
    const names = new Set(Array.from(this.#libraries, nameOf));
    for (const name of libraries.map(nameOf)) if (!names.has(name)) this.#note(`library ${name} is only in Kahuna`);
    for (const [database, size] of (await retryOn(kahuna, () => kahuna.databaseSizes())).entries()) {
      await this.#findOtherKeys(kahuna, database, size);
    }
  }

  async #compareKeys(kahuna: Connection, database: number, records: readonly KeyRecord[]): Promise<void> {
    const read = (command: string): Request[] => records.map(({ name }) => [command, name]);
    const [, dumps, times, [seconds]] = await retryOn(kahuna, () =>
      Promise.all([
        kahuna.call('SELECT', database),
        kahuna.pipeline<Buffer | null>(read('DUMP')),
        kahuna.pipeline<string>(read('PEXPIRETIME')),
        kahuna.call<Buffer[]>('TIME'),
      ]),
    );
    const rule = this.#ruleAt(1000 * (Number(String(seconds)) + 1));
    for (const [at, record] of records.entries()) {
      const dump = dumps[at] ?? null;
      const difference = this.#differenceOf(record, { dump, atMs: Number(times[at]) }, rule);
      if (difference !== null) this.#note(`key "${printable(record.name)}" of database ${database} ${difference}`);
      if (dump !== null) this.#foundCounts.set(database, (this.#foundCounts.get(database) ?? 0) + 1);
      this.#names.add(database, record.name);
    }
    this.#keyCount += records.length;
    this.#report(this.#keyCount, this.#keyCount / this.#options.keyCount);
  }

  /** `found`: the replies of DUMP and PEXPIRETIME. */
  #differenceOf(record: KeyRecord, found: { dump: Buffer | null; atMs: number }, rule: ExpiryRule): string | null {
    const sourceMs = record.expiresAtMs === null ? null : Number(record.expiresAtMs);
    if (found.dump === null || found.atMs === -2) {
      const isOver = (sourceMs !== null && rule.isOver(sourceMs)) || hasOnlyExpiredFields(dumpOf(record), rule);
      if (!isOver) return 'is missing in Kahuna';
      this.expiredCount++;
      return null;
    }
    const isOnTime = rule.matches(sourceMs, found.atMs === -1 ? null : found.atMs);
    return differenceOf(dumpOf(record), found.dump, rule) ?? (isOnTime ? null : 'has another expiry in Kahuna');
  }

  #ruleAt(nowMs: number): ExpiryRule {
    const { isSuspended, lagMs } = this.#options;
    return {
      isOver: (atMs) => !isSuspended && atMs <= nowMs + CLOCK_SLACK_MS,
      matches: (sourceMs, targetMs) => {
        if (sourceMs === null || targetMs === null) return sourceMs === targetMs;
        // Kahuna stores no later time than this one, 285,000 years from now.
        const expectedMs = Math.min(isSuspended ? suspendedTimeOf(sourceMs) : sourceMs, Number.MAX_SAFE_INTEGER);
        return targetMs >= expectedMs - CLOCK_SLACK_MS && targetMs <= expectedMs + CLOCK_SLACK_MS + lagMs;
      },
    };
  }

  async #findOtherKeys(kahuna: Connection, database: number, size: number): Promise<void> {
    const { isSuspended } = this.#options;
    const surplus = size - (this.#foundCounts.get(database) ?? 0);
    if (isSuspended && surplus < 0) {
      this.#note(`database ${database} lost ${counted(-surplus, 'key')} in Kahuna during the comparison`);
    }
    // Keys that have expired since they were found can hide others in the count.
    if (size === 0 || (isSuspended && surplus <= 0)) return;
    let namedCount = 0;
    for await (const keys of kahuna.scan(['SCAN'], (call) => retryIn(kahuna, database, call))) {
      for (const key of keys.filter((each) => this.#names.lacks(database, each))) {
        this.#note(`key "${printable(key)}" of database ${database} is only in Kahuna`);
        this.#names.add(database, key);
        namedCount++;
      }
    }
    if (surplus <= namedCount) return;
    this.#note(`database ${database} has ${counted(surplus - namedCount, 'other key')} only in Kahuna`);
  }

  #note(difference: string): void {
    if (++this.#differenceCount <= NAMED_DIFFERENCES_MAX) this.#named.push(difference);
  }
}

function nameOf(code: string): string {
  return `"${printable(/^#![^\n]*\sname=(\S+)/i.exec(code)?.[1] ?? '')}"`;
}
