/**
 * Computes the entries at a point in time from an earlier backup and the archive. Nothing is executed again: each name
 * gets its newest change up to that time, or stays as in the backup. All changes of a transaction have one timestamp,
 * so they apply together or not at all.
 */
import type { Timestamp } from '../base/ids.ts';
import { u32At } from '../base/u32-text.ts';
import { decodeChange, type KeyChange } from '../partition/records/backup/changes.ts';
import { decodeContent, type Entry, encodeContent, withDatabase } from '../partition/records/backup/entries.ts';
import { assembleValue, changedPages, type DecodedKey, decodeKeyRecord } from '../values/codec.ts';
import { chainOf, readBackup } from './catalog.ts';
import type { Entries } from './chunks.ts';
import type { Plan } from './coverage.ts';
import { merged } from './differences.ts';
import { keyChangeOf, type NewestChanges } from './newest-changes.ts';
import type { BackupTarget } from './target.ts';
import { readSegment } from './segments.ts';
import { NamespaceChanges } from './namespace-changes.ts';

/** The entry of a name in the backup, and its newest change. */
interface Pair {
  readonly name: Entry;
  readonly old: Entry | null;
  readonly change: KeyChange | null;
}

/**
 * Reads and checks the segments of the plan. Resolves with a function that reads the entries at its point in time, and
 * may be called repeatedly; reading them throws if the backup is damaged.
 */
export async function openPointInTime(target: BackupTarget, plan: Plan, newest: NewestChanges): Promise<() => Entries> {
  const { at, backup, archived } = plan;
  const chain = await chainOf(target, backup);
  if (archived === null) return () => readBackup(target, chain);
  const namespaces = new NamespaceChanges();
  for (const segment of archived.segments) {
    for await (const entry of readSegment(target, archived.folder, segment)) {
      const change = decodeChange(entry.body);
      if (change.timestamp <= backup.timestamp || change.timestamp > at) continue;
      if (change.kind === 'flush' || change.kind === 'swap') namespaces.add(entry, change);
      else await newest.add(entry);
    }
  }
  return () => replayed(merged([readBackup(target, chain), newest.read()], pairOf), namespaces);
}

function pairOf(old: Entry | null, changed: Entry | null): Pair | null {
  const name = old ?? changed;
  return name === null ? null : { name, old, change: changed === null ? null : keyChangeOf(changed) };
}

async function* replayed(pairs: AsyncIterable<Pair>, namespaces: NamespaceChanges): Entries {
  /**
   * Subkeys of the current key count from this timestamp on, 0 = those of the backup too; null if the key is absent.
   */
  let begun: Timestamp | null = null;
  let paged: PagedValue | null = null;
  for await (const pair of pairs) {
    const { name, change } = pair;
    const body = change?.body ?? name.body;
    const timestamp = change?.timestamp ?? 0;
    if (name.subkey !== '') {
      if (begun === null || timestamp < begun || body.length === 0) continue;
      if (paged === null) yield { ...name, body };
      else paged.add(name.subkey, body);
      continue;
    }
    if (paged !== null) yield paged.finish();
    paged = null;
    const flushedAt = namespaces.flushedAt(name);
    begun = body.length === 0 || (flushedAt !== 0 && timestamp <= flushedAt) ? null : (change?.begun ?? 0);
    if (begun === null) continue;
    if (begun === 0 && pair.old === null) throw misfit(name);
    const database = namespaces.databaseOf(name);
    if (change?.kind === 'paged') paged = new PagedValue({ ...name, body }, begun === 0 ? pair.old : null);
    else yield { ...name, body: database === null ? body : withDatabase(body, database) };
  }
  if (paged !== null) yield paged.finish();
}

/** Joins the key record and the pages of a value into the one entry that it has in a backup. */
class PagedValue {
  readonly #head: Entry;
  readonly #record: DecodedKey;
  readonly #pages = new Map<number, Uint8Array | null>();

  constructor(head: Entry, old: Entry | null) {
    this.#head = head;
    this.#record = decodeKeyRecord(head.body);
    const content = old === null ? null : decodeContent(old.body);
    if (content?.kind !== 'whole') return;
    for (const { index, payload } of changedPages(undefined, content.value)) this.#pages.set(index, payload);
  }

  add(subkey: string, body: Uint8Array): void {
    const content = decodeContent(body);
    if (content.kind !== 'piece') throw misfit(this.#head);
    this.#pages.set(u32At(subkey, 0), content.bytes);
  }

  finish(): Entry {
    const { firstPage, pageCount, expiresAtMs } = this.#record;
    const pages = Array.from({ length: pageCount }, (_, index) => {
      const page = this.#pages.get(firstPage + index) ?? null;
      if (page === null) throw misfit(this.#head);
      return page;
    });
    const value = assembleValue(this.#record, pages);
    const whole = { kind: 'whole', database: this.#head.namespace, expiresAtMs, value } as const;
    return { ...this.#head, body: encodeContent(whole) };
  }
}

function misfit({ slot }: Entry): Error {
  return new Error(
    `the archive does not fit the backup: it changes a key of slot ${slot} that the backup does not have`,
  );
}
