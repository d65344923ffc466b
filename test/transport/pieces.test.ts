/** Long messages in pieces: whole, cut anywhere, interleaved, mutated, too long; and links that break in the middle. */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { crc32 } from '../../src/base/checksum.ts';
import { KahunaError } from '../../src/base/errors.ts';
import {
  MESSAGE_BYTES_MAX,
  OPEN_MESSAGES_MAX,
  PIECE_BYTES,
  TAKEN_BYTES_STEP,
  WINDOW_BYTES_FIRST,
} from '../../src/transport/limits.ts';
import { Outgoing } from '../../src/transport/outgoing.ts';
import { OutgoingMessage, type Piece, PieceReader } from '../../src/transport/pieces.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

const KIND = 20;
const EMPTY = new Uint8Array(0);

/** `bytes` that differ from offset to offset, in slices that end at `cuts`. */
function slicesOf(bytes: number, cuts: readonly number[] = [], seed = 0): Uint8Array[] {
  const whole = Uint8Array.from({ length: bytes }, (_, i) => (i * 31 + (i >>> 8) + seed) & 0xff);
  const places = [...new Set(cuts.map((cut) => cut % (bytes + 1)))].sort((a, b) => a - b);
  const slices: Uint8Array[] = [];
  let from = 0;
  for (const to of [...places, bytes]) {
    slices.push(whole.subarray(from, to));
    from = to;
  }
  return slices;
}

/** The piece as it goes into a frame. */
function bytesOf({ head, chunk, chunkSum, tail }: Piece): Buffer {
  if (chunk !== null) assert.equal(chunkSum, crc32(chunk));
  return Buffer.concat([head, chunk ?? EMPTY, tail ?? EMPTY]);
}

function piecesOf(number: number, slices: readonly Uint8Array[], pieceBytes: number): Buffer[] {
  const message = new OutgoingMessage(number, { kind: KIND, slices }, pieceBytes);
  const pieces: Buffer[] = [];
  do pieces.push(bytesOf(message.takePiece(0)));
  while (!message.isSent);
  return pieces;
}

function read(pieces: readonly Uint8Array[]): Buffer[] {
  const reader = new PieceReader();
  const messages: Buffer[] = [];
  for (const piece of pieces) {
    reader.take(piece, (kind, content) => {
      assert.equal(kind, KIND);
      messages.push(content);
    });
  }
  return messages;
}

describe('a message in pieces', () => {
  it('comes out as it went in, however its bytes lie and wherever it is cut', async () => {
    await fc.assert(
      fc.property(
        fc.nat(500),
        fc.array(fc.nat(), { maxLength: 6 }),
        fc.integer({ min: 1, max: 200 }),
        (n, cuts, size) => {
          const slices = slicesOf(n, cuts);
          const [whole, ...others] = read(piecesOf(1, slices, size));
          assert.deepEqual(whole, Buffer.concat(slices));
          assert.equal(others.length, 0);
        },
      ),
    );
  });

  it('is not copied where it is long, and summed once for several nodes', () => {
    const slices = slicesOf(1_000, [7, 990]);
    const whole = piecesOf(1, slices, 100);
    assert.deepEqual(piecesOf(1, slices, 100), whole);
    const message = new OutgoingMessage(1, { kind: KIND, slices }, 100);
    assert.equal(message.takePiece(0).chunk, null);
    const piece = message.takePiece(0);
    assert.equal(piece.chunk?.buffer, slices[1]?.buffer);
    const known = crc32(slices[1]?.subarray(100, 200) ?? EMPTY);
    slices[1]?.fill(0);
    assert.equal(message.takePiece(0).chunkSum, known, 'it is not computed again');
  });

  it('may be interleaved with others', () => {
    const all = [1, 2, 3].map((number) => ({ number, slices: slicesOf(100 * number, [7], number) }));
    const pieces = all.map(({ number, slices }) => piecesOf(number, slices, 30));
    const mixed: Buffer[] = [];
    const turns = Math.max(...pieces.map((row) => row.length));
    for (let i = 0; i < turns; i++) for (const row of pieces) mixed.push(...row.slice(i, i + 1));
    assert.deepEqual(
      read(mixed),
      all.map(({ slices }) => Buffer.concat(slices)),
    );
  });

  it('is refused if a piece is lost, doubled, exchanged or changed', async () => {
    const pieces = piecesOf(1, slicesOf(1_000), 100);
    const [first, second, ...rest] = pieces as [Buffer, Buffer, ...Buffer[]];
    const refused = (given: readonly Uint8Array[]): void => {
      assert.throws(() => read(given), KahunaError);
    };
    refused([second, ...rest]);
    refused([first, ...rest]);
    refused([first, second, second, ...rest]);
    refused([first, first, second, ...rest]);
    refused([first, rest[0] as Buffer, second, ...rest.slice(1)]);
    await fc.assert(
      fc.property(fc.nat(), fc.nat(), fc.integer({ min: 1, max: 255 }), (piece, place, flip) => {
        const damaged = pieces.map((one) => Buffer.from(one));
        const target = damaged[piece % damaged.length] as Buffer;
        const at = place % target.length;
        // The kind of a message is covered by the frame alone.
        fc.pre(!(target === damaged[0] && at === 5));
        target[at] = (target[at] ?? 0) ^ flip;
        let messages: Buffer[] = [];
        try {
          messages = read(damaged);
        } catch (error) {
          assert.ok(error instanceof KahunaError);
        }
        assert.deepEqual(messages, []);
      }),
    );
  });

  it('is refused at its first piece if it is too long, or one of too many', () => {
    const [first] = piecesOf(1, slicesOf(1_000), 100) as [Buffer];
    first.writeUIntLE(MESSAGE_BYTES_MAX + 1, 6, 6);
    assert.throws(() => read([first]), { code: 'PIECE_MALFORMED' });
    const many = Array.from(
      { length: OPEN_MESSAGES_MAX + 1 },
      (_, i) => piecesOf(i + 1, slicesOf(200), 100)[0] as Buffer,
    );
    assert.deepEqual(read(many.slice(0, OPEN_MESSAGES_MAX)), []);
    assert.throws(() => read(many), { code: 'PIECE_MALFORMED' });
  });
});

describe('long messages of a link', () => {
  /** All pieces that may leave now, each as the number of its message. */
  function leave(outgoing: Outgoing, most = Number.POSITIVE_INFINITY): number[] {
    const numbers: number[] = [];
    while (numbers.length < most) {
      const piece = outgoing.next(0);
      if (piece === null) break;
      numbers.push(piece.head.readUInt32LE(0));
    }
    return numbers;
  }

  it('are interleaved, and keep their order within a stream', () => {
    const outgoing = new Outgoing(new VirtualTime());
    const two = slicesOf(2 * PIECE_BYTES);
    outgoing.add(7, KIND, two);
    outgoing.add(7, KIND, slicesOf(10));
    outgoing.add(8, KIND, two);
    outgoing.add(0, KIND, two);
    outgoing.add(0, KIND, two);
    assert.ok(outgoing.isBusy(7) && outgoing.isBusy(8) && !outgoing.isBusy(0) && !outgoing.isBusy(9));
    assert.deepEqual(leave(outgoing), [1, 2, 3, 4, 1, 2, 3, 4]);
    // The window was full.
    outgoing.taken(8 * PIECE_BYTES);
    assert.deepEqual(leave(outgoing), [5]);
    assert.ok(outgoing.isEmpty && !outgoing.isBusy(7));
  });

  /** After a few lone messages, sends for five seconds. Returns the share of the bandwidth, and the last queuing time. */
  function carry(roundTripMs: number, bytesPerMs: number): { share: number; queuedMs: number } {
    let [nowMs, freeMs, sent, told] = [0, 0, 0, 0];
    const outgoing = new Outgoing({ monotonicMs: () => nowMs } as never);
    const confirmations: { bytes: number; atMs: number }[] = [];
    const value = [Buffer.alloc(70_000)];
    for (; nowMs < 10_000; nowMs++) {
      while (confirmations[0]?.atMs <= nowMs) outgoing.taken(confirmations.shift().bytes);
      for (let piece; ; sent += piece.count) {
        if (outgoing.isEmpty && nowMs >= 5_000) outgoing.add(1, KIND, value);
        if ((piece = outgoing.next(0)) === null) break;
        freeMs = Math.max(freeMs, nowMs) + piece.count / bytesPerMs;
        if (sent + piece.count - told >= TAKEN_BYTES_STEP)
          confirmations.push({ bytes: (told = sent + piece.count), atMs: freeMs + roundTripMs });
      }
      if (nowMs < 5_000 && nowMs % 200 === 0) outgoing.add(1, KIND, value);
    }
    return { share: (sent - 25 * 70_000) / 5_000 / bytesPerMs, queuedMs: freeMs - nowMs };
  }

  for (const roundTripMs of [1, 70, 150]) {
    it(`fill a link with a round trip of ${roundTripMs} ms, and queue up only briefly`, () => {
      for (const bytesPerMs of [1_000, 12_000, 40_000]) {
        const { share, queuedMs } = carry(roundTripMs, bytesPerMs);
        assert.ok(share > 0.9 && queuedMs < 300, `${share} of ${bytesPerMs} bytes per ms, queued for ${queuedMs} ms`);
      }
    });
  }

  it('wait for the other side once a window is under way', () => {
    const time = new VirtualTime();
    const outgoing = new Outgoing(time);
    outgoing.add(0, KIND, [Buffer.alloc(8 * WINDOW_BYTES_FIRST)]);
    const window = WINDOW_BYTES_FIRST / PIECE_BYTES;
    assert.equal(leave(outgoing).length, window);
    outgoing.taken(PIECE_BYTES);
    assert.equal(leave(outgoing).length, 1);
    outgoing.taken(WINDOW_BYTES_FIRST);
    assert.ok(leave(outgoing).length > window, 'what is confirmed soon opens the window further');
    assert.throws(() => {
      outgoing.taken(0);
    }, KahunaError);
    assert.throws(() => {
      outgoing.taken(100 * WINDOW_BYTES_FIRST);
    }, KahunaError);
  });
});
