/**
 * The server remembers texts of a client as copies of a few bytes, and frees the rest. Measured on V8's heap, after a
 * collection.
 */
import assert from 'node:assert/strict';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

import { ErrorReply } from '../../src/resp/reply.ts';
import { ServerStats } from '../../src/server/observe/stats.ts';
import { createWorld } from './harness.ts';

const TEXT_BYTES = 4 * 1024 * 1024;
const TEXTS = 16;

describe('long texts of clients', () => {
  setFlagsFromString('--expose-gc');
  const usedBytes = (): number => {
    for (let i = 0; i < 3; i++) runInNewContext('gc()');
    const { heapUsed, external } = process.memoryUsage();
    return heapUsed + external;
  };
  const assertFreed = (before: number): void => {
    const kept = usedBytes() - before;
    assert.ok(kept < 4 * TEXT_BYTES, `${kept} bytes are kept of ${TEXTS * TEXT_BYTES}`);
  };

  it('are not kept by the counters of errors @slow', () => {
    const stats = new ServerStats();
    const before = usedBytes();
    for (let i = 0; i < TEXTS; i++) {
      const text = Buffer.alloc(TEXT_BYTES, `ABCDEFGHIJKLMNOP${i} `).toString('latin1');
      stats.recordError(new ErrorReply(text));
    }
    assertFreed(before);
    assert.equal(stats.errorsByPrefix.size, TEXTS);
  });

  it('are not kept by ACL LOG @slow', async () => {
    const world = await createWorld();
    const client = await world.connect();
    const before = usedBytes();
    for (let i = 0; i < TEXTS; i++) {
      await client.error('AUTH', Buffer.alloc(TEXT_BYTES, `user-${i} `).toString('latin1'), 'x');
    }
    assertFreed(before);
  });
});
