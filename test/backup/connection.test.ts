/** The connection of a backup, to a server on the loopback interface, with timers that the test moves. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { mock } from 'node:test';
import { withSource } from '../../src/backup/connection.ts';
import { presentTimestamp } from '../../src/backup/source.ts';
import { silentLogger } from '../../src/base/log.ts';
import { createNodePlatform } from '../../src/node/platform/platform-node.ts';

describe('the connection of a backup', () => {
  const sockets: Socket[] = [];
  // On the first connection, the server acts like a machine that has lost its power.
  const server = createServer((socket) => {
    const isAnswered = sockets.push(socket) > 1;
    socket.on('error', () => undefined).on('data', () => isAnswered && socket.write(':7\r\n'));
  });
  before(() => once(server.listen(0, '127.0.0.1'), 'listening'));
  after(() => {
    mock.reset();
    server.close();
    for (const socket of sockets) socket.destroy();
  });

  it('is replaced within a minute if its server falls silent without closing it', async () => {
    const { port } = server.address() as AddressInfo;
    await withSource(
      { host: '127.0.0.1', port, disableClientInfo: true },
      createNodePlatform(silentLogger),
      async (source) => {
        mock.timers.enable({ apis: ['setTimeout'] });
        let answer: unknown;
        void presentTimestamp(source).then((timestamp) => (answer = timestamp));
        for (let ms = 0; ms < 60_000 && answer === undefined; ms += 10) {
          await new Promise(setImmediate);
          mock.timers.tick(10);
        }
        assert.equal(answer, 7);
      },
    );
  });
});
