/**
 * Collects the keys that a script reads for a client with CLIENT TRACKING. The client's node asks for that by sending a
 * *reader* before the rights of the user, and gets it back with the keys (server/tracking/tracking.ts):
 *
 *   u8 0 (no user's name begins so) | reader | u8 0 | rights, which are empty if the user may do everything
 */
import { keyNamesIfValid } from '../framework/key-indices.ts';
import type { ScriptReads } from '../framework/publication.ts';
import type { ScriptCaller } from '../framework/script-caller.ts';
import type { DataCommand } from '../framework/spec.ts';

/** Past these, the client is told to drop its whole cache instead. */
export const READ_KEYS_MAX = 10_000;
const READ_BYTES_MAX = 1024 * 1024;

/** The client on whose behalf a script runs. */
export interface ScriptClient {
  /** Null if the user is unrestricted. */
  readonly caller: ScriptCaller | null;
  /** Null if the reads are not tracked. */
  readonly reader: string | null;
}

export const PLAIN_CLIENT: ScriptClient = { caller: null, reader: null };

export function withReader(reader: string | null, rights: Buffer): Buffer {
  return reader === null ? rights : Buffer.concat([Buffer.from(`\0${reader}\0`, 'latin1'), rights]);
}

/** `sent`: the result of `withReader`. Throws as `callerOf` does. */
export function clientOf(sent: Uint8Array, callerOf: (rights: Uint8Array) => ScriptCaller): ScriptClient {
  const reader = readerIn(sent);
  const rights = reader === null ? sent : sent.subarray(reader.length + 2);
  return { caller: rights.length === 0 ? null : callerOf(rights), reader };
}

export function readerIn(sent: Uint8Array): string | null {
  const end = sent[0] === 0 ? sent.indexOf(0, 1) : -1;
  return end === -1 ? null : Buffer.from(sent.subarray(1, end)).toString('latin1');
}

export class ReadKeys {
  readonly #reader: string;
  /** Null once they are too many. */
  #keys: Set<string> | null = new Set();
  #bytes = 0;

  constructor(reader: string) {
    this.#reader = reader;
  }

  /** As in Redis, the keys of a command count if it only reads, even if it fails. */
  note(spec: DataCommand, argv: readonly Buffer[]): void {
    const keys = this.#keys;
    if (keys === null || !spec.isReadonly) return;
    for (const { key } of keyNamesIfValid(spec, argv, 0)) {
      if (!keys.has(key)) this.#bytes += key.length;
      keys.add(key);
    }
    if (keys.size > READ_KEYS_MAX || this.#bytes > READ_BYTES_MAX) this.#keys = null;
  }

  /** Null if the script has read nothing. */
  get reads(): ScriptReads | null {
    if (this.#keys?.size === 0) return null;
    return { reader: this.#reader, keys: this.#keys === null ? null : [...this.#keys] };
  }
}
