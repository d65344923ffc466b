/**
 * `kahuna-cli recover`: writes the directory of a new node from those of stopped ones (salvage.ts).
 *
 * The copies of their stores are kept in the new directory until the end: its disk is meant for that much data, while
 * the system's temporary folder often is not.
 */
import { existsSync, statSync } from 'node:fs';
import { realpath, rm } from 'node:fs/promises';
import { basename, dirname, join, resolve, sep } from 'node:path';
import {
  loadDirectory,
  markFinished,
  markUnfinished,
  mustBeEmpty,
  type NewDirectory,
} from '../backup/new-directory.ts';
import type { Entries } from '../backup/chunks.ts';
import { KahunaError } from '../base/errors.ts';
import { silentLogger } from '../base/log.ts';
import { MEMBERS_FILE, UNFINISHED_RECOVERY } from '../cluster/members/members.ts';
import { nodeDisk } from '../node/platform/platform-disk.ts';
import { createNodePlatform } from '../node/platform/platform-node.ts';
import type { Report } from './report.ts';
import { type SalvageOptions, salvage } from './salvage.ts';
import { StoppedDirectory } from './stopped-directory.ts';
import { readIdentity, reading } from './survivor.ts';

const SCRATCH = 'recovery';

export interface RecoverOptions extends NewDirectory, Pick<SalvageOptions, 'advance' | 'oldPartitions'> {
  readonly signal: AbortSignal;
  /** Called for each step that may take long. */
  readonly onProgress: (text: string) => void;
}

/** After a failure the new directory is empty again. After a kill, no server starts on it. */
export async function recover(names: readonly string[], options: RecoverOptions): Promise<Report> {
  const { directory } = options;
  const scratch = join(directory, SCRATCH);
  const sources = await sourcesOf(names, await realPathOf(directory), options.signal);
  mustBeNoFile(directory);
  await mustBeEmpty(directory, 'recovery');
  await markUnfinished(directory, UNFINISHED_RECOVERY);
  try {
    const report = await fill(sources, options);
    await rm(scratch, { recursive: true, force: true });
    await markFinished(directory);
    return report;
  } catch (error) {
    for (const name of await nodeDisk.list(directory))
      if (name !== MEMBERS_FILE && name !== 'lost+found') await rm(join(directory, name), { recursive: true });
    // The notice must outlast the rest, also after a power cut.
    await nodeDisk.syncDirectory(directory);
    await markFinished(directory);
    throw error;
  }
}

async function sourcesOf(
  names: readonly string[],
  target: string,
  signal: AbortSignal,
): Promise<readonly StoppedDirectory[]> {
  const sources: StoppedDirectory[] = [];
  for (const name of names) {
    if (!existsSync(name)) throw new KahunaError('RECOVERY', `${name} does not exist`);
    mustBeNoFile(name);
    const directory = await realpath(name);
    const twin = sources.find((other) => other.directory === directory);
    if (twin !== undefined) throw new KahunaError('RECOVERY', `${twin.name} and ${name} are the same directory`);
    if (`${target}${sep}`.startsWith(`${directory}${sep}`))
      throw new KahunaError('RECOVERY', `the new directory must lie outside of ${name}, which is not changed`);
    const source = new StoppedDirectory(name, directory, join(target, SCRATCH, String(sources.length + 1)), signal);
    await reading(source, () => readIdentity(source));
    sources.push(source);
  }
  return sources;
}

function mustBeNoFile(path: string): void {
  if (existsSync(path) && !statSync(path).isDirectory())
    throw new KahunaError('RECOVERY', `${path} is not a directory`);
}

/** The path need not exist. */
async function realPathOf(path: string): Promise<string> {
  const absolute = resolve(path);
  return existsSync(absolute) ? realpath(absolute) : join(await realPathOf(dirname(absolute)), basename(absolute));
}

async function fill(sources: readonly StoppedDirectory[], options: RecoverOptions): Promise<Report> {
  const { signal, onProgress } = options;
  const { clock, timers } = createNodePlatform(silentLogger);
  async function* untilAborted(entries: Entries): Entries {
    for await (const entry of entries) {
      signal.throwIfAborted();
      yield entry;
    }
  }
  const load = async (entries: Entries): Promise<void> => {
    for (const source of sources) await source.mustBeUnchanged();
    onProgress(`Writing ${options.directory} …`);
    await loadDirectory(untilAborted(entries), options);
  };
  try {
    for (const source of sources) await reading(source, () => source.lock());
    onProgress(`Reading ${sources.map(({ name }) => name).join(', ')} …`);
    return await salvage(sources, { ...options, clock, timers, load });
  } finally {
    for (const source of sources) await source.unlock();
  }
}
