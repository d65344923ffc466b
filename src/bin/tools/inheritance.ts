/**
 * What this program has inherited from its caller. Before any of our code runs, Node.js resets ignored signals, and
 * marks inherited descriptors close-on-exec like its own. So both have to be inferred.
 */
import { fstatSync, lstatSync, constants, readdirSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { unlessRefused } from './process-table.ts';

/** True under `nohup`, as far as that can be seen. */
export function wasHangupIgnored(): boolean {
  // Bash and zsh put the program that they start into this variable.
  if (basename(process.env['_'] ?? '') === 'nohup') return true;
  // The caller may be a script under `nohup`. SIGHUP is the lowest bit of the mask.
  const status = unlessRefused(() => readFileSync(`/proc/${process.ppid}/status`, 'latin1'));
  return /^SigIgn:.*[13579bdf]$/m.test(status ?? '');
}

/**
 * The open descriptors, without the event queues and pipes of Node.js. It must be called before this program opens a
 * file or a connection. A spare descriptor that Node.js has for /dev/null or the terminal is included, and harmless.
 */
export function inheritedDescriptors(): number[] {
  const open = (unlessRefused(() => readdirSync('/dev/fd')) ?? []).flatMap(
    (name) => unlessRefused(() => describe(Number(name))) ?? [],
  );
  // Node.js begins with an event queue, which has no file type and gets the lowest free number.
  const firstOwn = Math.min(...open.filter(({ type }) => type === 0).map(({ descriptor }) => descriptor));
  const isOwn = ({ descriptor, type, inode, access }: OpenFile): boolean => {
    if (type !== constants.S_IFIFO) return type === 0;
    // Node.js holds both ends of its pipes, but only Linux shows which ends belong together.
    if (process.platform !== 'linux') return true;
    return descriptor > firstOwn && open.some((other) => other.inode === inode && other.access !== access);
  };
  return open.filter((file) => !isOwn(file)).map(({ descriptor }) => descriptor);
}

interface OpenFile {
  readonly descriptor: number;
  readonly type: number;
  readonly inode: string;
  /** Differs between a descriptor for reading and one for writing. */
  readonly access: number;
}

function describe(descriptor: number): OpenFile {
  const { mode, dev, ino } = fstatSync(descriptor);
  const access = lstatSync(`/dev/fd/${descriptor}`).mode;
  return { descriptor, type: mode & constants.S_IFMT, inode: `${dev} ${ino}`, access };
}
