import { strict as assert } from 'node:assert';
import { ClusterVersion } from '../../../src/cluster/members/versions/cluster-version.ts';
import { method } from '../planted/patch.ts';
import { ScriptedCluster } from '../scripted-cluster.ts';

describe('a new cluster', () => {
  it('serves its first data commands at its newest version', async () => {
    const restore = method(ClusterVersion.prototype, 'tick', () => () => undefined);
    const cluster = await ScriptedCluster.start();
    const sent = cluster.send(cluster.world.machines[0], ['MULTI'], ['KAHUNA.SET', 'a', 1], ['SET', 'b', 1], ['EXEC']);
    await cluster.pass(100).finally(restore);
    assert.match(String(await cluster.answerTo(sent)), /^[1-9]\d*,OK$/);
  });
});
