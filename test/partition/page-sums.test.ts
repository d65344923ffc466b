/** Checksums of pages that are computed before they are needed: the right ones, for these pages only. */
import { strict as assert } from 'node:assert';
import { crc32 } from '../../src/base/checksum.ts';
import { PageSums } from '../../src/partition/evaluate/page-sums.ts';
import { PAGE_BYTES } from '../../src/values/string.ts';

it('sums of pages belong to full pages of one buffer', () => {
  const memory = Buffer.allocUnsafeSlow(3 * PAGE_BYTES);
  memory.forEach((_, at) => (memory[at] = at >>> 7));
  const argument = memory.subarray(5, 5 + 2 * PAGE_BYTES + 9);
  const sums = new PageSums(memory.buffer);
  for (let at = 0; at < argument.length; at += PAGE_BYTES) sums.add(argument, at);
  const page = argument.subarray(0, PAGE_BYTES);
  const known = crc32(page);
  memory[5] = 77;
  assert.equal(sums.of(page), known, 'it is not computed again');
  for (const other of [Buffer.from(page), page.subarray(0, 9), memory.subarray(6, 6 + PAGE_BYTES), argument]) {
    assert.equal(sums.of(other), crc32(other));
  }
});
