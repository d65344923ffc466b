import assert from 'node:assert/strict';
import { type Client, createWorld, encode, plain, type World } from './harness.ts';

const MB = 1024 * 1024;

async function info(client: Client, field: string): Promise<number> {
  const text = String(plain(await client.call('INFO', 'everything')));
  return Number(new RegExp(`^${field}:(\\d+)`, 'm').exec(text)?.[1]);
}

/** Connects clients that ask for the same long value again and again, and read nothing. */
async function connectDeaf(world: World, count: number, requests: number): Promise<Client[]> {
  const clients: Client[] = [];
  for (let i = 0; i < count; i++) {
    const client = await world.connect();
    client.connection.pause();
    client.connection.write(Buffer.from(encode(['GET', 'long']).repeat(requests)));
    clients.push(client);
  }
  await world.time.settle();
  return clients;
}

describe('the memory of all clients', () => {
  it('stays near a quarter of the budget while clients do not read, and none is closed', async () => {
    const world = await createWorld({ settings: [['maxmemory-clients', '64mb']] });
    const reader = await world.connect();
    await reader.call('SET', 'long', 'x'.repeat(MB / 4));
    const deaf = await connectDeaf(world, 60, 500);
    const [line = ''] = String(plain(await reader.call('CLIENT', 'LIST', 'ID', '2'))).match(/oll=\d+ omem=\d+/) ?? [];
    assert.match(line, /^oll=[1-9]\d* omem=[1-9]/);
    assert.equal(world.server.context.clients.count, 61);
    const heldBytes = await info(reader, 'mem_clients_normal');
    // A quarter of the budget, and one reply for each client that connected later.
    assert.ok(heldBytes > 16 * MB && heldBytes < (16 + 60 / 4 + 4) * MB, `${heldBytes}`);
    // A client that reads its replies is served, however many requests it sends at once.
    const replies = await reader.pipeline(Array.from({ length: 100 }, () => ['GET', 'long']));
    assert.equal(replies.length, 100);
    // A client that begins to read gets all of its replies.
    const [first] = deaf;
    first?.connection.resume();
    await world.time.settle();
    assert.equal(first?.take().length, 500 * (MB / 4 + '$262144\r\n\r\n'.length));
  });

  it('delays no client that reads, even if each reply takes a whole tick and exceeds the unread limit', async () => {
    const world = await createWorld({ settings: [['maxmemory-clients', '4mb']] });
    const reader = await world.connect();
    await reader.call('SET', 'long', 'x'.repeat(MB));
    await connectDeaf(world, 2, 10);
    assert.ok(world.server.context.clientMemory.isPressed);
    const replies = await reader.pipeline(Array.from({ length: 20 }, () => ['GET', 'long']));
    assert.equal(replies.length, 20);
  });

  it('is the same while the answers are on their way: their number follows their size', async () => {
    const world = await createWorld({ settings: [['maxmemory-clients', '64mb']] });
    const reader = await world.connect();
    await reader.call('SET', 'long', 'x'.repeat(MB / 4));
    world.cluster.isHolding = true;
    await connectDeaf(world, 60, 500);
    assert.ok(world.cluster.held.length < 150, `${world.cluster.held.length} commands`);
    for (let round = 0; round < 50; round++) {
      world.cluster.release();
      await world.time.settle();
    }
    assert.ok(world.server.context.clientMemory.heldBytes < 48 * MB);
    assert.equal(world.server.context.clients.count, 61);
  });

  it('beyond the budget closes those that hold most, and spares CLIENT NO-EVICT', async () => {
    const world = await createWorld({ settings: [['maxmemory-clients', '4mb']] });
    const [admin, spared, large, small] = [
      await world.connect(),
      await world.connect(),
      await world.connect(),
      await world.connect(),
    ];
    await spared.call('CLIENT', 'NO-EVICT', 'on');
    // Incomplete requests take memory, too.
    const begin = (client: Client, bytes: number): Promise<string> =>
      client.raw(`*2\r\n$3\r\nGET\r\n$10000000\r\n${'x'.repeat(bytes)}`);
    await begin(spared, 2 * MB);
    await begin(small, MB / 4);
    assert.equal(await info(admin, 'evicted_clients'), 0);
    await begin(large, 1.9 * MB);
    assert.deepEqual(
      [admin, spared, large, small].map((client) => client.isClosed),
      [false, false, true, false],
    );
    assert.equal(await info(admin, 'evicted_clients'), 1);
    assert.ok(world.log.some(({ event }) => event === 'a client was closed: clients take too much memory'));
  });

  it('closes clients at once when CONFIG SET lowers the budget, and understands a share of maxmemory', async () => {
    const world = await createWorld();
    const [admin, large] = [await world.connect(), await world.connect()];
    await large.raw(`*2\r\n$3\r\nGET\r\n$10000000\r\n${'x'.repeat(6 * MB)}`);
    await admin.call('CONFIG', 'SET', 'maxmemory', '100mb');
    await admin.call('CONFIG', 'SET', 'maxmemory-clients', '50%');
    await world.time.pass(2000);
    assert.ok(!large.isClosed);
    await admin.call('CONFIG', 'SET', 'maxmemory-clients', '5%');
    await world.time.pass(2000);
    assert.ok(large.isClosed);
    assert.deepEqual(
      plain(await admin.call('CONFIG', 'GET', 'maxmemory-clients')),
      [['maxmemory-clients', '5%']].flat(),
    );
  });

  it('counts what MULTI and WATCH hold, and forgets it with the connection', async () => {
    const world = await createWorld();
    const [admin, client] = [await world.connect(), await world.connect()];
    const before = await info(admin, 'mem_clients_normal');
    await client.call('WATCH', 'k'.repeat(MB));
    await client.pipeline([['MULTI'], ...Array.from({ length: 1000 }, () => ['SET', 'a', 'x'.repeat(1000)])]);
    const line = String(plain(await admin.call('CLIENT', 'LIST', 'ID', '2')));
    assert.ok(Number(/multi-mem=(\d+)/.exec(line)?.[1]) > 2 * MB, line);
    assert.ok((await info(admin, 'mem_clients_normal')) - before > 2 * MB);
    client.connection.destroy();
    await world.time.settle();
    const after = await info(admin, 'mem_clients_normal');
    assert.ok(after < before, `${after}, ${before} before`);
  });

  it('counts nothing twice and forgets nothing: without clients it is 0', async () => {
    const world = await createWorld();
    const client = await world.connect();
    await client.call('SET', 'long', 'x'.repeat(MB));
    await connectDeaf(world, 3, 100);
    for (const session of [...world.server.context.clients.all()]) session.kill();
    await world.time.settle();
    assert.equal(world.server.context.clientMemory.heldBytes, 0);
  });

  it('closes a client of MONITOR that reads no lines', async () => {
    const world = await createWorld();
    const [monitor, client] = [await world.connect(), await world.connect()];
    await monitor.send('MONITOR');
    monitor.connection.pause();
    const value = 'x'.repeat(15_000);
    for (let i = 0; i < 5; i++) await client.pipeline(Array.from({ length: 1000 }, () => ['SET', 'k', value]));
    assert.ok(!client.isClosed);
    assert.equal(world.server.context.monitors.count, 0);
  });
});
