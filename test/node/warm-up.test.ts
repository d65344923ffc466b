import assert from 'node:assert/strict';
import { silentLogger } from '../../src/base/log.ts';
import type { Platform } from '../../src/base/platform.ts';
import { createNodePlatform } from '../../src/node/platform/platform-node.ts';
import { readProcessFacts } from '../../src/node/process-facts.ts';
import { warmUp } from '../../src/node/warm-up/warm-up.ts';
import { tellingLogger } from '../doubles/telling-logger.ts';
import { joined, SmallCluster } from './small-cluster.ts';

const CYCLE = /^\+OK\r\n\$16\r\n\w+\r\n:1\r\n:\d+\r\n:1\r\n$/;

async function run(isAlone: boolean, parts: Partial<Platform> = {}) {
  const platform = { ...createNodePlatform(silentLogger), disk: null, network: null, ...parts };
  const lines = [];
  const log = tellingLogger((level, event) => lines.push(`${level}: ${event}`));
  const cycles = await warmUp({ platform, version: '0', facts: readProcessFacts() }, isAlone, log);
  return { cycles, lines };
}

describe('the warm-up', () => {
  it('takes and releases both kinds of lock without a disk or a network, and more often in a cluster', async () => {
    const [alone, inCluster] = [await run(true), await run(false)];
    assert.deepEqual([...alone.lines, ...inCluster.lines], []);
    assert.ok(alone.cycles.length > 0 && inCluster.cycles.length > 10 * alone.cycles.length);
    for (const replies of [...alone.cycles, ...inCluster.cycles]) assert.match(replies, CYCLE);
  });

  it('only logs a warning if its node cannot start', async () => {
    const reasons = [];
    const fail = (): never => assert.fail('no entropy');
    const { lines } = await run(true, {
      random: { u32: fail, float: fail, bytes: fail, fork: fail },
      process: { fatal: (reason) => reasons.push(reason) },
    });
    assert.deepEqual(reasons, []);
    assert.match(lines.join('\n'), /^warn: the warm-up has failed.*$/);
  });

  it('leaves no keys, scripts or statistics of commands on the real node', async () => {
    const cluster = new SmallCluster();
    const node = await cluster.start('n1');
    await cluster.ready(node);
    const { cycles } = await run(true, { disk: joined(cluster.machine('n1')), network: cluster.network.host('n1') });
    assert.match(cycles[0], CYCLE);
    const client = await cluster.client('n1');
    const info = String(await client.call('INFO', 'everything'));
    assert.doesNotMatch(info, /^cmdstat_(?!info:)/m);
    for (const field of ['number_of_cached_scripts', 'keyspace_hits'])
      assert.ok(info.includes(`\n${field}:0\r`), field);
    assert.equal(await client.call('DBSIZE'), 0);
    await cluster.finished(node.close(0));
  });
});
