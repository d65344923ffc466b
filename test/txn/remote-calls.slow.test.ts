/**
 * Large collections in transactions over several partitions: commands travel to them, and their changes are prepared
 * there; the collections stay where they are. A key's first character is its partition.
 */
import { strict as assert } from 'node:assert';
import { dataCommandsByName } from '../../src/commands/index.ts';
import { createScriptCommands } from '../../src/commands/scripts/scripts.ts';
import { SENT_COLLECTION_BYTES_MAX } from '../../src/partition/limits.ts';
import { tryAgain } from '../../src/resp/errors.ts';
import type { Reply } from '../../src/resp/reply.ts';
import { InteractiveTransaction } from '../../src/txn/interactive/interactive.ts';
import { AsOfReads } from '../../src/txn/past/as-of-reads.ts';
import { Coordinator } from '../../src/txn/coordinator.ts';
import {
  CALLS_BEFORE_LONG_COPY,
  CALLS_BEFORE_SHORT_COPY,
  RESTARTS_BEFORE_SUSPENSION,
  RESTARTS_MAX,
} from '../../src/txn/limits.ts';
import { Recovery } from '../../src/txn/commit/recovery.ts';
import { createTestHost } from '../scripting/script-client.ts';
import { ALL_SLOTS_AT_FIRST, addSpecs, callOf, Partitions } from './partitions.ts';
import { method, watched } from '../simulation/planted/patch.ts';
import { RemoteCalls } from '../../src/txn/evaluation/remote-calls.ts';
import { Fetcher } from '../../src/txn/fetch/fetcher.ts';
import { Reconnaissance } from '../../src/txn/fetch/reconnaissance.ts';

const MANY = 200;
const names = (prefix: string): readonly string[] => Array.from({ length: MANY }, (_, i) => `${prefix}${i}`);

/** A hash, a list, a set and a sorted set, too large to travel, in the second partition, and a set in the third. */
async function withLarge(): Promise<Partitions> {
  const world = await Partitions.create();
  await world.ask('HSET', '2hash', ...names('f').flatMap((name) => [name, `of ${name}`]));
  await world.ask('RPUSH', '2list', ...names('e'));
  await world.ask('SADD', '2set', ...names('m'));
  await world.ask('ZADD', '2ranks', ...names('p').flatMap((name, i) => [`${i}`, name]));
  await world.ask('SADD', '3set', ...names('m'));
  return world;
}

/** Without predictions, each command that needs elements is a remote call. */
function withoutPredictions(): void {
  let restore: () => void;
  before(() => {
    restore = method(Reconnaissance.prototype, 'supply', () => () => Promise.resolve(false));
  });
  after(() => restore());
}

/** The number of times that the method is called during the work. */
async function countCalls(prototype, name: string, work: () => Promise<unknown>): Promise<number> {
  let count = 0;
  const restore = watched(prototype, name, { before: () => count++ });
  await work().finally(restore);
  return count;
}

async function addScripts(): Promise<void> {
  const host = await createTestHost();
  addSpecs(createScriptCommands({ host, bodyOf: () => undefined, commandOf: (name) => dataCommandsByName.get(name) }));
}

describe('a transaction with a remote large collection', () => {
  withoutPredictions();

  it('sends the change of a field, and never the hash', async () => {
    const world = await withLarge();
    const bytes: number[] = [];
    world.interfere = (step) => {
      bytes.push(step.bytes);
      return undefined;
    };
    assert.equal(await world.run(['SET', '1a', 'x'], ['HSET', '2hash', 'f7', 'new', 'more', 'y']), '*2 +OK :1');
    assert.deepEqual(world.lines.slice(0, 5), [
      '1 LOCK a',
      '2 LOCK hash',
      '2 CALL HSET 2hash f7 new more y',
      '2 PREPARE read hash write hash',
      '1 COMMIT write a with 2',
    ]);
    assert.ok(Math.max(...bytes) < 250, `${bytes.join(' ')} bytes`);
    assert.equal(await world.ask('HMGET', '2hash', 'f7', 'f8', 'more'), '*3 $3 new $5 of f8 $1 y');
    assert.equal(await world.ask('HLEN', '2hash'), `:${MANY + 1}`);
    world.twoPhase.decisions.forgetSettled();
    await world.settle();
    assert.deepEqual(world.leftovers, []);
  });

  it('shows its own changes to its later commands, and to nobody else before the commit', async () => {
    const world = await withLarge();
    const seen: Promise<Reply>[] = [];
    world.interfere = ({ line }) => {
      if (line.startsWith('2 CALL')) seen.push(world.submit(2, ['HGET', '2hash', 'f1']));
      return undefined;
    };
    const reply = await world.run(
      ['HSET', '2hash', 'f1', '10'],
      ['HINCRBY', '2hash', 'f1', '5'],
      ['SET', '1a', 'x'],
      ['HGET', '2hash', 'f1'],
      ['HDEL', '2hash', 'f1', 'f2'],
      ['HLEN', '2hash'],
    );
    assert.equal(reply, `*6 :0 :15 +OK $2 15 :2 :${MANY - 2}`);
    assert.deepEqual(
      world.lines.filter((line) => line.includes('CALL')),
      ['2 CALL HSET 2hash f1 10, HINCRBY 2hash f1 5', '2 CALL HDEL 2hash f1 f2, HLEN 2hash besides f1'],
    );
    assert.deepEqual(await Promise.all(seen), ['of f1', 'of f1']);
    assert.equal(await world.ask('HMGET', '2hash', 'f1', 'f2', 'f3'), '*3 $-1 $-1 $5 of f3');
  });

  it('lets fields expire, and does not find those that have', async () => {
    const world = await withLarge();
    assert.equal(
      await world.run(
        ['SET', '1a', 'x'],
        ['HPEXPIRE', '2hash', '500', 'FIELDS', '2', 'f1', 'f2'],
        ['HSETEX', '2hash', 'PX', '9000', 'FIELDS', '1', 'f3', 'new'],
        ['HTTL', '2hash', 'FIELDS', '2', 'f3', 'f4'],
      ),
      '*4 +OK *2 :1 :1 :1 *2 :9 :-1',
    );
    assert.equal(await world.ask('HTTL', '2hash', 'FIELDS', '2', 'f2', 'f3'), '*2 :1 :9');
    // Nothing but the reads can delete them.
    world.nowMs += 600;
    for (const leader of world.byGroup.values()) leader.nowMs += 600;
    assert.equal(
      await world.run(['SET', '1a', 'y'], ['HLEN', '2hash'], ['HGET', '2hash', 'f1'], ['HGET', '2hash', 'f3']),
      `*4 +OK :${MANY - 2} $-1 $3 new`,
    );
    assert.equal(await world.run(['COPY', '2hash', '3copy'], ['HLEN', '3copy']), `*2 :1 :${MANY - 2}`);
    assert.equal(await world.ask('HTTL', '3copy', 'FIELDS', '2', 'f3', 'f4'), '*2 :9 :-1');
  });

  it('undoes a command that fails, and none of the others', async () => {
    const world = await withLarge();
    const reply = await world.run(
      ['SET', '1a', 'x'],
      ['HSET', '2hash', 'f1', 'a'],
      ['HINCRBY', '2hash', 'f1', '1'],
      ['SADD', '2hash', 'm'],
      ['HSET', '2hash', 'f2', 'b'],
      ['LPUSH', '2hash', 'm'],
    );
    const wrong = '-WRONGTYPE Operation against a key holding the wrong kind of value';
    assert.equal(reply, `*6 +OK :0 -ERR hash value is not an integer ${wrong} :0 ${wrong}`);
    assert.equal(await world.ask('HMGET', '2hash', 'f1', 'f2'), '*2 $1 a $1 b');
  });

  it('keeps all changes of the last commands that it sends before it fetches the elements', async () => {
    const world = await withLarge();
    const apart = Array.from({ length: CALLS_BEFORE_SHORT_COPY - 1 }, () => [
      ['ZCOUNT', '2ranks', '50', '150'],
      ['INCR', '1a'],
    ]);
    await world.run(...apart.flat(), ['LINSERT', '2list', 'BEFORE', 'e100', 'new'], ['RPUSH', '2list', 'last']);
    assert.equal(await world.ask('LINDEX', '2list', '100'), '$3 new');
    assert.equal(await world.ask('LLEN', '2list'), `:${MANY + 2}`);
  });

  it('does the same for scripts, one command after the other', async () => {
    await addScripts();
    const world = await withLarge();
    const script = `
      redis.call('SET', KEYS[1], 'x')
      local sum = 0
      for i = 1, 5 do sum = sum + redis.call('HINCRBY', KEYS[2], 'n', i) end
      redis.call('ZADD', KEYS[3], 1000, 'last')
      return {sum, redis.call('ZREVRANK', KEYS[3], 'last'), redis.pcall('GET', KEYS[2]).err ~= nil, redis.call('HLEN', KEYS[2])}`;
    assert.equal(await world.run(['EVAL', script, '3', '1a', '2hash', '2ranks']), `*4 :35 :0 :1 :${MANY + 1}`);
    assert.equal(await world.ask('HGET', '2hash', 'n'), '$2 15');
    assert.equal(await world.ask('ZSCORE', '2ranks', 'last'), '$4 1000');
  });

  it('gives a script that goes on the elements, and prepares the changed ones alone', async () => {
    await addScripts();
    const world = await withLarge();
    const script = `
      redis.call('SET', KEYS[1], 'x')
      for i = 1, 2000 do
        redis.call('HINCRBY', KEYS[2], 'n' .. i % 7, 1)
        redis.call('HRANDFIELD', KEYS[2])
      end
      redis.call('HDEL', KEYS[2], 'n0', 'f3')
      return redis.call('HLEN', KEYS[2])`;
    const prepared: number[] = [];
    world.interfere = ({ line, bytes }) => {
      if (line.includes('PREPARE')) prepared.push(bytes);
      return undefined;
    };
    assert.equal(await world.run(['EVAL', script, '2', '1a', '2hash']), `:${MANY + 5}`);
    const calls = world.lines.filter((line) => /CALL|COPY/.test(line));
    assert.equal(calls.length, 17);
    assert.match(calls.at(-1) ?? '', /^2 COPY hash from 0$/);
    assert.ok((prepared[0] ?? Infinity) < 300, `${prepared.join(' ')} bytes`);
    assert.equal(await world.ask('HMGET', '2hash', 'n0', 'n1', 'n6', 'f3', 'f4'), '*5 $-1 $3 286 $3 285 $-1 $5 of f4');
    assert.equal(await world.ask('HLEN', '2hash'), `:${MANY + 5}`);
  });

  it('copies a long collection for a script that has sent many commands to it', async () => {
    await addScripts();
    const world = await withLarge();
    await world.ask('HSET', '2hash', 'long', 'x'.repeat(1024 * 1024));
    const script = `
      for i = 1, 5000 do
        redis.call('HINCRBY', KEYS[2], 'n' .. i % 7, 1)
        redis.call('HRANDFIELD', KEYS[2])
      end
      return redis.call('SET', KEYS[1], 'x')`;
    assert.equal(await world.run(['EVAL', script, '2', '1a', '2hash']), '+OK');
    assert.equal(world.lines.filter((line) => line.includes('CALL')).length, CALLS_BEFORE_LONG_COPY);
    assert.equal(await world.ask('HMGET', '2hash', 'n1', 'n6', 'f4'), '*3 $3 715 $3 714 $5 of f4');
    assert.equal(await world.ask('HLEN', '2hash'), `:${MANY + 8}`);
  });

  it('does the same for EXEC', async () => {
    const world = await withLarge();
    await world.ask('HSET', '2hash', 'long', 'x'.repeat(1024 * 1024));
    const count = CALLS_BEFORE_LONG_COPY + 10;
    const calls = Array.from({ length: count }, (_, i) => [
      ['HEXISTS', '2hash', `n${i}`],
      ['INCR', '1a'],
    ]);
    assert.doesNotMatch(await world.run(...calls.flat()), /ERR/);
    assert.equal(await world.ask('GET', '1a'), `$4 ${count}`);
  });

  it('suspends EXEC instead of restarting it, however many collections it uses', async () => {
    const world = await Partitions.create();
    const keys = Array.from({ length: RESTARTS_MAX + 10 }, (_, i) => `${2 + (i % 2)}list${i}`);
    for (const key of keys) await world.ask('RPUSH', key, 'first', 'x'.repeat(2_000), 'last');
    const calls = keys.flatMap((key) => [
      ['INCR', '1a'],
      ['LPOS', key, 'last'],
    ]);
    const expected = `*${calls.length} ${keys.map((_, i) => `:${i + 1} :2`).join(' ')}`;
    const run = async () => assert.equal(await world.run(...calls), expected);
    const runCount = await countCalls(RemoteCalls.prototype, 'begin', run);
    assert.ok(runCount <= RESTARTS_BEFORE_SUSPENSION + 1, `${runCount} runs`);
    assert.equal(await world.ask('GET', '1a'), `$4 ${keys.length}`);
  });

  it('gives a suspended EXEC the replies and changes that it has in one partition', async () => {
    const outcomeIn = async ([hash, set, other]: readonly string[]) => {
      const world = await Partitions.create();
      await world.ask('HSET', hash, 'long', 'x'.repeat(SENT_COLLECTION_BYTES_MAX), 'text', 'abc');
      for (const key of [set, other])
        await world.ask('SADD', key, 'x'.repeat(SENT_COLLECTION_BYTES_MAX), ...names(key[1]));
      const calls = Array.from({ length: 30 }, (_, i) => [
        ['HINCRBY', hash, `n${i % 4}`, `${i}`],
        ['HINCRBY', hash, 'text', '1'],
        ['SMOVE', set, other, `s${i % 20}`],
        ['SISMEMBER', other, `s${i}`],
        ['HDEL', hash, `n${i % 3}`],
      ]);
      const reply = await world.run(...calls.flat());
      const left = [await world.ask('HMGET', hash, 'n0', 'n1', 'n2', 'n3'), await world.ask('SCARD', set)];
      return [reply, ...left, await world.ask('SCARD', other)];
    };
    assert.deepEqual(await outcomeIn(['1hash', '2set', '3other']), await outcomeIn(['2hash', '2set', '2other']));
  });

  it('still sends consecutive commands together once EXEC is suspended', async () => {
    const world = await withLarge();
    for (const key of ['2set', '3set']) await world.ask('SADD', key, 'x'.repeat(SENT_COLLECTION_BYTES_MAX));
    const keys = Array.from({ length: 3 * RESTARTS_BEFORE_SUSPENSION }, (_, i) => `${2 + (i % 2)}set`);
    await world.run(...keys.flatMap((key, i) => Array(3).fill(['SISMEMBER', key, `m${i}`])));
    assert.equal(world.lines.filter((line) => line.includes('CALL')).length, keys.length);
  });

  it('copies a list from which a script keeps moving elements to another partition', async () => {
    await addScripts();
    const world = await withLarge();
    await world.ask('RPUSH', '3list', ...names('o'));
    const script = "for i = 1, 150 do redis.call('LMOVE', KEYS[1], KEYS[2], 'LEFT', 'RIGHT') end return 1";
    assert.equal(await world.run(['EVAL', script, '2', '2list', '3list']), ':1');
    assert.equal(world.lines.filter((line) => line.includes('CALL')).length, CALLS_BEFORE_SHORT_COPY);
    assert.deepEqual(
      world.lines.filter((line) => line.includes('COPY')),
      ['2 COPY list from 0'],
    );
    const shown = (items) => `*${items.length} ${items.map((item) => `$${item.length} ${item}`).join(' ')}`;
    assert.equal(await world.ask('LRANGE', '2list', '0', '-1'), shown(names('e').slice(150)));
    assert.equal(await world.ask('LRANGE', '3list', '0', '-1'), shown([...names('o'), ...names('e').slice(0, 150)]));
  });

  it('copies both sets between which it keeps moving members, in EXEC and in a script', async () => {
    await addScripts();
    const members = names('x').slice(0, 60);
    const script = "for _, member in ipairs(ARGV) do redis.call('SMOVE', KEYS[1], KEYS[2], member) end";
    // The first call makes the sets reach their limit at different commands.
    const first = ['SRANDMEMBER', '3set'];
    for (const calls of [
      members.map((member) => ['SMOVE', '2set', '3set', member]),
      [['EVAL', script, '2', '2set', '3set', ...members]],
    ]) {
      const world = await withLarge();
      await world.ask('SADD', '2set', ...members);
      await world.run(first, ...calls);
      assert.equal(world.lines.filter((line) => line.includes('CALL')).length, 2 * CALLS_BEFORE_SHORT_COPY);
      for (const [key, reply, count] of [
        ['2set', ' :0', MANY],
        ['3set', ' :1', MANY + 60],
      ]) {
        assert.equal(await world.ask('SMISMEMBER', key, ...members), `*60${reply.repeat(60)}`);
        assert.equal(await world.ask('SCARD', key), `:${count}`);
      }
    }
  });

  it('copies streams from which it keeps reading, but not for one read of many', async () => {
    const world = await Partitions.create();
    const streams = Array.from({ length: 2 * CALLS_BEFORE_SHORT_COPY }, (_, i) => `${2 + (i % 2)}s${i}`);
    for (const key of streams) {
      for (let id = 1; id <= 50; id++) await world.ask('XADD', key, `${id}-0`, 'a', 'x'.repeat(100));
      await world.settled(world.submit(world.groupOf(key), ['XGROUP', 'CREATE', key, 'g', '0']));
    }
    const read = (keys) => ['XREADGROUP', 'GROUP', 'g', 'me', 'COUNT', '1', 'STREAMS', ...keys, ...keys.map(() => '>')];
    const countOf = (word) => world.lines.filter((line) => line.includes(word)).length;
    await world.run(read(streams), read(streams));
    assert.equal(countOf('COPY'), 0);
    world.lines.length = 0;
    const reply = await world.run(...Array(40).fill(read(streams.slice(0, 2))));
    const ids = Array.from({ length: 80 }, (_, i) => `${3 + Math.floor(i / 2)}-0`);
    assert.deepEqual([reply.match(/\d+-0/g), countOf('CALL'), countOf('COPY')], [ids, 2 * CALLS_BEFORE_SHORT_COPY, 2]);
    assert.match(await world.ask('XPENDING', streams[0], 'g'), /^\*4 :42 /);
    // A copy after the other would take a round trip for each stream.
    const reads = Array(CALLS_BEFORE_SHORT_COPY + 1).fill(read(streams.slice(2)));
    const roundCount = await countCalls(Fetcher.prototype, 'supply', () => world.run(...reads));
    assert.ok(roundCount <= CALLS_BEFORE_SHORT_COPY + 2, `${roundCount} rounds`);
  });

  it('moves elements between two large collections', async () => {
    const world = await withLarge();
    await world.ask('RPUSH', '3list', ...names('o'));
    await world.ask('SREM', '3set', 'm5');
    assert.equal(await world.run(['SMOVE', '2set', '3set', 'm5']), ':1');
    assert.equal(await world.run(['SMOVE', '2set', '3set', 'none']), ':0');
    assert.equal(await world.run(['SMOVE', '2set', '1small', 'm6']), ':1');
    assert.equal(await world.run(['SMOVE', '1small', '2set', 'm6']), ':1');
    assert.equal(await world.ask('SMISMEMBER', '2set', 'm5', 'm6'), '*2 :0 :1');
    assert.equal(await world.ask('SISMEMBER', '3set', 'm5'), ':1');
    assert.equal(await world.ask('EXISTS', '1small'), ':0');
    assert.equal(await world.run(['LMOVE', '2list', '3list', 'LEFT', 'RIGHT']), '$2 e0');
    assert.equal(await world.run(['RPOPLPUSH', '2list', '3list']), `$4 e${MANY - 1}`);
    assert.equal(await world.run(['BLMOVE', '2list', '1list', 'RIGHT', 'LEFT', '0']), `$4 e${MANY - 2}`);
    assert.equal(await world.ask('LRANGE', '3list', '0', '1'), `*2 $4 e${MANY - 1} $2 o0`);
    assert.equal(await world.ask('LRANGE', '3list', '-1', '-1'), '*1 $2 e0');
    assert.equal(await world.ask('LLEN', '2list'), `:${MANY - 3}`);
    const wrong = '-WRONGTYPE Operation against a key holding the wrong kind of value';
    assert.equal(await world.run(['SMOVE', '2set', '3list', 'm1']), wrong);
    assert.equal(await world.run(['LMOVE', '2list', '3set', 'LEFT', 'LEFT']), wrong);
    assert.equal(await world.ask('SISMEMBER', '2set', 'm1'), ':1');
    assert.equal(await world.ask('LINDEX', '2list', '0'), '$2 e1');
  });

  it('takes elements from the first of several keys that has some', async () => {
    const world = await withLarge();
    assert.equal(
      await world.run(['LMPOP', '3', '1none', '2list', '3none', 'LEFT', 'COUNT', '2']),
      '*2 $5 2list *2 $2 e0 $2 e1',
    );
    assert.equal(await world.run(['ZMPOP', '2', '1none', '2ranks', 'MAX']), `*2 $6 2ranks *1 *2 $4 p199 $3 199`);
    assert.equal(await world.run(['BLPOP', '1none', '2list', '0']), '*2 $5 2list $2 e2');
    assert.equal(await world.run(['BZPOPMIN', '1none', '2ranks', '0']), '*3 $6 2ranks $2 p0 $1 0');
  });

  describe('reads several streams', () => {
    const COUNT = 3;
    const long = 'x'.repeat(SENT_COLLECTION_BYTES_MAX / 2);
    const entry = (id: number): string => `*2 $3 ${id}-0 *2 $1 a $${long.length} ${long}`;

    async function withStreams(): Promise<Partitions> {
      const world = await Partitions.create();
      for (const key of ['2s', '3s']) {
        for (let id = 1; id <= COUNT; id++) await world.ask('XADD', key, `${id}-0`, 'a', long);
      }
      await world.ask('XADD', '1s', '5-0', 'b', 'c');
      for (const group of [1, 2, 3])
        await world.settled(world.submit(group, ['XGROUP', 'CREATE', `${group}s`, 'g', '0']));
      return world;
    }

    it('asks each of their leaders, all at once, however long they are', async () => {
      const world = await withStreams();
      const small = '*2 $2 1s *1 *2 $3 5-0 *2 $1 b $1 c';
      const read = ['XREAD', 'COUNT', '1', 'STREAMS', '2s', '1s', '3s'];
      const rest = `*2 $2 3s *1 ${entry(3)}`;
      assert.equal(await world.run([...read, '$', '0', '2']), `*2 ${small} ${rest}`);
      const calls = world.lines.filter((line) => line.includes('CALL'));
      assert.deepEqual(calls, ['3 CALL XREAD COUNT 1 STREAMS 3s 2-0'], 'the head shows that 2s has nothing new');
      world.lines.length = 0;
      await world.run([...read, '1', '0', '2']);
      assert.deepEqual(world.lines.slice(3, 5), [
        '2 CALL XREAD COUNT 1 STREAMS 2s 1-0',
        '3 CALL XREAD COUNT 1 STREAMS 3s 2-0',
      ]);
      assert.equal(await world.run([...read, '$', '$', '$']), '*-1');
      assert.equal(await world.run(['SET', '1x', 'x'], [...read, '$', '0', '2']), `*2 +OK *2 ${small} ${rest}`);
      assert.match(await world.run([...read, '0', 'x', '0']), /^-ERR Invalid stream ID/);
      await world.ask('SET', '1x', 'x');
      assert.match(await world.run(['XREAD', 'STREAMS', '2s', '1x', '3s', '0', '0', '0']), /^-WRONGTYPE/);
    });

    it('delivers of all or of none', async () => {
      const world = await withStreams();
      const deliver = ['XREADGROUP', 'GROUP', 'g', 'me', 'COUNT', '1', 'STREAMS'];
      const both = `*2 *2 $2 2s *1 ${entry(1)} *2 $2 3s *1 ${entry(1)}`;
      assert.match(await world.run([...deliver, '2s', '3s', '1none', '>', '>', '>']), /^-NOGROUP .*'1none'/);
      assert.equal(await world.run([...deliver, '2s', '3s', '>', '>']), both);
      assert.equal(await world.run([...deliver, '2s', '3s', '0', '0']), both);
      assert.match(await world.ask('XPENDING', '3s', 'g'), /^\*4 :1 \$3 1-0/);
      // The same stream twice: the second time goes on behind the first.
      const twice = `*3 *2 $2 2s *1 ${entry(2)} *2 $2 1s *0 *2 $2 2s *1 ${entry(3)}`;
      assert.equal(await world.run([...deliver, '2s', '1s', '2s', '>', '9', '>']), twice);
    });

    it('waits if there is nothing to read', async () => {
      const world = await withStreams();
      const wait = async (...argv: readonly string[]): Promise<Promise<Reply>> => {
        const reply = world.coordinator.run(world.request({ calls: [argv], deadlineMs: Number.POSITIVE_INFINITY }));
        await world.settle();
        return reply;
      };
      const reading = ['XREAD', 'BLOCK', '0', 'STREAMS', '2s', '3s', '$', '$'];
      const delivering = ['XREADGROUP', 'GROUP', 'g', 'me', 'BLOCK', '0', 'NOACK', 'STREAMS', '2s', '3s', '>', '>'];
      await world.run(['XREADGROUP', 'GROUP', 'g', 'other', 'STREAMS', '2s', '3s', '>', '>']);
      const replies = [wait(...reading), wait(...delivering)];
      await world.settle();
      await world.ask('XADD', '3s', '9-0', 'a', 'b');
      const found = '*1 *2 $2 3s *1 *2 $3 9-0 *2 $1 a $1 b';
      for (const reply of replies) assert.equal(await world.settled(reply), found);
    });

    for (const [what, lastId, key, id] of [
      ['misses no entry below the id of the first stream', '1-0', '1small', '2-0'],
      ['returns no old entry above the id of the first stream', '200-0', '2s', '101-0'],
    ]) {
      it(`after a wait, ${what}`, async () => {
        const world = await withStreams();
        await world.ask('XADD', '2s', '100-0', 'a', 'b');
        await world.ask('XADD', '1small', lastId, 'a', 'b');
        const calls = [['XREAD', 'BLOCK', '0', 'STREAMS', '2s', '1small', '$', '$']];
        const reply = world.coordinator.run(world.request({ calls, deadlineMs: Number.POSITIVE_INFINITY }));
        await world.settle();
        await world.ask('XADD', key, id, 'c', 'd');
        const found = `*1 *2 $${key.length} ${key} *1 *2 $${id.length} ${id} *2 $1 c $1 d`;
        assert.equal(await world.settled(reply), found);
      });
    }
  });

  it('fetches the elements of sets that meet others', async () => {
    const world = await withLarge();
    assert.equal(await world.run(['SINTERCARD', '2', '2set', '3set']), `:${MANY}`);
    assert.equal(await world.run(['SADD', '2set', 'new'], ['SDIFFSTORE', '1diff', '2set', '3set']), '*2 :1 :1');
    assert.equal(await world.ask('SMEMBERS', '1diff'), '*1 $3 new');
  });

  it('begins anew if the collection changes before the answer', async () => {
    const world = await withLarge();
    let isFirst = true;
    world.interfere = async (step) => {
      if (isFirst && step.line.startsWith('2 CALL')) {
        isFirst = false;
        await world.leader(2).takeOver();
        await world.ask('HSET', '2hash', 'n', '5');
      }
      return step.run();
    };
    assert.equal(await world.run(['SET', '1a', 'x'], ['HINCRBY', '2hash', 'n', '1']), '*2 +OK :6');
    assert.equal(world.lines.filter((line) => /CALL|PARTS/.test(line)).length, 2);
  });

  it('does not wait for the transaction that has taken over its lock and waits for another of its keys', async () => {
    const world = await withLarge();
    const calls = [
      ['INCR', '3a'],
      ['HINCRBY', '2hash', 'n', '1'],
    ];
    const delayed: (() => void)[] = [];
    world.interfere = ({ line, run }) => {
      if (!line.startsWith('2 CALL') || delayed.length > 0) return undefined;
      return new Promise<void>((resolve) => delayed.push(resolve)).then(run);
    };
    const first = world.start(...calls);
    await world.settle();
    // A flush that waits for the partition ends a lease in this way.
    world.leader(2).leaderState.dropParticipants(() => true);
    const second = new Coordinator(world, world.twoPhase).run(world.request({ calls }));
    await world.settle();
    assert.deepEqual(world.lines.slice(-2), ['2 LOCK-WAIT hash', '3 LOCK-WAIT a']);
    delayed[0]?.();
    assert.deepEqual([await world.settled(second), await world.settled(first)], ['*2 :1 :1', '*2 :2 :2']);
    assert.ok(world.nowMs < world.commandTimeoutMs / 10, `${world.nowMs} ms`);
  });

  it('keeps what it has changed if all leaders change before the others learn of the decision', async () => {
    const world = await withLarge();
    world.interfere = ({ line }) => (line.includes('RESOLVE') ? tryAgain('the link is down') : undefined);
    const reply = await world.run(['SET', '1a', 'x'], ['HSET', '2hash', 'f1', 'new'], ['HDEL', '2hash', 'f2']);
    assert.equal(reply, '*3 +OK :0 :1');
    await world.leader(2).takeOver();
    const read = world.settled(world.submit(2, ['HMGET', '2hash', 'f1', 'f2', 'f3']));
    world.interfere = () => undefined;
    const recovery = new Recovery(world, () => true);
    const { locks, decisions } = world.leader(2).leaderState;
    assert.equal(locks.preparedCount, 1);
    recovery.settleDue([
      {
        group: 2,
        nowMs: 0,
        commitIndex: 0,
        preparedParticipants: [...locks.participants],
        openDecisions: [...decisions.values()],
      },
    ]);
    assert.equal(await read, '*3 $3 new $-1 $5 of f3');
    assert.equal(await world.ask('HLEN', '2hash'), `:${MANY - 1}`);
  });

  it('does nothing if a field has changed since it was watched', async () => {
    const world = await withLarge();
    const version = Number(/:(\d+)/.exec(await world.ask('%WATCH', '2hash'))?.[1]);
    const calls = [
      ['SET', '1a', 'x'],
      ['HSET', '2hash', 'f1', 'new'],
    ];
    const watched = [{ database: 0, key: Buffer.from('2hash'), version }];
    await world.ask('HSET', '2hash', 'f9', 'other');
    assert.equal(await world.settled(world.coordinator.run(world.request({ calls, watched }))), '*-1');
    assert.equal(await world.ask('HGET', '2hash', 'f1'), '$5 of f1');
  });

  for (const [mode, isolation] of [
    ['optimistic', 'serializable'],
    ['pessimistic', 'serializable'],
    ['optimistic', 'snapshot'],
    ['pessimistic', 'snapshot'],
  ] as const) {
    it(`that a client conducts (${mode}, ${isolation}) prepares the changed elements alone`, async () => {
      const world = await withLarge();
      const asOfReads = new AsOfReads(world, ALL_SLOTS_AT_FIRST);
      const begin = (): InteractiveTransaction => {
        const timestamp = isolation === 'snapshot' ? world.leader(2).leaderState.view.clock.last : 0;
        const options = { mode, isolation, timestamp, isReadOnly: false, timeoutMs: 60_000 };
        return new InteractiveTransaction(
          { host: world, twoPhase: world.twoPhase, asOfReads },
          { options, mark: world.newMark() },
        );
      };
      const first = begin();
      const run = (transaction: InteractiveTransaction, ...words: readonly string[]): Promise<string> =>
        world.settled(transaction.run(callOf(words), 2));
      assert.equal(await run(first, 'HINCRBY', '2hash', 'n', '5'), ':5');
      assert.equal(await run(first, 'SET', '1a', 'x'), '+OK');
      assert.match(await run(first, 'HINCRBY', '2hash', 'f1', '5'), /^-ERR hash value/);
      assert.equal(await run(first, 'HINCRBY', '2hash', 'n', '5'), ':10');
      assert.equal(await run(first, 'EXPIRE', '2hash', '100'), ':1');
      assert.equal(await run(first, 'HGET', '2hash', 'n'), '$2 10');
      assert.equal(await world.ask('HEXISTS', '2hash', 'n'), ':0');
      const prepared: number[] = [];
      world.interfere = ({ line, bytes }) => {
        if (/PREPARE|COMMIT/.test(line)) prepared.push(bytes);
        return undefined;
      };
      assert.match(await world.settled(first.commit()), /^:\d+$/);
      assert.equal(prepared.length, 2);
      assert.ok(Math.max(...prepared) < 200, `${prepared.join(' ')} bytes`);
      assert.deepEqual(
        [await world.ask('HGET', '2hash', 'n'), await world.ask('HLEN', '2hash')],
        ['$2 10', `:${MANY + 1}`],
      );
      assert.notEqual(await world.ask('TTL', '2hash'), ':-1');
      if (mode === 'pessimistic') return;
      const second = begin();
      assert.equal(await run(second, 'HINCRBY', '2hash', 'n', '1'), ':11');
      await world.ask('HSET', '2hash', 'n', '0');
      assert.match(await world.settled(second.commit()), /^-CONFLICT/);
      assert.equal(await world.ask('HGET', '2hash', 'n'), '$1 0');
    });
  }

  it('expires its fields on time', async () => {
    const world = await withLarge();
    const reply = await world.run(
      ['SET', '1a', 'x'],
      ['HPEXPIRE', '2hash', '1000', 'FIELDS', '2', 'f1', 'f2'],
      ['HPERSIST', '2hash', 'FIELDS', '1', 'f2'],
      ['HPTTL', '2hash', 'FIELDS', '1', 'f1'],
    );
    assert.equal(reply, '*4 +OK *2 :1 :1 *1 :1 *1 :1000');
    assert.equal(await world.ask('HGET', '2hash', 'f1'), '$5 of f1');
    await world.pass(1_100);
    assert.equal(await world.run(['SET', '1a', 'x'], ['HMGET', '2hash', 'f1', 'f2']), '*2 +OK *2 $-1 $5 of f2');
    assert.equal(await world.run(['SET', '1a', 'x'], ['HSET', '2hash', 'f1', 'new']), '*2 +OK :1');
    assert.equal(await world.ask('HLEN', '2hash'), `:${MANY}`);
  });

  it('deletes, replaces and expires it', async () => {
    const world = await withLarge();
    const reply = await world.run(
      ['TYPE', '2hash'],
      ['EXPIRE', '2hash', '100'],
      ['HSET', '2hash', 'f1', 'a'],
      ['TTL', '2hash'],
      ['DEL', '2set'],
      ['SADD', '2set', 'a'],
      ['SET', '2list', 'x'],
      ['SET', '1a', 'x'],
    );
    assert.equal(reply, '*8 +hash :1 :0 :100 :1 :1 +OK +OK');
    assert.equal(await world.ask('TTL', '2hash'), ':100');
    assert.equal(await world.ask('SCARD', '2set'), ':1');
    assert.equal(await world.ask('GET', '2list'), '$1 x');
  });
});
