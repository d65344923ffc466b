/**
 * Checks the table in docs/guides/lock-libraries.md with the real libraries. Each holds a lock beside a full cache. The
 * lock must keep its token through a renewal, survive eviction, be listed, and be fenced once it is lost.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

import { RespClient } from '../../harness/client.ts';
import { startKahuna } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { keepEvidence } from '../../harness/process.ts';
import { type StepResult, stepLine } from '../../harness/report.ts';
import type { RespValue } from '../../harness/resp.ts';
import { requireTool } from '../../harness/tools.ts';
import { prepareClient } from '../clients/clients.ts';

const FOLDER = 'lock-holders';
const CACHE_KEYS = 2_000;

interface Library {
  readonly name: string;
  readonly program: 'mjs' | 'py' | 'php';
  /** Default: `locks:report`. */
  readonly key?: string;
  readonly needsSetting?: boolean;
}

const LIBRARIES: readonly Library[] = [
  { name: 'redlock4', program: 'mjs' },
  { name: 'redlock5', program: 'mjs' },
  { name: 'sesamecare', program: 'mjs' },
  { name: 'mutex', program: 'mjs', key: 'mutex:report' },
  { name: 'semaphore', program: 'mjs', key: 'semaphore:report', needsSetting: true },
  { name: 'redis-py', program: 'py' },
  { name: 'laravel', program: 'php' },
  { name: 'symfony', program: 'php', needsSetting: true },
];

readOptions('node compat/comparisons/lock-libraries/run.ts', {}, process.argv.slice(2));
const debian = ['php-cli', 'php-redis', 'php-symfony-lock', 'php-illuminate-cache', 'php-illuminate-redis'];
prepareClient({ folder: FOLDER, title: FOLDER, npm: 'redlock', debian, failover: false, cluster: false }, true);
const INTERPRETERS = { mjs: process.execPath, py: requireTool('python3-redis'), php: 'php' };
const cluster = await startKahuna({
  nodes: 3,
  partitions: 4,
  args: ['--max-data-size', '300kb', '--maxmemory-policy', 'allkeys-lru'],
});
const client = await RespClient.connect({ ...cluster.nodes[0].endpoint, callTimeoutMs: 60_000 });

/** The reply as plain data; an error as its text. */
async function ask(...args: readonly string[]): Promise<unknown> {
  const plain = (value: RespValue): unknown => {
    if ('items' in value) return value.items.map(plain);
    if ('bytes' in value) return value.bytes.toString();
    if (value.type === 'integer') return Number(value.text);
    return 'text' in value ? value.text : null;
  };
  return plain(await client.call(...args));
}

async function writeFenced(key: string, ...holder: readonly string[]): Promise<string> {
  for (const request of [['MULTI'], ['KAHUNA.FENCE', key, ...holder], ['SET', 'result', 'written']])
    await ask(...request);
  return String(await ask('EXEC'));
}

async function ownerOf(key: string): Promise<string> {
  if ((await ask('TYPE', key)) === 'string') return String(await ask('GET', key));
  // Symfony marks an exclusive lock with a member of its own.
  return ((await ask('ZRANGE', key, '0', '-1')) as string[]).find((member) => member !== '__write__');
}

async function listedLocks(): Promise<readonly string[]> {
  const names: string[] = [];
  let cursor = '0';
  do {
    const [next, page] = (await ask('KAHUNA.LOCK', 'LIST', cursor, 'COUNT', '1000')) as [string, string[]];
    names.push(...page);
    cursor = next;
  } while (cursor !== '0');
  return names;
}

async function check({ name, program, key = 'locks:report' }: Library, pattern: string): Promise<void> {
  await client.must('CONFIG', 'SET', 'lock-keys', pattern);
  await client.must('FLUSHALL');
  const path = join(import.meta.dirname, '../clients', FOLDER, `hold.${program}`);
  const holder = spawn(INTERPRETERS[program], [path, name, String(cluster.nodes[1].endpoint.port)], {
    stdio: ['pipe', 'pipe', 'inherit'],
    timeout: 120_000,
  });
  const lines = createInterface(holder.stdout)[Symbol.asyncIterator]();
  const step = async (line: string): Promise<void> => {
    holder.stdin.write(`${line}\n`);
    assert.equal((await lines.next()).value, 'done', line);
  };
  try {
    await step('acquire');
    const owner = await ownerOf(key);
    const tokenNow = (): Promise<unknown> => ask('KAHUNA.LOCK', 'TOKEN', key, 'OWNER', owner);
    const token = await tokenNow();
    assert.equal(typeof token, 'number', 'the owner has a token');
    await step('renew');
    await client.pipeline(Array.from({ length: CACHE_KEYS }, (_, i) => ['SET', `page:${i}`, 'x'.repeat(1_000)]));
    assert.ok(Number(await ask('DBSIZE')) < CACHE_KEYS / 2, 'the cache is evicted');
    assert.equal(await tokenNow(), token, 'the lock and its token have survived');
    assert.deepEqual(await listedLocks(), [key]);
    assert.equal(await writeFenced(key, 'OWNER', owner), 'OK,OK');

    await client.must('DEL', key);
    await client.must('SET', key, 'successor', 'NX', 'PX', '60000');
    assert.equal(await tokenNow(), null);
    assert.match(await writeFenced(key, 'OWNER', owner), /^FENCED /);
    assert.match(await writeFenced(key, String(token)), /^FENCED /);
  } finally {
    holder.kill();
  }
}

const results: StepResult[] = [];
for (const library of LIBRARIES) {
  const pattern = library.key?.replace('report', '*') ?? 'locks:*';
  const startMs = performance.now();
  let result: Pick<StepResult, 'verdict' | 'summary'>;
  try {
    if (!library.needsSetting) await check(library, '');
    await check(library, pattern);
    result = { verdict: 'passed', summary: `${library.needsSetting ? 'with' : 'with and without'} lock-keys` };
  } catch (error) {
    console.log(library.name, error);
    keepEvidence();
    result = { verdict: 'failed', summary: 'see above' };
  }
  results.push({ name: library.name, tookMs: performance.now() - startMs, ...result });
}
client.close();
await cluster.stop();
console.log(`\n${results.map(stepLine).join('\n')}`);
process.exit(results.every(({ verdict }) => verdict === 'passed') ? 0 : 1);
