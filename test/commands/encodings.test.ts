/** The settings that steer OBJECT ENCODING. Each expected answer is that of redis-server 7.2.6 with the same settings. */
import assert from 'node:assert/strict';
import { DEFAULT_ENCODING_LIMITS, type EncodingLimits } from '../../src/commands/framework/encoding-limits.ts';
import { SETTINGS } from '../../src/config/settings.ts';
import { Client } from './client.ts';

const LOW: EncodingLimits = {
  ...DEFAULT_ENCODING_LIMITS,
  'hash-max-listpack-entries': 3,
  'hash-max-listpack-value': 5,
  'list-max-listpack-size': 4,
  'set-max-intset-entries': 4,
  'set-max-listpack-entries': 3,
  'set-max-listpack-value': 5,
  'zset-max-listpack-entries': 3,
  'zset-max-listpack-value': 5,
  'stream-node-max-entries': 10,
};

function encodingAfter(limits: EncodingLimits, ...commands: readonly string[]): string {
  const client = new Client();
  client.view.encodingLimits = limits;
  for (const command of commands) client.run(...command.split(' '));
  return client.run('OBJECT', 'ENCODING', 'k').replace(/^.*"(.*)"$/, '$1');
}

describe('OBJECT ENCODING', () => {
  it('follows settings with these defaults', () => {
    for (const [name, value] of Object.entries(DEFAULT_ENCODING_LIMITS)) {
      assert.equal(SETTINGS[name as keyof EncodingLimits].default, value);
    }
  });

  for (const [expected, ...commands] of [
    ['listpack', 'HSET k a 1 b 2 c 12345'],
    ['hashtable', 'HSET k a 1 b 2 c 3', 'HSET k d 4', 'HDEL k d c b'],
    ['hashtable', 'HSET k a 1 a 1 a 1 a 1'],
    ['hashtable', 'HSET k a 123456'],
    ['intset', 'SADD k 1 2 3 4'],
    ['hashtable', 'SADD k 1 2 3 4', 'SADD k 5'],
    ['listpack', 'SADD k 1 2', 'SADD k a'],
    ['hashtable', 'SADD k 1 2 3', 'SADD k a'],
    ['hashtable', 'SADD k 1 1 1 1 1'],
    ['hashtable', 'SADD k abcdef'],
    ['listpack', 'ZADD k 1 a 2 b 3 c', 'ZADD k 9 c'],
    ['skiplist', 'ZADD k 1 a 2 b 3 c', 'ZADD k 4 d'],
    ['skiplist', 'ZADD k 1 a 1 a 1 a 1 a'],
    ['skiplist', 'ZADD k 1 abcdef'],
    ['listpack', 'RPUSH k a b c d'],
    ['quicklist', 'RPUSH k a b c d e', 'LPOP k'],
    ['quicklist', 'RPUSH k a b c d', 'LSET k 0 z'],
    ['listpack', 'RPUSH k a b c d e f g', 'LTRIM k 0 1'],
  ]) {
    it(`says ${expected} after ${commands.join(', ')}`, () => {
      assert.equal(encodingAfter(LOW, ...commands), expected);
    });
  }

  it('of a list follows a limit of bytes', () => {
    const push = `RPUSH k ${Array.from({ length: 4 }, () => 'x'.repeat(1_000)).join(' ')}`;
    const limits = { ...DEFAULT_ENCODING_LIMITS, 'list-max-listpack-size': -1 };
    assert.equal(encodingAfter(limits, push), 'listpack');
    assert.equal(encodingAfter(limits, push, 'RPUSH k '.padEnd(1_000, 'x')), 'quicklist');
    assert.equal(encodingAfter(DEFAULT_ENCODING_LIMITS, push, 'RPUSH k '.padEnd(1_000, 'x')), 'listpack');
  });
});

describe('XTRIM with ~', () => {
  it('removes as many entries at a time as stream-node-max-entries says', () => {
    const client = new Client();
    client.view.encodingLimits = LOW;
    for (let i = 1; i <= 75; i++) client.run('XADD', 'k', `${i}-1`, 'f', 'v');
    assert.equal(client.run('XTRIM', 'k', 'MAXLEN', '~', '22'), ':50');
  });
});
