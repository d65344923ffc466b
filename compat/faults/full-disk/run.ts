/** Real nodes on file systems of 50 MB, which clients and another program fill. Making those needs root. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';

import { FATAL_EXIT_CODES } from '../../../src/base/platform.ts';
import { SmallDisk } from '../chaos/small-disk.ts';
import { DATA_GROUP, replicasOf } from '../chaos/status.ts';
import { RespClient } from '../../harness/client.ts';
import { type KahunaCluster, type KahunaNode, startKahuna } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { folderSize } from '../../harness/process.ts';
import { stepLine } from '../../harness/report.ts';
import { textOf } from '../../harness/resp.ts';
import { waitFor } from '../../harness/wait.ts';

const MB = 1024 * 1024;
const VALUE_BYTES = 100_000;
const timeoutMs = 60_000;

const OPTIONS = { only: { default: '', doc: 'runs only the checks whose names contain this text' } } as const;
const { only } = readOptions('node compat/faults/full-disk/run.ts', OPTIONS, process.argv.slice(2));
let hasRun = false;

interface Scene {
  readonly cluster: KahunaCluster;
  /** The node on the small disk, which is the preferred leader. */
  readonly node: KahunaNode;
  readonly disk: SmallDisk;
}

async function check(name: string, nodes: 1 | 3, run: (scene: Scene) => Promise<string>): Promise<void> {
  if (!name.includes(only)) return;
  hasRun = true;
  const startedMs = performance.now();
  const disks: SmallDisk[] = [];
  const cluster = await startKahuna({
    nodes,
    ofNode: (nodeName, folder) => {
      if (nodeName !== 'n1') return {};
      const disk = SmallDisk.make(folder, nodeName, '50m');
      disks.push(disk);
      return { dataFolder: disk.dataFolder };
    },
  });
  const [node] = cluster.nodes;
  const [disk] = disks;
  assert.ok(node !== undefined && disk !== undefined);
  try {
    await untilInfo(node, /disk_ballast_bytes:1[4-9]\d{6}\b/);
    const summary = await run({ cluster, node, disk });
    console.log(stepLine({ name, verdict: 'passed', tookMs: performance.now() - startedMs, summary }));
  } catch (error) {
    console.log(node.process.logTail());
    throw error;
  } finally {
    for (const one of cluster.nodes) if (one.isRunning) await one.kill();
    disk.remove();
  }
}

async function ask(node: KahunaNode, ...words: readonly (string | Buffer)[]): Promise<string> {
  const client = await RespClient.connect(node.endpoint);
  try {
    const reply = await client.must(...words);
    return typeof reply === 'number' ? String(reply) : textOf(reply);
  } catch (error) {
    const refusal = /OOM .*/.exec(String(error));
    if (refusal === null) throw error;
    return refusal[0];
  } finally {
    client.close();
  }
}

async function untilInfo(node: KahunaNode, wanted: RegExp): Promise<void> {
  await waitFor({ what: `${wanted.source} in INFO of ${node.name}`, timeoutMs }, async () =>
    wanted.test(await ask(node, 'INFO', 'persistence')),
  );
}

/** Sets keys until one is refused, or up to a number; returns how many were set. */
async function load(node: KahunaNode, countMax: number): Promise<number> {
  for (let count = 0; count < countMax; count++) {
    const reply = await ask(node, 'SET', `key:${count}`, randomBytes(VALUE_BYTES));
    if (reply === 'OK') continue;
    assert.match(reply, /disk-reserve/);
    return count;
  }
  return countMax;
}

async function untilDataIsGone(node: KahunaNode): Promise<void> {
  await waitFor({ what: 'the space of deleted keys', timeoutMs }, () => folderSize(join(node.dataFolder, 'data')) < MB);
}

await check('by clients', 1, async ({ node }) => {
  const count = await load(node, 1_000);
  assert.ok(count > 50 && count < 500, `${count} values were taken`);
  assert.equal(await ask(node, 'DBSIZE'), String(count));
  assert.equal(await ask(node, 'STRLEN', 'key:0'), String(VALUE_BYTES));
  assert.match(await ask(node, 'SET', 'long', randomBytes(60 * MB)), /^OOM/);
  assert.equal(await ask(node, 'DEL', ...Array.from({ length: count }, (_, i) => `key:${i}`)), String(count));
  await untilDataIsGone(node);
  await untilInfo(node, /disk_status:ok/);
  assert.equal(await ask(node, 'SET', 'a', '1'), 'OK');
  return `refused after ${count} values of 100 kB, and resumed after DEL`;
});

await check('by a program', 1, async ({ node, disk }) => {
  assert.equal(await load(node, 60), 60);
  await node.kill();
  disk.fill();
  node.start();
  await node.untilReady();
  assert.equal(await ask(node, 'DBSIZE'), '60');
  assert.match(await ask(node, 'SET', 'a', '1'), /disk-reserve/);
  assert.equal(await ask(node, 'FLUSHALL'), 'OK');
  await untilDataIsGone(node);

  // A new node has no ballast. The exit code must be one after which systemd tries again.
  await node.kill();
  node.wipe();
  disk.fill();
  node.start();
  await waitFor({ what: 'the start to fail', timeoutMs }, () => !node.isRunning);
  assert.equal(node.process.end?.code, FATAL_EXIT_CODES.dataWrite);
  disk.free();
  node.start();
  await node.untilReady();
  assert.equal(await ask(node, 'SET', 'a', '1'), 'OK');
  return 'started on a disk without a free byte, and freed the space of its keys';
});

await check('in a cluster', 3, async ({ cluster, node }) => {
  assert.equal(await load(node, 600), 600);
  const partition = async (of: KahunaNode): Promise<{ readonly role: string; readonly applied: number } | undefined> =>
    (await replicasOf(of.endpoint)).find(({ group }) => group === DATA_GROUP);
  assert.equal((await partition(node))?.role, 'follower');
  // The disk may be critical only for moments, because the node truncates its log and deletes a refused snapshot.
  await untilInfo(node, /disk_status:(low|critical)/);
  const [own = 0, ...others] = await Promise.all(
    cluster.nodes.map(async (one) => (await partition(one))?.applied ?? 0),
  );
  assert.ok(own < Math.min(...others), 'the full node has stopped taking entries');
  assert.equal(await ask(node, 'FLUSHALL'), 'OK');
  await waitFor({ what: 'the node to catch up', timeoutMs }, async () => {
    const applied = await Promise.all(cluster.nodes.map(async (one) => (await partition(one))?.applied));
    return new Set(applied).size === 1;
  });
  await untilDataIsGone(node);
  await untilInfo(node, /disk_status:ok/);
  return 'the majority took 60 MB through the full node, which caught up after FLUSHALL';
});

assert.ok(hasRun, `no check has '${only}' in its name`);
