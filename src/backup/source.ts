/** Sends requests to a running cluster, and reads its data page by page. */
import { messageOf, TRANSIENT_REPLY } from '../base/errors.ts';
import type { Timestamp } from '../base/ids.ts';
import type { Platform } from '../base/platform.ts';
import { entriesIn } from '../partition/records/backup/entries.ts';
import type { Entries } from './chunks.ts';

/** A request is repeated for this long while a leader, a connection or the S3 store is missing. */
export const GRACE_MS = 60_000;
const PAUSE_MS = 250;

/** The server or the store cannot answer at present. */
export class Unavailable extends Error {}

export interface RetryContext extends Pick<Platform, 'clock' | 'timers'> {
  /** Once it is aborted, pauses and further requests reject. */
  readonly signal?: AbortSignal | undefined;
  /** Tells the user why the work is delayed. */
  readonly warn?: (text: string) => void;
}

export interface Source extends RetryContext {
  /** Replies as in RESP2, with bytes for strings. Rejects with Unavailable, or an Error with the server's text. */
  call(command: string, ...args: readonly string[]): Promise<unknown>;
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

export function ask(source: Source, command: string, ...args: readonly string[]): Promise<unknown> {
  return retry(source, () => source.call(command, ...args));
}

/** Retries the request while its failure may be transient. The time counts from the first failure. */
export async function retry<T>(context: RetryContext, request: () => Promise<T>, graceMs = () => GRACE_MS): Promise<T> {
  const { clock, signal, warn } = context;
  signal?.throwIfAborted();
  for (let failedMs: number | undefined; ; ) {
    try {
      return await request();
    } catch (error) {
      const mayPass = error instanceof Unavailable || (error instanceof Error && TRANSIENT_REPLY.test(error.message));
      if (!mayPass || clock.monotonicMs() >= (failedMs ?? Infinity) + graceMs()) throw error;
      if (failedMs === undefined) warn?.(`${error.message}; trying again for up to ${graceMs() / 1_000} s`);
      failedMs ??= clock.monotonicMs();
    }
    // The pauses grow, because a store may be asking for fewer requests.
    await pause(context, PAUSE_MS + (clock.monotonicMs() - failedMs) / 4);
  }
}

export async function pause({ timers, signal }: RetryContext, ms: number): Promise<void> {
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
