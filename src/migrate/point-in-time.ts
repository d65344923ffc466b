/** The point in time of an export, and its keys. The caller has a hold, which retains all history from then on. */
import { messageOf } from '../base/errors.ts';
import { slotOfKey } from '../base/slots.ts';
import type { Connection } from './connection.ts';

export interface PointInTime {
  readonly timestamp: string;
  /** The databases that may have keys then, each with its size shortly before. */
  readonly sizes: ReadonlyMap<number, number>;
}

/**
 * A scan walks the keys of all databases, so 15 empty ones would take most of an export's time. A database is left out
 * if it was empty before the point in time, and the change feed shows that it stayed so.
 */
export async function choosePointInTime(kahuna: Connection): Promise<PointInTime> {
  const [since] = await kahuna.call<[string]>('KAHUNA.WATCH', '$', 'PREFIX', '');
  const sizes = new Map((await kahuna.databaseSizes()).entries());
  const timestamp = await kahuna.call<string>('KAHUNA.TIME');
  for (const [database, size] of sizes) {
    if (size > 0) continue;
    await kahuna.call('SELECT', database);
    try {
      const [until, changes] = await kahuna.call<[string, unknown[]]>('KAHUNA.WATCH', since, 'PREFIX', '', 'COUNT', 1);
      if (changes.length === 0 && BigInt(until) >= BigInt(timestamp)) sizes.delete(database);
    } catch (error) {
      // The feed cannot tell, as after SWAPDB: the database is scanned.
      if (!/HISTORYGONE|TRYAGAIN/.test(messageOf(error))) throw error;
    }
  }
  return { timestamp, sizes };
}

/** SCAN may begin its present slot again after a change of leader, and Redis refuses a file that has a key twice. */
export async function* withoutRepeats(pages: AsyncIterable<Buffer[]>): AsyncGenerator<Buffer[], void, void> {
  const seen = new Set<string>();
  let lastSlot = -1;
  const isNew = (key: Buffer): boolean => {
    const name = key.toString('latin1');
    const slot = slotOfKey(name);
    if (slot !== lastSlot) seen.clear();
    lastSlot = slot;
    if (seen.has(name)) return false;
    seen.add(name);
    return true;
  };
  for await (const page of pages) yield page.filter(isNew);
}
