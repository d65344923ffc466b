import assert from 'node:assert/strict';
import { HTTP_CONNECTIONS_MAX } from '../../src/server/limits.ts';
import { HISTOGRAM_BUCKETS } from '../../src/server/observe/stats.ts';
import { connectForEver, createWorld, type World } from './harness.ts';

const withAdmin = (): Promise<World> => createWorld({ values: { 'admin-port': 9100, 'admin-bind': ['127.0.0.1'] } });

async function get(world: World, path: string, head = ''): Promise<{ status: number; body: string; text: string }> {
  const client = await world.admin();
  const text = await client.raw(`GET ${path} HTTP/1.1\r\nHost: x\r\n${head}\r\n`);
  assert.ok(client.isClosed);
  const [header = '', body = ''] = text.split('\r\n\r\n');
  assert.equal(/Content-Length: (\d+)/.exec(header)?.[1], String(Buffer.byteLength(body)));
  return { status: Number(header.split(' ')[1]), body, text };
}

describe('the admin service', () => {
  it('is absent without a port', async () => {
    const world = await createWorld();
    assert.equal(world.server.adminPort, 0);
  });

  it('reports each sickness as a metric, and is unready only with a stalled disk', async () => {
    const world = await withAdmin();
    for (const [state, status] of [
      ['slow-disk', 200],
      ['starved', 200],
      ['stalled-disk', 503],
    ] as const) {
      world.cluster.health = { state, syncMs: 300 };
      assert.equal((await get(world, '/readyz')).status, status);
      assert.equal((await get(world, '/healthz')).status, 200);
      const { body } = await get(world, '/metrics');
      assert.deepEqual(body.match(/^kahuna_node_sick.* 1$/gm), [`kahuna_node_sick{reason="${state}"} 1`]);
    }
  });

  it('tells health and readiness apart', async () => {
    const world = await withAdmin();
    assert.equal((await get(world, '/healthz')).status, 200);
    assert.equal((await get(world, '/readyz')).status, 200);
    world.cluster.isRestoring = true;
    assert.equal((await get(world, '/readyz')).status, 503);
    world.cluster.isRestoring = false;
    world.cluster.hasCaughtUp = false;
    assert.equal((await get(world, '/readyz')).status, 503);
    world.cluster.hasCaughtUp = true;
    assert.equal((await get(world, '/readyz/replicas')).status, 200);
    world.cluster.lags = [{ group: 1, node: 2 }];
    assert.equal((await get(world, '/readyz/replicas')).status, 503);
    assert.equal((await get(world, '/readyz')).status, 200);
    world.cluster.isReady = false;
    assert.equal((await get(world, '/healthz')).status, 200);
    assert.equal((await get(world, '/readyz?verbose')).status, 503);
  });

  it('serves metrics that Prometheus can read', async () => {
    const world = await withAdmin();
    const client = await world.connect();
    await client.send('SET a 1', 'GET a', 'NOPE', 'FAIL x');
    world.cluster.keyspaceStats.misses = 4;
    const { status, body } = await get(world, '/metrics');
    assert.match(body, /^kahuna_lookups_total\{result="miss"\} 4$/m);
    assert.equal(status, 200);
    for (const line of body.trimEnd().split('\n')) {
      assert.match(line, /^(# (HELP|TYPE) kahuna_\w+ .+|kahuna_\w+(\{(\w+="[^"]*",?)+\})? -?[0-9.e+-]+)$/);
    }
    assert.ok(body.includes('kahuna_clients 1\n'));
    assert.ok(body.includes('kahuna_commands_total{command="set"} 1\n'));
    assert.ok(body.includes('kahuna_command_seconds_bucket{command="set",le="+Inf"} 1\n'));
    // A quantile is computed from the rates of all buckets, so each is there from the first call on.
    assert.equal(body.match(/^kahuna_command_seconds_bucket\{command="get",/gm)?.length, HISTOGRAM_BUCKETS + 1);
    await client.send('CONFIG RESETSTAT');
    const { body: zeroed } = await get(world, '/metrics');
    assert.equal(zeroed.match(/^kahuna_command_seconds_bucket\{command="get",.* 0$/gm)?.length, HISTOGRAM_BUCKETS + 1);
    assert.ok(body.includes('kahuna_errors_total{prefix="ERR"} 2\n'));
    assert.ok(body.includes('kahuna_replica_leader{partition="1"} 1\n'));
  });

  it('does not keep the connections of clients that never close their end', async () => {
    const world = await withAdmin();
    await connectForEver(world, world.server.adminPort);
    await world.time.pass(10_000);
    assert.equal(world.network.size, 2, 'it may read that its request did not arrive');
    await world.time.pass(10_000);
    assert.equal(world.network.size, 0);
  });

  it('answers only what it knows', async () => {
    const world = await withAdmin();
    assert.equal((await get(world, '/nope')).status, 404);
    const client = await world.admin();
    assert.match(await client.raw('POST /metrics HTTP/1.1\r\n\r\n'), /^HTTP\/1\.1 405 /);
    assert.match(await (await world.admin()).raw('nonsense\r\n\r\n'), /^HTTP\/1\.1 400 /);
    assert.match(await (await world.admin()).raw(`GET / HTTP/1.1\r\nX: ${'x'.repeat(9000)}`), /^HTTP\/1\.1 431 /);
  });

  it('does not wait for ever for a request', async () => {
    const world = await withAdmin();
    const slow = await world.admin();
    await slow.raw('GET /metr');
    await world.time.pass(11_000);
    assert.match(slow.take(), /^HTTP\/1\.1 408 /);
  });

  it('makes room for a new connection by closing the one that has waited longest for its client', async () => {
    const world = await withAdmin();
    const idle = [];
    for (let i = 0; i < 3 * HTTP_CONNECTIONS_MAX; i++) idle.push(await world.admin());
    assert.equal((await get(world, '/healthz')).status, 200);
    assert.deepEqual(
      idle.map(({ isClosed }) => isClosed),
      idle.map((_, i) => i <= 2 * HTTP_CONNECTIONS_MAX),
    );
  });

  it('answers a health check beside clients that have their answer and never close', async () => {
    const world = await withAdmin();
    for (let i = 0; i < HTTP_CONNECTIONS_MAX; i++) await connectForEver(world, world.server.adminPort);
    await world.time.pass(11_000);
    const probe = await world.admin();
    await world.admin();
    assert.match(await probe.raw('GET /healthz HTTP/1.1\r\n\r\n'), /^HTTP\/1\.1 200 /);
  });
});
