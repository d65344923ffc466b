/**
 * Lowers the CPU priority of LevelDB's compaction thread, as RocksDB can. A compaction keeps a core busy for about a
 * second, and on a small machine the thread that serves requests would otherwise take turns with it
 * (bench: compat/bench/latency). V8's threads keep their priority, because that thread often waits for them.
 *
 * Only Linux gives each thread a priority of its own. The library does not name its thread, and starts it at the first
 * compaction of the process. So the thread is recognized as the only one that has appeared since before the first
 * database was opened.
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
const NOT_LOWERED = 'compactions keep their normal CPU priority, and may delay requests';

let isFirst = true;

/** Call it before a database is opened. Null if there is nothing to lower. */
export function threadsBeforeFirstDatabase(): readonly string[] | null {
  const threads = isFirst && existsSync(THREADS) ? readdirSync(THREADS) : null;
  isFirst = false;
  return threads;
}

/** Call it after the repair (repair.ts), because it may start a compaction. */
export async function lowerCompactionPriority(
  database: Database,
  before: readonly string[],
  log: Logger,
): Promise<void> {
  const newThreads = (): readonly string[] => readdirSync(THREADS).filter((id) => !before.includes(id));
  // An empty compaction starts the thread. If the thread exists already, it would wait for the running compaction.
  if (newThreads().length === 0) await database.compactRange(NO_KEY, NO_KEY);
  const threads = newThreads();
  if (threads.length !== 1) {
    log.debug(NOT_LOWERED, { threads });
    return;
  }
  try {
    setPriority(Number(threads[0]), Math.min(constants.priority.PRIORITY_LOW, getPriority() + NICENESS));
  } catch (error) {
    log.warn(NOT_LOWERED, { error });
  }
}
