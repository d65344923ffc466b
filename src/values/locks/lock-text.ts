/**
 * A free lock as a string with one character per byte, so that a leader can keep it outside the JavaScript heap. Most
 * locks of a partition are free. The string is never stored or sent.
 */
import { Lock } from './lock.ts';

const TOKEN_BYTES = 7;
/** The token, lowest byte first, and `isTokenSkipped`. The client follows. */
export const LOCK_HEADER_BYTES = TOKEN_BYTES + 1;

export function textOfLock({ highestToken, isTokenSkipped, keyClient }: Lock): string {
  let header = '';
  for (let rest = highestToken; header.length < TOKEN_BYTES; rest = Math.floor(rest / 256))
    header += String.fromCharCode(rest % 256);
  return header + (isTokenSkipped ? '1' : '0') + keyClient;
}

export function lockOfText(text: string): Lock {
  let token = 0;
  for (let i = TOKEN_BYTES - 1; i >= 0; i--) token = 256 * token + text.charCodeAt(i);
  return new Lock(token, undefined, undefined, text.slice(LOCK_HEADER_BYTES), text[TOKEN_BYTES] === '1');
}
