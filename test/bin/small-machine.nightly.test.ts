/** Three real nodes that are told that they have 512 MiB, under clients that would fill any amount of memory. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { freePorts } from '../../compat/harness/ports.ts';
import { pause, waitFor } from '../../compat/harness/wait.ts';
import { ErrorReply, OK } from '../../src/resp/reply.ts';
import { GRACE_MS, Processes, type Program } from './processes.ts';

const MB = 2 ** 20;
const MEMORY_MB = 512;
const NODES = [0, 1, 2];

function request(...words: readonly (string | Buffer)[]): Buffer {
  const parts = words.flatMap((word) => [`$${word.length}\r\n`, word, '\r\n']);
  return Buffer.concat([`*${words.length}\r\n`, ...parts].map((part) => Buffer.from(part)));
}

const anonymousMb = (node: Program): number => statusMb(node, 'RssAnon');

function statusMb(node: Program, field: string): number {
  assert.equal(node.child.exitCode ?? node.child.signalCode, null, 'a node has died');
  return (
    Number(new RegExp(`${field}:\\s*(\\d+)`).exec(readFileSync(`/proc/${node.child.pid}/status`, 'utf8'))?.[1]) / 1024
  );
}

interface Load {
  readonly connections: number;
  /** Unanswered requests of each connection. */
  readonly depth: number;
  readonly next: () => Buffer;
  readonly isDeaf?: boolean;
}

/** Pipelines, spread over all nodes. */
class Flood {
  readonly errors = new Set<string>();
  storedCount = 0;
  closedCount = 0;
  readonly #sockets: Socket[] = [];

  constructor(ports: readonly number[], load: Load) {
    for (let i = 0; i < load.connections; i++) this.#open(ports[i % ports.length], load);
  }

  #open(port: number, { depth, next, isDeaf = false }: Load): void {
    const socket = connect(port, '127.0.0.1').on('error', () => this.closedCount++);
    this.#sockets.push(socket);
    for (let i = 0; i < depth; i++) socket.write(next());
    if (isDeaf) return;
    createInterface(socket)
      .on('error', () => socket.destroy())
      .on('line', (reply) => {
        if (reply === '+OK') this.storedCount++;
        else this.errors.add(reply);
        socket.write(next());
      });
  }

  end(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}

function sets(valueBytes: number, keyCount: number): () => Buffer {
  const value = randomBytes(valueBytes);
  const requests = Array.from({ length: keyCount }, (_, i) => request('SET', `${valueBytes}:${i}`, value));
  let count = 0;
  return () => requests[count++ % keyCount];
}

(process.platform === 'linux' ? describe : describe.skip)('three nodes with 512 MiB', () => {
  const processes = new Processes();

  it('stay within their memory under each kind of client, and keep the lease of another one', async () => {
    const all = await freePorts(6);
    const [ports, clusterPorts] = [all.slice(0, 3), all.slice(3)];
    const members = NODES.map((i) => `n${i}=127.0.0.1:${clusterPorts[i]}`).join();
    const directories = NODES.map(() => processes.path('data'));
    const startNode = (i: number): Program => {
      const args = `--bind 127.0.0.1 --node-id n${i} --port ${ports[i]} --initial-cluster ${members}`.split(' ');
      const preload = `process.constrainedMemory = () => ${MEMORY_MB * MB};`;
      return processes.start('kahuna-server', [...args, '--dir', directories[i]], {
        preload,
      });
    };
    const nodes = NODES.map(startNode);
    const clients = await Promise.all(nodes.map((node) => node.client()));
    const [writer, holder] = clients;
    await waitFor({ what: 'a leader', timeoutMs: GRACE_MS }, async () => {
      assert.deepEqual(await writer.call(['SET', 'big', 'x'.repeat(MB)]), OK);
      return true;
    });
    assert.deepEqual(await writer.call(['SET', 'huge', 'x'.repeat(15 * MB)]), OK);

    const endure = async (name: string, seconds: number, load: Load): Promise<Flood> => {
      const waitsMs: number[] = [];
      const mustHold = async (step: string): Promise<void> => {
        const sentMs = performance.now();
        const reply = await holder.call(['KAHUNA.LOCK', step, name, 'me', 'PX', '3000']);
        waitsMs.push(Math.round(performance.now() - sentMs));
        const failure = `${name}: ${step} got ${JSON.stringify(reply)}, after waits of ${waitsMs.join(', ')} ms`;
        assert.ok(reply !== null && !(reply instanceof ErrorReply), failure);
      };
      await mustHold('ACQUIRE');
      const flood = new Flood(ports, load);
      let peaksMb = nodes.map(anonymousMb);
      const sampler = setInterval(() => {
        peaksMb = nodes.map((node, i) => Math.max(peaksMb[i], anonymousMb(node)));
      }, 20);
      try {
        for (const endMs = performance.now() + seconds * 1_000; performance.now() < endMs; await pause(250)) {
          await mustHold('EXTEND');
        }
      } finally {
        clearInterval(sampler);
        flood.end();
        console.log(
          `${name}: ${peaksMb.map(Math.round).join(', ')} MiB, ${flood.storedCount} stored, ${flood.closedCount} closed`,
        );
      }
      assert.ok(Math.max(...peaksMb) < MEMORY_MB, name);
      return flood;
    };
    const assertOnlySlowed = ({ errors, closedCount, storedCount }: Flood): void => {
      assert.deepEqual([[...errors], closedCount, storedCount > 0], [[], 0, true]);
    };

    assertOnlySlowed(
      await endure('values of 100 kB', 15, { connections: 16, depth: 1_000, next: sets(100_000, 1_000) }),
    );
    assertOnlySlowed(await endure('many connections', 13, { connections: 300, depth: 8, next: sets(8_000, 10_000) }));
    assertOnlySlowed(await endure('values of 4 MB', 13, { connections: 12, depth: 1, next: sets(4 * MB, 8) }));
    await endure('values of 12 MB', 13, { connections: 9, depth: 4, next: sets(12 * MB, 8) });
    for (const [key, connections] of [
      ['big', 90],
      ['huge', 9],
    ] as const) {
      const get = request('GET', key);
      await endure(`${key} unread replies`, 7, { connections, depth: 100, next: () => get, isDeaf: true });
    }
    const start = [Buffer.from(`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$${500 * MB}\r\n`)];
    const piece = Buffer.alloc(MB);
    const tooLarge = await endure('a value of 500 MB', 2, {
      connections: 1,
      depth: 501,
      next: () => start.pop() ?? piece,
    });
    assert.match([...tooLarge.errors].join(), /request exceeds the \d+ bytes that this node has memory for/);
    for (const client of clients) assert.deepEqual(await client.call(['SET', 'after', '1']), OK);

    // A restart reads the whole log into memory.
    await endure('a full log', 7, { connections: 16, depth: 10, next: sets(100_000, 100) });
    for (const client of clients) client.close();
    nodes[2].child.kill('SIGKILL');
    await nodes[2].ended();
    const restarted = startNode(2);
    (await restarted.client()).close();
    const peakMb = statusMb(restarted, 'VmHWM');
    console.log(`a restart: ${Math.round(peakMb)} MiB`);
    assert.ok(peakMb < MEMORY_MB);
  }).timeout(240_000);
});
