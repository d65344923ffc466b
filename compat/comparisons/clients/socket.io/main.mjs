/** Socket.IO: a chat on several servers, each of which speaks to another node, with both of its adapters for Redis. */
import { once } from 'node:events';
import { createServer } from 'node:http';

import { createAdapter, createShardedAdapter } from '@socket.io/redis-adapter';
import { Redis } from 'ioredis';
import { Server } from 'socket.io';
import { io } from 'socket.io-client';

import { assert, noErrors, pause, run, throughLeaderDeath } from '../programs/setup.mjs';

const WAIT_MS = 20_000;

async function until(what, check) {
  const deadline = performance.now() + WAIT_MS;
  while (!(await check())) {
    assert.ok(performance.now() < deadline, `no ${what} in ${WAIT_MS} ms`);
    await pause(20);
  }
}

/** Two servers, each with a socket that hears `heard`. */
async function openServers(ports, adapterOf, heard) {
  const clients = [];
  const open = async (port) => {
    const client = noErrors(new Redis({ host: '127.0.0.1', port }), `node ${port}`);
    clients.push(client);
    // ioredis fails its own check for readiness if a subscription is made between its connect and that check.
    await once(client, 'ready');
    return client;
  };
  const servers = [];
  for (const [index, port] of [0, 1].map((at) => [at, ports[at % ports.length]])) {
    const http = createServer();
    const server = new Server(http, { adapter: adapterOf(await open(port), await open(port)) });
    server.on('connection', (socket) => {
      socket.on('say', (room, text) => server.to(room).emit('said', text));
      socket.join(['all', `room${index}`]);
    });
    await new Promise((resolve) => http.listen(0, '127.0.0.1', resolve));
    const socket = io(`http://127.0.0.1:${http.address().port}`, { transports: ['websocket'] });
    socket.on('said', (text) => heard.push(`${index} ${text}`));
    servers.push({ server, socket });
  }
  const [first, second] = servers;
  // It asks all servers, and knows their number from PUBSUB.
  await until('sockets of both servers', async () => (await first.server.in('all').fetchSockets()).length === 2);
  const close = async () => {
    for (const { server, socket } of servers) {
      socket.disconnect();
      await server.close();
    }
    for (const client of clients) client.disconnect();
  };
  return { first, second, close };
}

async function chat(ports, adapterOf) {
  const heard = [];
  const { first, second, close } = await openServers(ports, adapterOf, heard);

  for (let count = 0; count < 20; count += 1) first.socket.emit('say', 'all', `hello ${count}`);
  await until('messages', () => heard.length === 40);
  for (const index of [0, 1]) {
    const own = heard.filter((line) => line.startsWith(`${index} `));
    assert.deepEqual(own, Array.from({ length: 20 }, (_, count) => `${index} hello ${count}`));
  }
  heard.length = 0;
  first.socket.emit('say', 'room1', 'only you');
  await until('message of a room', () => heard.length > 0);
  const answers = await new Promise((resolve, reject) => {
    second.server.serverSideEmit('count', (error, all) => (error ? reject(error) : resolve(all)));
    first.server.on('count', (answer) => answer(7));
  });
  assert.deepEqual([heard, answers], [['1 only you'], [7]]);

  await close();
}

await run({
  async basic(ports) {
    await chat(ports, (publisher, subscriber) => createAdapter(publisher, subscriber));
    await chat(ports, (pubClient, subClient) => createShardedAdapter(pubClient, subClient));
    return `a chat on two servers over ${ports.length} nodes, with both adapters`;
  },
  async failover(ports) {
    const heard = [];
    const adapterOf = (publisher, subscriber) => createAdapter(publisher, subscriber);
    const { first, close } = await openServers(ports, adapterOf, heard);
    let count = 0;
    const summary = await throughLeaderDeath([first], async ({ socket }) => {
      count += 1;
      socket.emit('say', 'all', `hello ${count}`);
      await until('message', () => heard.length === 2);
      assert.deepEqual(heard.splice(0).sort(), [`0 hello ${count}`, `1 hello ${count}`]);
    });
    await close();
    return summary;
  },
});
