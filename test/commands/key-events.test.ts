/**
 * What commands report about keys, as Redis 7.2 does (fields that expire: Redis 8.8). compat/comparisons/oracle/run.ts compares the
 * events of random commands with a real Redis; here are those of each group of commands, and of what the oracle lacks.
 */
import { strict as assert } from 'node:assert';
import { Client } from './client.ts';

/** Commands of one connection, one after the other, and their events. */
const TOLD: readonly (readonly [command: string, ...events: readonly string[]])[] = [
  ['SET s 1 EX 100', 'set s', 'expire s'],
  ['INCR s', 'incrby s'],
  ['GETEX s PERSIST', 'persist s'],
  ['INCREX s EX 100', 'incrby s', 'expire s'],
  ['MSETEX 1 s 1 EX 100', 'expire s', 'set s'],
  ['SETBIT s 0 0'],
  ['GETDEL s', 'del s'],
  ['RPUSH l a b', 'rpush l'],
  ['LMOVE l m LEFT RIGHT', 'rpush m', 'lpop l'],
  ['LTRIM l 5 6', 'ltrim l', 'del l'],
  ['RENAME m l', 'rename_from m', 'rename_to l'],
  ['SADD a 1 2', 'sadd a'],
  ['SMOVE a b 1', 'srem a', 'sadd b'],
  ['SINTERSTORE b a x', 'del b'],
  ['SPOP a 5', 'spop a', 'del a'],
  ['ZADD z 1 m', 'zadd z'],
  ['ZADD z 1 m'],
  ['ZINCRBY z 1 m', 'zincr z'],
  ['ZREMRANGEBYSCORE z 0 9', 'zremrangebyscore z', 'del z'],
  ['XADD x MAXLEN 1 1-1 f v', 'xadd x'],
  ['XADD x MAXLEN 1 2-1 f v', 'xadd x', 'xtrim x'],
  ['XGROUP CREATE x g 0', 'xgroup-create x'],
  ['XREADGROUP GROUP g c STREAMS x >', 'xgroup-createconsumer x'],
  ['HSET h a 1 b 2 c 3 d 4', 'hset h'],
  ['HEXPIRE h 100 FIELDS 2 a b', 'hexpire h'],
  ['HPERSIST h FIELDS 1 a', 'hpersist h'],
  ['HGETEX h PERSIST FIELDS 1 b', 'hpersist h'],
  ['HGETEX h PXAT 1 FIELDS 1 b', 'hdel h'],
  ['HSETEX h EX 100 FIELDS 1 a 1', 'hset h', 'hexpire h'],
  ['HGETDEL h FIELDS 3 a c d', 'hdel h', 'del h'],
  ['FLUSHALL'],
];

describe('commands tell about keys', () => {
  it('what Redis does, in its order', () => {
    const client = new Client();
    for (const [command, ...events] of TOLD) {
      client.view.events.length = 0;
      client.line(command);
      assert.deepEqual(
        client.view.events.map((event) => event.replace(/ 0 /, ' ')),
        events,
        command,
      );
    }
  });
});
