/**
 * The lock of a data directory: at most one live process holds it, even across containers and machines, and it ends
 * with its process, even after a kill. It is taken before anything else in the directory is read.
 *
 * The lock itself is a kernel lock (`lock.db`, see kernel-lock.ts). The file `lock` contains the holder's name, for
 * messages and for builds that know no other lock. Such a build takes over the file `lock` if it finds no process with
 * the holder's id, as in another container. To prevent that, the holder also keeps `lock.takeover`, the file with which
 * those builds serialise their takeovers: while it exists, they refuse to start. After a kill -9 the file remains, and
 * this build replaces it.
 *
 * In the other direction, this build recognises a running build of that kind by its entry in `lock` while it starts,
 * and by its open database afterwards.
 */
import { randomBytes } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { link, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { codeOf, KahunaError } from '../base/errors.ts';
import { mustBeClosed, takeKernelLock } from './kernel-lock.ts';

interface Holder {
  readonly host: string;
  /** Boot id of the machine; empty if the system does not provide one. */
  readonly bootId: string;
  readonly pid: number;
  /** In clock ticks since boot; empty if the system does not provide it, or if the process is dead. */
  readonly startTime: string;
  /** The holder also has the kernel lock: a process that now gets that lock knows that the holder has ended. */
  readonly hasKernelLock: boolean;
}

/** The files with the holder's name that this process has written, with their content. */
const written = new Map<string, string>();

// A start that is refused or stopped releases nothing, and the build that ran here before must be able to start again.
process.once('exit', () => {
  for (const [name, content] of written) {
    try {
      if (readFileSync(name, 'utf8') === content) rmSync(name);
    } catch (error) {
      // On a failing disk the file stays, as after a kill.
      if (codeOf(error) === undefined) throw error;
    }
  }
});

/** Rejects with KahunaError 'LOCKED' if a live process, including this one, holds the directory. */
export async function lockDirectory(directory: string): Promise<{ release(): Promise<void> }> {
  const path = join(directory, 'lock');
  const kernelLock = await naming(path, () => takeKernelLock(`${path}.db`));
  try {
    await naming(path, () => mustBeClosed(join(directory, 'data')));
    const names = [`${path}.takeover`, path];
    const content = JSON.stringify({ ...(await describe(process.pid)), hasKernelLock: true });
    await writeNames(names, content);
    return {
      release: async () => {
        await removeNames(names, content);
        await kernelLock.release();
      },
    };
  } catch (error) {
    await kernelLock.release();
    throw error;
  }
}

/** Adds the holder's name to the error of a failed lock. */
async function naming<T>(path: string, take: () => Promise<T>): Promise<T> {
  try {
    return await take();
  } catch (error) {
    if (!(error instanceof KahunaError)) throw error;
    const holder = parse(await maybeRead(path));
    throw new KahunaError(
      'LOCKED',
      holder === null ? `${path} is held by another process` : heldBy(path, holder),
      error,
    );
  }
}

const heldBy = (path: string, { pid, host }: Holder): string =>
  `${path} is held by process ${pid} on ${host}: is another node running there?`;

async function writeNames(names: readonly string[], content: string): Promise<void> {
  try {
    for (const name of names) {
      await writeName(name, content);
      written.set(name, content);
    }
  } catch (error) {
    await removeNames(names, content);
    throw error;
  }
}

/** The file appears with its whole content, and replaces only that of a dead holder. */
async function writeName(path: string, content: string): Promise<void> {
  const mine = `${path}.${process.pid}.${randomBytes(6).toString('hex')}`;
  await writeFile(mine, content, { flag: 'wx', mode: 0o600 });
  try {
    if (await maybeLink(mine, path)) return;
    const holder = parse(await maybeRead(path));
    if (holder !== null && (await isAlive(holder))) throw new KahunaError('LOCKED', heldBy(path, holder));
    await rename(mine, path);
  } finally {
    await rm(mine, { force: true });
  }
}

async function removeNames(names: readonly string[], content: string): Promise<void> {
  for (const name of names) {
    if (written.delete(name) && (await maybeRead(name)) === content) await rm(name, { force: true });
  }
}

async function isAlive(holder: Holder): Promise<boolean> {
  if (holder.hasKernelLock) return false;
  const now = await describe(holder.pid);
  if (holder.bootId !== now.bootId) return false;
  if (now.bootId !== '') return now.startTime !== '' && now.startTime === holder.startTime;
  try {
    process.kill(holder.pid, 0);
    return true;
  } catch (error) {
    // The process exists, but belongs to another user.
    return codeOf(error) === 'EPERM';
  }
}

/** Identifies a process, even if its id is reused. */
async function describe(pid: number): Promise<Omit<Holder, 'hasKernelLock'>> {
  const bootId = (await maybeRead('/proc/sys/kernel/random/boot_id'))?.trim() ?? '';
  return { host: hostname(), bootId, pid, startTime: bootId === '' ? '' : await startTimeOf(pid) };
}

/**
 * Field 22 of /proc/<pid>/stat (proc(5)); the name in field 2 may contain anything, so count from its closing bracket.
 * Field 3 is the state: a zombie has ended, although its parent has not read its exit code yet.
 */
async function startTimeOf(pid: number): Promise<string> {
  const stat = await maybeRead(`/proc/${pid}/stat`);
  const fields = stat?.slice(stat.lastIndexOf(')') + 2).split(' ') ?? [];
  return fields[0] === 'Z' || fields[0] === 'X' ? '' : (fields[19] ?? '');
}

/** Null for a file that is absent, cut by a power failure, or written by another program: then there is no holder. */
function parse(text: string | null): Holder | null {
  try {
    const value: unknown = JSON.parse(text ?? '');
    if (typeof value !== 'object' || value === null) return null;
    if (!('pid' in value && 'bootId' in value && 'startTime' in value && 'host' in value)) return null;
    const { pid, bootId, startTime, host } = value;
    if (typeof pid !== 'number' || typeof bootId !== 'string' || typeof startTime !== 'string') return null;
    const hasKernelLock = 'hasKernelLock' in value && value.hasKernelLock === true;
    return { pid, bootId, startTime, host: String(host), hasKernelLock };
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return null;
  }
}

/** False if `to` exists already. */
async function maybeLink(from: string, to: string): Promise<boolean> {
  try {
    await link(from, to);
    return true;
  } catch (error) {
    if (codeOf(error) === 'EEXIST') return false;
    throw error;
  }
}

async function maybeRead(path: string): Promise<string | null> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    if (codeOf(error) === 'ENOENT' || codeOf(error) === 'ESRCH') return null;
    throw error;
  }
}
