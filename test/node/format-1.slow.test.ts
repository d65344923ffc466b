/**
 * Data that the release of format 1 stored opens without loss: test/node/format-1/ holds a directory that commit
 * 2d4627e wrote (make.sh there describes it), and a node on the real disk reads back each kind of data in it.
 */
import assert from 'node:assert/strict';
import { openStored } from './stored-directory.ts';

const MADE_AT_MS = 1797827197299;
const SCRIPT_SHA = 'd3c21d0c2b9ca22f82737626a27bcaf5d288f99f';

/** Field, value, field, value … as an object. */
function fieldsOf(reply) {
  return Object.fromEntries(reply.flatMap((field, i) => (i % 2 === 0 ? [[field, reply[i + 1]]] : [])));
}

describe('a data directory of format 1', () => {
  let stored;
  let redis;

  before(async () => {
    stored = await openStored(new URL('./format-1/', import.meta.url), MADE_AT_MS);
    ({ redis } = stored);
  });

  after(() => stored?.close());

  it('has all strings, long ones, bits, and those of other databases', async () => {
    assert.equal(await redis.get('greeting'), 'hello, world');
    assert.equal(await redis.incr('counter'), 43);
    const long = await redis.get('long');
    assert.equal(long, `${'x'.repeat(20_000)}changed${'x'.repeat(40_000 - 20_007)}`);
    assert.equal(await redis.getbit('bits', 100), 1);
    assert.deepEqual(await redis.mget('a{1}', 'b{2}', 'c{3}', 'd{4}'), ['1', '2', '3', '4']);
    assert.equal(await redis.get('written-later'), 'yes', 'what was only in the log');
    assert.equal(await redis.dbsize(), 12);
    await redis.select(3);
    assert.equal(await redis.get('other-database'), 'yes');
    await redis.select(0);
  });

  it('has times to live', async () => {
    assert.equal(await redis.expiretime('until-2100'), 4102444800);
    assert.equal(await redis.exists('soon-gone', 'deleted'), 0);
  });

  it('has locks with their owners and tokens', async () => {
    const held = fieldsOf(await redis.call('KAHUNA.LOCK', 'INFO', 'held'));
    assert.equal(held.owner, 'worker-1');
    assert.equal(await redis.call('KAHUNA.LOCK', 'ACQUIRE', 'held', 'somebody else', 'PX', 1000), null);
    assert.equal(held.token, 1);
    assert.equal(await redis.call('KAHUNA.LOCK', 'ACQUIRE', 'held', 'worker-1', 'PX', 25_920_000_000), 1);
    assert.equal(await redis.call('KAHUNA.LOCK', 'TOKEN', 'old-style'), 7363900161589248);
    const token = await redis.call('KAHUNA.LOCK', 'ACQUIRE', 'released', 'worker-3', 'PX', 1000);
    assert.ok(token > 1, 'a new grant has a higher token than the one before');
  });

  it('has sequences and the answers of their idempotency ids', async () => {
    assert.equal(await redis.call('KAHUNA.SEQ', 'NEXT', 'orders', 'IDEMPOTENCY', 'first'), 1002);
    assert.equal(await redis.call('KAHUNA.SEQ', 'NEXT', 'orders'), 1013);
  });

  it('has scripts', async () => {
    assert.equal(await redis.evalsha(SCRIPT_SHA, 1, 'greeting'), 'hello, world');
  });

  it('has the older versions of keys', async () => {
    const versions = (await redis.call('KAHUNA.HISTORY', 'price')).map(fieldsOf);
    assert.deepEqual(
      versions.map(({ kind, value }) => (kind === 'deleted' ? kind : value)),
      ['14', 'deleted', '13', '12', '10'],
    );
    const { value } = fieldsOf(await redis.call('KAHUNA.GET', 'price', 'ASOF', versions[3].revision));
    assert.equal(value, '12');
  });
});
