/** `startCluster`, with real processes. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { waitFor } from '../../compat/harness/wait.ts';
import { startCluster } from '../../src/embed/index.ts';
import { ask, isAlive, useFolder } from './host.ts';

/** Waits out an election. */
function served(url: string, name: string, ...args: string[]): Promise<unknown> {
  return waitFor({ what: `a reply to ${name}`, timeoutMs: 60_000 }, () => ask(url, name, ...args).catch(() => false));
}

describe('startCluster', () => {
  const folder = useFolder();

  it('stops, kills and restarts nodes, which keep their ports and data, and leaves nothing', async () => {
    const cluster = await startCluster({ nodes: [{ zone: 'a' }, {}, {}], zone: 'b', 'shutdown-timeout': 1 });
    const [n1, n2, n3] = cluster.nodes;
    try {
      assert.deepEqual(cluster.urls, [n1.url, n2.url, n3.url]);
      assert.deepEqual(await ask(n1.url, 'CONFIG', 'GET', 'zone'), ['zone', 'a']);
      assert.deepEqual(await ask(n2.url, 'CONFIG', 'GET', 'zone'), ['zone', 'b']);
      await n1.kill();
      // This is the first request to n3, and it comes during the election.
      assert.doesNotMatch(String(await ask(n3.url, 'GET', 'written').catch(String)), /LOADING/);
      assert.doesNotMatch(n1.readLog(), /shutting down/);
      await assert.rejects(ask(n1.url, 'PING'));
      await served(n2.url, 'SET', 'written', 'without n1');
      await n2.stop();
      assert.match(n2.readLog(), /shutting down/);
      assert.deepEqual([n2.pid, await n2.ended], [undefined, null]);
      await n3.kill();
      // Alone, a node cannot become ready, so its start must not wait for that.
      await n2.start();
      await Promise.all([n1.start(), n1.start()]);
      assert.equal(await served(n1.url, 'GET', 'written'), 'without n1');
      const pids = [n1.pid, n2.pid];
      await cluster.close();
      assert.deepEqual(pids.map(isAlive), [false, false]);
      await assert.rejects(n3.start(), /n3 cannot start, because the cluster is closed/);
    } finally {
      await cluster.close();
    }
    assert.deepEqual(readdirSync(folder()), []);
  });

  it('rejects what cannot work, and leaves nothing', async () => {
    for (const nodes of [0, 1.5, 33, [], '3' as never]) await assert.rejects(startCluster({ nodes }), /nodes must be/);
    await assert.rejects(startCluster({ port: 7001 }), /port: each node needs its own/);
    await assert.rejects(startCluster({ join: '127.0.0.1:1' }), /join: startCluster decides/);
    await assert.rejects(startCluster({ nodes: [{ dir: 'a' }] }), /dir: set it for the whole cluster/);
    await assert.rejects(startCluster({ nodes: [{ port: 'any' }] }), /port must be a number/);
    await assert.rejects(startCluster({ nodes: [{}, { maxmemory: 'much' }] }), /n2 ended with exit code 64/);
    assert.deepEqual(readdirSync(folder()), []);
  });
});
