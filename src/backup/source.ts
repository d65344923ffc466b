/** Sends requests to a running cluster, and reads its data page by page. */
import { messageOf, TRANSIENT_REPLY } from '../base/errors.ts';
import type { Timestamp } from '../base/ids.ts';
import type { Platform } from '../base/platform.ts';
import { entriesIn } from '../partition/records/backup/entries.ts';
import type { Entries } from './chunks.ts';

/** A request is repeated for this long while a leader or the connection is missing. */
const GRACE_MS = 60_000;
const PAUSE_MS = 250;

export class ConnectionLost extends Error {}

export interface Source extends Pick<Platform, 'clock' | 'timers'> {
  /** Replies as in RESP2, with bytes for strings. Rejects with ConnectionLost, or an Error with the server's text. */
  call(command: string, ...args: readonly string[]): Promise<unknown>;
  /** Once it is aborted, pauses and further requests reject. */
  readonly signal?: AbortSignal;
  /** Tells the user why the work is delayed. */
  readonly warn?: (text: string) => void;
}

/** Contains everything that was acknowledged before. */
export async function presentTimestamp(source: Source): Promise<Timestamp> {
  return Number(await ask(source, 'KAHUNA.BACKUP', 'MOMENT'));
}

/** The format that all data up to the last timestamp needs. Ask for that timestamp first. */
export async function presentFormat(source: Source): Promise<number> {
  try {
    return Number(await ask(source, 'KAHUNA.BACKUP', 'FORMAT'));
  } catch (error) {
    // Release 0.4.0 lacks the command, and rights that were granted for it may lack it too.
    if (/^(ERR unknown subcommand|NOPERM) /.test(messageOf(error))) return 1;
    throw error;
  }
}

/** `request`: the arguments of KAHUNA.BACKUP before the cursor. `bytesPerSecond` 0: as fast as possible. */
export async function* readPages(source: Source, request: readonly string[], bytesPerSecond: number): Entries {
  let cursor = '0';
  do {
    const startMs = source.clock.monotonicMs();
    const [next, entries] = listOf(await ask(source, 'KAHUNA.BACKUP', ...request, cursor));
    if (!Buffer.isBuffer(next) || !Buffer.isBuffer(entries)) throw new Error('the server sent no page of a backup');
    for (const entry of entriesIn(entries)) yield entry;
    cursor = next.toString('latin1');
    const dueMs = bytesPerSecond === 0 ? startMs : startMs + (1_000 * entries.length) / bytesPerSecond;
    const leftMs = dueMs - source.clock.monotonicMs();
    if (leftMs > 0) await pause(source, leftMs);
  } while (cursor !== '0');
}

/** Retries the request while its failure may be transient. */
export async function ask(source: Source, command: string, ...args: readonly string[]): Promise<unknown> {
  const untilMs = source.clock.monotonicMs() + GRACE_MS;
  for (let attempt = 1; ; attempt++) {
    source.signal?.throwIfAborted();
    try {
      return await source.call(command, ...args);
    } catch (error) {
      const mayPass =
        error instanceof ConnectionLost || (error instanceof Error && TRANSIENT_REPLY.test(error.message));
      if (!mayPass || source.clock.monotonicMs() >= untilMs) throw error;
      if (attempt === 1) source.warn?.(`${error.message}; trying again for up to ${GRACE_MS / 1_000} s`);
    }
    await pause(source, PAUSE_MS);
  }
}

export async function pause({ timers, signal }: Source, ms: number): Promise<void> {
  signal?.throwIfAborted();
  await new Promise<void>((resolve) => {
    const end = (): void => {
      timer.cancel();
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const timer = timers.after(ms, end);
    signal?.addEventListener('abort', end);
  });
  signal?.throwIfAborted();
}

export function listOf(reply: unknown): readonly unknown[] {
  return Array.isArray(reply) ? reply : [];
}
