/**
 * `npm run bench:growth`: three nodes with default settings grow to gigabytes, and then lose a node for a while, a disk,
 * and a tenth of their keys. Another client takes locks all the time. It needs ten times the data in disk space, and
 * fails if a goal is missed.
 */
import { randomBytes, randomInt } from 'node:crypto';
import { mustExist } from '../../src/base/assert.ts';
import { RespClient } from '../harness/client.ts';
import { type KahunaNode, startKahuna } from '../harness/kahuna.ts';
import { readOptions } from '../harness/options.ts';
import { shareSession } from '../harness/process.ts';
import { percentile, table } from '../harness/report.ts';
import { type Argument, textOf } from '../harness/resp.ts';

const CONNECTIONS = 8;
const LOCK_GAP_MS = 50;
const LOCK_MS_MAX = { p99: 300, longest: 1_000 };
const LAST_TENTH_SHARE_MIN = 0.6;
const PATIENCE_MS = 1_800_000;

const { keys, bytes } = readOptions(
  'npm run bench:growth --',
  {
    keys: { default: 2_000_000, doc: 'number of keys' },
    bytes: { default: 1_000, doc: 'size of each value' },
  },
  process.argv.slice(2),
);

shareSession();
const cluster = await startKahuna({ nodes: 3, hasAdminPorts: true });
const nodeAt = (i: number): KahunaNode => mustExist(cluster.nodes[i], 'there are three nodes');
const connect = (): Promise<RespClient> => RespClient.connect({ ...nodeAt(0).endpoint, callTimeoutMs: PATIENCE_MS });
const set = (i: number): Argument[] => ['SET', `key:${i}`, randomBytes(bytes)];
const idleClients: RespClient[] = [];
const rows: string[][] = [];
let errorCount = 0;
let lockCount = 0;

async function call(client: RespClient, request: readonly Argument[]): Promise<void> {
  if ((await client.outcome(...request)).class !== 'ok') errorCount++;
}

/** Resolves with the wait for the lock. */
async function takeLock(): Promise<number> {
  const client = idleClients.pop() ?? (await connect());
  const [name, beganMs] = [`lock:${lockCount++}`, performance.now()];
  await call(client, ['KAHUNA.LOCK', 'ACQUIRE', name, 'owner', 'PX', 30_000]);
  const waitMs = performance.now() - beganMs;
  await call(client, ['KAHUNA.LOCK', 'RELEASE', name, 'owner']);
  idleClients.push(client);
  return waitMs;
}

async function send(count: number, requestOf: (i: number) => readonly Argument[], depth = 50): Promise<number> {
  let next = 0;
  const drive = async (): Promise<void> => {
    const client = await connect();
    while (next < count)
      await Promise.all(Array.from({ length: Math.min(depth, count - next) }, () => call(client, requestOf(next++))));
    client.close();
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, drive));
  return count;
}

/** `work` resolves with its number of requests, and the step with their rate. */
async function step(name: string, work: () => Promise<number>): Promise<number> {
  const [beganMs, errorsBefore] = [performance.now(), errorCount];
  const locks = [takeLock()];
  const timer = setInterval(() => locks.push(takeLock()), LOCK_GAP_MS);
  const count = await work().finally(() => clearInterval(timer));
  const seconds = (performance.now() - beganMs) / 1_000;
  const waits = await Promise.all(locks);
  const [p99, longest, errors] = [percentile(waits, 0.99), Math.max(...waits), errorCount - errorsBefore];
  const figures = [seconds, count / seconds, p99, longest, errors].map((figure) => figure.toFixed(0));
  rows.push([name, ...figures, verdict(errors === 0 && p99 <= LOCK_MS_MAX.p99 && longest <= LOCK_MS_MAX.longest)]);
  return count / seconds;
}

function verdict(isReached: boolean): string {
  if (!isReached) process.exitCode = 1;
  return isReached ? 'reached' : 'MISSED';
}

async function restart(node: KahunaNode): Promise<number> {
  node.start();
  await node.untilRestored(PATIENCE_MS);
  return 0;
}

try {
  const tenth = Math.floor(keys / 10);
  const rates: number[] = [];
  for (let part = 0; part < 10; part++)
    rates.push(await step(`load ${part + 1}/10`, () => send(tenth, (i) => set(part * tenth + i))));
  await step('cold reads', () => send(tenth, () => ['GET', `key:${randomInt(10 * tenth)}`], 4));
  await step('a node misses a fifth', async () => {
    await nodeAt(2).terminate();
    return send(2 * tenth, () => set(randomInt(10 * tenth)));
  });
  await step('it catches up', () => restart(nodeAt(2)));
  await step('a lost disk is rebuilt', async () => {
    await nodeAt(1).terminate();
    nodeAt(1).wipe();
    return restart(nodeAt(1));
  });
  await step('a tenth is deleted', () => send(tenth, (i) => ['DEL', `key:${i}`]));
  const share = (rates.at(-1) ?? 0) / (rates[0] ?? 1);
  console.log(
    `the last tenth has ${share.toFixed(2)} of the first one's rate: ${verdict(share >= LAST_TENTH_SHARE_MIN)}`,
  );
  const left = Number(textOf(await mustExist(idleClients[0], 'locks were taken').must('DBSIZE')));
  console.log(`${left} keys are left: ${verdict(left === 9 * tenth)}`);
} finally {
  console.log(table(['', 'seconds', 'requests/s', 'lock p99, ms', 'longest, ms', 'errors', 'goals'], rows));
  for (const client of idleClients) client.close();
  await cluster.stop();
}
