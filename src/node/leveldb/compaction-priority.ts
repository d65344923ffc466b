/**
 * Lowers the CPU priority of LevelDB's compaction thread, as RocksDB can. A compaction keeps a core busy for about a
 * second, and on a small machine the thread that serves requests would otherwise take turns with it
 * (bench: compat/bench/latency).
 *
 * Only Linux gives each thread a priority of its own. The library does not name its thread, and starts it at the first
 * compaction of the process. So the first database provokes one, and the thread that appears meanwhile is that thread.
 */
import { existsSync, readdirSync } from 'node:fs';
import { constants, getPriority, setPriority } from 'node:os';
import type { Logger } from '../../base/log.ts';
import type { Database } from './database.ts';

const THREADS = '/proc/self/task';
/** The thread then gets a tenth of the share of another one, so it never starves. */
const NICENESS = 10;
/** No table has this key, so the compaction rewrites nothing. */
const NO_KEY = new Uint8Array(0);

let isFirst = true;

export async function openWithLowCompactionPriority(database: Database, log: Logger): Promise<void> {
  const before = isFirst && existsSync(THREADS) ? readdirSync(THREADS) : null;
  isFirst = false;
  await database.open();
  if (before === null) return;
  await database.compactRange(NO_KEY, NO_KEY);
  const [thread, other] = readdirSync(THREADS).filter((id) => !before.includes(id));
  if (thread === undefined || other !== undefined) return;
  try {
    setPriority(Number(thread), Math.min(constants.priority.PRIORITY_LOW, getPriority() + NICENESS));
  } catch (error) {
    log.warn('compactions keep their normal CPU priority, and may delay requests', { error });
  }
}
