import { sha1Hex } from '../../scripting/sha1.ts';

const CACHED_BODY_BYTES_MAX = 8 * 1024;
const CACHED_BODIES_MAX = 512;

/** Digests of the bodies that clients repeat with EVAL: a look-up is much cheaper than SHA1. */
export class ScriptDigests {
  readonly #byBody = new Map<string, string>();

  /** 40 lower-case hex digits. */
  of(body: Buffer): string {
    if (body.length > CACHED_BODY_BYTES_MAX) return sha1Hex(body);
    const content = body.toString('latin1');
    let sha = this.#byBody.get(content);
    if (sha === undefined) {
      sha = sha1Hex(body);
      if (this.#byBody.size >= CACHED_BODIES_MAX) this.#byBody.clear();
      this.#byBody.set(content, sha);
    }
    return sha;
  }
}
