/** Holds a moment of a running cluster, and reads it page by page. */
import { randomUUID } from 'node:crypto';
import type { Timestamp } from '../base/ids.ts';
import type { Platform, TimerHandle } from '../base/platform.ts';
import { entriesIn } from '../partition/records/backup-entries.ts';
import type { Entries } from './chunks.ts';

/** If the program is killed, the cluster keeps old versions for this long. */
const LEASE_MS = 180_000;
const RENEWAL_MS = 20_000;
/** A request is repeated for this long while a leader or the connection is missing. */
const PATIENCE_MS = 60_000;
const PAUSE_MS = 250;
const PASSING_ERRORS = /^(TRYAGAIN|CLUSTERDOWN|UNCERTAIN|LOADING|BUSY) /;

export class ConnectionLost extends Error {}

export interface Source extends Pick<Platform, 'clock' | 'timers'> {
  /** Replies as in RESP2, with bytes for strings. Rejects with ConnectionLost, or an Error with the server's text. */
  call(command: string, ...args: readonly string[]): Promise<unknown>;
}

/** Holds a moment, by default the present, while `use` runs. */
export async function withHeldMoment<T>(
  source: Source,
  at: Timestamp | undefined,
  use: (at: Timestamp) => Promise<T>,
): Promise<T> {
  const lease = ['PX', String(LEASE_MS)];
  const hold = await ask(source, 'KAHUNA.HOLD', 'ACQUIRE', `backup ${randomUUID()}`, String(at ?? 0), ...lease);
  const id = String(Number(listOf(hold)[1]));
  // Failures need no handling: the cluster refuses pages of a moment that is gone, and a lease ends by itself.
  const tell = (...args: readonly string[]): Promise<unknown> => source.call('KAHUNA.HOLD', ...args).catch(() => null);
  const renewLater = (): TimerHandle =>
    source.timers.after(RENEWAL_MS, () => {
      void tell('RENEW', id, ...lease);
      renewal = renewLater();
    });
  let renewal = renewLater();
  try {
    return await use(at ?? Number(await ask(source, 'KAHUNA.BACKUP', 'MOMENT')));
  } finally {
    renewal.cancel();
    await tell('RELEASE', id);
  }
}

/** `bytesPerSecond` 0: as fast as possible. */
export async function* readMoment(
  source: Source,
  { at, bytesPerSecond }: { readonly at: Timestamp; readonly bytesPerSecond: number },
): Entries {
  let cursor = '0';
  do {
    const startMs = source.clock.monotonicMs();
    const [next, entries] = listOf(await ask(source, 'KAHUNA.BACKUP', 'PAGE', String(at), cursor));
    if (!Buffer.isBuffer(next) || !Buffer.isBuffer(entries)) throw new Error('the server sent no page of a backup');
    for (const entry of entriesIn(entries)) yield entry;
    cursor = next.toString('latin1');
    const dueMs = bytesPerSecond === 0 ? startMs : startMs + (1_000 * entries.length) / bytesPerSecond;
    const leftMs = dueMs - source.clock.monotonicMs();
    if (leftMs > 0) await pause(source, leftMs);
  } while (cursor !== '0');
}

async function ask(source: Source, command: string, ...args: readonly string[]): Promise<unknown> {
  const untilMs = source.clock.monotonicMs() + PATIENCE_MS;
  for (;;) {
    try {
      return await source.call(command, ...args);
    } catch (error) {
      const mayPass = error instanceof ConnectionLost || (error instanceof Error && PASSING_ERRORS.test(error.message));
      if (!mayPass || source.clock.monotonicMs() >= untilMs) throw error;
    }
    await pause(source, PAUSE_MS);
  }
}

function pause({ timers }: Source, ms: number): Promise<void> {
  return new Promise((resolve) => timers.after(ms, resolve));
}

function listOf(reply: unknown): readonly unknown[] {
  return Array.isArray(reply) ? reply : [];
}
