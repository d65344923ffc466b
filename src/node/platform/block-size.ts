/**
 * The unit in which `statfs` counts blocks. That is `frsize`, whereas `bsize` is the preferred size of a transfer. They
 * differ on virtiofs, which carries the mounts of Docker Desktop.
 */
import { spawnSync } from 'node:child_process';
import { statSync } from 'node:fs';

const USUAL_BLOCK_BYTES = 4096;
const STAT_TIMEOUT_MS = 2_000;

const byDevice = new Map<number, number>();

export function blockBytesOf(
  directory: string,
  { bsize, frsize = 0 }: { readonly bsize: number; readonly frsize?: number },
): number {
  if (frsize > 0) return frsize;
  if (bsize <= USUAL_BLOCK_BYTES || process.platform !== 'linux') return bsize;
  const { dev } = statSync(directory);
  const bytes = byDevice.get(dev) ?? (askStat(directory) || bsize);
  byDevice.set(dev, bytes);
  return bytes;
}

/** Older versions of Node.js do not report `frsize`. Returns 0 or NaN if the program fails. */
function askStat(directory: string): number {
  return Number(spawnSync('stat', ['-f', '-c', '%S', '--', directory], { timeout: STAT_TIMEOUT_MS }).stdout);
}
