/**
 * LZF, the compression of long texts in Redis's dumps (lzf_d.c). The input is a sequence of commands:
 *
 *   000lllll                     l + 1 bytes follow that stand for themselves
 *   lllooooo oooooooo            l + 2 bytes (l from 1 to 6) are repeated that lie o + 1 bytes back
 *   111ooooo llllllll oooooooo   the same for l + 9 bytes
 */
import type { InSteps } from '../../base/in-steps.ts';
import { malformed } from './malformed.ts';

/** The output is at most this many times as long as the input: three bytes repeat 264. */
const EXPANSION_MAX = 88;
const LITERAL_END = 32;
const LONG = 7;

/** Bytes that are produced per step; the caller may pause between steps. */
const MADE_PER_STEP = 4 * 1024 * 1024;

/** New memory of exactly `length` bytes. */
export function* decompress(input: Uint8Array, length: number): InSteps<Uint8Array> {
  if (length > input.length * EXPANSION_MAX) throw malformed(`${input.length} bytes cannot hold ${length}`);
  const output = Buffer.allocUnsafeSlow(length);
  let from = 0;
  let to = 0;
  let pauseAt = MADE_PER_STEP;
  while (from < input.length) {
    if (to > pauseAt) {
      pauseAt += MADE_PER_STEP;
      yield;
    }
    const control = input[from++] ?? 0;
    if (control < LITERAL_END) {
      const end = from + control + 1;
      if (end > input.length || to + control + 1 > length) throw malformed('a compressed text is cut');
      output.set(input.subarray(from, end), to);
      to += control + 1;
      from = end;
      continue;
    }
    const short = control >>> 5;
    const count = 2 + (short === LONG ? LONG + (input[from++] ?? 0) : short);
    const back = 1 + (((control & 0x1f) << 8) | (input[from++] ?? 0));
    if (from > input.length || back > to || to + count > length) throw malformed('a compressed text is damaged');
    // Byte by byte: the repeated part may overlap its own output.
    for (const end = to + count; to < end; to++) output[to] = output[to - back] ?? 0;
  }
  if (to !== length) throw malformed(`a compressed text of ${to} bytes where ${length} were announced`);
  return output;
}
