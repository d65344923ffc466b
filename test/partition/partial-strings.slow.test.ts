/** Long strings of which only some pages are in memory. */
import { strict as assert } from 'node:assert';
import { PAGE_BYTES } from '../../src/values/string.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { TestLeader, told } from './leader.ts';
import { miscounts } from './recount.ts';

const PAGE_COUNT = 150;
const TEXT = Array.from({ length: PAGE_COUNT }, (_, i) => String(i % 10).repeat(PAGE_BYTES)).join('');

async function createLeader(text = TEXT): Promise<TestLeader> {
  const leader = await TestLeader.create();
  await leader.ask('SET', 'k', text);
  leader.begin();
  return leader;
}

function randomRequest(random: SeededRandom): readonly string[] {
  const offset = random.below(PAGE_COUNT + 4) * PAGE_BYTES + random.below(5);
  const before = String(Math.max(0, offset - 3));
  const requests = [
    ['APPEND', 'k', 'a'.repeat(random.chance(0.5) ? PAGE_BYTES : 1)],
    ['SETRANGE', 'k', before, 'patched'],
    ['GETRANGE', 'k', before, String(offset + random.below(20) * PAGE_BYTES)],
    ['GETRANGE', 'k', '-3', '-1'],
    ['SETBIT', 'k', String(8 * offset), '1'],
    ['GETBIT', 'k', String(8 * offset + 2)],
    ['BITFIELD', 'k', 'INCRBY', 'i64', String(Math.max(0, 8 * offset - 9)), '7', 'GET', 'u8', '0'],
    ['BITCOUNT', 'k', before, String(offset + random.below(3) * PAGE_BYTES)],
    ['BITPOS', 'k', String(random.below(2)), String(8 * offset + 3), String(8 * (offset + PAGE_BYTES)), 'BIT'],
    ['EXPIRE', 'k', '1000'],
    ['STRLEN', 'k'],
  ];
  return requests[random.below(requests.length)] ?? [];
}

describe('a long string that is partly in memory', () => {
  it('gives the same replies as one that is fully in memory', async () => {
    const random = new SeededRandom(1);
    const [partial, whole] = [await createLeader(), await createLeader()];
    await whole.ask('BITCOUNT', 'k');
    for (let i = 0; i < 150; i++) {
      if (random.chance(0.3)) partial.begin();
      const request = randomRequest(random);
      assert.ok((await partial.ask(...request)) === (await whole.ask(...request)), request.join(' ').slice(0, 60));
    }
    assert.deepEqual(miscounts(partial.budget), []);
    partial.begin();
    assert.ok((await partial.ask('GET', 'k')) === (await whole.ask('GET', 'k')));
  });

  it('takes memory only for the pages that were used', async () => {
    const leader = await createLeader();
    assert.equal(await leader.ask('GETRANGE', 'k', String(PAGE_BYTES - 1), String(PAGE_BYTES)), '$2 01');
    assert.ok(leader.budget.usedBytes < 3 * PAGE_BYTES);
    assert.ok(Number((await leader.ask('MEMORY', 'USAGE', 'k')).slice(1)) > TEXT.length);
  });

  it('keeps the changes that are made while it is being loaded', async () => {
    for (let turns = 0; turns < 4; turns++) {
      const leader = await createLeader();
      leader.submit('get', ['GET', 'k']);
      for (let turn = 0; turn < turns; turn++) await drainPromises();
      leader.submit('patch', ['SETRANGE', 'k', String(TEXT.length - 1), 'xy']);
      await leader.settle();
      const changed = told(`${TEXT.slice(0, -1)}xy`);
      assert.ok([told(TEXT), changed].includes(told(leader.replies.get('get') ?? null)));
      assert.ok((await leader.ask('GET', 'k')) === changed);
    }
  });

  it('is not loaded any further after a flush', async () => {
    const leader = await createLeader();
    leader.submit('get', ['GET', 'k']);
    leader.submit('flush', ['FLUSHALL']);
    await leader.settle();
    assert.deepEqual(miscounts(leader.budget), []);
  });

  it('is loaded for a later command of the transaction that has changed it', async () => {
    const leader = await createLeader();
    leader.submitTransaction('exec', [
      ['SETRANGE', 'k', '0', 'x'],
      ['COPY', 'k', 'copy'],
    ]);
    await leader.settle();
    leader.begin();
    assert.ok((await leader.ask('GET', 'copy')) === told(`x${TEXT.slice(1)}`));
  });
});
