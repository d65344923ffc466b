import assert from 'node:assert/strict';
import { open, range, THREE } from './virtual-cluster.ts';

describe('a backup of distant nodes', () => {
  it('needs fewer round trips', async () => {
    const counts = [];
    for (const latencyMs of [1, 75]) {
      const world = await open({ ...THREE, latencyMs, values: { partitions: 1 } });
      await world.cluster.time.pass(10_000);
      const fill = "for i = 1, 100 do redis.call('SET', ARGV[1] .. ':' .. i, string.rep('v', 10000)) end";
      for (const i of range(8)) await world.call('EVAL', fill, 0, i);
      let count = 0;
      await world.backup({}, async () => void count++);
      counts.push(count);
    }
    assert.ok(counts[0] >= 16 && counts[1] <= 4, `${counts} pages`);
  });
});
