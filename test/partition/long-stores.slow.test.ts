/**
 * Writes of large collections that take long. Here all long work pauses wherever it may. Others are answered meanwhile.
 * The elements of the result come in short entries, and nobody sees them before the last one.
 */
import { strict as assert } from 'node:assert';
import { decode, encode } from '../../src/base/schema.ts';
import { eventBitsOf, KEY_EVENTS } from '../../src/commands/framework/key-events.ts';
import { decodeEntry, decodeHeader } from '../../src/partition/records/entry-format.ts';
import { KEYS_AT, OBJECTS_AT } from '../../src/partition/records/past/as-of-codec.ts';
import { hasPublications, splitPublications } from '../../src/partition/records/publications.ts';
import { allRecords, isElement } from '../../src/storage/data/keys.ts';
import { readPage } from '../../src/storage/data/mvcc-iterator.ts';
import { PackedCollection } from '../../src/values/collections/packed.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { TestLeader, told } from './leader.ts';

const COUNT = 600;

function numbered(count: number, prefix: string): readonly string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}`);
}

/** A leader that holds two large sets, a sorted set and a small destination, and pauses from now on. */
async function filled(seed = 1): Promise<TestLeader> {
  const leader = await TestLeader.create(seed);
  await leader.ask('SADD', 'a', ...numbered(COUNT, 'a'));
  await leader.ask('SADD', 'b', ...numbered(COUNT, 'b'), 'a0');
  await leader.ask('ZADD', 'z', ...numbered(COUNT, 'z').flatMap((name, i) => [String(i), name]));
  await leader.ask('SET', 'to', 'before');
  leader.pauses = () => true;
  return leader;
}

async function turn(leader: TestLeader): Promise<void> {
  leader.leaderState.nextSlice();
  leader.endTurn();
  leader.commit();
  leader.pass(10);
  await drainPromises();
}

/** Runs ticks until the request is answered. Returns their number. */
async function answered(leader: TestLeader, name: string): Promise<number> {
  for (let turns = 0; turns < 20_000; turns++) {
    if (leader.replies.has(name)) return turns;
    await turn(leader);
  }
  return assert.fail(`${name} is not answered`);
}

function textOf(leader: TestLeader, name: string): string {
  return leader.answers.find((answer) => answer.startsWith(`${name}: `)) ?? '';
}

async function elementCount({ data }: TestLeader): Promise<number> {
  const snapshot = data.snapshot();
  const { versions: records } = await readPage(snapshot, { range: allRecords() });
  snapshot.release();
  return records.filter(({ key }) => isElement(key)).length;
}

/** Lets so much time pass that the sweeper has seen everything. */
async function sweep(leader: TestLeader): Promise<void> {
  leader.pauses = () => false;
  for (let i = 0; i < 40; i++) {
    leader.pass(250);
    await turn(leader);
  }
}

describe('a long write of a collection', () => {
  const stores: readonly (readonly [string[], number])[] = [
    [['SUNIONSTORE', 'to', 'a', 'b'], 2 * COUNT],
    [['SDIFFSTORE', 'to', 'a', 'b'], COUNT - 1],
    [['ZUNIONSTORE', 'to', '2', 'z', 'a'], 2 * COUNT],
    [['ZRANGESTORE', 'to', 'z', '0', '-1'], COUNT],
  ];
  for (const [argv, count] of stores) {
    it(`blocks no other request, and is seen atomically: ${argv[0]}`, async () => {
      const leader = await filled();
      const before = leader.entries.length;
      leader.submit('store', argv);
      let others = 0;
      for (; !leader.replies.has('store'); others++) {
        leader.replies.delete('other');
        leader.submitTransaction('other', [
          ['INCR', 'other'],
          ['TYPE', 'to'],
        ]);
        assert.ok((await answered(leader, 'other')) <= 2);
        if (!leader.replies.has('store'))
          assert.deepEqual(told(leader.replies.get('other') ?? null), `*2 :${others + 1} +string`);
      }
      assert.ok(others > 10, `${others} others`);
      assert.equal(leader.replies.get('store'), count);
      const longest = Math.max(...leader.entries.slice(before).map(({ length }) => length));
      assert.ok(longest < 10_000, `an entry of ${longest} bytes`);
      await sweep(leader);
      leader.begin();
      assert.equal(await leader.ask(argv[0]?.startsWith('S') === true ? 'SCARD' : 'ZCARD', 'to'), `:${count}`);
      const content = await leader.ask('SORT', 'to', 'BY', 'nosort');
      assert.ok(content.startsWith(`*${count} `), 'the next leader reads all elements');
    });
  }

  for (const argv of [
    ['SPOP', 'a', '550'],
    ['ZPOPMIN', 'z', '550'],
  ]) {
    it(`takes elements beside others: ${argv[0]}`, async () => {
      const leader = await filled();
      const [, key = ''] = argv;
      leader.submit('pop', argv);
      for (let others = 0; others < 2; others++) {
        leader.replies.delete('other');
        leader.submit('other', ['EXISTS', key]);
        assert.ok((await answered(leader, 'other')) <= 2);
        assert.ok(!leader.replies.has('pop'));
      }
      await answered(leader, 'pop');
      await sweep(leader);
      leader.begin();
      const left = await leader.ask('SORT', key, 'BY', 'nosort');
      const popped = textOf(leader, 'pop').split(' ');
      const kept = left.split(' ').filter((word) => word.startsWith(key));
      assert.equal(kept.length, COUNT - 550);
      assert.ok(kept.every((name) => !popped.includes(name)));
    });
  }

  it('tells once what has happened to its destination', async () => {
    const leader = await filled();
    leader.eventDemand.told(2, eventBitsOf('Ksg'));
    leader.submit('store', ['SUNIONSTORE', 'to', 'a', 'b']);
    await answered(leader, 'store');
    const reply = leader.replies.get('store') ?? null;
    const { publications } = hasPublications(reply) ? splitPublications(reply) : assert.fail('it tells nothing');
    assert.deepEqual(publications, [
      { eventClass: KEY_EVENTS.sunionstore, name: 'sunionstore', database: 0, key: 'to' },
    ]);
  });

  it('has what its sources hold in the end, if they change meanwhile', async () => {
    const leader = await filled();
    leader.submit('store', ['SUNIONSTORE', 'to', 'a', 'b']);
    let last = 0;
    while (!leader.replies.has('store')) {
      last++;
      // At any time one of these is there.
      const [to, from] = last % 2 === 0 ? ['a', 'b'] : ['b', 'a'];
      leader.submitTransaction('change', [
        ['SADD', to, `moving${last}`],
        ['SREM', from, `moving${last - 1}`],
      ]);
      for (let turns = 0; turns < 10 && !leader.replies.has('store'); turns++) await turn(leader);
    }
    assert.equal(leader.replies.get('store'), 2 * COUNT + 1);
    leader.pauses = () => false;
    // The last change may have been evaluated behind it.
    assert.match(await leader.ask('SMISMEMBER', 'to', `moving${last}`, `moving${last - 1}`), /:1/);
    const writtenCount = leader.entries.reduce((sum, entry) => sum + decodeEntry(entry).records.length, 0);
    await sweep(leader);
    assert.equal(await leader.ask('SCARD', 'to'), `:${2 * COUNT + 1}`);
    assert.equal(await elementCount(leader), 5 * COUNT + 1 + 2 + 4);
    assert.ok(writtenCount > 8 * COUNT, 'some was written in vain');
  });

  for (const [how, end] of [
    ['its client is gone', (leader, job) => void leader.leaderState.cancel(job)],
    ['the leader changes', (leader) => void leader.begin()],
  ] as const satisfies readonly (readonly [
    string,
    (leader: TestLeader, job: ReturnType<TestLeader['submit']>) => void,
  ])[]) {
    it(`leaves nothing behind if ${how}`, async () => {
      const leader = await filled();
      const before = await elementCount(leader);
      const job = leader.submit('store', ['SUNIONSTORE', 'to', 'a', 'b']);
      while ((await elementCount(leader)) < before + COUNT) for (let turns = 0; turns < 5; turns++) await turn(leader);
      end(leader, job);
      await sweep(leader);
      assert.equal(await elementCount(leader), before);
      assert.equal(await leader.ask('GET', 'to'), '$6 before');
      assert.equal(await leader.ask('SUNIONSTORE', 'to', 'a', 'b'), `:${2 * COUNT}`);
    });
  }

  it('is found by readers of the past from its last entry on', async () => {
    const leader = await filled();
    leader.data.setHistory({ retentionMs: 3_600_000, heldFloor: 0 });
    leader.submit('store', ['SUNIONSTORE', 'to', 'a', 'b']);
    await answered(leader, 'store');
    leader.pauses = () => false;
    await leader.settle();
    const moment = decodeHeader(leader.entries.at(-1) as Uint8Array).lastTimestamp;
    leader.nowMs += 10;
    await leader.ask('DEL', 'to');
    const at = async (when: number): Promise<unknown> => {
      const payload = encode(KEYS_AT, { at: when, keys: [{ namespace: 0, key: 'to' }] });
      await leader.ask('%PASTKEYS', payload.toString('latin1'));
      const value = decode(OBJECTS_AT, leader.replies.get('ask') as Uint8Array)[0]?.value;
      return value instanceof PackedCollection ? value.count : value;
    };
    assert.equal(await at(moment), 2 * COUNT);
    assert.equal(await at(moment - 1), 'before');
  });

  it('agrees with plain sets, whatever else goes on', async () => {
    for (let seed = 1; seed <= 2; seed++) {
      const random = new SeededRandom(seed);
      const pick = (count: number): number => random.u32() % count;
      const leader = await TestLeader.create(seed);
      leader.pauses = () => pick(3) === 0;
      /** By moves each member stays in one of the sets, so their union never changes. */
      const members = numbered(500, 'm');
      await leader.ask('SADD', 'a', ...members);
      for (let round = 0; round < 8; round++) {
        leader.replies.delete('store');
        const to = pick(2) === 0 ? 'to' : 'b';
        leader.submit('store', ['SUNIONSTORE', to, 'a', 'b', 'c']);
        while (!leader.replies.has('store')) {
          if (pick(4) === 0) leader.submit('move', ['SMOVE', 'a', 'c', members[pick(500)] ?? '']);
          if (pick(4) === 0) leader.submit('move', ['SMOVE', 'c', 'a', members[pick(500)] ?? '']);
          if (pick(90) === 0) leader.unloadAll();
          if (pick(90) === 0) for (const job of leader.begin()) leader.leaderState.requests.submit(job);
          await turn(leader);
        }
        assert.equal(leader.replies.get('store'), 500, `seed ${seed}, round ${round}`);
        // The moves that the store has delayed are answered now.
        await leader.settle();
        assert.equal(await leader.ask('SCARD', to), ':500', `seed ${seed}, round ${round}`);
        await leader.ask('SUNION', to);
        assert.deepEqual((leader.replies.get('ask') as string[]).toSorted(), members.toSorted());
      }
    }
  });
});
