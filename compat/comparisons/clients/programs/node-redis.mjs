/** node-redis 4, 5 and 6 with their default settings. */
import { assert, assertEachOnce, noErrors, pause, run, throughLeaderDeath, untilReplicaDies } from './setup.mjs';

/** `scanPages` is true where scanIterator yields pages of keys instead of keys (5 and later). These versions also have a client-side cache. */
export function runNodeRedis({ createClient, createCluster, scanPages }) {
  return run({
    basic: async (ports) => {
      await basic(createClient, scanPages, ports);
      if (scanPages) await caching(createClient, ports);
      return `plain over ${ports.length} nodes; ${await clusterAware(createCluster, ports)}`;
    },
    failover: (ports) => failover(createClient, ports, scanPages),
    masters: (ports) => masters(createCluster, scanPages, ports),
  });
}

const open = (createClient, port) =>
  noErrors(createClient({ url: `redis://127.0.0.1:${port}` }), `node ${port}`).connect();

const openCaching = (createClient, port) => {
  const clientSideCache = { ttl: 0, maxEntries: 0, evictPolicy: 'LRU' };
  return noErrors(createClient({ url: `redis://127.0.0.1:${port}`, RESP: 3, clientSideCache }), `cache at ${port}`).connect();
};

/** What a client has cached follows the changes that others make at any node. */
async function caching(createClient, ports) {
  const [writer, ...readers] = await Promise.all([open(createClient, ports[0]), ...ports.map((port) => openCaching(createClient, port))]);
  for (let index = 0; index < 50; index += 1) {
    await writer.set('cached', String(index));
    for (const reader of readers) await untilCached(reader, 'cached', String(index));
  }
  await Promise.all([writer, ...readers].map((client) => client.close()));
}

async function untilCached(client, key, value) {
  for (let tries = 0; (await client.get(key)) !== value; tries += 1) {
    assert.ok(tries < 2_000, `a client keeps an old value of ${key}`);
    await pause(1);
  }
}

async function basic(createClient, scanPages, ports) {
  const clients = await Promise.all(ports.map((port) => open(createClient, port)));
  const at = (index) => clients[index % clients.length];
  await at(0).flushAll();

  assert.equal(await at(0).set('k', 'v'), 'OK');
  assert.equal(await at(1).get('k'), 'v');
  assert.equal(await at(2).set('k', 'w', { NX: true }), null);
  assert.equal(await at(1).set('lock', 'me', { PX: 30_000, NX: true }), 'OK');
  const ttl = await at(0).pTTL('lock');
  assert.ok(ttl > 0 && ttl <= 30_000, `PTTL ${ttl}`);
  assert.equal(await at(0).incr('n'), 1);
  assert.equal(await at(1).incrBy('n', 41), 42);
  assert.deepEqual(await at(2).mGet(['k', 'n', 'nokey']), ['v', '42', null]);
  assert.equal(Number(await at(0).incrByFloat('f', 0.5)), 0.5);
  assert.equal(Number(await at(0).expire('k', 100)), 1);
  assert.equal(Number(await at(1).persist('k')), 1);
  assert.equal(await at(1).type('k'), 'string');
  assert.equal(await at(1).setBit('bits', 7, 1), 0);
  assert.equal(await at(2).bitCount('bits'), 1);
  assert.equal(await at(2).getDel('k'), 'v');

  assert.deepEqual(await at(0).multi().set('t', '1').incr('t').get('t').exec(), ['OK', 2, '2']);
  await at(0).watch('t');
  await at(1).set('t', 'changed');
  await assert.rejects(at(0).multi().set('t', 'mine').exec(), /watched/i);

  await Promise.all(Array.from({ length: 200 }, (_, index) => at(index).set(`p${index}`, String(index))));
  assert.equal((await at(1).mGet(Array.from({ length: 200 }, (_, index) => `p${index}`))).join(), Array.from({ length: 200 }, (_, index) => index).join());

  const script = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end";
  const digest = await at(0).scriptLoad(script);
  assert.equal(await at(1).evalSha(digest, { keys: ['lock'], arguments: ['you'] }), 0);
  assert.equal(await at(2).eval(script, { keys: ['lock'], arguments: ['me'] }), 1);

  const seen = new Set();
  for await (const item of at(2).scanIterator({ MATCH: 'p*', COUNT: 50 })) for (const key of scanPages ? item : [item]) seen.add(key);
  assert.equal(seen.size, 200);

  await assert.rejects(at(0).sendCommand(['NOSUCH']), /ERR unknown command/);
  assert.match(await at(0).info(), /redis_version:7\./);
  await at(0).select(3);
  assert.equal(await at(0).dbSize(), 0);
  await messages(at);
  await Promise.all(clients.map((client) => client.quit()));
}

/** Whatever is published at any node reaches the subscribers at all. */
async function messages(at) {
  const heard = [];
  const subscriber = await noErrors(at(0).duplicate({ database: 0 }), 'subscriber').connect();
  await subscriber.subscribe('news', (text, channel) => heard.push(`${channel} ${text}`));
  await subscriber.pSubscribe('n?ws', (text, channel) => heard.push(`n?ws ${channel} ${text}`));
  await subscriber.sSubscribe('shard', (text, channel) => heard.push(`${channel} ${text}`));
  assert.equal(await at(1).publish('news', 'one'), 2);
  assert.equal(await at(2).sPublish('shard', 'two'), 1);
  assert.deepEqual(await at(1).multi().publish('news', 'three').exec(), [2]);
  assert.deepEqual({ ...(await at(2).pubSubNumSub(['news', 'none'])) }, { news: 1, none: 0 });
  for (let tries = 0; heard.length < 5 && tries < 200; tries += 1) await pause(10);
  assert.deepEqual(heard.sort(), ['n?ws news one', 'n?ws news three', 'news one', 'news three', 'shard two']);
  await subscriber.unsubscribe('news');
  await subscriber.quit();
}

async function clusterAware(createCluster, ports) {
  const cluster = noErrors(createCluster({ rootNodes: ports.map((port) => ({ url: `redis://127.0.0.1:${port}` })) }), 'cluster');
  await cluster.connect();
  for (let index = 0; index < 50; index += 1) await cluster.set(`c${index}`, String(index));
  for (let index = 0; index < 50; index += 1) assert.equal(await cluster.get(`c${index}`), String(index));
  await cluster.quit();
  return 'cluster client works';
}

/** Reads from replicas while one is away, and keys that are counted master by master. */
async function masters(createCluster, scanPages, ports) {
  // The client reports the connection that it lost as an error, and goes on.
  // Version 4 waits for a root node that is away: one that is a master is enough.
  const open = () =>
    createCluster({ rootNodes: [{ url: `redis://127.0.0.1:${ports[0]}` }], useReplicas: true }).on('error', () => undefined);
  const keys = Array.from({ length: 200 }, (_, index) => `m${index}`);
  const first = open();
  await first.connect();
  await Promise.all(first.masters.map(async (master) => (await first.nodeClient(master)).flushAll()));
  await Promise.all(keys.map((key) => first.set(key, key)));
  const check = async (cluster) => {
    assert.deepEqual(await Promise.all(keys.map((key) => cluster.get(key))), keys);
    const found = [];
    let size = 0;
    for (const master of cluster.masters) {
      const client = await cluster.nodeClient(master);
      for await (const page of client.scanIterator({ COUNT: 50 })) found.push(...(scanPages ? page : [page]));
      size += await client.dbSize();
    }
    assertEachOnce(found, keys);
    assert.equal(size, keys.length);
  };
  await check(first);
  const count = first.masters.length;
  await untilReplicaDies();
  const master = await first.nodeClient(first.masters[0]);
  while (!String(await master.sendCommand(['CLUSTER', 'NODES'])).includes('disconnected')) await pause(20);
  const second = open();
  await second.connect();
  // The first client keeps commands for a node that it has known until that is back; only a new one reads the map again.
  await check(second);
  return `each key once on ${count} masters, read from replicas while one is away`;
}

async function failover(createClient, ports, hasCache) {
  const clients = await Promise.all(ports.map((port) => open(createClient, port)));
  const caches = hasCache ? await Promise.all(ports.map((port) => openCaching(createClient, port))) : [];
  await clients[0].set('failover', '0');
  const summary = await throughLeaderDeath(clients, async (client) => {
    const value = await client.incr('failover');
    assert.ok(Number(await client.get('failover')) >= value);
    await client.multi().incr('failover').get('failover').exec();
    for (const cache of caches) await cache.get('failover');
  });
  const value = await clients[0].get('failover');
  for (const cache of caches) await untilCached(cache, 'failover', value);
  await Promise.all(clients.map((client) => client.quit()));
  return summary;
}
