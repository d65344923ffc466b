/**
 * Reads the directory of a stopped node on the real disk without changing a byte of it.
 *
 * A node holds kernel locks on the files LOCK of two LevelDB databases (node/kernel-lock.ts). Opening either to test
 * its lock would write to it. So an empty database in the scratch folder is opened, whose LOCK is a symbolic link to
 * that file. This takes the same lock, which also keeps a node from starting meanwhile.
 *
 * A file that cannot be opened for writing, as on a read-only mount, cannot be locked either. Then only a change of the
 * files during the recovery shows that a node is running.
 *
 * Rejected: hard links to the tables in place of copies. LevelDB may reuse the number of a table that a crash has left
 * behind, and would then overwrite the original.
 */
import { constants, existsSync } from 'node:fs';
import { access, chmod, copyFile, mkdir, readdir, stat, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { codeOf, KahunaError } from '../base/errors.ts';
import { silentLogger } from '../base/log.ts';
import { takeKernelLock } from '../node/kernel-lock.ts';
import { nodeDisk } from '../node/platform/platform-disk.ts';
import { openPlatformStore } from '../node/platform/platform-store.ts';
import { type Source, THROWING_PROCESS } from './survivor.ts';

const LOCK = 'LOCK';
/** Older builds locked only the second of these. */
const LOCKED_DATABASES = ['lock.db', 'data'];
const CANNOT_LOCK: ReadonlySet<unknown> = new Set(['ENOENT', 'EROFS', 'EACCES', 'EPERM']);
/** The copy is read once, in order. */
const CACHE_BYTES = 8 * 1024 * 1024;

export class StoppedDirectory implements Source {
  readonly name: string;
  readonly disk = nodeDisk;
  readonly directory: string;
  readonly #scratch: string;
  readonly #signal: AbortSignal;
  readonly #locks: { release(): Promise<void> }[] = [];
  #fingerprint = '';

  /** `directory` is absolute. `scratch` is a folder for this directory alone, which the caller deletes. */
  constructor(name: string, directory: string, scratch: string, signal: AbortSignal) {
    this.name = name;
    this.directory = directory;
    this.#scratch = scratch;
    this.#signal = signal;
  }

  /** Rejects if a node is running there. Call `unlock` in any case. */
  async lock(): Promise<void> {
    for (const database of LOCKED_DATABASES) {
      const file = join(this.directory, database, LOCK);
      if (!(await canLock(file))) continue;
      const proxy = join(this.#scratch, `lock-of-${database}`);
      await mkdir(proxy, { recursive: true, mode: 0o700 });
      await symlink(file, join(proxy, LOCK));
      try {
        this.#locks.push(await takeKernelLock(proxy));
      } catch (error) {
        if (!(error instanceof KahunaError) || error.code !== 'LOCKED') throw error;
        throw new KahunaError('RECOVERY', `${this.name} is in use: stop its node first`);
      }
    }
    this.#fingerprint = await this.#readFingerprint();
  }

  async unlock(): Promise<void> {
    for (const lock of this.#locks.splice(0)) await lock.release();
  }

  async mustBeUnchanged(): Promise<void> {
    if ((await this.#readFingerprint()) !== this.#fingerprint)
      throw new KahunaError('RECOVERY', `${this.name} has changed while it was read: stop its node first`);
  }

  readonly openCopy: Source['openCopy'] = async (checkpoints) => {
    const original = join(this.directory, 'data');
    const directory = join(this.#scratch, 'data');
    await mkdir(directory, { recursive: true, mode: 0o700 });
    // A log that begins with its first entry needs no store.
    for (const file of existsSync(original) ? await readdir(original, { withFileTypes: true }) : []) {
      this.#signal.throwIfAborted();
      // Closing any descriptor of the file would release its lock.
      if (file.name === LOCK || file.isDirectory()) continue;
      await copyFile(join(original, file.name), join(directory, file.name), constants.COPYFILE_FICLONE);
      // The original may be protected against writes.
      await chmod(join(directory, file.name), 0o600);
    }
    const options = { directory, checkpoints, disk: nodeDisk, process: THROWING_PROCESS, log: silentLogger };
    return { ...(await openPlatformStore({ ...options, cacheBytes: CACHE_BYTES })), directory };
  };

  async #readFingerprint(): Promise<string> {
    const lines: string[] = [];
    for (const folder of ['log', 'data']) {
      for (const name of await nodeDisk.list(join(this.directory, folder))) {
        const { size, mtimeMs } = await stat(join(this.directory, folder, name));
        lines.push(`${folder}/${name} ${size} ${mtimeMs}`);
      }
    }
    return lines.join('\n');
  }
}

async function canLock(file: string): Promise<boolean> {
  try {
    await access(file, constants.R_OK | constants.W_OK);
    return true;
  } catch (error) {
    if (CANNOT_LOCK.has(codeOf(error))) return false;
    throw error;
  }
}
