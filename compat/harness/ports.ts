/**
 * Loopback ports for servers that are killed and started again on the same port. They lie below the range from which
 * the kernel chooses ports for outgoing connections, so that no client of the test can occupy a port while its server
 * is down.
 *
 * Test processes run in parallel, and a port looks free until its server listens. So a process takes ports only from
 * blocks that it has reserved. It reserves a block by listening on the block's first port until it exits.
 */
import { createServer, type Server } from 'node:net';

const FIRST = 17_000;
const LAST = 31_999;
const BLOCK_PORTS = 100;
const BLOCK_COUNT = (LAST - FIRST + 1) / BLOCK_PORTS;

const reservations = new Map<number, Promise<Server | null>>();
let next = FIRST + (process.pid % BLOCK_COUNT) * BLOCK_PORTS;

/** Ports that are free at present, and that no other test process gets. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  for (let attempts = 0; ports.length < count; attempts += 1) {
    if (attempts > LAST - FIRST)
      throw new Error(`found only ${ports.length} of ${count} free ports in ${FIRST}-${LAST}`);
    next = next >= LAST ? FIRST : next + 1;
    const port = next;
    const block = port - (port % BLOCK_PORTS);
    if (port !== block && (await reserve(block)) && (await isFree(port))) ports.push(port);
  }
  return ports;
}

async function reserve(block: number): Promise<boolean> {
  const reservation = reservations.get(block) ?? listen(block).then((server) => server?.unref() ?? null);
  reservations.set(block, reservation);
  return (await reservation) !== null;
}

async function isFree(port: number): Promise<boolean> {
  const server = await listen(port);
  if (server !== null) await new Promise((resolve) => server.close(resolve));
  return server !== null;
}

/** Null if the port is in use. */
function listen(port: number): Promise<Server | null> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', () => resolve(null));
    server.listen({ host: '127.0.0.1', port, exclusive: true }, () => resolve(server));
  });
}
