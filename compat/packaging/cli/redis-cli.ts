/** The modes in which redis-cli inspects a server, such as `--hotkeys` and `--cluster check`. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type KahunaCluster, startKahuna } from '../../harness/kahuna.ts';
import { waitFor } from '../../harness/wait.ts';

const TIMEOUT_MS = 60_000;
const KEY_COUNT = 50;

interface Outcome {
  readonly isSuccess: boolean;
  readonly text: string;
}

/** `until` ends a mode that would run for ever, once its output matches. Only stdbuf makes `--stat` flush its lines. */
function redisCli(args: readonly string[], { input = '', until = /(?!)/ } = {}): Promise<Outcome> {
  return new Promise((resolve) => {
    const child = execFile('stdbuf', ['-oL', 'redis-cli', ...args], { timeout: TIMEOUT_MS }, (error, out, err) => {
      resolve({ isSuccess: error === null || until.test(out), text: out + err });
    });
    let seen = '';
    child.stdout?.on('data', (chunk) => {
      seen += String(chunk);
      if (until.test(seen)) child.kill();
    });
    if (input === '') child.stdin?.destroy();
    else child.stdin?.end(input);
  });
}

function mustShow({ isSuccess, text }: Outcome, pattern: RegExp): void {
  assert.ok(isSuccess, text);
  assert.match(text, pattern);
}

/** Creates the keys. `k1` is the longest, and `k2` is read most often. */
async function fill(port: number): Promise<void> {
  const pairs = Array.from({ length: KEY_COUNT }, (_, i) => `k${i} ${i === 1 ? 'x'.repeat(100) : 'x'}`);
  const input = `MSET ${pairs.join(' ')}\r\n${'GET k2\r\n'.repeat(1_000)}`;
  mustShow(await redisCli(['-p', `${port}`, '--pipe'], { input }), /errors: 0, replies: 1001/);
}

/** Against an empty node. */
export async function checkModes({ endpoints, folder }: KahunaCluster): Promise<void> {
  const port = endpoints[0]?.port ?? 0;
  const run = (...args: string[]): Promise<Outcome> => redisCli(['-p', `${port}`, ...args]);
  await fill(port);
  mustShow(await run('--hotkeys'), /keyspace!\s+hot key found with counter: 1\d\s+keyname: \W*k2\b/);
  mustShow(await run('--bigkeys'), /Biggest string found \W*k1\W* has 100 bytes/);
  mustShow(await run('--memkeys'), /Biggest string found \W*k1\W* has \d+ bytes/);
  mustShow(await run('--scan', '--pattern', 'k49'), /^k49\n$/);
  mustShow(await run('--latency', '-i', '0.05'), /^\d+ \d+ [\d.]+ \d+\n$/);
  for (const mode of [['--rdb', join(folder, 'a.rdb')], ['--functions-rdb', join(folder, 'b.rdb')], ['--replica']]) {
    const { isSuccess, text } = await run(...mode);
    assert.ok(!isSuccess, text);
    assert.match(text, /kahuna-cli export/);
  }
  const script = join(folder, 'delete.lua');
  writeFileSync(script, "return redis.call('DEL', KEYS[1])");
  assert.match((await run('--ldb', '--eval', script, 'k1')).text, /SCRIPT DEBUG is not supported/);
  mustShow(await run('EXISTS', 'k1'), /^1\n$/);
}

/** `singlePort` is the port for cluster clients of a single node with one partition. */
export async function checkClusterModes(singlePort: number): Promise<void> {
  await fill(singlePort);
  await checkNode(singlePort, { nodes: 1, masters: 1 });
  await checkThreeNodes(1);
  await checkThreeNodes(6);
}

async function checkThreeNodes(partitions: number): Promise<void> {
  const cluster = await startKahuna({ nodes: 3, partitions, args: ['--cluster-clients', 'all'] });
  try {
    const ports = cluster.endpoints.map(({ port }) => port);
    await fill(ports[0] ?? 0);
    await Promise.all(ports.map((port) => checkNode(port, { nodes: 3, masters: Math.min(3, partitions) })));
    await cluster.nodes[2]?.kill();
    await untilChecked(ports[0] ?? 0, Math.min(2, partitions));
  } finally {
    await cluster.stop();
  }
}

async function checkNode(port: number, { nodes, masters }: { nodes: number; masters: number }): Promise<void> {
  await untilChecked(port, masters);
  const address = `127.0.0.1:${port}`;
  mustShow(await redisCli(['--cluster', 'info', address]), new RegExp(`${KEY_COUNT} keys in ${masters} masters`));
  const { text } = await redisCli(['--cluster', 'call', address, 'PING']);
  assert.equal(text.match(/PONG/g)?.length, nodes, text);
  // The second column is the used memory, which a follower has, too.
  mustShow(await redisCli(['-p', `${port}`, '--stat'], { until: /^\d+ +\S+ /m }), /^\d+ +[\d.]+M /m);
}

/** The nodes agree only once each has noticed which others are connected. */
async function untilChecked(port: number, masters: number): Promise<void> {
  await waitFor({ what: 'redis-cli --cluster check', timeoutMs: TIMEOUT_MS }, async () => {
    const outcome = await redisCli(['--cluster', 'check', `127.0.0.1:${port}`]);
    mustShow(outcome, new RegExp(`${KEY_COUNT} keys in ${masters} masters.*All nodes agree.*16384 slots covered`, 's'));
    return true;
  });
}
