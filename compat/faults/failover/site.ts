/**
 * The deployment that the guide describes: three nodes with a password, a host name with an address for each of them,
 * and HAProxy. It is built in a network and mount namespace of its own, so the guide's addresses work unchanged.
 */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';

import { RespClient } from '../../harness/client.ts';
import { KahunaNode, kahunaServer } from '../../harness/kahuna.ts';
import { ServerProcess } from '../../harness/process.ts';
import { type Argument, itemsOf, type RespValue, textOf } from '../../harness/resp.ts';
import { waitFor } from '../../harness/wait.ts';
import { guideBlock } from './guide.ts';

export const PASSWORD = 'failover-password';
const HOSTS = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const PROXY_HOST = '10.0.0.10';
const PORT = 6379;
const timeoutMs = 60_000;

/** The zone of the guide becomes the hosts file, from which the resolver returns all addresses of a name. */
export function createNetwork(folder: string): void {
  if (Object.keys(networkInterfaces()).length > 0) throw new Error('this is not a new network namespace');
  execFileSync('ip', ['link', 'set', 'lo', 'up']);
  for (const host of [...HOSTS, PROXY_HOST]) execFileSync('ip', ['address', 'add', `${host}/32`, 'dev', 'lo']);
  const records = [...guideBlock('zone').text.matchAll(/^(\S+)\. .* A +(\S+)$/gm)];
  const hosts = ['127.0.0.1 localhost', ...records.map(([, name, address]) => `${address} ${name}`)];
  const file = join(folder, 'hosts');
  writeFileSync(file, `${hosts.join('\n')}\n`);
  execFileSync('mount', ['--no-mtab', '--bind', file, '/etc/hosts']);
}

export function createNodes(folder: string, partitions: number): readonly KahunaNode[] {
  const secretFile = join(folder, 'secret');
  writeFileSync(secretFile, 'the secret of the failover check, long enough', { mode: 0o600 });
  const members = HOSTS.map((host, index) => ({ name: `n${index + 1}`, host, port: PORT }));
  return members.map((endpoint) => {
    const { name, host } = endpoint;
    const dataFolder = join(folder, name);
    const command = [
      kahunaServer(),
      ...['--node-id', name, '--dir', dataFolder, '--bind', host, '--requirepass', PASSWORD],
      ...['--initial-cluster', members.map((member) => `${member.name}=${member.host}:7101`).join(',')],
      ...['--cluster-secret-file', secretFile, '--partitions', String(partitions)],
      ...['--role-port', '6380', '--cluster-clients', '6381', '--admin-port', '9100', '--admin-bind', host],
    ];
    return new KahunaNode({ endpoint, dataFolder, logFile: join(folder, `${name}.log`), command, env: {} });
  });
}

export function startProxy(folder: string): ServerProcess {
  const file = join(folder, 'haproxy.cfg');
  writeFileSync(file, guideBlock('haproxy').text);
  const logFile = join(folder, 'haproxy.log');
  return ServerProcess.start({ name: 'haproxy', command: 'haproxy', args: ['-db', '-f', file], logFile });
}

export async function ask({ endpoint }: KahunaNode, ...request: readonly Argument[]): Promise<RespValue> {
  const client = await RespClient.connect(endpoint);
  try {
    await client.must('AUTH', PASSWORD);
    return await client.must(...request);
  } finally {
    client.close();
  }
}

/** Waits until all nodes serve, see each other, and name the same master. Returns that node. */
export function untilWhole(nodes: readonly KahunaNode[]): Promise<KahunaNode> {
  return waitFor({ what: 'three nodes that name the same master', timeoutMs, everyMs: 100 }, async () => {
    const named = new Set<string | null>();
    for (const node of nodes) {
      await ask(node, 'DBSIZE');
      const replicas = itemsOf(await ask(node, 'SENTINEL', 'REPLICAS', 'mymaster'));
      const healthy = replicas.filter((fields) => itemsOf(fields).map(textOf).includes('slave'));
      if (healthy.length < nodes.length - 1) return null;
      named.add(textOf(itemsOf(await ask(node, 'SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster'))[0]));
    }
    return named.size === 1 ? (nodes.find(({ endpoint }) => named.has(endpoint.host)) ?? null) : null;
  });
}
