/** Long answers, which are encoded piece by piece, have the bytes of short ones. */
import assert from 'node:assert/strict';
import { TextList } from '../../src/commands/framework/text-list.ts';
import { encodeReply } from '../../src/resp/encode.ts';
import { EncodedReply } from '../../src/resp/reply.ts';
import { MemoryView } from '../doubles/memory-view.ts';

describe('an answer of many texts', () => {
  it('is the same whether it is encoded at its end or before', () => {
    const texts = Array.from({ length: 24_000 }, (_, i) => (i % 1_000 === 0 ? 'x'.repeat(20_000) : `text ${i}\xff`));
    for (const protocol of [2, 3] as const) {
      for (const shape of ['array', 'set', 'map'] as const) {
        const [atOnce, inPieces] = [false, true].map((mayPause) => {
          const list = new TextList(Object.assign(new MemoryView(), { protocol, mayPause }), shape, texts.length);
          for (const text of texts) list.add(text);
          return list.end();
        });
        assert.ok(inPieces instanceof EncodedReply && !(atOnce instanceof EncodedReply));
        assert.ok(
          Buffer.from(encodeReply(atOnce ?? null, protocol)).equals(inPieces.bytes),
          `${shape}, RESP${protocol}`,
        );
      }
    }
  });
});
