/** RENAME and MOVE of large collections and long strings, which keep their records. */
import { strict as assert } from 'node:assert';
import { decode, encode } from '../../src/base/schema.ts';
import { slotOfKey } from '../../src/base/slots.ts';
import { namesSlot } from '../../src/base/subrecord-ids.ts';
import { KEYS_AT, OBJECTS_AT } from '../../src/partition/records/past/as-of-codec.ts';
import { decodeHeader } from '../../src/partition/records/entry-format.ts';
import type { Reply } from '../../src/resp/reply.ts';
import { allRecords, slotOfRecord } from '../../src/storage/data/keys.ts';
import { readPage } from '../../src/storage/data/mvcc-iterator.ts';
import { PackedCollection } from '../../src/values/collections/packed.ts';
import type { StoredApart } from '../../src/values/stored-ids.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { TestLeader, told } from './leader.ts';
import { miscounts } from './recount.ts';
import { getter } from '../simulation/planted/patch.ts';

const NAMES = Array.from({ length: 300 }, (_, i) => `m${i}`);

/** A new leader whose store has a sorted set `a`, with a stored order unless `isOrdered` is false. */
async function createLeader(isOrdered = true): Promise<TestLeader> {
  const leader = await TestLeader.create();
  const limits = { ...leader.encodingLimits(), 'zset-max-listpack-entries': 1 };
  leader.encodingLimits = () => limits;
  await leader.ask('ZADD', 'a', ...NAMES.flatMap((name, i) => [String(i), name]));
  if (isOrdered) await leader.ask('ZRANGE', 'a', '0', '0');
  leader.begin();
  return leader;
}

async function recordCount({ data }: TestLeader): Promise<number> {
  return (await readPage(data, { range: allRecords() })).versions.length;
}

/** Lets the sweeper walk. Nothing is committed unless `commits`. */
async function sweep(leader: TestLeader, commits = true): Promise<void> {
  for (let step = 0; step < 10; step++) {
    leader.pass(300);
    if (commits) await leader.settle();
    else for (let turn = 0; turn < 20; turn++) await drainPromises();
  }
}

async function assertWhole(leader: TestLeader, key: string): Promise<void> {
  assert.deepEqual(miscounts(leader.budget), []);
  leader.begin();
  assert.equal(await leader.ask('ZRANK', key, 'm299'), ':299');
  await leader.ask('ZRANGE', key, '0', '-1');
  assert.deepEqual(leader.replies.get('ask'), NAMES);
  assert.match(await leader.ask('ZSCAN', key, '0', 'COUNT', '1000'), /^\*2 \$1 0 \*600 /);
}

for (const [B, C] of [
  ['{a}b', '{a}c'],
  ['b', 'c'],
] as const)
  describe(`a large collection that is renamed to ${B}`, () => {
    it('keeps its records and its expiry, and those of the replaced value are deleted', async () => {
      const leader = await createLeader();
      const before = await recordCount(leader);
      await leader.ask('SADD', B, ...NAMES);
      await leader.ask('EXPIRE', 'a', '1000');
      assert.equal(await leader.ask('RENAME', 'a', B), '+OK');
      assert.equal(await leader.ask('TTL', B), ':1000');
      assert.equal(await leader.ask('DBSIZE'), ':1');
      await sweep(leader);
      assert.equal(await recordCount(leader), before);
      await assertWhole(leader, B);
      await leader.ask('DEL', B);
      await sweep(leader);
      assert.equal(await recordCount(leader), 0);
    });

    it('is not swept while the store still names its old key, even if that was flushed', async () => {
      const leader = await createLeader();
      leader.submit('move', ['MOVE', 'a', '1']);
      leader.submit('flush', ['FLUSHDB']);
      await sweep(leader, false);
      await leader.ask('SWAPDB', '0', '1');
      await assertWhole(leader, 'a');
    });

    it('is loaded for later commands of the same transaction', async () => {
      const leader = await createLeader();
      await leader.ask('RPUSH', 'list', ...NAMES);
      await leader.ask('LREM', 'list', '1', 'm7');
      leader.begin();
      leader.submitTransaction('exec', [
        ['RENAME', 'a', B],
        ['RENAME', B, C],
        ['ZRANK', C, 'm5'],
        ['RENAME', 'list', '{list}2'],
        ['LRANGE', '{list}2', '6', '7'],
      ]);
      await leader.settle();
      assert.deepEqual(leader.answers, ['exec: *5 +OK +OK :5 +OK *2 $2 m6 $2 m8']);
      await assertWhole(leader, C);
    });

    it('serves requests for both names while its elements are being loaded', async () => {
      for (let turns = 0; turns < 6; turns++) {
        const leader = await createLeader(false);
        leader.submit('old', ['ZRANK', 'a', 'm5']);
        leader.submit('rename', ['RENAME', 'a', B]);
        leader.submit('new', ['ZRANK', B, 'm5']);
        for (let turn = 0; turn < turns; turn++) await drainPromises();
        await leader.ask('RENAME', B, 'a');
        assert.ok(leader.replies.has('old') && leader.replies.has('new'));
        for (const answer of leader.answers) assert.match(answer, /: (\+OK|:5|\$-1)$/);
        await assertWhole(leader, 'a');
      }
    });

    it('is shown under the name that it had at a timestamp', async () => {
      const leader = await createLeader(false);
      leader.data.setHistory({ retentionMs: 0, heldFloor: 1 });
      const moments: number[] = [];
      for (const request of ['ZREM a m0', `RENAME a ${B}`, `ZREM ${B} m1`, `RENAME ${B} a`]) {
        leader.nowMs += 10;
        await leader.ask(...request.split(' '));
        moments.push(decodeHeader(leader.entries.at(-1) as Uint8Array).lastTimestamp);
      }
      const keys = ['a', B].map((key) => ({ namespace: 0, key }));
      const counts: number[] = [];
      for (const at of moments) {
        await leader.ask('%PASTKEYS', encode(KEYS_AT, { at, keys }).toString('latin1'));
        for (const object of decode(OBJECTS_AT, leader.replies.get('ask') as Uint8Array))
          counts.push(object?.value instanceof PackedCollection ? object.value.count : 0);
      }
      assert.deepEqual(counts, [299, 0, 0, 299, 0, 298, 298, 0]);
    });
  });

const LONG = '0123456789'.repeat(40_000);

describe('a long string that is renamed', () => {
  it('keeps its pages, also if a later command of the transaction loads them', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'a', LONG);
    const before = await recordCount(leader);
    leader.begin();
    leader.submitTransaction('exec', [
      ['RENAME', 'a', 'b'],
      ['SETRANGE', 'b', '0', 'x'],
      ['RENAME', 'b', 'c'],
      ['GET', 'c'],
    ]);
    await sweep(leader);
    assert.deepEqual((leader.replies.get('exec') as readonly Reply[]).map(told).at(-1), told(`x${LONG.slice(1)}`));
    assert.equal(await recordCount(leader), before);
    await leader.ask('COPY', 'c', 'd');
    await leader.ask('DEL', 'c');
    await sweep(leader);
    assert.equal(await recordCount(leader), before);
    leader.begin();
    assert.ok((await leader.ask('GET', 'd')) === told(`x${LONG.slice(1)}`));
  });

  it('is copied once if it is stored under its key', async () => {
    const leader = await TestLeader.create();
    const writtenBytes = async (...argv: readonly string[]): Promise<number> => {
      leader.begin();
      const first = leader.entries.length;
      await leader.ask(...argv);
      return Buffer.concat(leader.entries.slice(first)).length;
    };
    const restore = getter(Object.getPrototypeOf(leader.data), 'trimsVersions', () => () => true);
    await leader.ask('SET', 'a', LONG).finally(restore);
    assert.ok((await writtenBytes('SETRANGE', 'a', '0', '0')) < LONG.length / 10);
    assert.ok((await writtenBytes('RENAME', 'a', 'b')) > LONG.length);
    assert.ok((await writtenBytes('RENAME', 'b', 'c')) < 1_000);
    assert.ok((await leader.ask('GET', 'c')) === told(LONG));
  });
});

describe('a large collection that must be copied to another slot', () => {
  it('lets other requests pass, and names no slot while versions are retained', async () => {
    const leader = await TestLeader.create();
    leader.data.setHistory({ retentionMs: 60_000, heldFloor: Infinity });
    await leader.ask('RPUSH', 'a', ...Array.from({ length: 3_000 }, (_, i) => String(i)));
    leader.pauses = () => true;
    leader.submit('rename', ['RENAME', 'a', 'b']);
    leader.submit('other', ['SET', 'k', 'v']);
    for (let round = 0; round < 50 && leader.answers.length < 2; round++) await leader.settle();
    assert.deepEqual(leader.answers, ['other: +OK', 'rename: +OK']);
    assert.equal(await leader.ask('LINDEX', 'b', '-1'), '$4 2999');
    assert.ok(!namesSlot(idOf(leader, 'b')));
  });

  it('delays only the writers of its keys if it keeps changing while versions are retained', async () => {
    const leader = await TestLeader.create();
    leader.data.setHistory({ retentionMs: 3_600_000, heldFloor: 0 });
    await leader.ask('RPUSH', 'a', ...Array.from({ length: 3_000 }, (_, i) => String(i)));
    leader.pauses = () => true;
    leader.submit('rename', ['RENAME', 'a', 'b']);
    let turns = 0;
    for (; !leader.replies.has('rename'); turns++) {
      assert.ok(turns < 1_000);
      leader.submit(`push${turns}`, ['RPUSH', 'a', 'x']);
      const other = leader.submit(`other${turns}`, ['INCR', 'k']);
      assert.equal(other.state, 'answered', `another key is written at once in turn ${turns}`);
      leader.leaderState.nextSlice();
      leader.endTurn();
      leader.commit();
      await drainPromises();
    }
    leader.pauses = () => false;
    await leader.settle();
    const lengths = [await leader.ask('LLEN', 'a'), await leader.ask('LLEN', 'b')].map((text) => Number(text.slice(1)));
    assert.equal(lengths[0] + lengths[1], 3_000 + turns);
    assert.ok(!namesSlot(idOf(leader, 'b')));
  });

  it('serves a client that is blocked on its new name before the writers that it has delayed', async () => {
    const leader = await TestLeader.create();
    leader.data.setHistory({ retentionMs: 3_600_000, heldFloor: 0 });
    await leader.ask('RPUSH', 'a', ...Array.from({ length: 3_000 }, (_, i) => String(i)));
    leader.submit('blocked', ['BLPOP', 'b', '0']);
    leader.pauses = () => true;
    leader.submit('rename', ['RENAME', 'a', 'b']);
    let isDelayed = false;
    for (let turns = 0; !leader.replies.has('rename'); turns++) {
      assert.ok(turns < 1_000);
      if (!isDelayed && leader.submit(`push${turns}`, ['RPUSH', 'a', 'x']).state === 'suspended') {
        isDelayed = true;
        leader.submit('pop', ['LPOP', 'b']);
      }
      leader.leaderState.nextSlice();
      leader.endTurn();
      leader.commit();
      await drainPromises();
    }
    leader.pauses = () => false;
    await leader.settle();
    assert.equal(leader.replies.get('pop'), '1');
    assert.match(String(leader.replies.get('blocked')), /\b0\b/);
  });
});

function idOf({ reader }: TestLeader, key: string): string {
  const { value, unread } = reader.readKey(0, key) ?? {};
  return ((value ?? unread) as StoredApart).id;
}

describe('the relocation of a renamed value', () => {
  /** Calls `each` in every tick until the records of `b` are in its own slot. */
  async function relocate(leader: TestLeader, each: (turn: number) => void): Promise<void> {
    const { relocations } = leader.leaderState;
    leader.pauses = () => true;
    relocations.start([{ namespace: 0, key: 'b' }]);
    for (let turn = 0; relocations.isRunning; turn++) {
      assert.ok(turn < 200);
      each(turn);
      leader.leaderState.nextSlice();
      leader.endTurn();
      leader.commit();
      await drainPromises();
    }
    leader.pauses = () => false;
    await sweep(leader);
  }

  it('keeps the changes of a sorted set that are made meanwhile, and leaves no other records', async () => {
    const leader = await createLeader();
    await leader.ask('RENAME', 'a', 'b');
    leader.begin();
    const scores = new Map(NAMES.map((name, i) => [name, i]));
    await relocate(leader, (turn) => {
      leader.submit('add', ['ZADD', 'b', String(1_000 + turn), `m${turn}`]);
      leader.submit('remove', ['ZREM', 'b', `m${299 - turn}`]);
      scores.set(`m${turn}`, 1_000 + turn).delete(`m${299 - turn}`);
    });
    assert.ok(!namesSlot(idOf(leader, 'b')));
    leader.begin();
    const expected = [...scores].sort((x, y) => x[1] - y[1]).map(([name]) => name);
    await leader.ask('ZRANGE', 'b', '0', '-1');
    assert.deepEqual(leader.replies.get('ask'), expected);
    leader.begin();
    await leader.ask('ZMSCORE', 'b', ...NAMES);
    assert.equal((leader.replies.get('ask') as readonly Reply[]).filter((score) => score !== null).length, scores.size);
    const { versions } = await readPage(leader.data, { range: allRecords() });
    assert.deepEqual([...new Set(versions.map(({ key }) => slotOfRecord(key)))], [slotOfKey('b')]);
  });

  it('keeps the changes of a string that is partly in memory', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'a', LONG);
    await leader.ask('RENAME', 'a', 'b');
    leader.begin();
    let expected = LONG;
    await relocate(leader, () => {
      leader.submit('append', ['APPEND', 'b', 'x'.repeat(5_000)]);
      expected += 'x'.repeat(5_000);
    });
    assert.ok(!namesSlot(idOf(leader, 'b')));
    assert.ok((await leader.ask('GET', 'b')) === told(expected));
  });

  it('leaves nothing behind if the key is deleted meanwhile', async () => {
    const leader = await createLeader();
    await leader.ask('RENAME', 'a', 'b');
    await relocate(leader, (turn) => turn === 5 && leader.submit('delete', ['DEL', 'b']));
    assert.equal(await recordCount(leader), 0);
  });

  it('does not bring back a key that is flushed meanwhile', async () => {
    const leader = await createLeader();
    await leader.ask('RENAME', 'a', 'b');
    await relocate(leader, (turn) => turn === 5 && leader.submit('flush', ['FLUSHALL']));
    assert.equal(await recordCount(leader), 0);
  });
});
