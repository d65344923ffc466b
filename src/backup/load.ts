/** Loads the entries of a backup into a new cluster that has no clients yet. */
import { ByteWriter } from '../base/bytes.ts';
import { type GroupId, SLOT_COUNT } from '../base/ids.ts';
import type { BackupRequests } from '../cluster/requests/backup-requests.ts';
import { SHARED_TEXTS } from '../partition/records/backup/contents.ts';
import { type Entry, writeEntry } from '../partition/records/backup/entries.ts';
import type { Entries } from './chunks.ts';

/** Each request is one evaluation and one log entry. */
const ENTRIES_PER_REQUEST = 2_000;
const BYTES_PER_REQUEST = 512 * 1024;

/** Rejects with ReplyError if the cluster refuses something. */
export async function loadEntries(cluster: BackupRequests, entries: Entries): Promise<void> {
  const writer = new ByteWriter();
  let group: GroupId = 0;
  let count = 0;
  let head: Entry | null = null;
  const flush = async (): Promise<void> => {
    if (count > 0) await cluster.load(group, Buffer.from(writer.finish()));
    writer.reset();
    count = 0;
  };
  for await (const entry of withRevisionsLast(entries)) {
    const wanted = cluster.groupOf(entry.slot);
    if (wanted !== group || count >= ENTRIES_PER_REQUEST || writer.length >= BYTES_PER_REQUEST) await flush();
    group = wanted;
    if (entry.subkey === '') head = entry;
    else if (count === 0 && head !== null) writeEntry(writer, head);
    writeEntry(writer, entry);
    count++;
  }
  await flush();
}

/**
 * Nodes read the pieces of a shared text as soon as they see its revision (cluster/metadata/shared-text.ts). Settings such
 * as `max-data-size` must not apply to the load either.
 */
async function* withRevisionsLast(entries: Entries): AsyncIterable<Entry> {
  const revisions: Entry[] = [];
  for await (const entry of entries) {
    if (entry.slot === SLOT_COUNT && SHARED_TEXTS.includes(entry.key)) revisions.push(entry);
    else yield entry;
  }
  yield* revisions;
}
