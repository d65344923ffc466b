/** What format 9 stores opens without loss. test/node/format-9/make.sh describes the stored files. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { expectFilled, openRestored } from './stored-contents.ts';
import { openStored } from './stored-directory.ts';

const FOLDER = new URL('./format-9/', import.meta.url);
const MADE_AT_MS = Number(readFileSync(new URL('made-at-ms', FOLDER), 'latin1'));

describe('what a build of format 9 wrote', () => {
  for (const source of ['directory', 'backup', 'archive'] as const) {
    it(`its ${source} has the keys, the ids of sequences, and the token of each owner`, async () => {
      const stored = await (source === 'directory'
        ? openStored(FOLDER, MADE_AT_MS)
        : openRestored(FOLDER, MADE_AT_MS, source));
      try {
        const { redis } = stored;
        await expectFilled(redis, source === 'backup' ? 'a' : 'b');
        const tokens = Object.entries(await redis.hgetall('tokens'));
        assert.equal(tokens.length, 4);
        for (const [holder, token] of tokens) {
          const [name, owner] = holder.split(' ');
          assert.equal(await redis.call('KAHUNA.LOCK', 'TOKEN', name, 'OWNER', owner), Number(token));
          assert.equal(await redis.call('KAHUNA.FENCE', name, token), 'OK');
        }
        const next = (id: string) => redis.call('KAHUNA.SEQ', 'NEXT', 'numbers', 'IDEMPOTENCY', id);
        assert.ok(Number(await next('second')) > 1);
        assert.equal(await next('first'), 1);
        if (source !== 'directory') return;
        const watch = [await redis.get('registered-at'), 'KEY', 'service'];
        assert.equal((await redis.call('KAHUNA.WATCH', watch))[1].length, 1);
        assert.equal((await redis.call('KAHUNA.WATCH', ...watch, 'NOTTL'))[1].length, 0);
      } finally {
        await stored.close();
      }
    });
  }
});
