/**
 * Large collections at a leader, with hashes: their elements in memory, their records, and their deletion. The same
 * random commands go to a leader, whose keys leave memory and whose terms end, and to plain maps.
 */
import { strict as assert } from 'node:assert';
import { decode, encode } from '../../src/base/schema.ts';
import { slotOfKey } from '../../src/base/slots.ts';
import { Args } from '../../src/commands/framework/args.ts';
import type { View } from '../../src/commands/framework/view.ts';
import { decodeHeader } from '../../src/partition/records/entry-format.ts';
import { KEYS_AT, OBJECTS_AT } from '../../src/partition/records/past/as-of-codec.ts';
import { ReplyError } from '../../src/resp/reply.ts';
import { allRecords, isElement } from '../../src/storage/data/keys.ts';
import { readPage, type Version } from '../../src/storage/data/mvcc-iterator.ts';
import { LargeCollection } from '../../src/values/collections/large.ts';
import { PackedCollection } from '../../src/values/collections/packed.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { specOf, TestLeader } from './leader.ts';

type Hashes = Map<string, Map<string, string>>;

const KEYS = ['a', '{a}b', 'c'];

function numbered(count: number, value = ''): string[] {
  return Array.from({ length: count }, (_, i) => [`field:${i}`, `${value}${i}`]).flat();
}

async function elementCount(leader: TestLeader): Promise<number> {
  return (await recordsOf(leader)).filter(({ key }) => isElement(key)).length;
}

async function recordsOf({ data }: TestLeader): Promise<readonly Version[]> {
  const snapshot = data.snapshot();
  const { versions: records } = await readPage(snapshot, { range: allRecords() });
  snapshot.release();
  return records;
}

/** The fields of a hash with their values, sorted. */
async function contentOf(leader: TestLeader, key: string): Promise<readonly string[]> {
  await leader.ask('HGETALL', key);
  return pairs(leader.replies.get('ask') as readonly string[]);
}

function pairs(flat: readonly string[]): readonly string[] {
  return flat.flatMap((field, i) => (i % 2 === 0 ? [`${field}=${flat[i + 1] ?? ''}`] : [])).sort();
}

function contentIn(hashes: Hashes, key: string): readonly string[] {
  return pairs([...(hashes.get(key) ?? [])].flat());
}

/** A command and its effect on plain maps. */
function randomCommand(random: SeededRandom): { readonly argv: string[]; readonly apply: (hashes: Hashes) => void } {
  const pick = (count: number): number => random.u32() % count;
  const key = KEYS[pick(KEYS.length)] ?? '';
  const other = KEYS[pick(KEYS.length)] ?? '';
  const field = (): string => `f${pick(300)}`;
  const kind = pick(20);
  if (kind < 10) {
    const count = pick(3) === 0 ? 1 + pick(120) : 1 + pick(3);
    const set = Array.from({ length: count }, () => [field(), 'v'.repeat(pick(20)) + String(pick(100))]);
    const apply = (hashes: Hashes): void => {
      const hash = hashes.get(key) ?? new Map<string, string>();
      for (const [name = '', value = ''] of set) hash.set(name, value);
      hashes.set(key, hash);
    };
    return { argv: ['HSET', key, ...set.flat()], apply };
  }
  if (kind < 16) {
    const gone = Array.from({ length: pick(4) === 0 ? 150 : 1 + pick(5) }, field);
    const apply = (hashes: Hashes): void => {
      for (const name of gone) hashes.get(key)?.delete(name);
      if (hashes.get(key)?.size === 0) hashes.delete(key);
    };
    return { argv: ['HDEL', key, ...gone], apply };
  }
  if (kind === 16) return { argv: ['DEL', key], apply: (hashes) => void hashes.delete(key) };
  if (kind === 17) return { argv: ['FLUSHDB'], apply: (hashes) => void hashes.clear() };
  const isMove = kind === 18;
  const apply = (hashes: Hashes): void => {
    const source = hashes.get(key);
    if (source === undefined || key === other) return;
    hashes.set(other, new Map(source));
    if (isMove) hashes.delete(key);
  };
  return { argv: isMove ? ['RENAME', key, other] : ['COPY', key, other, 'REPLACE'], apply };
}

function run(view: View, argv: readonly string[]): void {
  const words = argv.map((word) => Buffer.from(word, 'latin1'));
  try {
    specOf(argv).run(view, new Args().reset(words, 0));
  } catch (thrown) {
    if (!(thrown instanceof ReplyError)) throw thrown;
  }
}

const copyOf = (hashes: Hashes): Hashes => new Map([...hashes].map(([key, hash]) => [key, new Map(hash)]));

describe('large collections', () => {
  it('have the content of plain maps, through rollbacks, unloading and changes of the leader', async () => {
    for (let seed = 1; seed <= 5; seed++) {
      const random = new SeededRandom(seed);
      const leader = await TestLeader.create(seed);
      let hashes: Hashes = new Map();
      for (let step = 0; step < 60; step++) {
        const commands = Array.from({ length: 1 + (random.u32() % 4) }, () => randomCommand(random));
        // All commands are one evaluation. Those after the savepoint are undone, or all of them.
        const keptCount = random.u32() % 2 === 0 ? commands.length : random.u32() % (commands.length + 1);
        const isUndone = random.u32() % 6 === 0;
        leader.submitOwn('own', (view) => {
          for (const { argv } of commands.slice(0, keptCount)) run(view, argv);
          const savepoint = view.savepoint();
          for (const { argv } of commands.slice(keptCount)) run(view, argv);
          if (keptCount < commands.length) view.rollback(savepoint);
          if (isUndone) throw new ReplyError('ERR undone');
          return 1;
        });
        await leader.settle();
        if (!isUndone) {
          hashes = copyOf(hashes);
          for (const { apply } of commands.slice(0, keptCount)) apply(hashes);
        }
        if (random.u32() % 5 === 0) leader.unloadAll();
        if (random.u32() % 8 === 0) leader.begin();
        const key = KEYS[step % KEYS.length] ?? '';
        const context = `seed ${seed}, step ${step}, ${commands.map(({ argv }) => argv.slice(0, 3).join(' ')).join('; ')}`;
        assert.equal(await leader.ask('HLEN', key), `:${hashes.get(key)?.size ?? 0}`, context);
        assert.equal(await leader.ask('HGET', key, 'f7'), shown(hashes.get(key)?.get('f7')), context);
        if (random.u32() % 3 === 0) assert.deepEqual(await contentOf(leader, key), contentIn(hashes, key), context);
      }
      leader.begin();
      for (const key of KEYS) assert.deepEqual(await contentOf(leader, key), contentIn(hashes, key), `seed ${seed}`);
      assert.equal(await leader.ask('DBSIZE'), `:${hashes.size}`);
    }
  });

  it('are read one element at a time after a change of the leader, and fully loaded only for commands that need all elements', async () => {
    const leader = await TestLeader.create();
    await leader.ask('HSET', 'h', ...numbered(1_000));
    leader.begin();
    assert.equal(await leader.ask('HGET', 'h', 'field:500'), '$3 500');
    assert.equal(await leader.ask('HSET', 'h', 'field:500', 'x', 'new', 'y'), ':1');
    assert.equal(await leader.ask('HDEL', 'h', 'field:1', 'absent'), ':1');
    assert.equal(await leader.ask('HINCRBY', 'h', 'field:2', '5'), ':7');
    assert.equal(await leader.ask('HLEN', 'h'), ':1000');
    const resident = leader.leaderState.view.residents.get(0, 'h');
    assert.ok(resident?.value instanceof LargeCollection && !resident.value.isFullyLoaded);
    assert.equal((await contentOf(leader, 'h')).length, 1_000);
    assert.ok(resident.value.isFullyLoaded);
  });

  it('are scanned page by page without being loaded, while others change them', async () => {
    for (let seed = 1; seed <= 4; seed++) {
      const random = new SeededRandom(seed);
      const leader = await TestLeader.create(seed);
      await leader.ask('HSET', 'h', ...numbered(2_000));
      leader.begin();
      const met = new Map<string, number>();
      let cursor = '0';
      do {
        await leader.ask('HSCAN', 'h', cursor, 'COUNT', String(1 + (random.u32() % 700)), 'NOVALUES');
        const [next, fields] = leader.replies.get('ask') as [string, readonly string[]];
        for (const field of fields) met.set(field, (met.get(field) ?? 0) + 1);
        cursor = next;
        // Fields below 1000 stay.
        await leader.ask('HDEL', 'h', ...Array.from({ length: 20 }, () => `field:${1_000 + (random.u32() % 1_000)}`));
        await leader.ask('HSET', 'h', `new:${random.u32() % 100}`, 'x', `field:${random.u32() % 1_000}`, 'changed');
        if (random.u32() % 4 === 0) leader.unloadAll();
        if (random.u32() % 4 === 0) leader.begin();
      } while (cursor !== '0');
      for (let i = 0; i < 1_000; i++) assert.equal(met.get(`field:${i}`), 1, `seed ${seed}, field ${i}`);
      const value = leader.leaderState.view.residents.get(0, 'h')?.value;
      assert.ok(!(value instanceof LargeCollection && value.isFullyLoaded), 'nothing needed all of it');
    }
  });

  it('that are deleted answer at once, and their records go bit by bit, others stay', async () => {
    const leader = await TestLeader.create();
    await leader.ask('HSET', 'gone', ...numbered(2_000));
    await leader.ask('HSET', 'stays', ...numbered(300));
    assert.equal(await elementCount(leader), 2_302);
    const before = leader.entries.length;
    assert.equal(await leader.ask('DEL', 'gone'), ':1');
    assert.ok((leader.entries[before] ?? []).length < 400, 'a short entry');
    assert.equal(await elementCount(leader), 2_301);
    await pass(leader, 2_000);
    assert.equal(await elementCount(leader), 301);
    leader.begin();
    assert.equal((await contentOf(leader, 'stays')).length, 300);
  });

  for (const [how, remove] of [
    ['DEL', ['DEL', 'gone']],
    ['FLUSHALL', ['FLUSHALL']],
    ['SET', ['SET', 'gone', 'x']],
  ] as const) {
    it(`are reclaimed by the next leader after ${how}`, async () => {
      const leader = await TestLeader.create();
      await leader.ask('HSET', 'gone', ...numbered(2_000));
      await leader.ask(...remove);
      leader.begin();
      await leader.ask('HSET', 'later', ...numbered(300));
      await pass(leader, 20_000);
      assert.equal(await elementCount(leader), 301);
      assert.equal((await contentOf(leader, 'later')).length, 300);
    });
  }

  it('keep their elements if the deletion is taken back', async () => {
    const leader = await TestLeader.create();
    await leader.ask('HSET', 'h', ...numbered(300));
    leader.submitOwn('own', (view) => {
      run(view, ['DEL', 'h']);
      throw new ReplyError('ERR undone');
    });
    await pass(leader, 5_000);
    leader.begin();
    assert.equal((await contentOf(leader, 'h')).length, 300);
  });

  it('and small ones leave nothing that hides or outlives what the same evaluation sets later', async () => {
    const leader = await TestLeader.create();
    await leader.ask('HSET', 'h', 'a', '1');
    await leader.ask('SET', 'long', 'x'.repeat(50_000));
    leader.submitOwn('own', (view) => {
      run(view, ['HSET', 'k', 'a', '1']);
      run(view, ['FLUSHDB']);
      run(view, ['SET', 'k', 'v']);
      run(view, ['SET', 'long', 'y'.repeat(50_000)]);
      run(view, ['HSET', 'h', 'b', '2']);
      run(view, ['RENAME', 'h', 'long']);
      run(view, ['HSET', 'long', 'c', '3']);
      return 1;
    });
    await pass(leader, 2_000);
    leader.begin();
    assert.equal(await leader.ask('GET', 'k'), '$1 v');
    assert.deepEqual(await contentOf(leader, 'long'), ['b=2', 'c=3']);
    assert.equal(await leader.ask('DBSIZE'), ':2');
    assert.equal((await recordsOf(leader)).length, 2, 'no page of the long string is left');
  });

  it('are shown as of a timestamp, also when they are gone', async () => {
    const leader = await TestLeader.create();
    leader.data.setHistory({ retentionMs: 3_600_000, heldFloor: 0 });
    await leader.ask('HSET', 'h', ...numbered(300));
    const first = decodeHeader(leader.entries.at(-1) as Uint8Array).lastTimestamp;
    leader.nowMs += 10;
    await leader.ask('HSET', 'h', 'field:1', 'x', 'new', 'y');
    await leader.ask('HDEL', 'h', 'field:2');
    const second = decodeHeader(leader.entries.at(-1) as Uint8Array).lastTimestamp;
    leader.nowMs += 10;
    await leader.ask('DEL', 'h');
    await pass(leader, 3_000);
    assert.equal(await elementCount(leader), 0);
    const at = async (moment: number): Promise<readonly string[] | null> => {
      const payload = encode(KEYS_AT, { at: moment, keys: [{ namespace: 0, key: 'h' }] });
      await leader.ask('%PASTKEYS', payload.toString('latin1'));
      const [object] = decode(OBJECTS_AT, leader.replies.get('ask') as Uint8Array);
      if (object === null || object === undefined) return null;
      assert.ok(object.value instanceof PackedCollection);
      return pairs([...object.value.entries()].flat());
    };
    const whole = pairs(numbered(300));
    assert.deepEqual(await at(first), whole);
    const changed = whole.filter((pair) => !/^field:[12]=/.test(pair));
    assert.deepEqual(await at(second), [...changed, 'field:1=x', 'new=y'].sort());
    assert.equal(await at(decodeHeader(leader.entries.at(-1) as Uint8Array).lastTimestamp), null);
  });

  it('do not hold up a scan of keys', async () => {
    const leader = await TestLeader.create();
    const keys = ['{s}1', '{s}2', 'other', 'third'].sort((a, b) => slotOfKey(a) - slotOfKey(b));
    for (const key of keys) await leader.ask('HSET', key, ...numbered(500));
    const found: string[] = [];
    let cursor = '0';
    let pages = 0;
    do {
      await leader.ask('SCAN', cursor, 'COUNT', '1');
      const [next, names] = leader.replies.get('ask') as [string, readonly string[]];
      cursor = next;
      found.push(...names);
      pages++;
    } while (cursor !== '0');
    assert.deepEqual(found.sort(), keys.sort());
    assert.ok(pages <= keys.length + 1, `${pages} pages`);
  });
});

function shown(value: string | undefined): string {
  return value === undefined ? '$-1' : `$${value.length} ${value}`;
}

/** Lets time pass, and runs all work that becomes due. */
async function pass(leader: TestLeader, ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 100) {
    leader.pass(100);
    await leader.settle();
  }
}
