/**
 * Three nodes run behind the HAProxy of the guide. Each cluster setting is changed once through that address, and holds
 * on all nodes while each node in turn is killed, and after restarts of the whole cluster.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

import { CLUSTER_SETTING_NAMES, defaultValues, shownTextOf, specOf, withText } from '../../../src/config/live.ts';
import type { SettingName } from '../../../src/config/settings.ts';
import { guideBlock } from '../../faults/failover/guide.ts';
import { RespClient } from '../../harness/client.ts';
import { type Endpoint, untilReady } from '../../harness/deployment.ts';
import { type KahunaCluster, type KahunaNode, startKahuna } from '../../harness/kahuna.ts';
import { freePorts } from '../../harness/ports.ts';
import { ServerProcess } from '../../harness/process.ts';
import { itemsOf, textOf } from '../../harness/resp.ts';
import { requireTool } from '../../harness/tools.ts';

const timeoutMs = 60_000;
/** The nodes have these at every start, and must not undo CONFIG SET with them. */
const FLAGS = ['--max-data-size', '30mb', '--maxmemory-policy', 'allkeys-lru', '--sentinel-master-name', 'given'];
/** The new values for which the default plus one does not do. */
const CHOSEN: Partial<Record<SettingName, string>> = {
  'acl-pubsub-default': 'allchannels',
  'leader-zones': 'east,west',
  'lock-keys': 'locks:* mutex:*',
  'max-data-size': '100mb',
  'maxmemory-policy': 'volatile-lfu',
  'notify-keyspace-events': 'Ex',
  'proto-max-bulk-len': '100mb',
  'sentinel-master-name': 'balanced',
  'user-limits': 'app 10 1mb 1000',
  'version-retention': '1h',
};

/** In the form in which CONFIG GET shows it. */
function newValueOf(name: SettingName): string {
  const usual = specOf(name).default;
  const text = CHOSEN[name] ?? (typeof usual === 'number' ? String(usual + 1) : assert.fail(`choose a new ${name}`));
  return shownTextOf(withText(defaultValues(), name, text), name);
}

const WANTED = Object.fromEntries(CLUSTER_SETTING_NAMES.map((name) => [name, newValueOf(name)]));

/** Each request has its own connection, so that the proxy spreads them over the nodes. */
async function ask(endpoint: Endpoint, ...words: readonly string[]): Promise<string[]> {
  const client = await RespClient.connect(endpoint);
  try {
    const reply = await client.must(...words);
    return reply.type === 'array' ? itemsOf(reply).map((item) => textOf(item) ?? '') : [textOf(reply) ?? ''];
  } finally {
    client.close();
  }
}

async function valuesAt(endpoint: Endpoint): Promise<Record<string, string>> {
  const words = await ask(endpoint, 'CONFIG', 'GET', ...CLUSTER_SETTING_NAMES);
  return Object.fromEntries(words.flatMap((word, at) => (at % 2 === 0 ? [[word, words[at + 1]]] : [])));
}

function startProxy({ folder, nodes }: KahunaCluster, { host, port }: Endpoint): ServerProcess {
  const servers = nodes.map(
    ({ name, endpoint, adminPort }) => `    server ${name} ${endpoint.host}:${endpoint.port} port ${adminPort}\n`,
  );
  const common = guideBlock('haproxy')
    .text.replace(/bind \S+/, `bind ${host}:${port}`)
    .replace(/^ +server .*\n/gm, '');
  const file = join(folder, 'haproxy.cfg');
  writeFileSync(file, common + servers.join(''));
  const logFile = join(folder, 'haproxy.log');
  return ServerProcess.start({ name: 'haproxy', command: requireTool('haproxy'), args: ['-db', '-f', file], logFile });
}

async function changeAll(proxy: Endpoint, { nodes }: KahunaCluster): Promise<void> {
  const before = await valuesAt(proxy);
  const receivers = new Set<string>();
  for (const [name, value] of Object.entries(WANTED)) {
    assert.notEqual(before[name], value, `${name} has its new value already`);
    const client = await RespClient.connect(proxy);
    await client.must('CONFIG', 'SET', name, value);
    receivers.add(textOf(itemsOf(await client.must('CONFIG', 'GET', 'node-id'))[1]));
    client.close();
    for (const { endpoint } of nodes) assert.deepEqual(await ask(endpoint, 'CONFIG', 'GET', name), [name, value]);
  }
  assert.equal(receivers.size, nodes.length, 'every node has received some of the changes');
}

async function expectAll(proxy: Endpoint, { nodes }: KahunaCluster, when: string): Promise<void> {
  // A write shows that there are leaders, which have had the chance to store other values.
  await untilReady(proxy, { timeoutMs, probe: ['SET', 'written', when] });
  for (const endpoint of [proxy, ...nodes.filter(({ isRunning }) => isRunning).map((node) => node.endpoint)]) {
    const values = await valuesAt(endpoint);
    const wrong = CLUSTER_SETTING_NAMES.filter((name) => values[name] !== WANTED[name]);
    if (wrong.length > 0) assert.fail(`${endpoint.name} has ${wrong.map((name) => `${name} ${values[name]}`)} ${when}`);
  }
}

async function startAgain(nodes: readonly KahunaNode[]): Promise<void> {
  for (const node of nodes) node.start();
  await Promise.all(nodes.map((node) => node.untilRestored(timeoutMs)));
}

/** Returns a summary. */
export async function checkBalancedSettings(): Promise<string> {
  const [port = 0] = await freePorts(1);
  const proxy = { name: 'haproxy', host: '127.0.0.1', port };
  const cluster = await startKahuna({ nodes: 3, partitions: 2, hasAdminPorts: true, args: FLAGS });
  const { nodes } = cluster;
  let server: ServerProcess | undefined;
  try {
    await Promise.all(nodes.map((node) => node.untilRestored(timeoutMs)));
    server = startProxy(cluster, proxy);
    await untilReady(proxy, { timeoutMs, process: server });
    await changeAll(proxy, cluster);
    for (const node of nodes) {
      await node.kill();
      await expectAll(proxy, cluster, `while ${node.name} is down`);
      await startAgain([node]);
      await expectAll(proxy, cluster, `after ${node.name} has returned`);
    }
    for (const stop of ['kill', 'terminate'] as const) {
      await Promise.all(nodes.map((node) => node[stop]()));
      await startAgain(nodes);
      await expectAll(proxy, cluster, `after a full restart (${stop})`);
    }
  } finally {
    await server?.kill();
    await cluster.stop();
  }
  return `${CLUSTER_SETTING_NAMES.length} settings hold through ${nodes.length} kills and 2 full restarts`;
}
