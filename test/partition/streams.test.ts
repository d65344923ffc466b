/**
 * Large streams at a leader whose memory holds only parts of them. The same random commands go to a leader that never
 * forgets anything.
 */
import { strict as assert } from 'node:assert';
import { LargeCollection } from '../../src/values/collections/large.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { TestLeader } from './leader.ts';

const GROUPS = ['g', 'group'];

/** `lastId`: of the stream, which the command may change. */
function randomCommand(random: SeededRandom, ids: { last: number }): readonly string[] {
  const pick = (count: number): number => random.u32() % count;
  const id = (): string => `${1 + pick(ids.last + 2)}-${pick(2)}`;
  const count = (): string => String(1 + pick(pick(4) === 0 ? 300 : 5));
  const group = GROUPS[pick(2)] ?? '';
  const consumer = `c${pick(3)}`;
  const from = pick(4) === 0 ? '-' : id();
  const to = pick(4) === 0 ? '+' : id();
  const counted = pick(8) === 0 ? [] : ['COUNT', count()];
  const policy = random.pick(['KEEPREF', 'DELREF', 'ACKED']);
  switch (pick(19)) {
    case 15:
      return ['XNACK', 's', group, 'FAIL', 'IDS', '3', id(), id(), id(), 'FORCE'];
    case 16:
    case 17:
      return ['XREADGROUP', 'GROUP', group, consumer, ...counted, 'CLAIM', '0', 'STREAMS', 's', '>'];
    case 18:
      return random.pick([
        ['XACKDEL', 's', group, policy, 'IDS', '2', id(), id()],
        ['XDELEX', 's', policy, 'IDS', '2', id(), id()],
        ['XTRIM', 's', policy, 'MAXLEN', '200'],
      ]);
    case 0:
    case 1:
    case 2:
      ids.last += 1 + pick(2);
      return [
        'XADD',
        's',
        ...(pick(3) === 0 ? ['MAXLEN', pick(2) === 0 ? '=' : '~', '250'] : []),
        `${ids.last}-1`,
        'f',
        'v',
      ];
    case 3:
      return ['XDEL', 's', id(), id(), id()];
    case 4:
      return pick(3) === 0 ? ['XTRIM', 's', 'MINID', id()] : ['XLEN', 's'];
    case 5:
    case 6:
      return ['XRANGE', 's', from, to, ...counted];
    case 7:
    case 8:
      return ['XREVRANGE', 's', to, from, ...counted];
    case 9:
      return ['XREAD', ...counted, 'STREAMS', 's', id()];
    case 10:
    case 11:
      return ['XREADGROUP', 'GROUP', group, consumer, ...counted, 'STREAMS', 's', pick(4) === 0 ? id() : '>'];
    case 12:
      return pick(2) === 0 ? ['XPENDING', 's', group] : ['XPENDING', 's', group, from, to, count()];
    case 13:
      return ['XACK', 's', group, id(), id()];
    default:
      return pick(2) === 0
        ? ['XAUTOCLAIM', 's', group, consumer, '0', id(), ...counted]
        : ['XINFO', 'STREAM', 's', 'FULL'];
  }
}

/** Counts the records that the leader reads from ranges of its store. */
function countRecords({ data }: TestLeader): { records: number } {
  const read = { records: 0 };
  const iterate = data.iterate.bind(data);
  data.iterate = (range, options) => {
    const iterator = iterate(range, options);
    const next = iterator.next.bind(iterator);
    iterator.next = async (countMax, bytesMax) => {
      const records = await next(countMax, bytesMax);
      read.records += records.length;
      return records;
    };
    return iterator;
  };
  return read;
}

describe('large streams at a leader', () => {
  it('answer the same when partly loaded as when fully loaded, through unloading and changes of the leader', async () => {
    for (let seed = 1; seed <= 2; seed++) {
      const random = new SeededRandom(seed);
      const [leader, twin] = [await TestLeader.create(seed), await TestLeader.create(seed)];
      const ids = { last: 300 };
      const first = Array.from({ length: 300 }, (_, i) => ['XADD', 's', `${i + 1}-1`, 'n', String(i)]);
      for (const argv of [...first, ...GROUPS.map((group) => ['XGROUP', 'CREATE', 's', group, '0'])]) {
        for (const one of [leader, twin]) one.submit('', argv);
      }
      await Promise.all([leader.settle(), twin.settle()]);
      for (let step = 0; step < 50; step++) {
        if (random.u32() % 4 === 0) leader.unloadAll();
        if (random.u32() % 10 === 0) leader.begin();
        const argv = randomCommand(random, ids);
        const [answer, expected] = [await leader.ask(...argv), await twin.ask(...argv)];
        assert.equal(answer, expected, `seed ${seed}, step ${step}: ${argv.join(' ')}`);
      }
    }
  });

  it('are read in proportion to the answer after a change of the leader', async () => {
    const leader = await TestLeader.create();
    for (let i = 1; i <= 5_000; i++) leader.submit('', ['XADD', 's', `${i}-1`, 'n', String(i)]);
    await leader.settle();
    await leader.ask('XGROUP', 'CREATE', 's', 'g', '4990');
    const reads = [
      ['XADD', 's', 'MAXLEN', '~', '4900', '5001-1', 'n', ''],
      ['XRANGE', 's', '-', '+', 'COUNT', '10'],
      ['XREVRANGE', 's', '+', '-', 'COUNT', '10'],
      ['XRANGE', 's', '2000', '+', 'COUNT', '10'],
      ['XREAD', 'STREAMS', 's', '4995'],
      ['XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', '10', 'STREAMS', 's', '>'],
      ['XPENDING', 's', 'g'],
      ['XINFO', 'STREAM', 's'],
    ];
    const read = countRecords(leader);
    for (const argv of reads) {
      leader.begin();
      read.records = 0;
      assert.doesNotMatch(await leader.ask(...argv), /^-/);
      assert.ok(read.records <= 120, `${argv.join(' ')} reads ${read.records} records`);
      const resident = leader.leaderState.view.residents.get(0, 's');
      assert.ok(resident?.value instanceof LargeCollection && !resident.value.isFullyLoaded);
    }
  });
});
