import { strict as assert } from 'node:assert';
import { ClusterVersion } from '../../../src/cluster/members/versions/cluster-version.ts';
import { method } from '../planted/patch.ts';
import { ScriptedCluster } from '../scripted-cluster.ts';

describe('a new cluster', () => {
  it('serves its first data commands at its newest version', async () => {
    const restore = method(ClusterVersion.prototype, 'tick', () => () => undefined);
    const cluster = await ScriptedCluster.start({ partitions: 1 });
    const sent = cluster.send(cluster.world.machines[0], [
      'EVAL',
      "return #redis.call('KAHUNA.LOCK', 'LIST', 0, 'WITHIN', '*')",
      0,
    ]);
    await cluster.pass(100).finally(restore);
    assert.match(String(await cluster.answerTo(sent)), /^2$/);
  });

  for (const isLinkLate of [true, false]) {
    it(
      isLinkLate ? 'waits for its version before a node has all its links' : 'does not wait long for a link',
      async () => {
        const restore = method(ClusterVersion.prototype, 'newestAt', (newestAt) => {
          return function (this: ClusterVersion, node) {
            return node === 3 ? 0 : newestAt.call(this, node);
          };
        });
        const restoreLinks = method(ClusterVersion.prototype, 'disconnectIfOutdated', () => () => undefined);
        try {
          const cluster = await ScriptedCluster.start({ commandTimeoutMs: 10_000 });
          const [machine] = cluster.world.machines;
          const sent = cluster.send(machine, ['SET', 'lock', 'me', 'NX', 'PX', 30_000]);
          await cluster.pass(100);
          if (isLinkLate) restore();
          assert.equal(await cluster.answerTo(sent, 4_000), 'OK');
          assert.match(
            String(await cluster.call(machine, 'INFO', 'kahuna')),
            isLinkLate ? /cluster_version:6/ : /cluster_version:5/,
          );
        } finally {
          restore();
          restoreLinks();
        }
      },
    );
  }
});
