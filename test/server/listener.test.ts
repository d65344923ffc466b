import assert from 'node:assert/strict';
import { isLoopback } from '../../src/server/addresses.ts';
import { createServer } from '../../src/server/server.ts';
import { unknownProcess } from '../doubles/unknown-process.ts';
import { bareOptions } from './bare-options.ts';
import { connectForEver, createWorld, plain } from './harness.ts';

describe('the listener', () => {
  it('refuses clients beyond maxclients with the text of Redis', async () => {
    const world = await createWorld({ settings: [['maxclients', '1']] });
    const first = await world.connect();
    const second = await world.connect();
    await world.time.settle();
    assert.equal(second.take(), '-ERR max number of clients reached\r\n');
    assert.ok(second.isClosed);
    assert.equal(plain(await first.call('PING')), 'PONG');
    first.connection.destroy();
    await world.time.settle();
    assert.equal(plain(await (await world.connect()).call('PING')), 'PONG');
  });

  it('serves no more clients than the process may have descriptors for', async () => {
    const world = await createWorld({ options: { facts: { ...unknownProcess, clientsMax: 1 } } });
    const client = await world.connect();
    assert.match(String(plain(await client.call('INFO', 'clients'))), /\nmaxclients:1\r/);
    assert.equal(await (await world.connect()).send(), '-ERR max number of clients reached\r\n');
    assert.ok(
      world.log.some(({ level, event }) => level === 'warn' && event.startsWith('fewer clients than maxclients')),
    );
  });

  it('does not keep the connections of those that it refuses, even if they never close their end', async () => {
    const world = await createWorld({ settings: [['maxclients', '1']] });
    await world.connect();
    for (let i = 0; i < 100; i++) await connectForEver(world, world.server.port);
    // Both ends of each connection count.
    assert.ok(world.network.size < 100, `${world.network.size} ends are open`);
    await world.time.pass(1_000);
    assert.equal(world.network.size, 2);
  });

  it('serves only this machine while there is no password', async () => {
    const world = await createWorld();
    const stranger = await world.connect('10.1.2.3');
    await world.time.settle();
    assert.match(stranger.take(), /^-DENIED Redis is running in protected mode because .*\r\n$/);
    assert.ok(stranger.isClosed);
    const local = await world.connect();
    await local.call('CONFIG', 'SET', 'protected-mode', 'no');
    assert.equal(plain(await (await world.connect('10.1.2.3')).call('PING')), 'PONG');
    await local.call('CONFIG', 'SET', 'protected-mode', 'yes', 'requirepass', 'x');
    assert.match(await (await world.connect('10.1.2.3')).error('PING'), /^NOAUTH/);
  });

  it('knows the loopback addresses in all their spellings', () => {
    for (const address of ['127.0.0.1:5', '127.1.2.3', '::1:5', '[::1]:5', '::ffff:127.0.0.1:5', '::1'])
      assert.ok(isLoopback(address), address);
    for (const address of ['10.0.0.1:5', '128.0.0.1:127', '::2:1', '1.127.0.0.1', '::ffff:10.0.0.1:5', '?:0'])
      assert.ok(!isLoopback(address), address);
  });

  it('closes the connection of a failed accept and goes on', async () => {
    const world = await createWorld();
    const { clients } = world.server.context;
    const open = clients.open.bind(clients);
    clients.open = () => {
      throw new Error('no memory');
    };
    const failed = await world.connect();
    await world.time.settle();
    assert.ok(failed.isClosed);
    clients.open = open;
    assert.equal(plain(await (await world.connect()).call('PING')), 'PONG');
  });

  it('says which address cannot be bound', async () => {
    const world = await createWorld();
    await assert.rejects(
      createWorldOn(world),
      (error: Error & { code?: string }) => error.code === 'LISTEN' && /127\.0\.0\.1:6379/.test(error.message),
    );
  });

  it('CONFIG SET port moves it: new clients come to the new one, and those that are connected stay', async () => {
    const world = await createWorld();
    const client = await world.connect();
    const before = world.server.port;
    assert.equal(plain(await client.call('CONFIG', 'SET', 'port', '7001', 'timeout', '5')), 'OK');
    assert.equal(world.server.port, 7001);
    assert.equal(plain(await (await world.connect()).call('PING')), 'PONG');
    assert.equal(plain(await client.call('PING')), 'PONG');
    const late = world.network.host('127.0.0.1').connect({ host: '127.0.0.1', port: before, timeoutMs: 1000 });
    const refused = assert.rejects(late, /ECONNREFUSED/);
    await world.time.settle();
    await refused;
    // Port 0 allows any port, so the present one stays.
    await client.call('CONFIG', 'SET', 'port', '0');
    assert.equal(world.server.port, 7001);
  });

  it('a port that is taken changes nothing', async () => {
    const world = await createWorld();
    const taken = await world.network.host('127.0.0.1').listen({ host: '127.0.0.1', port: 7002 }, () => undefined);
    const client = await world.connect();
    const before = world.server.port;
    assert.equal(
      await client.error('CONFIG', 'SET', 'timeout', '5', 'port', '7002'),
      "ERR CONFIG SET failed (possibly related to argument 'port') - Unable to listen on this port. Check server logs.",
    );
    assert.deepEqual([world.server.port, world.settings.values.timeout], [before, 0]);
    assert.equal(plain(await (await world.connect()).call('PING')), 'PONG');
    await taken.close();
  });

  it('closes: accepts no clients, sends the replies that are ready, cancels the rest, leaves no timer', async () => {
    const world = await createWorld();
    const [busy, waiting] = [await world.connect(), await world.connect()];
    await waiting.send('BLPOP list 0');
    busy.connection.write(Buffer.from('PING\r\n'));
    await world.time.settle();
    const closing = world.server.close();
    await world.time.settle();
    await closing;
    assert.equal(busy.take(), '+PONG\r\n');
    assert.ok(busy.isClosed && waiting.isClosed);
    assert.equal(world.cluster.cancelled.length, 1);
    assert.equal(world.network.size, 0);
    assert.equal(world.time.size, 0);
    await assert.rejects(world.connect());
  });
});

/** Another server on the same address. */
async function createWorldOn(world: Awaited<ReturnType<typeof createWorld>>): Promise<void> {
  const { platform, settings, cluster, log } = world.server.context;
  const server = createServer({
    ...bareOptions(),
    platform,
    settings,
    cluster,
    log,
    dataCommands: [],
  });
  await server.start();
}
