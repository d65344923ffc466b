/**
 * Ports for the nodes of a cluster, which must know each other's ports in advance, and get them back after a restart.
 *
 * The ports lie below the range from which the kernel chooses, so no outgoing connection takes one while its node is
 * down. Test runners start clusters in several processes at once, so each node's two ports follow a third one, on which
 * the host listens for as long as the cluster exists.
 */
import { randomInt } from 'node:crypto';
import type { Server } from 'node:net';
import { KahunaError } from '../base/errors.ts';
import { occupy, release } from '../node/local-cluster.ts';

const FIRST_PORT = 10_000;
const PORTS_PER_BLOCK = 3;
const BLOCK_COUNT = 2_000;
const ATTEMPTS_MAX = 100;

export interface ReservedPorts {
  readonly port: number;
  readonly clusterPort: number;
  release(): Promise<void>;
}

/** Rejects with KahunaError 'PORT_TAKEN' if it finds no free ports. */
export async function reservePorts(): Promise<ReservedPorts> {
  for (let attempt = 1; ; attempt++) {
    const first = FIRST_PORT + PORTS_PER_BLOCK * randomInt(BLOCK_COUNT);
    try {
      const marker = await reserveBlock(first);
      return { port: first + 1, clusterPort: first + 2, release: () => release(marker) };
    } catch (error) {
      if (!(error instanceof KahunaError) || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

async function reserveBlock(first: number): Promise<Server> {
  const marker = await occupy(first);
  try {
    for (let port = first + 1; port < first + PORTS_PER_BLOCK; port++) await release(await occupy(port));
    return marker.unref();
  } catch (error) {
    await release(marker);
    throw error;
  }
}
