/**
 * Kahuna as a cache. It compares the hit rate under skewed access with that of a Redis that holds as many keys, and
 * then runs a cache for a while and checks its bound throughout. The exit code is 1 if either fails.
 */
import { RespClient } from '../harness/client.ts';
import type { Deployment } from '../harness/deployment.ts';
import { startKahuna } from '../harness/kahuna.ts';
import { readOptions } from '../harness/options.ts';
import { seededRandom } from '../harness/random.ts';
import { startRedis } from '../harness/redis.ts';
import { type Argument, textOf } from '../harness/resp.ts';
import { requireTool } from '../harness/tools.ts';
import { pause } from '../harness/wait.ts';
import { withServers } from './trial.ts';

const options = readOptions(
  'bench:eviction',
  {
    nodes: { default: 3, doc: 'nodes of Kahuna' },
    partitions: { default: 8, doc: 'partitions of Kahuna' },
    requests: { default: 150_000, doc: 'reads for each hit rate; 0 skips the comparison' },
    seconds: { default: 30, doc: 'duration of the check of the bound; 0 skips it' },
    rate: { default: 2_000, doc: 'reads per second; each miss adds a write' },
    'compare-rate': { default: 10_000, doc: 'the same for the comparison, so that both servers see the same times' },
  },
  process.argv.slice(2),
);

const VALUE = 'v'.repeat(1_000);
/** The size of an entry as docs/reference/eviction.md defines it. */
const ENTRY_BYTES = 48 + 'page:0000000'.length + VALUE.length;
const BOUND_BYTES = 8 * 1024 * 1024;
/** Ten times as many as fit. */
const KEY_COUNT = 80_000;
const BATCH = 50;
const POINTS_MAX = 5;
const LOCK_COUNT = 20;

/** Draws keys by a Zipf distribution with the exponent 0.99. Each call of this function gives the same sequence. */
function skewedKeys(): () => string {
  const random = seededRandom(1);
  let total = 0;
  const sums = Array.from({ length: KEY_COUNT }, (_, rank) => (total += (rank + 1) ** -0.99));
  return () => {
    const drawn = random.float() * total;
    let [low, high] = [0, KEY_COUNT - 1];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((sums[middle] ?? 0) < drawn) low = middle + 1;
      else high = middle;
    }
    return `page:${String(low).padStart(7, '0')}`;
  };
}

async function mustAll(client: RespClient, requests: readonly (readonly Argument[])[]): Promise<(string | null)[]> {
  return (requests.length === 0 ? [] : await client.pipeline(requests)).map(({ value }) => {
    if (value.type === 'error') throw new Error(`a request has failed: ${textOf(value)}`);
    return textOf(value);
  });
}

/** Reads keys at a limited rate, and sets those that are missing. Returns the hit rate of the second half, in percent. */
async function useCache(clients: readonly RespClient[], requests: number, perSecond: number): Promise<number> {
  const nextKey = skewedKeys();
  const startMs = performance.now();
  let [sent, counted, hits] = [0, 0, 0];
  const work = async (client: RespClient): Promise<void> => {
    while (sent < requests) {
      const position = sent;
      sent += BATCH;
      await pause(Math.max(0, startMs + (position * 1_000) / perSecond - performance.now()));
      const keys = Array.from({ length: BATCH }, nextKey);
      const values = await mustAll(
        client,
        keys.map((key) => ['GET', key]),
      );
      const missing = keys.filter((_, i) => values[i] === null);
      await mustAll(
        client,
        missing.map((key) => ['SET', key, VALUE]),
      );
      if (position < requests / 2) continue;
      counted += BATCH;
      hits += BATCH - missing.length;
    }
  };
  await Promise.all(clients.map(work));
  return (100 * hits) / counted;
}

/** `work` gets one client for each node, and three clients in all for the load. */
function withClients<T>(
  starting: Promise<Deployment>,
  work: (ofNodes: readonly RespClient[], load: readonly RespClient[]) => Promise<T>,
): Promise<T> {
  return withServers(starting, async ({ endpoints }, first) => {
    const ofNodes = await Promise.all(endpoints.map((endpoint) => RespClient.connect(endpoint)));
    const load = await Promise.all([0, 1, 2].map((i) => RespClient.connect(endpoints[i] ?? first)));
    try {
      return await work(ofNodes, load);
    } finally {
      for (const client of [...ofNodes, ...load]) client.close();
    }
  });
}

async function numberOf(client: RespClient | undefined, ...request: readonly Argument[]): Promise<number> {
  const value = await client?.must(...request);
  return value?.type === 'integer' ? Number(value.text) : Number.NaN;
}

async function infoOf(client: RespClient | undefined, field: string): Promise<number> {
  const info = client === undefined ? '' : textOf(await client.must('INFO', 'memory', 'stats'));
  return Number(new RegExp(`^${field}:(\\d+)`, 'm').exec(info ?? '')?.[1]);
}

function startCache(policy: string): Promise<Deployment> {
  const { nodes, partitions } = options;
  return startKahuna({
    nodes,
    partitions,
    args: ['--max-data-size', String(BOUND_BYTES), '--maxmemory-policy', policy],
  });
}

interface HitRate {
  readonly percent: number;
  readonly keyCount: number;
}

async function measure(load: readonly RespClient[]): Promise<HitRate> {
  const percent = await useCache(load, options.requests, options['compare-rate']);
  return { percent, keyCount: await numberOf(load[0], 'DBSIZE') };
}

/** Redis bounds its memory, so its limit is what it uses with that many keys. */
function measureRedis(policy: string, keyCount: number): Promise<HitRate> {
  const binary = requireTool('redis-server');
  return withClients(startRedis({ binary, durable: false }), async ([admin], load) => {
    for (let i = 0; i < keyCount; i++) await admin?.must('SET', `page:${String(i).padStart(7, '0')}`, VALUE);
    const usedBytes = await infoOf(admin, 'used_memory');
    await admin?.must('FLUSHALL');
    await admin?.must('CONFIG', 'SET', 'maxmemory', usedBytes, 'maxmemory-policy', policy);
    return measure(load);
  });
}

async function compare(policy: string): Promise<boolean> {
  const ours = await withClients(startCache(policy), (_, load) => measure(load));
  const theirs = await measureRedis(policy, ours.keyCount);
  const isAlike = Math.abs(theirs.keyCount / ours.keyCount - 1) < 0.05;
  const isMet = isAlike && theirs.percent - ours.percent <= POINTS_MAX;
  const shown = ({ percent, keyCount }: HitRate): string => `${percent.toFixed(1)} % with ${keyCount} keys`;
  console.log(`${policy}: Kahuna ${shown(ours)}, Redis ${shown(theirs)}: ${isMet ? 'ok' : 'FAILED'}`);
  return isMet;
}

/** DBSIZE is exact, and all entries have one size, so the check does not rely on the server's own accounting. */
function checkBound(): Promise<boolean> {
  return withClients(startCache('allkeys-lru'), async (ofNodes, load) => {
    const [first] = ofNodes;
    const locks = Array.from({ length: LOCK_COUNT }, (_, i) => `lock:${i}`);
    // A new cluster raises its version a moment after it is ready.
    while ((await infoOf(first, 'max_data_size')) === 0) await pause(50);
    for (const lock of locks) await first?.must('SET', lock, 'owner', 'NX', 'EX', Math.ceil(options.seconds) + 600);
    const end = new AbortController();
    let [countedMax, reportedMax, checkCount] = [0, 0, 0];
    const watch = async (): Promise<void> => {
      for (; !end.signal.aborted; checkCount++) {
        countedMax = Math.max(countedMax, ((await numberOf(first, 'DBSIZE')) - LOCK_COUNT) * ENTRY_BYTES);
        for (const client of ofNodes) reportedMax = Math.max(reportedMax, await infoOf(client, 'data_size'));
        await pause(100);
      }
    };
    const using = useCache(load, options.seconds * options.rate, options.rate).finally(() => end.abort());
    const [percent] = await Promise.all([using, watch()]);
    let evictedCount = 0;
    for (const client of ofNodes) evictedCount += await infoOf(client, 'evicted_keys');
    const lockCount = await numberOf(first, 'EXISTS', ...locks);
    const isMet = Math.max(countedMax, reportedMax) <= BOUND_BYTES && evictedCount > 0 && lockCount === LOCK_COUNT;
    const share = (bytes: number): string => `${((100 * bytes) / BOUND_BYTES).toFixed(1)} %`;
    console.log(
      `${options.seconds} s under allkeys-lru, ${checkCount} checks: at most ${share(countedMax)} of the bound by DBSIZE ` +
        `and ${share(reportedMax)} by INFO; ${evictedCount} evictions, ${percent.toFixed(1)} % hits, ` +
        `${lockCount} of ${LOCK_COUNT} locks kept: ${isMet ? 'ok' : 'FAILED'}`,
    );
    return isMet;
  });
}

const results: boolean[] = [];
if (options.requests > 0) for (const policy of ['allkeys-lru', 'allkeys-lfu']) results.push(await compare(policy));
if (options.seconds > 0) results.push(await checkBound());
process.exitCode = results.includes(false) ? 1 : 0;
