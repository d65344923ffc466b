/** redis-parser behind the guard: which frames it gets, what it must never do with them, and the shortcut in front of it. */
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import * as fc from 'fast-check';
import RedisParser from 'redis-parser';
import { Pieces } from '../../src/base/buffer-piece.ts';
import { FrameParser } from '../../src/resp/frame-parser.ts';
import { RequestNames } from '../../src/resp/request-names.ts';
import { RequestReader } from '../../src/resp/requests.ts';
import { cutShortFrame } from '../../src/resp/short-frames.ts';

const LIMITS = { bulkBytesMax: 512 * 1024 * 1024, bufferBytesMax: 1024 * 1024 * 1024 };

/** Redis does not look at the byte after a header's CR, nor at the two bytes after an argument. */
function frameOf(argv: readonly string[], headerEnd = '\r\n', argumentEnd = '\r\n'): Buffer {
  const words = argv.map((word) => `$${word.length}${headerEnd}${word}${argumentEnd}`);
  return Buffer.from(`*${argv.length}${headerEnd}${words.join('')}`, 'latin1');
}

function piecesOf(input: Buffer, size: number): Buffer[] {
  return Array.from({ length: Math.ceil(input.length / size) }, (_, i) => input.subarray(i * size, (i + 1) * size));
}

const textsOf = (argv: readonly Buffer[]): string[] => argv.map((word) => word.toString('latin1'));

describe('resp/frame-parser', () => {
  afterEach(() => mock.restoreAll());

  it('redis-parser gets each long, wide or fragmented frame once, complete and alone', () => {
    const execute = mock.method(RedisParser.prototype, 'execute');
    for (const [argv, pieceSize] of [
      [['SET', 'k', 'v'.repeat(1000)], 1_000_000],
      [['DEL', ...'abcdefghij'], 1_000_000],
      [['GET', 'k'], 1],
      [['SET', 'k', 'v'.repeat(300_000)], 1000],
    ] as const) {
      execute.mock.resetCalls();
      const frame = frameOf(argv);
      const reader = new RequestReader(LIMITS, true);
      const requests: string[][] = [];
      for (const piece of piecesOf(Buffer.concat([frame, frame]), pieceSize)) {
        reader.push(piece, (found) => requests.push(textsOf(found)) > 0);
      }
      assert.deepEqual(requests, [argv, argv]);
      assert.deepEqual(
        execute.mock.calls.map((call) => call.arguments[0]),
        [frame, frame],
      );
    }
  });

  it('long values of two connections share no memory, and start no timer', () => {
    const timers = mock.method(globalThis, 'setInterval');
    const values: Buffer[] = [];
    const connections = [...'ab'].map((letter) => ({
      reader: new RequestReader(LIMITS, true),
      pieces: piecesOf(frameOf(['SET', 'k', letter.repeat(200_000)]), 10_000),
    }));
    for (let at = 0; at < connections[0]!.pieces.length; at++) {
      for (const { reader, pieces } of connections) reader.push(pieces[at]!, (argv) => values.push(argv[2]!) > 0);
    }
    assert.deepEqual(textsOf(values), ['a'.repeat(200_000), 'b'.repeat(200_000)]);
    assert.notEqual(values[0]!.buffer, values[1]!.buffer);
    assert.equal(timers.mock.callCount(), 0);
  });

  it('the shortcut gives the arguments that redis-parser gives', async () => {
    const byte = fc.oneof(fc.constantFrom(...'\r\n$*09'), fc.nat(255).map(String.fromCharCode));
    const text = (minLength: number, maxLength: number) => fc.string({ unit: byte, minLength, maxLength, size: 'max' });
    const words = fc.array(fc.oneof(text(0, 12), text(0, 150)), { minLength: 1, maxLength: 12, size: 'max' });
    const names = new RequestNames();
    const parser = new FrameParser(names);
    const counts = { taken: 0, declined: 0 };
    await fc.assert(
      fc.property(words, byte, text(2, 2), text(0, 5), (argv, afterCr, argumentEnd, neighbour) => {
        const frame = frameOf(argv, `\r${afterCr}`, argumentEnd);
        const around = Buffer.from(neighbour, 'latin1');
        const bytes = Buffer.concat([around, frame, around]);
        const [start, end] = [around.length, around.length + frame.length];
        const parsed = parser.parse(bytes, start, end);
        assert.deepEqual(textsOf(parsed), argv);
        const short = cutShortFrame(new Pieces(bytes), start, end, names);
        counts[short === null ? 'declined' : 'taken']++;
        if (short !== null) assert.deepEqual(short, parsed);
      }),
      { numRuns: 1000 },
    );
    assert.ok(counts.taken > 100 && counts.declined > 100, JSON.stringify(counts));
  });
});
