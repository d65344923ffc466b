/** The setting `user-limits`, in virtual time. */
import assert from 'node:assert/strict';
import { type Client, createWorld, encode, type World } from './harness.ts';

const OK = '+OK\r\n';
const FULL = '-ERR max number of clients reached for this user\r\n';
const repeated = (count: number, line: string): string[] => new Array<string>(count).fill(line);
const replyCount = (text: string): number => text.split('\r\n').length - 1;

describe('limits per user', () => {
  let world: World;
  let admin: Client;

  async function start(limits: string): Promise<void> {
    world = await createWorld({ settings: [['user-limits', limits]] });
    admin = await world.connect();
    for (const user of ['app', 'other']) await admin.send(`ACL SETUSER ${user} on >pw ~* &* +@all`);
  }

  async function as(user: string): Promise<Client> {
    const client = await world.connect();
    assert.equal(await client.send(`AUTH ${user} pw`), OK);
    return client;
  }

  it('refuses a login beyond the connections, until one leaves the user', async () => {
    await start('* 1 0 0');
    for (const leaving of ['QUIT', 'RESET', 'AUTH other pw']) {
      const first = await as('app');
      const second = await world.connect();
      assert.equal(
        await second.send('AUTH app pw', 'HELLO 3 AUTH app pw', 'ACL WHOAMI'),
        `${FULL}${FULL}$7\r\ndefault\r\n`,
      );
      assert.equal(await first.send('AUTH app pw'), OK);
      await first.send(leaving);
    }
    await as('app');
  });

  it('gives no rights by a login in MULTI that has no room', async () => {
    await start('app 1 0 0');
    await as('app');
    const client = await as('other');
    await client.send('MULTI', 'AUTH app pw', 'SET k v');
    await admin.send('ACL SETUSER other -set');
    assert.match(await client.send('EXEC'), /for this user\r\n-NOPERM/);
  });

  it('counts connections that need no login, also those from before the limit', async () => {
    await start('');
    const app = await as('app');
    await admin.call('CONFIG', 'SET', 'user-limits', 'default 1 0 0');
    const late = await world.connect();
    await world.time.settle();
    assert.deepEqual([late.take(), late.isClosed], [FULL, true]);
    assert.match(await app.send('RESET', 'GET k'), /NOAUTH/);
  });

  it('closes the largest connection of a user that holds too much, and no other', async () => {
    await start('app 0 1mb 0');
    const clients = [await as('other'), await as('app'), await as('app')];
    for (const [i, size] of [2_000_000, 700_000, 400_000].entries()) {
      assert.ok(clients.every(({ isClosed }) => !isClosed));
      await clients[i]!.send('CLIENT NO-EVICT on', 'MULTI');
      for (let sent = 0; sent < size; sent += 10_000) await clients[i]!.raw(encode(['SET', 'k', 'v'.repeat(10_000)]));
    }
    assert.deepEqual(
      clients.map(({ isClosed }) => isClosed),
      [false, true, false],
    );
  });

  it('delays commands beyond the rate, in order, and saves up for one second only', async () => {
    await start('app 0 0 10');
    const client = await as('app');
    await world.time.pass(5_000);
    assert.equal(replyCount(await client.send(...repeated(100, 'INCR k'))), 10);
    await world.time.pass(350);
    assert.equal(client.take(), ':11\r\n:12\r\n:13\r\n');
    assert.equal(replyCount(await admin.send(...repeated(100, 'PING'))), 100);
    await admin.call('CONFIG', 'SET', 'user-limits', '');
    assert.equal(replyCount(client.take()), 87);
  });

  it('serves connections round-robin, and gives a new one no new tokens', async () => {
    await start('app 0 0 10');
    await (await as('app')).send(...repeated(9, 'PING'), 'QUIT');
    const clients = [await as('app'), await as('app')];
    for (const client of clients) assert.equal(await client.send(...repeated(100, 'PING')), '');
    await world.time.pass(2_050);
    assert.deepEqual(
      clients.map((client) => replyCount(client.take())),
      [10, 10],
    );
  });

  it('leaves users without a rate on the straight path', async () => {
    await start('app 5 1mb 0');
    await as('app');
    assert.deepEqual(
      [...world.server.context.clients.all()].map(({ gate }) => gate),
      [0, 0],
    );
  });

  it('refuses a malformed list, and keeps the present one', async () => {
    await start('app 1 1mb 2');
    for (const wrong of ['app 1', 'app -1 0 0', 'app 0 1 0', 'app 0 0 x', 'a\nb 0 0 0']) {
      assert.match(await admin.error('CONFIG', 'SET', 'user-limits', wrong), /CONFIG SET failed/);
    }
    assert.match(await admin.send('CONFIG GET user-limits'), /app 1 1048576 2/);
  });
});
