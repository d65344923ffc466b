/**
 * Cursors that no server has returned. Redis's own answers to ordinary ones are in golden/generic.txt.
 */
import assert from 'node:assert/strict';

import { readScanCursor } from '../../src/commands/keys/scans.ts';
import { Args } from '../../src/commands/framework/args.ts';
import { ReplyError } from '../../src/resp/reply.ts';

const read = (text: string): bigint => readScanCursor(new Args().reset([Buffer.from('SCAN'), Buffer.from(text)], 0));

describe('a cursor', () => {
  it('is any integer of 64 bits, as strtoul reads it', () => {
    const specs: readonly [text: string, cursor: bigint][] = [
      ['', 0n],
      ['0', 0n],
      ['+5', 5n],
      ['-1', 2n ** 64n - 1n],
      ['18446744073709551615', 2n ** 64n - 1n],
      [`${'0'.repeat(100)}7`, 7n],
      [`-${'0'.repeat(100)}`, 0n],
    ];
    for (const [text, cursor] of specs) assert.equal(read(text), cursor, text);
    for (const text of ['+', '-', 'x', '5x', ' 5', '18446744073709551616', '9'.repeat(21)]) {
      assert.throws(() => read(text), ReplyError, text);
    }
  });

  it('of 20 million digits is refused at once @nightly', () => {
    const text = '9'.repeat(20_000_000);
    const before = process.cpuUsage().user;
    assert.throws(() => read(text), ReplyError);
    assert.ok(process.cpuUsage().user - before < 1_000_000);
  });
});
