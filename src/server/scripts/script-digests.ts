import { createHash } from 'node:crypto';
import { SCRIPT_DIGESTS_MAX, SCRIPT_DIGEST_BODY_BYTES_MAX } from '../limits.ts';

/** Digests of the bodies that clients repeat, so that a repeated EVAL hashes nothing. */
export class ScriptDigests {
  /** Cleared when it holds SCRIPT_DIGESTS_MAX. */
  #byBody = new Map<string, string>();

  /** 40 lower-case hex digits. */
  of(body: Buffer): string {
    if (body.length > SCRIPT_DIGEST_BODY_BYTES_MAX) return sha1Hex(body);
    const text = body.toString('latin1');
    const known = this.#byBody.get(text);
    if (known !== undefined) return known;
    const digest = sha1Hex(body);
    if (this.#byBody.size >= SCRIPT_DIGESTS_MAX) this.#byBody = new Map();
    this.#byBody.set(text, digest);
    return digest;
  }
}

function sha1Hex(bytes: Uint8Array): string {
  return createHash('sha1').update(bytes).digest('hex');
}
