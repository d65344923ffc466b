/**
 * Parses the frames of requests with redis-parser, after the guard (requests.ts) has checked them.
 *
 * The library is only ever given one complete frame. It therefore returns slices of that frame and keeps nothing between
 * calls. It never gets to the code with which it joins pieces, which would copy the unparsed bytes again for each piece,
 * return slices of a pool that all connections share, and start a real timer to shrink that pool.
 */
import RedisParser from 'redis-parser';
import { assert } from '../base/assert.ts';
import { pieceOf } from '../base/buffer-piece.ts';
import type { RequestNames } from './request-names.ts';

export class FrameParser {
  readonly #names: RequestNames;
  #argv: Buffer[] | null = null;
  readonly #parser = new RedisParser({
    returnBuffers: true,
    returnReply: (argv: Buffer[]) => {
      this.#argv = argv;
    },
    returnError: (error) => {
      throw error;
    },
  });

  constructor(names: RequestNames) {
    this.#names = names;
  }

  /** The arguments of the frame from `start` to `end`, which must be complete and valid, and have at least one. */
  parse(bytes: Buffer, start: number, end: number): Buffer[] {
    this.#parser.execute(pieceOf(bytes.buffer, bytes.byteOffset + start, end - start));
    const argv = this.#argv;
    this.#argv = null;
    const name = argv?.[0];
    assert(argv !== null && name !== undefined, 'redis-parser found no request in a complete frame');
    argv[0] = this.#names.cut(name, 0, name.length);
    return argv;
  }
}
