/** Sends requests to a running cluster, and reads its data page by page. */
import { messageOf } from '../base/errors.ts';
import type { Timestamp } from '../base/ids.ts';
import { pause, retry, type RetryContext } from '../base/retry.ts';
import { entriesIn } from '../partition/records/backup/entries.ts';
import type { Entries } from './chunks.ts';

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

export async function ask(source: Source, command: string, ...args: readonly string[]): Promise<unknown> {
  source.signal?.throwIfAborted();
  return retry(source, () => source.call(command, ...args));
}

export function listOf(reply: unknown): readonly unknown[] {
  return Array.isArray(reply) ? reply : [];
}
