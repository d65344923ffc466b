/**
 * Lets a login survive a reload of the page, although neither side stores the password. The browser keeps a random
 * token. The node keeps the credentials in memory, encrypted with that token and filed under its digest. Each request
 * still logs in with the credentials, so a token is never worth more than its password.
 */
import { createCipheriv, createHash } from 'node:crypto';
import type { Clock, Random } from '../../base/platform.ts';

export const SAVED_LOGIN_MS = 12 * 3_600_000;
/** A further login replaces the oldest one. */
export const SAVED_LOGINS_MAX = 256;
const TOKEN_BYTES = 32;

export class SavedLogins {
  readonly #clock: Clock;
  readonly #random: Random;
  /** The oldest first. */
  readonly #byDigest = new Map<string, { readonly encrypted: Buffer; readonly endMs: number }>();

  constructor({ clock, random }: { readonly clock: Clock; readonly random: Random }) {
    this.#clock = clock;
    this.#random = random;
  }

  /** Returns the token. */
  save(credentials: string): string {
    for (const [digest, { endMs }] of this.#byDigest) {
      if (endMs > this.#clock.monotonicMs() && this.#byDigest.size < SAVED_LOGINS_MAX) break;
      this.#byDigest.delete(digest);
    }
    const token = Buffer.from(this.#random.bytes(TOKEN_BYTES)).toString('hex');
    const encrypted = applyCipher(token, Buffer.from(credentials));
    this.#byDigest.set(digestOf(token), { encrypted, endMs: this.#clock.monotonicMs() + SAVED_LOGIN_MS });
    return token;
  }

  /** Null if the login is unknown or has ended. */
  credentialsOf(token: string): string | null {
    const login = this.#byDigest.get(digestOf(token));
    if (login === undefined || login.endMs <= this.#clock.monotonicMs()) return null;
    return applyCipher(token, login.encrypted).toString();
  }

  end(token: string): void {
    this.#byDigest.delete(digestOf(token));
  }
}

function digestOf(token: string): string {
  return createHash('sha256').update(token).digest('hex');
}

/** In counter mode, this both encrypts and decrypts. A key encrypts only one text, so the counter may start at 0. */
function applyCipher(token: string, bytes: Buffer): Buffer {
  return createCipheriv('aes-256-ctr', Buffer.from(token, 'hex'), Buffer.alloc(16)).update(bytes);
}
