/** The memory that a leader charges against `maxmemory` equals a recount. Here all long work pauses wherever it may. */
import { strict as assert } from 'node:assert';
import { TestLeader } from './leader.ts';
import { miscounts } from './recount.ts';

const COUNT = 1_500;
const names = Array.from({ length: COUNT }, (_, i) => String(i).padEnd(100, '.'));
const FILL = {
  list: [['RPUSH', 'k', ...names]],
  set: [['SADD', 'k', ...names]],
  zset: [['ZADD', 'k', ...names.flatMap((name, i) => [String(i), name])]],
  stream: names.map((name, i) => ['XADD', 'k', `${i + 1}-1`, 'f', name]),
} as const;

async function filled(type: keyof typeof FILL): Promise<TestLeader> {
  const leader = await TestLeader.create();
  leader.submitTransaction('fill', FILL[type]);
  await leader.settle();
  return leader;
}

describe('the memory of a collection', () => {
  const removals: readonly (readonly [keyof typeof FILL, ...string[]])[] = [
    ['list', 'LTRIM', 'k', '600', '-1'],
    ['set', 'SPOP', 'k', '600'],
    ['zset', 'ZREMRANGEBYRANK', 'k', '0', '599'],
    ['stream', 'XTRIM', 'k', 'MAXLEN', '900'],
  ];
  for (const [type, ...argv] of removals) {
    it(`is counted after a long ${argv[0]}, and the collection can be unloaded`, async () => {
      const leader = await filled(type);
      const before = leader.budget.usedBytes;
      leader.pauses = () => true;
      assert.doesNotMatch(await leader.ask(...argv), /^(-|$)/);
      assert.deepEqual(miscounts(leader.budget), []);
      const share = leader.budget.usedBytes / before;
      assert.ok(share > 0.55 && share < 0.75, `${share} of the memory is left for three fifths of the elements`);
      leader.unloadAll();
      assert.equal(leader.budget.usedBytes, 0);
    });
  }

  it('includes the index that a read builds', async () => {
    const leader = await filled('zset');
    await leader.ask('ZRANGE', 'k', '0', '1');
    assert.deepEqual(miscounts(leader.budget), []);
  });

  it('is given back when the leadership ends', async () => {
    const leader = await filled('set');
    leader.begin();
    assert.equal(leader.budget.usedBytes, 0);
    assert.equal(leader.budget.tables.size, 1);
  });
});
