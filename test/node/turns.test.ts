/**
 * A cross-partition transaction does not starve, although the links are slow and other clients swap databases without a
 * pause: each swap needs all partitions to itself.
 */
import assert from 'node:assert/strict';
import { OK, type Reply } from '../../src/resp/reply.ts';
import { SmallCluster } from './small-cluster.ts';

const NAMES = ['n1', 'n2', 'n3'];
const KEYS = Array.from({ length: 12 }, (_, i) => `key ${i}`);
const STORES = 3;

describe('a transaction over partitions with slow links', () => {
  it('is done in time while others swap databases all the time, and so are the swaps', async () => {
    const world = new SmallCluster({
      members: NAMES,
      latencyMs: 100,
      values: { partitions: 4, 'command-timeout': 10_000, 'election-timeout': 3_000, 'heartbeat-interval': 300 },
    });
    const nodes = [];
    for (const name of NAMES) nodes.push(await world.start(name));
    await world.ready(...nodes);
    const client = await world.client('n1');
    for (const key of KEYS) await client.call('SADD', key, key);
    let isOver = false;
    const answers: Reply[] = [];
    const swapping = NAMES.map(async (name, i) => {
      const swapper = await world.client(name);
      while (!isOver) answers.push(await swapper.call('SWAPDB', '1', String(i + 2)));
    });
    const stored: Reply[] = [];
    for (let i = 0; i < STORES; i++) stored.push(await client.call('SUNIONSTORE', ...KEYS));
    isOver = true;
    await Promise.all(swapping);
    // The first key is overwritten with the union of the others.
    assert.deepEqual(stored, Array(STORES).fill(KEYS.length - 1));
    assert.deepEqual(answers, Array(answers.length).fill(OK));
    assert.deepEqual(world.failures, []);
  });
});
