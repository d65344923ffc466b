/**
 * Hot path (bench: compat/bench/short-frames.ts, which measures the server with and without this file): a shortcut in
 * front of redis-parser for short frames that arrive in one piece, as nearly all do. It creates no buffer for the frame
 * or the command's name. A property test compares its results with those of frame-parser.ts.
 */
import type { Pieces } from '../base/buffer-piece.ts';
import type { RequestNames } from './request-names.ts';

const SHORT_FRAME_BYTES_MAX = 512;
const CR = 0x0d;

/** Like `FrameParser.parse`, but returns null unless the frame is short and has at most nine arguments. */
export function cutShortFrame(input: Pieces, start: number, end: number, names: RequestNames): Buffer[] | null {
  const { bytes } = input;
  if (end - start > SHORT_FRAME_BYTES_MAX || bytes[start + 2] !== CR) return null;
  const count = (bytes[start + 1] ?? 0) - 48;
  const argv = new Array<Buffer>(count);
  let at = start + 2;
  for (let i = 0; i < count; i++) {
    // Skips the end of the line and the marker.
    at += 3;
    let size = 0;
    for (let byte = bytes[at] ?? 0; byte !== CR; byte = bytes[++at] ?? 0) size = size * 10 + byte - 48;
    at += 2;
    argv[i] = i === 0 ? names.cut(bytes, at, size) : input.cut(at, size);
    at += size;
  }
  return argv;
}
