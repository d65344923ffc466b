/** `maxmemory` against the limits of real processes. */
import assert from 'node:assert/strict';
import { pause } from '../../compat/harness/wait.ts';
import type { CommandClient } from '../../src/node/command-client.ts';
import { ErrorReply, OK } from '../../src/resp/reply.ts';
import { Processes } from './processes.ts';

const MB = 2 ** 20;
const VALUE_BYTES = 16_000;
const valueOf = (i: number): string => String(i).padEnd(VALUE_BYTES, '.');

const machine = (megabytes: number): string => `
  require('node:os').totalmem = () => 64 * 2 ** 30;
  process.constrainedMemory = () => ${megabytes} * 2 ** 20;`;

async function fill(clients: readonly CommandClient[], count: number): Promise<void> {
  let next = 0;
  const write = async (client: CommandClient): Promise<void> => {
    for (let i = next++; i < count; i = next++) {
      for (;;) {
        const reply = await client.call(['SET', `k${i}`, valueOf(i)]);
        if (!(reply instanceof ErrorReply)) break;
        assert.match(reply.text, /^TRYAGAIN/);
        await pause(20);
      }
    }
  };
  await Promise.all(clients.map(write));
}

describe('the memory of a server', () => {
  const processes = new Processes();

  it('its heap may grow to the memory of the machine, also after a start with the default maxmemory', async () => {
    const tell = `
      const { isMainThread } = require('node:worker_threads');
      const limit = require('node:v8').getHeapStatistics().heap_size_limit;
      if (!isMainThread) require('node:fs').writeSync(1, 'heap ' + limit + '\\n');`;
    const server = processes.server([], { preload: machine(0) + tell });
    const client = await server.client();
    assert.ok(Number(/^heap (\d+)/.exec(server.log)?.[1]) >= 64 * 1024 * MB);
    assert.deepEqual(await client.call(['CONFIG', 'SET', 'maxmemory', '32gb']), OK);
    assert.match(String(await client.call(['INFO', 'server'])), new RegExp(`process_id:${server.child.pid ?? 0}\r`));
    assert.doesNotMatch(server.log, /does not fit/);
    client.close();
  });

  it('values leave a heap that the user has limited, and are still there', async () => {
    const count = 20_000;
    const server = processes.server(['--maxmemory', '700mb', '--partitions', '4'], {
      nodeArgs: ['--max-old-space-size=160'],
    });
    await server.logged(/maxmemory of 700 MB does not fit into the JavaScript heap, which is limited to 160 MB/);
    const clients = await Promise.all(Array.from({ length: 64 }, () => server.client()));
    await fill(clients, count);
    for (let i = 0; i < count; i += 97) assert.equal(String(await clients[0]?.call(['GET', `k${i}`])), valueOf(i));
    for (const client of clients) client.close();
  });

  it('values leave memory when something else fills the heap', async () => {
    const ballast = `
      if (!require('node:worker_threads').isMainThread) {
        globalThis.ballast = Array.from({ length: 20_000 }, () => Buffer.alloc(8_000).latin1Slice());
      }`;
    const server = processes.server(['--maxmemory', '140mb'], {
      nodeArgs: ['--max-old-space-size=288'],
      preload: ballast,
    });
    const clients = await Promise.all(Array.from({ length: 16 }, () => server.client()));
    await fill(clients, 10_000);
    assert.match(server.log, /memory is nearly full/);
    for (const client of clients) client.close();
  });

  it('more than the container has is a warning at the start, and after CONFIG SET', async () => {
    const server = processes.server(['--maxmemory', '8gb'], { preload: machine(1024) });
    await server.logged(/"warn".*maxmemory of 8192 MB does not fit into the 1024 MB of this machine or container/);
    const client = await server.client();
    assert.deepEqual(await client.call(['CONFIG', 'SET', 'maxmemory', '2gb']), OK);
    await server.logged(/"warn".*maxmemory of 2048 MB does not fit into the 1024 MB of this machine or container/);
    client.close();
  });

  it('the default starts in a container that is smaller than it', async () => {
    await processes.server([], { preload: machine(200) }).logged(/does not fit into the 200 MB[^]*"ready"/);
  });
});
