/**
 * Fields that expire, at a leader. The same random commands go to a leader, whose keys leave memory and whose terms end
 * while time passes, and to plain maps. Then what happens to the records of large hashes.
 */
import { strict as assert } from 'node:assert';
import { decode, encode } from '../../src/base/schema.ts';
import { Args } from '../../src/commands/framework/args.ts';
import type { View } from '../../src/commands/framework/view.ts';
import { decodeHeader } from '../../src/partition/records/entry-format.ts';
import { KEYS_AT, OBJECTS_AT } from '../../src/partition/records/past/as-of-codec.ts';
import { ReplyError } from '../../src/resp/reply.ts';
import { allRecords, isElement } from '../../src/storage/data/keys.ts';
import { readPage } from '../../src/storage/data/mvcc-iterator.ts';
import { LargeCollection } from '../../src/values/collections/large.ts';
import { PackedCollection } from '../../src/values/collections/packed.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { specOf, TestLeader } from './leader.ts';

interface Field {
  readonly value: string;
  /** 0 = never. */
  readonly fieldExpiresAtMs: number;
}
type Hash = Map<string, Field>;

const KEYS = ['a', 'b'];

/** What the maps hold at a time. */
class Twin {
  hashes = new Map<string, Hash>();

  at(key: string, nowMs: number): Hash {
    const hash = this.hashes.get(key) ?? new Map<string, Field>();
    for (const [name, { fieldExpiresAtMs }] of hash)
      if (fieldExpiresAtMs !== 0 && fieldExpiresAtMs <= nowMs) hash.delete(name);
    if (hash.size === 0) this.hashes.delete(key);
    else this.hashes.set(key, hash);
    return hash;
  }

  change(key: string, nowMs: number, change: (hash: Hash) => void): void {
    const hash = this.at(key, nowMs);
    change(hash);
    this.hashes.set(key, hash);
    this.at(key, nowMs);
  }

  copy(): Twin {
    const copy = new Twin();
    copy.hashes = new Map([...this.hashes].map(([key, hash]) => [key, new Map(hash)]));
    return copy;
  }
}

interface Command {
  readonly argv: readonly string[];
  readonly apply: (twin: Twin, nowMs: number) => void;
}

function randomCommand(random: SeededRandom, fieldCount: number): Command {
  const pick = (count: number): number => random.u32() % count;
  const key = KEYS[pick(KEYS.length)] ?? '';
  const other = KEYS[pick(KEYS.length)] ?? '';
  const fields = [
    ...new Set(Array.from({ length: pick(3) === 0 ? 1 + pick(150) : 1 + pick(4) }, () => `f${pick(fieldCount)}`)),
  ];
  const block = ['FIELDS', String(fields.length), ...fields];
  const value = 'v'.repeat(pick(12)) + String(pick(100));
  const ms = pick(8) === 0 ? 0 : 1 + pick(400);
  const each =
    (change: (hash: Hash, name: string, present: Field | undefined, fieldExpiresAtMs: number) => void) =>
    (twin: Twin, nowMs: number): void => {
      twin.change(key, nowMs, (hash) => {
        for (const name of fields) change(hash, name, hash.get(name), ms === 0 ? -1 : nowMs + ms);
      });
    };
  switch (pick(9)) {
    case 0:
    case 1:
      return {
        argv: ['HSET', key, ...fields.flatMap((name) => [name, value])],
        apply: each((hash, name) => hash.set(name, { value, fieldExpiresAtMs: 0 })),
      };
    case 2:
    case 3:
      return {
        argv: [
          'HSETEX',
          key,
          'PX',
          String(ms),
          'FIELDS',
          String(fields.length),
          ...fields.flatMap((name) => [name, value]),
        ],
        apply: each((hash, name, _, fieldExpiresAtMs) => hash.set(name, { value, fieldExpiresAtMs })),
      };
    case 4:
      return {
        argv: ['HPEXPIRE', key, String(ms), ...block],
        apply: each(
          (hash, name, present, fieldExpiresAtMs) => present && hash.set(name, { ...present, fieldExpiresAtMs }),
        ),
      };
    case 5:
      return {
        argv: ['HPERSIST', key, ...block],
        apply: each((hash, name, present) => present && hash.set(name, { ...present, fieldExpiresAtMs: 0 })),
      };
    case 6:
      return { argv: ['HGETDEL', key, ...block], apply: each((hash, name) => hash.delete(name)) };
    case 7:
      return {
        argv: ['HGETEX', key, 'PX', String(ms), ...block],
        apply: each(
          (hash, name, present, fieldExpiresAtMs) => present && hash.set(name, { ...present, fieldExpiresAtMs }),
        ),
      };
    default:
      return {
        argv: ['COPY', key, other, 'REPLACE'],
        apply: (twin, nowMs) => {
          const source = twin.at(key, nowMs);
          if (source.size > 0 && key !== other) twin.hashes.set(other, new Map(source));
        },
      };
  }
}

function run(view: View, argv: readonly string[]): void {
  const words = argv.map((word) => Buffer.from(word, 'latin1'));
  try {
    specOf(argv).run(view, new Args().reset(words, 0));
  } catch (thrown) {
    if (!(thrown instanceof ReplyError)) throw thrown;
  }
}

const numbered = (count: number): string[] => Array.from({ length: count }, (_, i) => [`field:${i}`, `${i}`]).flat();
const names = (from: number, to: number): string[] => Array.from({ length: to - from }, (_, i) => `field:${from + i}`);
const fieldsOf = (from: number, to: number): string[] => ['FIELDS', String(to - from), ...names(from, to)];

async function elementCount({ data }: TestLeader): Promise<number> {
  const snapshot = data.snapshot();
  const { versions: records } = await readPage(snapshot, { range: allRecords() });
  snapshot.release();
  return records.filter(({ key }) => isElement(key)).length;
}

async function pass(leader: TestLeader, ms: number, stepMs = 100): Promise<void> {
  for (let passed = 0; passed < ms; passed += stepMs) {
    leader.pass(stepMs);
    await leader.settle();
  }
}

function valueIn(leader: TestLeader, key: string): LargeCollection {
  const value = leader.leaderState.view.residents.get(0, key)?.value;
  assert.ok(value instanceof LargeCollection);
  return value;
}

describe('fields that expire', () => {
  for (const [size, fieldCount] of [
    ['small', 12],
    ['large', 400],
  ] as const) {
    it(`of ${size} hashes are those of plain maps, through rollbacks, unloading and changes of the leader`, async () => {
      for (let seed = 1; seed <= 4; seed++) {
        const random = new SeededRandom(seed);
        const leader = await TestLeader.create(seed);
        let twin = new Twin();
        for (let step = 0; step < 50; step++) {
          leader.pass(random.u32() % 120);
          const commands = Array.from({ length: 1 + (random.u32() % 4) }, () => randomCommand(random, fieldCount));
          const keptCount = random.u32() % 3 === 0 ? random.u32() % (commands.length + 1) : commands.length;
          const isUndone = random.u32() % 6 === 0;
          let nowMs = 0;
          leader.submitOwn('own', (view) => {
            nowMs = view.nowMs;
            for (const { argv } of commands.slice(0, keptCount)) run(view, argv);
            const savepoint = view.savepoint();
            for (const { argv } of commands.slice(keptCount)) run(view, argv);
            if (keptCount < commands.length) view.rollback(savepoint);
            if (isUndone) throw new ReplyError('ERR undone');
            return 1;
          });
          await leader.settle();
          if (!isUndone) {
            twin = twin.copy();
            for (const { apply } of commands.slice(0, keptCount)) apply(twin, nowMs);
          }
          leader.pass(random.u32() % 30);
          if (random.u32() % 5 === 0) leader.unloadAll();
          if (random.u32() % 8 === 0) leader.begin();
          // The next evaluation reads the clock.
          leader.endTurn();
          const key = KEYS[step % KEYS.length] ?? '';
          const context = `seed ${seed}, step ${step}, ${commands.map(({ argv }) => argv.slice(0, 4).join(' ')).join('; ')}`;
          const hash = twin.at(key, leader.time.now());
          const field = `f${random.u32() % fieldCount}`;
          const found = hash.get(field);
          const checks: readonly (() => Promise<void>)[] = [
            async () => assert.equal(await leader.ask('HLEN', key), `:${hash.size}`, context),
            async () => assert.equal(await leader.ask('HGET', key, field), shown(found?.value), context),
            async () => {
              await leader.ask('HPTTL', key, 'FIELDS', '1', field);
              const left =
                found === undefined
                  ? -2
                  : found.fieldExpiresAtMs === 0
                    ? -1
                    : found.fieldExpiresAtMs - leader.time.now();
              assert.deepEqual(leader.replies.get('ask'), [left], context);
            },
            async () => {
              await leader.ask('HGETALL', key);
              const flat = leader.replies.get('ask') as readonly string[];
              const content = flat.flatMap((name, i) => (i % 2 === 0 ? [[name, flat[i + 1]]] : []));
              const wanted = [...hash].map(([name, { value }]) => [name, value]);
              assert.deepEqual(content.sort(), wanted.sort(), context);
            },
          ];
          // The first read finds the hash as time and unloading have left it.
          const first = random.u32() % checks.length;
          for (let i = 0; i < checks.length; i++) await checks[(first + i) % checks.length]?.();
        }
        await pass(leader, 1_000);
        assert.equal(
          await leader.ask('DBSIZE'),
          `:${KEYS.filter((key) => twin.at(key, leader.time.now()).size > 0).length}`,
        );
      }
    });
  }

  it('are deleted in the background, some in each tick, and give back disk and memory', async () => {
    const leader = await TestLeader.create();
    await leader.ask('HSET', 'h', ...numbered(5_000));
    await leader.ask('HPEXPIRE', 'h', '500', ...fieldsOf(0, 4_000));
    const { memoryBytes } = valueIn(leader, 'h');
    assert.equal(await elementCount(leader), 5_001);
    leader.nowMs += 500;
    assert.equal(await leader.ask('HLEN', 'h'), ':1000', 'at once');
    await leader.ask('HKEYS', 'h');
    assert.deepEqual((leader.replies.get('ask') as string[]).sort(), names(4_000, 5_000).sort());
    assert.ok((await elementCount(leader)) > 4_000, 'most are there');
    const { length } = leader.entries;
    for (let turn = 0; turn < 6; turn++) {
      leader.pass(20);
      await leader.settle();
    }
    assert.equal(await elementCount(leader), 1_001);
    const longest = Math.max(...leader.entries.slice(length).map((entry) => entry.length));
    assert.ok(longest < 200_000, `no entry deletes all of them: ${longest} bytes`);
    assert.ok(leader.entries.length >= length + 3);
    assert.ok(valueIn(leader, 'h').memoryBytes < memoryBytes / 3);
  });

  it('wait in the background while the log is full, and are hidden all the same', async () => {
    const leader = await TestLeader.create();
    await leader.ask('HSET', 'h', ...numbered(3_000));
    await leader.ask('HPEXPIRE', 'h', '100', ...fieldsOf(0, 2_500));
    leader.isBackedUp = true;
    const { length } = leader.entries;
    await pass(leader, 1_000);
    assert.equal(leader.entries.length, length);
    assert.equal(await leader.ask('HLEN', 'h'), ':500');
    leader.isBackedUp = false;
    await pass(leader, 1_000);
    assert.equal(await elementCount(leader), 501);
  });

  it('take a large hash along once all have ended', async () => {
    const leader = await TestLeader.create();
    await leader.ask('HSET', 'h', ...numbered(2_000));
    await leader.ask('HPEXPIRE', 'h', '500', ...fieldsOf(0, 2_000));
    leader.begin();
    leader.nowMs += 499;
    assert.equal(await leader.ask('EXISTS', 'h'), ':1');
    await leader.ask('KEYS', '*');
    assert.deepEqual(leader.replies.get('ask'), ['h']);
    leader.begin();
    leader.nowMs += 1;
    await leader.ask('KEYS', '*');
    assert.deepEqual(leader.replies.get('ask'), [], 'without a look at the key');
    const { length } = leader.entries;
    assert.equal(await leader.ask('TYPE', 'h'), '+none');
    assert.ok((leader.entries[length] ?? []).length < 400, 'a short entry');
    await pass(leader, 2_000);
    assert.equal(await elementCount(leader), 0);
    assert.equal(leader.keyspaceStats.expiredKeys, 1);
  });

  it('are read and deleted one by one while the hash is not in memory', async () => {
    const leader = await TestLeader.create();
    await leader.ask('HSET', 'h', ...numbered(12_000));
    await leader.ask('HPEXPIRE', 'h', '500', ...fieldsOf(0, 11_000));
    leader.begin();
    leader.nowMs += 500;
    assert.equal(await leader.ask('HGET', 'h', 'field:5'), '$-1');
    assert.equal(await leader.ask('HGET', 'h', 'field:11005'), '$5 11005');
    assert.equal(await leader.ask('HSET', 'h', 'field:6', 'x', 'field:11006', 'y'), ':1', 'the first one is new');
    assert.equal(await leader.ask('HDEL', 'h', 'field:7', 'field:11007'), ':1');
    assert.ok(!valueIn(leader, 'h').isFullyLoaded);
    // They are more than the absent elements that the hash may remember.
    await pass(leader, 400, 20);
    assert.ok(!valueIn(leader, 'h').isFullyLoaded, 'their deletion needs no fully loaded hash');
    assert.equal(await elementCount(leader), 1_001);
    assert.equal(await leader.ask('HLEN', 'h'), ':1000');
    leader.begin();
    assert.equal(await leader.ask('HLEN', 'h'), ':1000');
  });

  it('are gone for every later leader once a read has not found them', async () => {
    for (const [count, read] of [
      [3, ['HGET', 'h', 'field:0']],
      [3, ['HLEN', 'h']],
      [1_000, ['HGET', 'h', 'field:0']],
      [1_000, ['HLEN', 'h']],
      [1_000, ['HSCAN', 'h', '0', 'COUNT', '10']],
    ] as const) {
      const leader = await TestLeader.create();
      await leader.ask('HSET', 'h', ...numbered(count), 'stays', '1');
      await leader.ask('HPEXPIRE', 'h', '500', ...fieldsOf(0, count));
      const fieldExpiresAtMs = leader.time.now() + 500;
      leader.begin();
      leader.nowMs += 500;
      await leader.ask(...read);
      const { timeMs } = leader.appliedState;
      assert.ok(timeMs >= fieldExpiresAtMs, `${read.join(' ')} of ${count}: the log knows the time`);
    }
  });

  it('are shown as of a timestamp', async () => {
    for (const count of [3, 300]) {
      const leader = await TestLeader.create();
      leader.data.setHistory({ retentionMs: 3_600_000, heldFloor: 0 });
      await leader.ask('HSET', 'h', ...numbered(count), 'stays', '1');
      await leader.ask('HPEXPIRE', 'h', '500', ...fieldsOf(0, count));
      const set = decodeHeader(leader.entries.at(-1) as Uint8Array).lastTimestamp;
      leader.nowMs += 2_000;
      const countAt = async (afterMs: number): Promise<number> => {
        const payload = encode(KEYS_AT, { at: set + afterMs * 4_096, keys: [{ namespace: 0, key: 'h' }] });
        await leader.ask('%PASTKEYS', payload.toString('latin1'));
        const [object] = decode(OBJECTS_AT, leader.replies.get('ask') as Uint8Array);
        assert.ok(object?.value instanceof PackedCollection);
        return object.value.count;
      };
      const counts = async (): Promise<readonly number[]> => [await countAt(0), await countAt(499), await countAt(500)];
      assert.deepEqual(await counts(), [count + 1, count + 1, 1], 'before they are deleted');
      await pass(leader, 1_000);
      assert.deepEqual(await counts(), [count + 1, count + 1, 1], 'and after');
    }
  });

  it('are left out of a long read, which blocks no other request', async () => {
    const leader = await TestLeader.create();
    await leader.ask('HSET', 'h', ...numbered(6_000));
    await leader.ask('HPEXPIRE', 'h', '500', ...fieldsOf(0, 1_000));
    leader.nowMs += 500;
    leader.pauses = () => true;
    const turn = (): void => {
      leader.leaderState.nextSlice();
      leader.endTurn();
      leader.commit();
    };
    leader.submit('read', ['HKEYS', 'h']);
    turn();
    leader.submit('change', ['HSET', 'h', 'new', '1']);
    while (!leader.replies.has('change')) turn();
    assert.ok(!leader.replies.has('read'), 'the change came too late');
    await leader.settle();
    assert.match(leader.answers.join(), /read: \*5000 /);
    leader.pauses = () => false;
    assert.equal(await leader.ask('HLEN', 'h'), ':5001');
  });

  it('dirty a watched key when they end', async () => {
    const leader = await TestLeader.create();
    await leader.ask('HSET', 'h', 'a', '1', 'b', '2');
    await leader.ask('HPEXPIRE', 'h', '500', 'FIELDS', '1', 'a');
    const version = leader.leaderState.view.residents.get(0, 'h')?.version ?? 0;
    const exec = async (): Promise<string> => {
      leader.submitTransaction('exec', [['HLEN', 'h']], [{ key: 'h', version }]);
      await leader.settle();
      return (leader.answers.pop() ?? '').replace(/^exec: /, '');
    };
    assert.equal(await exec(), '*1 :2');
    await pass(leader, 600);
    assert.equal(await exec(), '*-1');
  });
});

function shown(value: string | undefined): string {
  return value === undefined ? '$-1' : `$${value.length} ${value}`;
}
