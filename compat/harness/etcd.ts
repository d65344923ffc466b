/** Three etcd nodes, the yardstick for a replicated log with fsync on every member. */
import { Agent, type IncomingMessage, request } from 'node:http';
import { join } from 'node:path';

import { ServerProcess, removeFolder, temporaryFolder } from './process.ts';
import { freePorts } from './ports.ts';
import { waitFor } from './wait.ts';
import { FaultNetwork, pairsOf } from './fault-network.ts';
import { seededRandom } from './random.ts';

export interface EtcdCluster {
  readonly clientUrls: readonly string[];
  stop(): Promise<void>;
}

/** A client of etcd's HTTP gateway that keeps its connections. */
export class EtcdGateway extends Agent {
  constructor() {
    super({ keepAlive: true });
  }

  post(url: string, path: string, body: object): Promise<IncomingMessage> {
    return new Promise((resolve, reject) =>
      request(`${url}/v3/${path}`, { method: 'POST', agent: this }, resolve)
        .on('error', reject)
        .end(JSON.stringify(body)),
    );
  }
}

export async function startEtcd(binary: string, nodeCount = 3, roundTripMs = 0): Promise<EtcdCluster> {
  const folder = temporaryFolder('etcd');
  const ports = await freePorts(nodeCount * 2);
  const peers = Array.from({ length: nodeCount }, (_, index) => ({
    name: `e${index + 1}`,
    port: ports[index * 2 + 1],
  }));
  const proxyPorts = roundTripMs === 0 ? null : await freePorts(pairsOf(peers).length);
  const network = proxyPorts && (await FaultNetwork.open(peers, proxyPorts, seededRandom(1)));
  if (network !== null) network.oneWayMs = roundTripMs / 2;
  const members = Array.from({ length: nodeCount }, (_, index) => ({
    name: `e${index + 1}`,
    clientUrl: `http://127.0.0.1:${ports[index * 2] ?? 0}`,
    listenUrl: `http://127.0.0.1:${peers[index].port}`,
    // All members must know it by the same address, so they share one proxy.
    peerUrl: `http://127.0.0.1:${network?.port(peers.at(index - 1).name, peers[index].name) ?? peers[index].port}`,
  }));
  const initialCluster = members.map((member) => `${member.name}=${member.peerUrl}`).join(',');
  const servers = members.map((member) =>
    ServerProcess.start({
      name: member.name,
      command: binary,
      args: [
        ...['--name', member.name, '--data-dir', join(folder, member.name), '--initial-cluster', initialCluster],
        ...['--initial-cluster-state', 'new', '--listen-client-urls', member.clientUrl],
        ...['--advertise-client-urls', member.clientUrl, '--listen-peer-urls', member.listenUrl],
        ...['--initial-advertise-peer-urls', member.peerUrl],
      ],
      logFile: join(folder, `${member.name}.log`),
    }),
  );
  for (const [index, member] of members.entries()) {
    await waitFor({ what: `etcd ${member.name} healthy`, timeoutMs: 20_000, everyMs: 50 }, async () => {
      if (servers[index]?.isRunning !== true) throw new Error(servers[index]?.logTail());
      const response = await fetch(`${member.clientUrl}/health`);
      return response.ok && (await response.text()).includes('true');
    });
  }
  return {
    clientUrls: members.map((member) => member.clientUrl),
    async stop() {
      await Promise.all(servers.map((server) => server.kill()));
      await network?.close();
      removeFolder(folder);
    },
  };
}
