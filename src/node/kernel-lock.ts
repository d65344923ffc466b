/**
 * Locks that the kernel releases when their process ends for any reason. They work between containers, where process
 * ids have no meaning, and over NFS if the mount supports locks.
 *
 * Node.js has no function for them, but LevelDB does: an open database holds a lock (fcntl) on its file LOCK. So an
 * empty database represents the data directory as a whole. Such a lock belongs to the process, and ends when the
 * process closes *any* descriptor of that file. LevelDB itself does that when one process opens a database twice.
 * Therefore this file records the locks of this process.
 */
import { existsSync } from 'node:fs';
import { mkdir, readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { Level } from 'level';
import { codeOf, KahunaError, messageOf } from '../base/errors.ts';

const LOCK_NAME = 'LOCK';
const NOTHING = 64 * 1024;
/** LevelDB's error codes for a database whose files were cut, or are missing. */
const INCOMPLETE: ReadonlySet<unknown> = new Set(['LEVEL_CORRUPTION', 'LEVEL_IO_ERROR']);

/** Directories whose locks this process holds or is taking, by device and inode. */
const held = new Set<string>();

/**
 * Opens the empty database in `directory`, which is created if absent, and so takes its lock. Rejects with KahunaError
 * 'LOCKED' if this process or another one holds it.
 */
export async function takeKernelLock(directory: string): Promise<{ release(): Promise<void> }> {
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const { dev, ino } = await stat(directory, { bigint: true });
  const identity = `${dev}:${ino}`;
  if (held.has(identity)) throw new KahunaError('LOCKED', `${directory} is locked by this process already`);
  held.add(identity);
  try {
    const database = await openEmpty(directory);
    return {
      release: async () => {
        await database.close();
        held.delete(identity);
      },
    };
  } catch (error) {
    held.delete(identity);
    throw error;
  }
}

async function openEmpty(directory: string): Promise<Level> {
  try {
    return await open(directory, {});
  } catch (error) {
    if (!INCOMPLETE.has(codeOf(error))) throw error;
  }
  // A power cut left an incomplete database. It contains no data. The file LOCK must stay, because another process may
  // hold it by now.
  for (const name of await readdir(directory)) if (name !== LOCK_NAME) await rm(join(directory, name), { force: true });
  return open(directory, {});
}

/**
 * Rejects with KahunaError 'LOCKED' if another process has opened the database in `directory`. Reads and changes
 * nothing in the database: LevelDB takes the lock first, and then these options make it refuse any database, existing
 * or not. Not for a database that this process has open.
 */
export async function mustBeClosed(directory: string): Promise<void> {
  if (!existsSync(join(directory, LOCK_NAME))) return;
  try {
    const database = await open(directory, { createIfMissing: false, errorIfExists: true });
    await database.close();
  } catch (error) {
    if (error instanceof KahunaError) throw error;
  }
}

async function open(
  directory: string,
  options: { createIfMissing?: boolean; errorIfExists?: boolean },
): Promise<Level> {
  const database = new Level(directory, { ...options, cacheSize: NOTHING, writeBufferSize: NOTHING });
  try {
    await database.open();
    return database;
  } catch (error) {
    const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
    if (codeOf(cause) !== 'LEVEL_LOCKED') throw cause;
    const said = messageOf(cause);
    // EAGAIN or EACCES (fcntl(2)); any other error means that locks are not supported.
    if (/unavailable|denied|already held/i.test(said)) throw new KahunaError('LOCKED', said, cause);
    throw new Error(`its file system keeps no locks (${said})`, { cause });
  }
}
