/** Starts the servers that a run compares, and finds the node to which a load goes. */
import type { Deployment, Endpoint } from '../harness/deployment.ts';
import { KahunaCluster, startKahuna } from '../harness/kahuna.ts';
import type { ServerProcess } from '../harness/process.ts';
import { COLLECTION_SIZE, fillCollections } from './collections.ts';
import { startFloor } from './floor.ts';
import type { Contestant } from './goals.ts';
import { fillKeys } from './load.ts';
import { startDurableRedis } from './trial.ts';

const startThreeNodes = (): Promise<Deployment> => startKahuna({ nodes: 3 });

/** Contestants with the same function share their servers. */
const STARTS: Readonly<Record<Contestant, () => Promise<Deployment>>> = {
  redis: startDurableRedis,
  'floor-1': () => startFloor(1),
  'floor-3': () => startFloor(3),
  'kahuna-1': () => startKahuna({ nodes: 1 }),
  'kahuna-1 8 partitions': () => startKahuna({ nodes: 1, partitions: 8 }),
  'kahuna-3 leader': startThreeNodes,
  'kahuna-3 follower': startThreeNodes,
};

export class Contestants {
  readonly #started = new Map<() => Promise<Deployment>, Deployment>();

  static async start(wanted: readonly Contestant[]): Promise<Contestants> {
    const contestants = new Contestants();
    for (const start of new Set(wanted.map((contestant) => STARTS[contestant])))
      contestants.#started.set(start, await start());
    return contestants;
  }

  /** Ask before each measurement, because leadership may have moved. */
  async endpointOf(contestant: Contestant): Promise<Endpoint> {
    const servers = this.#serversOf(contestant);
    let [endpoint] = servers.endpoints;
    if (servers instanceof KahunaCluster && servers.nodes.length > 1) {
      const leader = await servers.untilLeader('key:000000000000');
      endpoint = servers.nodes.find((node) => (node === leader) === (contestant === 'kahuna-3 leader'))?.endpoint;
    }
    if (endpoint === undefined) throw new Error(`${contestant} has no node`);
    return endpoint;
  }

  processesOf(contestant: Contestant): readonly ServerProcess[] {
    return this.#serversOf(contestant).processes;
  }

  /** Writes the keys that the loads read. */
  async fill({ hasCollections }: { readonly hasCollections: boolean }): Promise<void> {
    for (const { name, endpoints } of this.#started.values()) {
      if (endpoints[0] === undefined) continue;
      await fillKeys(endpoints[0]);
      if (hasCollections && !name.startsWith('floor')) await fillCollections(endpoints[0], COLLECTION_SIZE);
    }
  }

  async stop(): Promise<void> {
    for (const servers of this.#started.values()) await servers.stop();
  }

  #serversOf(contestant: Contestant): Deployment {
    const servers = this.#started.get(STARTS[contestant]);
    if (servers === undefined) throw new Error(`${contestant} was not started`);
    return servers;
  }
}
