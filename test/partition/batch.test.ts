/**
 * The log entry of a batch. Other tests check its content (entry format, leader state); this one checks the memory that
 * it keeps.
 */
import { strict as assert } from 'node:assert';
import { crc32 } from '../../src/base/checksum.ts';
import { sumOf } from '../../src/base/known-sums.ts';
import { Batch } from '../../src/partition/evaluate/batch.ts';
import { putKeyRecords } from '../../src/partition/evaluate/record-writer.ts';
import { PAGE_BYTES, stringFromBytes } from '../../src/values/string.ts';
import { decodeEntry } from '../../src/partition/records/entry-format.ts';
import { decodeAnswers } from '../support/answers.ts';

describe('entries of small batches', () => {
  it('keep nothing else in memory, whatever was allocated between them', () => {
    const batch = new Batch();
    const entries: Uint8Array[] = [];
    for (let i = 0; i < 20_000; i++) {
      const { buffer, offset } = batch.put(20, 80, i, 0);
      buffer.fill(i, offset, offset + 100);
      entries.push(batch.encode());
      batch.reset();
      // Allocated from the memory that Node.js shares between small buffers.
      assert.equal(Buffer.from('x'.repeat(1_000)).length, 1_000);
    }
    const kept = [...new Set(entries.map(({ buffer }) => buffer))].reduce((sum, { byteLength }) => sum + byteLength, 0);
    const bytes = entries.reduce((sum, { length }) => sum + length, 0);
    assert.ok(kept < bytes * 1.1, `${kept} bytes for ${bytes}`);
  });
});

describe('a long entry', () => {
  it('reads as one that was copied, with the answers behind its changes', () => {
    const entryOf = (page: number, count: number): Uint8Array => {
      const batch = new Batch();
      batch.timeMs = 7;
      batch.lastTimestamp = 9;
      batch.expect(count * (page + 64));
      for (let i = 0; i < count; i++) {
        const { buffer, offset } = batch.put(20, page, i + 1, 0);
        buffer.fill(i, offset, offset + 20 + page);
      }
      batch.countChange(0, 1);
      batch.answer({ node: 1, epoch: 2, counter: 3 }, Buffer.from('+OK\r\n'));
      const entry = batch.encode();
      batch.reset();
      assert.ok(batch.isEmpty && batch.sizeBytes === 0);
      return entry;
    };
    for (const count of [1, 600]) {
      const bytes = entryOf(16_384, count);
      const entry = decodeEntry(bytes);
      assert.deepEqual(
        entry.records.map(({ timestamp }) => timestamp),
        Array.from({ length: count }, (_, i) => i + 1),
      );
      assert.deepEqual([entry.timeMs, entry.lastTimestamp, entry.countChanges.length], [7, 9, 1]);
      assert.deepEqual(
        decodeAnswers(bytes).map(({ reply }) => Buffer.from(reply).toString()),
        ['+OK\r\n'],
      );
    }
  });
});

describe('the entry of a long value', () => {
  const put = (batch: Batch, bytes: Uint8Array, key: string): void => {
    const value = stringFromBytes(bytes);
    const target = { slot: 1, namespace: 0, key, timestamp: 5, replaces: 0 };
    putKeyRecords(batch, {
      ...target,
      value,
      old: undefined,
      expiresAtMs: 0,
      isReplacedUnknown: false,
      forgetsPast: false,
    });
  };

  it('has a known checksum, also after a failed evaluation, whether its memory was copied or not', () => {
    for (const pageCount of [5, 300]) {
      const bytes = Buffer.alloc(
        pageCount * PAGE_BYTES + 9,
        Uint8Array.from({ length: 251 }, (_, at) => at),
      );
      const batch = new Batch();
      put(batch, bytes, 'a');
      const { position } = batch;
      put(batch, bytes.subarray(1), 'failed');
      batch.truncate(position);
      put(batch, bytes.subarray(7), 'b');
      const entry = batch.encode();
      const sum = crc32(entry);
      const page = Buffer.from(entry).indexOf(bytes.subarray(PAGE_BYTES, 2 * PAGE_BYTES));
      entry.fill(0, page, page + 1_000);
      assert.equal(sumOf(entry), sum, 'the pages are not read again');
    }
  });
});
