/**
 * Nothing may expire at the target while changes are replayed: a later change, such as PERSIST or INCR, was made while
 * the key lived. Redis logs each expiry as a deletion, and its replicas wait for that.
 *
 * So an import suspends expiries by adding 2^45 ms (1,115 years) to each, and subtracts that when it finishes. The
 * times stay with their keys through RENAME, COPY and SWAPDB, take no memory here, and outlive this process; a table of
 * them would not.
 */
import { atOnce } from '../base/in-steps.ts';
import { footerProblemOf } from '../values/rdb/reader.ts';
import { hasExpiringFields, withFieldExpiries } from '../values/rdb/rewrite.ts';
import { asBuffer } from '../values/string.ts';
import { type Connection, type Request, sumOf } from './connection.ts';
import type { Progress } from './progress.ts';
import { retryIn, retryOn } from './retry.ts';

/** Kahuna converts times of expiry by a wall clock that may differ by this much between its nodes. */
export const CLOCK_SLACK_MS = 2000;

const SHIFT_MS = 2n ** 45n;
/** Later times (from the year 2527) need no shift. Shifted times must fit the 46 bits that a field has. */
const SHIFTED_MS_MAX = 2n ** 44n;
/** Keeps times away from the edges of the range, because the target reports them by a clock that may be set. */
const MARGIN_MS = 2n ** 32n;

interface Suspended {
  readonly hasKeys: boolean;
  readonly hasFields: boolean;
}

/** Shifts times, and remembers which kinds there were. */
export class Suspension implements Suspended {
  hasKeys = false;
  hasFields = false;

  ofKey(atMs: bigint): string {
    this.hasKeys = true;
    return String(shifted(atMs));
  }

  ofField(atMs: bigint): string {
    this.hasFields = true;
    return String(shifted(atMs));
  }

  ofDump(dump: Buffer): Buffer {
    // A damaged dump must not get a new checksum.
    if (!hasExpiringFields(dump) || atOnce(footerProblemOf(dump)) !== null) return dump;
    return asBuffer(withFieldExpiries(dump, (atMs) => Number(this.ofField(BigInt(atMs)))));
  }
}

/** The time that the target has for this one while expiries are suspended. */
export function suspendedTimeOf(atMs: number): number {
  return Number(shifted(BigInt(atMs)));
}

/**
 * Restores the real expiry times of keys and fields; those that have expired are deleted. May be repeated. Nobody else
 * may write.
 */
export async function resumeExpiries(target: Connection, suspended: Suspended, progress: Progress): Promise<void> {
  if (!suspended.hasKeys && !suspended.hasFields) return;
  const sizes = await retryOn(target, () => target.databaseSizes());
  const report = progress.step('Resuming expiries', 'key');
  let count = 0;
  for (const [database, size] of sizes.entries()) {
    if (size === 0) continue;
    for await (const keys of target.scan(['SCAN'], (call) => retryIn(target, database, call))) {
      await retryIn(target, database, async () => {
        if (suspended.hasFields) await resumeFields(target, keys);
        const times = await target.pipeline<string>(keys.map((key) => ['PEXPIRETIME', key]));
        await target.pipeline(corrections(keys, times, (key, atMs) => ['PEXPIREAT', key, atMs]));
      });
      count += keys.length;
      report(count, count / sumOf(sizes));
    }
  }
}

async function resumeFields(target: Connection, keys: readonly Buffer[]): Promise<void> {
  const types = await target.pipeline<Buffer>(keys.map((key) => ['TYPE', key]));
  for (const key of keys.filter((_, at) => String(types[at]) === 'hash')) {
    for await (const page of target.scan(['HSCAN', key])) {
      const fields = page.filter((_, at) => at % 2 === 0);
      const times = await target.call<string[]>('HPEXPIRETIME', key, 'FIELDS', fields.length, ...fields);
      await target.pipeline(corrections(fields, times, (field, atMs) => ['HPEXPIREAT', key, atMs, 'FIELDS', 1, field]));
    }
  }
}

function corrections(
  names: readonly Buffer[],
  times: readonly string[],
  request: (name: Buffer, atMs: string) => Request,
): Request[] {
  return names.flatMap((name, at) => {
    const atMs = BigInt(times[at] ?? 0);
    return isShifted(atMs) ? [request(name, String(atMs - SHIFT_MS))] : [];
  });
}

function shifted(atMs: bigint): bigint {
  if (atMs < SHIFTED_MS_MAX) return SHIFT_MS + (atMs < MARGIN_MS ? MARGIN_MS : atMs);
  // A real time that looks like a shifted one is moved past the shifted range, so that its key never expires early.
  return isShifted(atMs) ? SHIFT_MS + SHIFTED_MS_MAX + MARGIN_MS : atMs;
}

function isShifted(atMs: bigint): boolean {
  return atMs >= SHIFT_MS && atMs < SHIFT_MS + SHIFTED_MS_MAX;
}
