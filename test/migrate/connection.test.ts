import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { Connection } from '../../src/migrate/connection.ts';

/** Checks a connection whose server, once it is open, answers with this line, or closes it if there is none. */
async function checkAlive(line: string | null): Promise<void> {
  let reply: string | null = '+OK';
  const server = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.on('data', (chunk) => {
      if (reply === null) socket.destroy();
      else socket.write(`${reply}\r\n`.repeat(String(chunk).match(/^\*/gm)?.length ?? 0));
    });
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const connection = new Connection('Kahuna', { host: '127.0.0.1', port: (server.address() as AddressInfo).port });
  try {
    await connection.open();
    reply = line;
    await connection.mustBeAlive();
  } finally {
    connection.close();
    server.close();
  }
}

describe('the check whether a connection of an import is alive', () => {
  it('passes while the server runs a slow script', () => checkAlive('-BUSY Redis is busy running a script.'));

  it('fails for other errors, whatever their text, and for a lost connection', async () => {
    await assert.rejects(checkAlive('-ERR the proxy says: BUSY for good'), /PING failed at Kahuna/);
    await assert.rejects(checkAlive(null), /PING failed at Kahuna/);
  });
});
