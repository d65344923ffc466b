/**
 * Simulates a power failure for a directory tree whose writers ran under the preloaded shim (shim.c): everything that
 * was certainly on the disk remains, and a random part of the rest.
 *
 * Each file loses and keeps its own pieces: sectors, since a disk writes one whole or not at all; or pages, where the
 * kernel writes its cache in any order. The names of a directory are those of its last sync or the present ones, each
 * at random; or all of them together, since file systems keep the order of changes, and LevelDB relies on that.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, statSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { SeededRandom } from '../../../test/doubles/seeded-random.ts';

const SECTOR_BYTES = 512;
const PAGE_BYTES = 4096;
const SOURCE = fileURLToPath(new URL('shim.c', import.meta.url));

/** The path of the built shim. Throws if this machine cannot build one. */
export function buildShim(directory: string): string {
  if (process.platform !== 'linux') throw new Error('power cuts on real processes need Linux');
  const shim = join(directory, 'shim.so');
  const built = spawnSync('cc', ['-shared', '-fPIC', '-O2', '-o', shim, SOURCE, '-ldl', '-lpthread']);
  if (built.status !== 0)
    throw new Error(`cc cannot compile the shim: ${built.error?.message ?? built.stderr.toString()}`);
  return shim;
}

export interface PowerCut {
  /** Pieces that were not certainly on the disk. */
  readonly tornSectors: number;
  /** Names that were not certainly on the disk. */
  readonly tornNames: number;
  /** Deleted files, some of which may exist again. */
  readonly removed: number;
}

interface PowerCutOptions {
  /** All processes that wrote files below it must have ended. */
  readonly root: string;
  readonly shadow: string;
  readonly random: SeededRandom;
  /** True for the path of a directory that belongs to LevelDB. */
  readonly isDatabase?: (path: string) => boolean;
}

/** Changes the tree to a state that a power failure may leave, and its shadow to the same state. */
export function cutPower({ root, shadow, random, isDatabase = () => false }: PowerCutOptions): PowerCut {
  const cut = { tornSectors: 0, tornNames: 0, removed: 0 };
  const directories = directoriesBelow(root);
  const contents = directories.map((directory) =>
    survivors(directory, { shadow, random, isDatabase: isDatabase(directory), cut }),
  );
  for (const directory of directories) for (const name of filesOf(directory)) unlinkSync(join(directory, name));
  for (const file of readdirSync(shadow)) {
    if (file.startsWith('removed-')) cut.removed++;
    unlinkSync(join(shadow, file));
  }
  let names = '';
  for (const [i, directory] of directories.entries()) {
    names += `D ${directory}\n`;
    for (const [name, content] of contents[i] ?? []) {
      const path = join(directory, name);
      writeFileSync(path, content, { mode: 0o600 });
      writeFileSync(join(shadow, String(statSync(path).ino)), content);
      names += `N ${statSync(path).ino} ${name}\n`;
    }
    names += '.\n';
  }
  writeFileSync(join(shadow, 'names'), names);
  return cut;
}

interface Surviving {
  readonly shadow: string;
  readonly random: SeededRandom;
  readonly isDatabase: boolean;
  readonly cut: { tornSectors: number; tornNames: number };
}

/** The remaining files of one directory, by name. */
function survivors(directory: string, surviving: Surviving): ReadonlyMap<string, Buffer> {
  const { shadow, random, isDatabase, cut } = surviving;
  const live = new Map(filesOf(directory).map((name) => [name, statSync(join(directory, name)).ino]));
  const liveNames = new Map([...live].map(([name, inode]) => [inode, name]));
  const durable = durableNames(directory, shadow);
  const isWhollyOld = random.chance(0.5);
  const contents = new Map<string, Buffer>();
  for (const name of new Set([...live.keys(), ...durable.keys()])) {
    let inode = live.get(name);
    const durableInode = durable.get(name);
    if (inode !== durableInode) {
      cut.tornNames++;
      if (isDatabase ? isWhollyOld : random.chance(0.5)) inode = durableInode;
    }
    if (inode === undefined) continue;
    const liveName = liveNames.get(inode);
    const now = liveName === undefined ? null : readFileSync(join(directory, liveName));
    contents.set(name, afterPowerCut(now, shadowOf(shadow, inode), surviving));
  }
  return contents;
}

function directoriesBelow(root: string): readonly string[] {
  const below = readdirSync(root, { withFileTypes: true, recursive: true }).filter((entry) => entry.isDirectory());
  return [root, ...below.map((entry) => join(entry.parentPath, entry.name))];
}

function filesOf(directory: string): readonly string[] {
  return readdirSync(directory, { withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ name }) => name);
}

/** Names of the last sync of this directory. */
function durableNames(directory: string, shadow: string): Map<string, number> {
  const journal = existsSync(join(shadow, 'names')) ? readFileSync(join(shadow, 'names'), 'utf8') : '';
  let names = new Map<string, number>();
  let current = new Map<string, number>();
  let path = '';
  for (const line of journal.split('\n')) {
    const [kind, first = '', second = ''] = line.split(' ');
    if (kind === 'D') {
      path = first;
      current = new Map();
    }
    if (kind === 'N') current.set(second, Number(first));
    if (kind === '.' && path === directory) names = current;
  }
  return names;
}

function shadowOf(shadow: string, inode: number): Buffer {
  const path = join(shadow, String(inode));
  return existsSync(path) ? readFileSync(path) : Buffer.alloc(0);
}

/** Each piece is old or new; a deleted file (null) returns as it was last synced. */
function afterPowerCut(now: Buffer | null, durable: Buffer, { random, isDatabase, cut }: Surviving): Buffer {
  if (now === null) return durable;
  const pieceBytes = isDatabase ? PAGE_BYTES : SECTOR_BYTES;
  const result = Buffer.alloc(
    now.length <= durable.length ? now.length : durable.length + random.below(now.length - durable.length + 1),
  );
  const odds = random.pick([0, 0.1, 0.5, 0.9, 1]);
  for (let at = 0; at < result.length; at += pieceBytes) {
    const fresh = now.subarray(at, Math.min(at + pieceBytes, result.length));
    const old = Buffer.alloc(fresh.length);
    if (at < durable.length) durable.copy(old, 0, at, Math.min(at + pieceBytes, durable.length));
    const isTorn = !fresh.equals(old);
    if (isTorn) cut.tornSectors++;
    (isTorn && !random.chance(odds) ? old : fresh).copy(result, at);
  }
  return result;
}
