/**
 * Measures three nodes with a delay between them. Clients are next to the leader.
 *
 *     node compat/bench/distance.ts [locks] [clients] [writers] [bulk]
 *
 * `locks` compares with three nodes of etcd, through its HTTP gateway. `clients` checks that distance is not taken for
 * overload or sickness. `writers` counts the writes to eight partitions under one lock. `bulk` adds large entries to
 * one stream, and shows the leader's memory and the latency of a lock beside them.
 * The proxies add to the delay, so the tables show the round trip that Kahuna measured.
 */
import { randomBytes } from 'node:crypto';
import { json } from 'node:stream/consumers';
import { Redis } from 'ioredis';
import { provide } from '../harness/conda.ts';
import { EtcdGateway, startEtcd } from '../harness/etcd.ts';
import { startKahuna } from '../harness/kahuna.ts';
import { seededRandom } from '../harness/random.ts';
import { median, table } from '../harness/report.ts';
import { requireTool } from '../harness/tools.ts';
import { pause } from '../harness/wait.ts';
import { output } from './load.ts';
import { durationMs, withServers } from './trial.ts';

const CLIENTS = 500;
const SHARE_MIN = 0.7;
/** A new cluster hands its partition to the preferred leader within this time. */
const SETTLE_MS = 5_000;
const LOCKS_MS = 8_000;
const BULK_WRITERS = 64;
const ENTRY_BYTES = 30_000;

/** Waits for the lock on behalf of one of two owners. */
type Acquire = (owner: number) => Promise<{ write(): Promise<unknown>; release(): Promise<unknown> }>;

function withKahuna<T>(roundTripMs: number, work: (clients: Redis[]) => Promise<T>, partitions = 1): Promise<T> {
  const network = roundTripMs === 0 ? null : { faultyNetwork: seededRandom(1), roundTripMs };
  return withServers(startKahuna({ nodes: 3, partitions, ...network }), async (cluster) => {
    await pause(SETTLE_MS);
    const { port } = (await cluster.untilLeader('lock')).endpoint;
    const clients = [new Redis(port), new Redis(port)];
    return work(clients).finally(() => {
      for (const client of clients) client.disconnect();
    });
  });
}

async function measuredMs(client: Redis): Promise<string> {
  return /round_trip_ms:\w+=([\d.]+)/.exec(await client.info('kahuna'))[1];
}

function kahunaLock(clients: Redis[]): Acquire {
  return async (owner) => {
    const client = clients[owner];
    const token = await client.call('KAHUNA.LOCK', 'ACQUIRE', 'lock', owner, 'PX', 60_000, 'WAIT', 60_000);
    return {
      write: () => client.multi().call('KAHUNA.FENCE', 'lock', token).set('key', 'value').exec(),
      release: () => client.call('KAHUNA.LOCK', 'RELEASE', 'lock', owner),
    };
  };
}

/** The leases are granted beforehand, as in a session of etcd's client. */
async function etcdLock(urls: readonly string[]): Promise<Acquire> {
  const gateway = new EtcdGateway();
  const post = async (url: string, path: string, body: object) => {
    const reply = await json(await gateway.post(url, path, body));
    if (reply.header === undefined || (path === 'kv/txn' && !reply.succeeded)) throw new Error(JSON.stringify(reply));
    return reply;
  };
  const states = await Promise.all(urls.map((url) => post(url, 'maintenance/status', {})));
  const url = urls[states.findIndex(({ header, leader }) => header.member_id === leader)];
  const leases = await Promise.all([0, 1].map(() => post(url, 'lease/grant', { TTL: 600 })));
  const success = [{ request_put: { key: btoa('key'), value: btoa('value') } }];
  return async (owner) => {
    const { key } = await post(url, 'lock/lock', { name: btoa('lock'), lease: leases[owner].ID });
    const compare = [{ key, target: 'CREATE', result: 'GREATER', create_revision: 0 }];
    return { write: () => post(url, 'kv/txn', { compare, success }), release: () => post(url, 'lock/unlock', { key }) };
  };
}

/** The medians of a free lock, a fenced write, and the time from a release until the waiter has the lock. */
async function lockTimes(acquire: Acquire, roundTripMs: number): Promise<string[]> {
  const [locks, writes, handovers] = [[], [], []];
  for (const untilMs = performance.now() + LOCKS_MS; performance.now() < untilMs;) {
    const acquiring = acquire(0);
    locks.push(await durationMs(() => acquiring));
    const held = await acquiring;
    writes.push(await durationMs(held.write));
    const waiting = acquire(1);
    // etcd may take 100 ms to activate the watch of its waiter.
    await pause(120 + 3 * roundTripMs);
    handovers.push(await durationMs(() => Promise.all([held.release(), waiting])));
    await (await waiting).release();
  }
  return [locks, writes, handovers].map((times) => median(times).toFixed(1));
}

async function compareLocks(): Promise<void> {
  const rows = [];
  for (const ms of [1, 40]) {
    await withKahuna(ms, async (clients) => {
      const times = await lockTimes(kahunaLock(clients), ms);
      rows.push(['Kahuna', await measuredMs(clients[0]), ...times]);
    });
    const etcd = await startEtcd(provide('etcd'), 3, ms);
    const timing = etcdLock(etcd.clientUrls).then((acquire) => lockTimes(acquire, ms));
    rows.push(['etcd', '', ...(await timing.finally(() => etcd.stop()))]);
  }
  console.log(table(['ms', 'round trip', 'lock', 'fenced write', 'handover'], rows));
}

async function setRate({ options }: Redis, count: number): Promise<number> {
  const flags = ['-p', options.port, '-c', CLIENTS, '-n', count, '-r', 100_000, '-d', 64, '-t', 'set', '--csv'];
  return Number(/"SET","([\d.]+)"/.exec(await output(requireTool('redis-benchmark'), flags.map(String)))[1]);
}

/** Rounds alternate with a cluster on loopback, after one that warms both up. */
async function compareRates([near]: Redis[]): Promise<void> {
  const rows = [];
  for (const ms of [1, 40, 150]) {
    await withKahuna(ms, async ([far]) => {
      const stateOf = async () => (await far.info('kahuna')).match(/term=\d+|node_health:\S+/g).join();
      const [before, boundRate, rates, shares] = [await stateOf(), (CLIENTS * 1_000) / ms, [], []];
      for (let round = 0; round < 4; round++) {
        const bound = Math.min(boundRate, await setRate(near, 30_000));
        rates.push(await setRate(far, Math.round(3 * bound)));
        shares.push(rates[round] / bound);
      }
      const [rate, share] = [rates, shares].map((all) => median(all.slice(1)));
      const isReached = share >= SHARE_MIN && before === (await stateOf());
      if (!isReached) process.exitCode = 1;
      rows.push([await measuredMs(far), rate.toFixed(0), share.toFixed(2), isReached ? 'reached' : 'MISSED']);
    });
  }
  console.log(table(['round trip, ms', 'SET/s', 'of the lower bound', 'goal'], rows));
}

async function countFencedWrites([client]: Redis[]): Promise<void> {
  const token = await client.call('KAHUNA.LOCK', 'ACQUIRE', 'leader', 'owner', 'PX', 600_000);
  const rows = [];
  for (const length of [10, 30, 100]) {
    const untilMs = performance.now() + LOCKS_MS;
    let count = 0;
    const write = async (_: unknown, i: number): Promise<void> => {
      const writer = client.duplicate();
      for (; performance.now() < untilMs; count++)
        await writer.multi().call('KAHUNA.FENCE', 'leader', token).set(`row:${i}`, count).exec();
      writer.disconnect();
    };
    const ms = await durationMs(() => Promise.all(Array.from({ length }, write)));
    rows.push([String(length), ((1_000 * count) / ms).toFixed(0)]);
  }
  console.log(table(['writers', 'fenced writes/s'], rows));
}

async function addLargeEntries([client, locker]: Redis[]): Promise<string[]> {
  const value = randomBytes(ENTRY_BYTES);
  const untilMs = performance.now() + 2 * LOCKS_MS;
  const locks = [];
  let [count, cachedBytes] = [0, 0];
  await client.config('SET', 'maxmemory', '32mb');
  const add = async (): Promise<void> => {
    const writer = client.duplicate();
    for (; performance.now() < untilMs; count++) await writer.xadd('stream', '*', 'field', value);
    writer.disconnect();
  };
  const lock = async (): Promise<void> => {
    while (performance.now() < untilMs) {
      locks.push(
        await durationMs(() => locker.call('KAHUNA.LOCK', 'ACQUIRE', `lock:${locks.length}`, 'o', 'PX', 1_000)),
      );
      cachedBytes = Math.max(cachedBytes, Number(/used_memory_dataset:(\d+)/.exec(await locker.info('memory'))[1]));
      await pause(50);
    }
  };
  const ms = await durationMs(() => Promise.all([lock(), ...Array.from({ length: BULK_WRITERS }, add)]));
  const figures = [(count * ENTRY_BYTES) / ms / 1_000, median(locks), Math.max(...locks), cachedBytes / 1e6];
  return figures.map((figure) => figure.toFixed(1));
}

async function compareBulk(): Promise<void> {
  const rows = [];
  for (const ms of [0, 70, 150]) rows.push([String(ms), ...(await withKahuna(ms, addLargeEntries))]);
  console.log(table(['round trip, ms', 'MB/s', 'lock, median', 'lock, longest', 'cached, MB'], rows));
}

const isChosen = (part: string): boolean => process.argv.length === 2 || process.argv.includes(part);
if (isChosen('locks')) await compareLocks();
if (isChosen('clients')) await withKahuna(0, compareRates);
if (isChosen('writers')) await withKahuna(40, countFencedWrites, 8);
if (isChosen('bulk')) await compareBulk();
