/** Makes the data directory of a new node from a backup and the archive. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { messageOf } from '../base/errors.ts';
import { UNFINISHED_RESTORE } from '../cluster/members/members.ts';
import { decodeContent } from '../partition/records/backup/entries.ts';
import { advanced, durableTokenFloor } from './token-margin.ts';
import { chainOf, readBackup } from './catalog.ts';
import type { Entries } from './chunks.ts';
import type { Plan } from './coverage.ts';
import { DirectoryTarget } from './directory-target.ts';
import { loadDirectory, markFinished, markUnfinished, mustBeEmpty, type NewDirectory } from './new-directory.ts';
import { NewestChanges } from './newest-changes.ts';
import type { BackupTarget } from './target.ts';
import { openPointInTime } from './replay.ts';
import { EntryTotals } from './entry-totals.ts';

export interface RestoreOptions extends NewDirectory {
  /** The number of values that each sequence skips, and that each lock skips at least. */
  readonly advance: number;
  readonly signal?: AbortSignal;
}

/** Resolves with the number of keys. */
export async function restorePointInTime(target: BackupTarget, plan: Plan, options: RestoreOptions): Promise<number> {
  await mustBeEmpty(options.directory, 'restore');
  if (plan.archived === null) {
    const chain = await chainOf(target, plan.backup);
    return restoreEntries(() => readBackup(target, chain), plan, options);
  }
  const scratch = await mkdtemp(join(tmpdir(), 'kahuna-restore-'));
  try {
    const newest = new NewestChanges(new DirectoryTarget(scratch, options.signal));
    return await restoreEntries(await openPointInTime(target, plan, newest), plan, options);
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

/** Reads all entries once before it writes anything. */
async function restoreEntries(read: () => Entries, { at }: Plan, options: RestoreOptions): Promise<number> {
  const totals = new EntryTotals();
  for await (const { body } of totals.count(read())) decodeContent(body);
  // Verifying may have taken long.
  await mustBeEmpty(options.directory, 'restore');
  const { advance } = options;
  await fillDirectory(advance === 0 ? read() : advanced(read(), advance, durableTokenFloor(Date.now(), at)), options);
  return totals.finish().keyCount;
}

async function fillDirectory(entries: Entries, options: RestoreOptions): Promise<void> {
  const { directory } = options;
  await markUnfinished(directory, UNFINISHED_RESTORE);
  try {
    await loadDirectory(entries, options);
  } catch (cause) {
    throw new Error(`the restore has failed: ${messageOf(cause)}. Empty ${directory} before you try again`, { cause });
  }
  await markFinished(directory);
}
