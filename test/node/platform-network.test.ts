/**
 * The contract of Network on real sockets, and cases that only they have: connections without any answer.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import assert from 'node:assert/strict';
import { nodeNetwork } from '../../src/node/platform/platform-network.ts';
import { networkContract } from '../contracts/network.ts';

const BOUND_MS = 60_000;

/** Rounds of the event loop until the condition holds. */
async function until(condition: () => boolean): Promise<void> {
  for (const startedMs = performance.now(); !condition();) {
    if (performance.now() - startedMs > BOUND_MS) throw new Error(`the condition did not hold within ${BOUND_MS} ms`);
    await new Promise((resolve) => setImmediate(resolve));
  }
}

async function rounds(): Promise<void> {
  for (let i = 0; i < 20; i++) await new Promise((resolve) => setImmediate(resolve));
}

/** tcpmux: no program listens on it. */
const FREE_PORT = 1;

networkContract('the real one', () => ({
  server: nodeNetwork,
  client: nodeNetwork,
  host: '127.0.0.1',
  freePort: FREE_PORT,
  until,
  settled: (promise) => promise,
  quiet: rounds,
}));

describe('platform-network', () => {
  it('copies borrowed bytes that have to wait', async () => {
    let received = '';
    const listener = await nodeNetwork.listen({ host: '127.0.0.1', port: 0 }, (accepted) =>
      accepted.attach({ onData: (chunk) => (received += chunk), onDrain: () => undefined, onClose: () => undefined }),
    );
    const connection = await nodeNetwork.connect({ host: '127.0.0.1', port: listener.port, timeoutMs: BOUND_MS });
    const chunk = Buffer.from('aa');
    connection.writeBorrowed(chunk);
    connection.cork();
    connection.writeBorrowed(chunk.fill('b'));
    chunk.fill('c');
    connection.uncork();
    await until(() => received.length === 4);
    connection.destroy();
    await listener.close();
    assert.equal(received, 'aabb');
  });

  it('gives up a connection that is not accepted in time', async () => {
    // This thread listens and never accepts: once its backlog is full, the kernel leaves further connections unanswered.
    const deaf = new Worker(
      `const server = require('node:net').createServer().listen({ host: '127.0.0.1', port: 0, backlog: 1 }, () => {
        require('node:worker_threads').parentPort.postMessage(server.address().port);
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
      });`,
      { eval: true, execArgv: [] },
    );
    const [port] = await once(deaf, 'message');
    const queued = [];
    try {
      await assert.rejects(async () => {
        while (queued.length < 20) queued.push(await nodeNetwork.connect({ host: '127.0.0.1', port, timeoutMs: 50 }));
      }, /no connection to 127\.0\.0\.1:\d+ within 50 ms/);
    } finally {
      for (const connection of queued) connection.destroy();
      await deaf.terminate();
    }
  });

  it('shows an IPv6 address in brackets @nightly', async function () {
    const seen: string[] = [];
    const listener = await nodeNetwork
      .listen({ host: '::1', port: 0 }, (connection) => {
        seen.push(connection.localAddress, connection.remoteAddress);
        connection.destroy();
      })
      .catch(() => null);
    // A machine without IPv6.
    if (listener === null) return this.skip();
    const connection = await nodeNetwork.connect({ host: '::1', port: listener.port, timeoutMs: BOUND_MS });
    await until(() => seen.length > 0);
    assert.deepEqual(seen, [`[::1]:${listener.port}`, connection.localAddress]);
    assert.match(connection.localAddress, /^\[::1\]:\d+$/);
    connection.destroy();
    await listener.close();
  });

  it('asks for each connection how long it may be silent', async () => {
    let asked = 0;
    const keepAliveMs = (): number => asked++;
    const listener = await nodeNetwork.listen({ host: '127.0.0.1', port: 0, keepAliveMs }, (accepted) => {
      accepted.destroy();
    });
    for (const count of [1, 2]) {
      const connection = await nodeNetwork.connect({ host: '127.0.0.1', port: listener.port, timeoutMs: BOUND_MS });
      await until(() => asked === count);
      connection.destroy();
    }
    await listener.close();
  });

  it('refuses a host that is no name', async () => {
    await assert.rejects(nodeNetwork.listen({ host: 'no such host.invalid', port: 0 }, () => undefined));
  });
});
