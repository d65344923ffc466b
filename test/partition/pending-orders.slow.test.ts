/**
 * Streams that store their pending entries by consumer, at a leader whose memory holds only parts of them. The same
 * random commands go to a leader that stores no order and never forgets anything.
 */
import { strict as assert } from 'node:assert';
import { DEFAULT_ENCODING_LIMITS } from '../../src/commands/framework/encoding-limits.ts';
import { LargeCollection } from '../../src/values/collections/large.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { TestLeader } from './leader.ts';
import { miscounts } from './recount.ts';
import { withoutOrders } from './without-orders.ts';

const LENGTH = 300;

/** The order is stored from 80 pending entries on. Each group has 100. */
const LOW_LIMITS = { ...DEFAULT_ENCODING_LIMITS, 'stream-node-max-entries': 2 };

async function createLeader(): Promise<TestLeader> {
  const leader = await TestLeader.create();
  leader.encodingLimits = () => LOW_LIMITS;
  leader.submitTransaction('fill', [
    ...Array.from({ length: LENGTH }, (_, i) => ['XADD', 's', `${i + 1}-0`, 'f', 'v']),
    ...['g', 'gg'].flatMap((group) => [
      ['XGROUP', 'CREATE', 's', group, '0'],
      ['XREADGROUP', 'GROUP', group, 'a', 'COUNT', '100', 'STREAMS', 's', '>'],
    ]),
  ]);
  await leader.settle();
  return leader;
}

function hasOrder({ reader }: TestLeader): boolean {
  const value = reader.readKey(0, 's')?.value;
  return value instanceof LargeCollection && value.storedOrder !== null;
}

function randomRequest(random: SeededRandom): string {
  const group = random.pick(['g', 'gg']);
  const consumer = random.pick(['a', 'a', 'ab', 'b', '']);
  const id = (): string => `${random.below(150)}-0`;
  return random.pick([
    `XREADGROUP GROUP ${group} ${consumer} COUNT 3 STREAMS s >`,
    `XREADGROUP GROUP ${group} ${consumer} COUNT ${random.below(80)} STREAMS s ${id()}`,
    `XACK s ${group} ${id()} ${id()}`,
    `XCLAIM s ${group} ${consumer} 0 ${id()} ${id()} FORCE`,
    `XAUTOCLAIM s ${group} ${consumer} 0 ${id()} COUNT 20`,
    `XNACK s ${group} FAIL IDS 2 ${id()} ${id()}`,
    `XPENDING s ${group}`,
    `XPENDING s ${group} ${id()} + ${random.below(90)} ${consumer}`,
    `XGROUP DELCONSUMER s ${group} b`,
    `XINFO CONSUMERS s ${group}`,
    'XINFO GROUPS s',
    'XINFO STREAM s FULL',
  ]);
}

describe('a stream with many pending entries', () => {
  it('answers the same from its stored order as from memory', async () => {
    const random = new SeededRandom(1);
    const [leader, twin] = [await createLeader(), await withoutOrders(createLeader)];
    for (let step = 0; step < 150; step++) {
      const request = randomRequest(random);
      if (random.chance(0.4)) leader.begin();
      assert.equal(
        await leader.ask(...request.split(' ')),
        await withoutOrders(() => twin.ask(...request.split(' '))),
        request,
      );
    }
    assert.deepEqual([hasOrder(leader), hasOrder(twin)], [true, false]);
    assert.deepEqual(miscounts(leader.budget), []);
  });

  it('gets its order at first use if it was written without one', async () => {
    const leader = await withoutOrders(createLeader);
    leader.begin();
    const summary = await leader.ask('XPENDING', 's', 'g');
    assert.ok(hasOrder(leader));
    leader.begin();
    assert.equal(await leader.ask('XPENDING', 's', 'g'), summary);
  });

  it('gives up its order when few entries are pending', async () => {
    const leader = await createLeader();
    await leader.ask('XGROUP', 'DESTROY', 's', 'gg');
    leader.begin();
    await leader.ask('XACK', 's', 'g', ...Array.from({ length: 99 }, (_, i) => `${i + 1}-0`));
    assert.ok(!hasOrder(leader));
    assert.equal(await leader.ask('XPENDING', 's', 'g'), '*4 :1 $5 100-0 $5 100-0 *1 *2 $1 a $1 1');
  });
});
