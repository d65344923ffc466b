/** The metrics of whole nodes, and the files that use them. compat/packaging/console evaluates the queries with promtool. */
import assert from 'node:assert/strict';
import { readProjectFile } from '../tidy/tree.ts';
import { exportedMetrics, watchedCluster } from './watched-cluster.ts';

const valuesOf = (text: string, name: string): number[] =>
  [...text.matchAll(new RegExp(`^kahuna_${name}\\{.*\\} (.+)$`, 'gm'))].map(([, value]) => Number(value));

describe('monitoring', () => {
  let exported: Awaited<ReturnType<typeof exportedMetrics>>;
  before(async () => {
    exported = await exportedMetrics();
  });

  it('dashboard, rules and their page name only metrics that a node exports', () => {
    const names = new Set(exported.healthy.match(/^kahuna_\w+/gm));
    for (const file of ['deploy/grafana-dashboard.json', 'deploy/prometheus-rules.yml', 'docs/reference/alerts.md']) {
      for (const name of readProjectFile(file).match(/kahuna_\w+/g)!) assert.ok(names.has(name), `${name} in ${file}`);
    }
  });

  it('the page lists each alert', () => {
    const alertsIn = (file: string): Set<string> => new Set(readProjectFile(file).match(/Kahuna[A-Z]\w+/g));
    assert.deepEqual(alertsIn('docs/reference/alerts.md'), alertsIn('deploy/prometheus-rules.yml'));
  });

  it('a replica is missing while its node is away', () => {
    [exported.healthy, exported.degraded, exported.alone].forEach((text, away) => {
      assert.deepEqual(valuesOf(text, 'partition_replicas_missing'), [away, away]);
      assert.deepEqual(valuesOf(text, 'partition_replicas_connected'), [3 - away, 3 - away]);
    });
  });

  it('a single node lacks no replica', async () => {
    assert.deepEqual(valuesOf(await (await watchedCluster()).metrics(), 'partition_replicas_missing'), [0, 0]);
  });

  it('a merge shows until it is complete', async () => {
    const { world, server, client, metrics } = await watchedCluster(['n1', 'n2', 'n3']);
    client.send('KAHUNA.CLUSTER', 'MERGE', '1', '2');
    await world.time.until(() => server.cluster.rebalancing.placementOf(1).state === 'merging');
    assert.deepEqual(valuesOf(await metrics(), 'partition_merging'), [1, 1]);
    await world.time.until(() => server.cluster.partitions().length === 1);
    assert.deepEqual(valuesOf(await metrics(), 'partition_merging'), [0]);
  });

  it('moves and splits show until they are complete', async () => {
    const { world, server, client, metrics } = await watchedCluster(['n1', 'n2', 'n3']);
    for (const [name, change] of [
      ['partition_moving', 'REPLICATION 2 PARTITION 1'],
      ['partition_splitting', 'SPLIT 1'],
    ]) {
      client.send('KAHUNA.CLUSTER', ...change.split(' '));
      await world.time.until(() => server.cluster.rebalancing.placementOf(1).state !== 'steady');
      assert.deepEqual(valuesOf(await metrics(), name), [1, 0], name);
      await world.time.pass(15_000);
      assert.equal(Math.max(...valuesOf(await metrics(), name)), 0, name);
    }
  });
});
