/** The filters of CLIENT LIST and CLIENT KILL. The errors are those of Redis 8.8, or else of Valkey 9.1. */
import assert from 'node:assert/strict';
import { type Client, createWorld, plain } from './harness.ts';

/** Client 1 asks. Client 2 is old and idle, client 3 is old and busy, and client 4 is new. */
async function fourClients(): Promise<readonly [Client, Client, Client, Client]> {
  const world = await createWorld();
  const clients = [await world.connect(), await world.connect(), await world.connect()] as const;
  await clients[0].send('ACL SETUSER app on nopass +@all ~*');
  await clients[1].send(
    'CLIENT SETNAME worker',
    'CLIENT SETINFO LIB-NAME ioredis',
    'CLIENT SETINFO LIB-VER 5',
    'SELECT 2',
  );
  await world.time.pass(5_000);
  await clients[2].send('AUTH app x', 'CLIENT CAPA other redirect', 'CLIENT NO-TOUCH ON', 'MULTI');
  const fourth = await world.connect();
  await fourth.send('SUBSCRIBE news');
  return [...clients, fourth];
}

describe('the filters of clients', () => {
  it('choose the clients that pass all of them', async () => {
    const [asker, worker] = await fourClients();
    const chosen = {
      'ID 3 2 99': '32',
      'ID 1 2 3 NOT-ID 2 4': '13',
      'ID 1 ID 2': '2',
      'TYPE primary': '',
      'NOT-TYPE normal': '4',
      'USER app': '3',
      'NOT-USER app SKIPME yes': '24',
      [`ADDR ${worker.address}`]: '2',
      'NOT-LADDR 127.0.0.1:6379': '',
      'IP 127.0.0.1': '1234',
      'IP 127.0.0': '',
      'NAME worker': '2',
      'NAME ': '',
      'not-name worker': '134',
      'LIB-NAME ioredis LIB-VER 5': '2',
      'LIB-NAME ioredis NOT-LIB-VER 5': '',
      'DB 2': '2',
      'DB 2 DB 0': '134',
      'FLAGS Tx': '3',
      'FLAGS Px': '',
      'NOT-FLAGS N': '34',
      'CAPA r': '3',
      'MAXAGE 5': '123',
      'MAXAGE 6': '',
      'IDLE 5': '2',
    };
    for (const [filters, ids] of Object.entries(chosen)) {
      const lines = String(plain(await asker.call('CLIENT', 'LIST', ...filters.split(' '))));
      assert.equal(Array.from(lines.matchAll(/^id=(\d+)/gm), ([, id]) => id).join(''), ids, filters);
    }
  });

  it('close those clients with KILL, but not the one that asks', async () => {
    const clients = await fourClients();
    assert.equal(await clients[0].call('CLIENT', 'KILL', 'MAXAGE', '5', 'NOT-NAME', 'worker'), 1);
    assert.deepEqual(
      clients.map(({ isClosed }) => isClosed),
      [false, false, true, false],
    );
    assert.equal(await clients[0].call('CLIENT', 'KILL', 'ID', '1', '2', '4', 'SKIPME', 'no'), 3);
    assert.ok(clients.every(({ isClosed }) => isClosed));
  });

  it('close nobody if one is invalid', async () => {
    const clients = await fourClients();
    const errors = {
      'MAXAGE 0': 'maxage should be greater than 0',
      'IDLE x': 'idle is not an integer or out of range',
      'NOT-ID 0': 'client-id should be greater than 0',
      'ID 2 x': 'syntax error',
      'NOT-DB 16': 'NOT-DB number should be between 0 and 15',
      'FLAGS Z': 'Unknown flags found in the provided filter: Z',
      'NOT-CAPA x': 'Unknown capa found in the NOT-CAPA filter: x',
      'NOT-USER x': "No such user 'x'",
      'NOT-MAXAGE 1': 'syntax error',
      NAME: 'syntax error',
    };
    for (const [filter, error] of Object.entries(errors)) {
      assert.equal(await clients[0].error('CLIENT', 'KILL', 'DB', '0', ...filter.split(' ')), `ERR ${error}`);
    }
    assert.ok(clients.every(({ isClosed }) => !isClosed));
  });
});
