/** Real nodes that speak TLS to each other and to real clients. One node joins later, and is filled by a snapshot. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { once } from 'node:events';
import { Cluster } from 'ioredis';

import { makeCertificate } from '../../../test/support/certificates.ts';
import { CLIENTS, prepareClient } from '../clients/clients.ts';
import { kahunaServer, PROJECT_FOLDER } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { freePorts } from '../../harness/ports.ts';
import { ServerProcess, temporaryFolder } from '../../harness/process.ts';
import { stepLine } from '../../harness/report.ts';
import { requireTool } from '../../harness/tools.ts';
import { waitFor, within } from '../../harness/wait.ts';

const host = '127.0.0.1';
const timeoutMs = 60_000;
const NODE_REDIS = 'node-redis6';

readOptions('node compat/comparisons/tls/run.ts', {}, process.argv.slice(2));
const redisCli = requireTool('redis-cli');
const python = requireTool('python3-redis');
for (const client of CLIENTS) if (client.folder === NODE_REDIS) prepareClient(client, true);
const folder = temporaryFolder('tls');
const ca = makeCertificate(folder, { name: 'authority' });
const app = makeCertificate(folder, { name: 'app', by: ca });
const tls = { ca: ca.cert, cert: app.cert, key: app.key };
const ports = await freePorts(11);
const tlsPort = (node: number): number => ports[node]!;
const nodePort = (node: number): number => ports[5 + node]!;
const plainPort = ports[10]!;

function start(node: number, more: Record<string, string | number>): ServerProcess {
  const name = `n${node}`;
  const { certFile, keyFile } = makeCertificate(folder, { name, by: ca });
  const settings = {
    'node-id': name,
    dir: join(folder, name),
    bind: host,
    port: 0,
    partitions: 3,
    'cluster-port': nodePort(node),
    'cluster-secret': 'right',
    'cluster-enabled': 'yes',
    'cluster-clients': 'all',
    'command-timeout': '30s',
    'log-memory-size': '1mb',
    'log-segment-size': '1mb',
    'tls-port': tlsPort(node),
    'tls-cluster': 'yes',
    'tls-cert-file': certFile,
    'tls-key-file': keyFile,
    'tls-ca-cert-file': ca.certFile,
    'tls-auth-clients-user': 'CN',
    ...more,
  };
  const args = [kahunaServer(), ...Object.entries(settings).map(([setting, value]) => `--${setting}=${value}`)];
  return ServerProcess.start({ name, command: process.execPath, args, logFile: join(folder, `${name}.log`) });
}

function output(program: string, args: readonly string[], cwd = folder): string {
  return execFileSync(program, args, { cwd, encoding: 'utf8', timeout: timeoutMs, stdio: 'pipe' }).trim();
}

function cli(node: number, command: string): string {
  const files = ['--cacert', ca.certFile, '--cert', app.certFile, '--key', app.keyFile];
  return output(redisCli, ['-h', host, '-p', `${tlsPort(node)}`, '--tls', ...files, ...command.split(' ')]);
}

const until = (what: string, look: () => boolean): Promise<boolean> => waitFor({ what, timeoutMs, everyMs: 100 }, look);
const untilLogged = ({ name, logFile }: ServerProcess, text: RegExp): Promise<boolean> =>
  until(`${text} in the log of ${name}`, () => text.test(readFileSync(logFile, 'utf8')));

async function step(name: string, run: () => unknown): Promise<void> {
  const startMs = performance.now();
  await run();
  console.log(stepLine({ name, verdict: 'passed', tookMs: performance.now() - startMs, summary: '' }));
}

const FIRST = [0, 1, 2];
const members = FIRST.map((node) => `n${node}=${host}:${nodePort(node)}`).join(',');
const nodes = FIRST.map((node) => start(node, { 'initial-cluster': members, port: node === 0 ? plainPort : 0 }));

await step('links and redis-cli', async () => {
  for (const node of nodes) await untilLogged(node, /"ready"/);
  const link = connect({ host, port: nodePort(0), ...tls });
  await once(link, 'secureConnect');
  link.destroy();
  assert.equal(cli(0, 'ACL SETUSER app on ~* &* +@all'), 'OK');
  for (const node of FIRST) await until('the user of the certificate', () => cli(node, 'ACL WHOAMI') === 'app');
});

await step('maps', async () => {
  const named = (map: string): number[] => ports.filter((port) => map.split('\n').includes(`${port}`));
  await until('three TLS ports', () => named(cli(0, 'CLUSTER SLOTS')).join() === FIRST.map(tlsPort).join());
  assert.deepEqual(named(output(redisCli, ['-h', host, '-p', `${plainPort}`, 'CLUSTER', 'SLOTS'])), [plainPort]);
  assert.ok(cli(0, 'CLUSTER SHARDS').includes(`port\n${plainPort}\ntls-port\n${tlsPort(0)}`));
});

await step('ioredis', async () => {
  const cluster = new Cluster([{ host, port: tlsPort(0) }], { redisOptions: { tls }, slotsRefreshTimeout: timeoutMs });
  for (const key of ['a', 'b', 'c']) {
    await cluster.set(key, key);
    // More than the log keeps, so that a new replica needs a snapshot.
    for (let i = 0; i < 6; i++) await cluster.set(`{${key}}${i}`, Buffer.alloc(500_000, i));
  }
  cluster.disconnect();
});

const NODE_PROGRAM = `
const [port, ...files] = process.argv.slice(1);
const [ca, cert, key] = files.map((file) => require('node:fs').readFileSync(file));
const socket = { tls: true, ca, cert, key };
const cluster = require('redis').createCluster({ rootNodes: [{ url: 'rediss://${host}:' + port }], defaults: { socket } });
cluster.connect().then(async () => {
  console.log(await cluster.get('a'), await cluster.get('b'), await cluster.get('c'));
  await cluster.close();
});`;
const PYTHON_PROGRAM = `
import sys, redis
port, ca, cert, key = sys.argv[1:]
cluster = redis.RedisCluster('${host}', int(port), ssl=True, ssl_ca_certs=ca, ssl_certfile=cert, ssl_keyfile=key)
print(*(cluster.get(name).decode() for name in 'abc'))`;
const target = [`${tlsPort(1)}`, ca.certFile, app.certFile, app.keyFile];

const nodeRedisFolder = join(PROJECT_FOLDER, 'compat/comparisons/clients', NODE_REDIS);
await step('node-redis', () =>
  assert.equal(output(process.execPath, ['-e', NODE_PROGRAM, ...target], nodeRedisFolder), 'a b c'),
);
await step('redis-py', () => assert.equal(output(python, ['-c', PYTHON_PROGRAM, ...target]), 'a b c'));

await step('join, snapshot and MOVED', async () => {
  const contact = `${host}:${nodePort(0)}`;
  const refused = start(4, { join: contact, 'cluster-secret': 'wrong' });
  assert.equal((await within('the refusal', timeoutMs, refused.ended)).code, 64);
  const joined = start(3, { join: contact });
  await untilLogged(joined, /"ready"/);
  await until('the drain', () => cli(0, 'KAHUNA.CLUSTER DRAIN n0') === 'OK');
  await untilLogged(joined, /installed a snapshot/);
  await until('MOVED', () => [1, 2, 3].some((node) => cli(0, 'GET b') === `MOVED 3300 ${host}:${tlsPort(node)}`));
  await until('the value behind MOVED', () => cli(0, '-c STRLEN {b}5') === '500000');
});

await step('shutdown', async () => assert.equal((await nodes[0]!.terminate(timeoutMs)).code, 0));
process.exit(0);
