/** The point in time of an export, and its keys. The caller has a hold, which retains all history from then on. */
import { messageOf } from '../base/errors.ts';
import { msOfTimestamp } from '../base/hlc.ts';
import { slotOfKey } from '../base/slots.ts';
import type { Connection } from './connection.ts';

/** A smaller difference may be that between the clocks of two nodes. */
const LAG_MS_MIN = 2_000;

export interface PointInTime {
  readonly timestamp: string;
  /** Turns the expiry times of a historical read, which are those of the partitions, into those of the wall clock. */
  readonly lagMs: number;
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
  const [seconds, micros] = await kahuna.call<[Buffer, Buffer]>('TIME');
  const timestamp = await kahuna.call<string>('KAHUNA.TIME');
  const lagMs = Number(seconds) * 1_000 + Math.floor(Number(micros) / 1_000) - msOfTimestamp(Number(timestamp));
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
  return { timestamp, sizes, lagMs: lagMs < LAG_MS_MIN ? 0 : lagMs };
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
