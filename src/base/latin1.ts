/**
 * Texts as bytes, one for each character. A hot path: every name, value and reply passes here (bench: compat/bench).
 */

/** Below this length a loop over characters is faster than a call into the engine. */
const SHORT_TEXT = 24;

/** `Buffer.write` ultimately calls this, but takes twice as long because it processes its arguments first. */
const { latin1Write } = Buffer.prototype as unknown as {
  readonly latin1Write: (this: Uint8Array, text: string, offset: number, size: number) => number;
};

/** The target must be large enough. Returns where the text ends. */
export function writeLatin1(target: Uint8Array, at: number, text: string): number {
  const { length } = text;
  if (length < SHORT_TEXT) for (let i = 0; i < length; i++) target[at + i] = text.charCodeAt(i);
  else latin1Write.call(target, text, at, length);
  return at + length;
}
