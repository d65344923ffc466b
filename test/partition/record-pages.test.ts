/** The pages of packed keys give their memory back, because `maxmemory` counts only the records. */
import assert from 'node:assert/strict';
import { RecordPages } from '../../src/partition/evaluate/cache/record-pages.ts';

describe('record pages', () => {
  for (const recordBytes of [48, 2_080]) {
    it(`shrink when their records of ${recordBytes} bytes are removed, and grow again`, () => {
      const records = new RecordPages(recordBytes);
      for (const count of [5_000, 1, 5_000]) {
        while (records.count < count) records.push();
        records.pageOf(count - 1).bytes.writeUInt8(1, records.offsetOf(count - 1) + recordBytes - 1);
        while (records.count > 0) records.remove(0);
        assert.ok(records.pageOf(0).bytes.length <= 10_000);
      }
    });
  }
});
