/**
 * Three nodes grow beyond `split-size`. With BullMQ without a hash tag they keep their one partition, and `doctor` names
 * its prefix. With independent keys alone they split it. The rates are only reported, as they depend on the machine.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';

import { loadBullMq } from '../clients/bullmq.ts';
import { RespClient } from '../../harness/client.ts';
import type { Endpoint } from '../../harness/deployment.ts';
import { kahunaServer, startKahuna } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { keepEvidence } from '../../harness/process.ts';
import { stepLine } from '../../harness/report.ts';
import { itemsOf } from '../../harness/resp.ts';
import { waitFor } from '../../harness/wait.ts';

const OPTIONS = {
  megabytes: { default: 24, doc: 'split-size; its default is 512' },
  interval: { default: 1_000, doc: 'balance-interval in ms; its default is 10000' },
  jobs: { default: 2_000, doc: 'jobs for each measurement' },
} as const;
const QUEUE = 'mail';
const BULK = 100;
const VALUES_PER_MB = 32;
/** The size of a partition omits the writes that LevelDB has only in memory. */
const EXCESS_MB = 40;
const timeoutMs = 120_000;

async function jobsPerSecond({ host, port }: Endpoint): Promise<number> {
  const connection = { host, port, maxRetriesPerRequest: null };
  const queue = new library.Queue(QUEUE, { connection });
  const job = { name: 'job', data: 'x', queueName: QUEUE, opts: { removeOnComplete: true } };
  let addedCount = 0;
  for (; addedCount < options.jobs; addedCount += BULK) await queue.addBulk(Array.from({ length: BULK }, () => job));
  const startMs = performance.now();
  const worker = new library.Worker(QUEUE, () => Promise.resolve(), { connection, concurrency: 24 });
  let completedCount = 0;
  worker.on('completed', () => completedCount++);
  await waitFor({ what: 'the completion of all jobs', timeoutMs }, () => completedCount === addedCount);
  const tookMs = performance.now() - startMs;
  await Promise.all([queue.close(), worker.close()]);
  return Math.round((1_000 * addedCount) / tookMs);
}

/** The values are random, because LevelDB compresses its files. */
async function grow(client: RespClient): Promise<void> {
  for (let mb = 0; mb < options.megabytes + EXCESS_MB; mb++) {
    const keys = Array.from({ length: VALUES_PER_MB }, (_, i) => `file:${mb}:${i}`);
    await Promise.all(keys.map((key) => client.call('SET', key, randomBytes(2 ** 20 / VALUES_PER_MB))));
  }
}

async function partitionCount(client: RespClient): Promise<number> {
  return itemsOf(await client.call('KAHUNA.CLUSTER', 'PARTITIONS')).length;
}

async function splitWarning({ host, port }: Endpoint): Promise<string | null> {
  const cli = join(dirname(kahunaServer()), 'kahuna-cli.js');
  const { stdout } = await promisify(execFile)(process.execPath, [cli, '-h', host, '-p', String(port), 'doctor']);
  return /^warning +splits +(.*)/m.exec(stdout)?.[1] ?? null;
}

async function untagged(client: RespClient, endpoint: Endpoint): Promise<string> {
  // The first run warms the processes up.
  await jobsPerSecond(endpoint);
  const before = await jobsPerSecond(endpoint);
  await grow(client);
  const warning = await waitFor({ what: 'the warning of doctor', timeoutMs, everyMs: 1_000 }, () =>
    splitWarning(endpoint),
  );
  assert.match(warning, /exceeds split-size.*together: bull:mail:\*$/);
  const after = await jobsPerSecond(endpoint);
  assert.equal(await partitionCount(client), 1);
  return `${before} jobs a second before, ${after} after; ${warning}`;
}

async function independent(client: RespClient): Promise<string> {
  await grow(client);
  await waitFor({ what: 'a split', timeoutMs }, async () => (await partitionCount(client)) > 1);
  return 'the partition was split';
}

const options = readOptions('node compat/comparisons/queues/growth.ts', OPTIONS, process.argv.slice(2));
const library = loadBullMq();
const args = ['--split-size', `${options.megabytes}mb`, '--balance-interval', `${options.interval}ms`];
let hasFailed = false;
for (const [name, check] of Object.entries({ untagged, independent })) {
  const startMs = performance.now();
  const cluster = await startKahuna({ nodes: 3, args });
  const { endpoint } = await cluster.untilLeader(QUEUE);
  const client = await RespClient.connect({ ...endpoint, callTimeoutMs: timeoutMs });
  const result = await check(client, endpoint).then(
    (summary) => ({ verdict: 'passed', summary }) as const,
    (error: unknown) => ({ verdict: 'failed', summary: String(error) }) as const,
  );
  console.log(stepLine({ name, ...result, tookMs: performance.now() - startMs }));
  hasFailed ||= result.verdict === 'failed';
  if (hasFailed) keepEvidence();
  client.close();
  await cluster.stop();
}
console.log(hasFailed ? 'FAILED queue-growth' : 'PASSED queue-growth');
process.exit(hasFailed ? 1 : 0);
