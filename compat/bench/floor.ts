/** Starts the floor server (floor-server.ts) on one node or three. */
import { connect } from 'node:net';
import { join } from 'node:path';

import type { Deployment } from '../harness/deployment.ts';
import { PROJECT_FOLDER } from '../harness/kahuna.ts';
import { freePorts } from '../harness/ports.ts';
import { removeFolder, ServerProcess, temporaryFolder } from '../harness/process.ts';
import { waitFor } from '../harness/wait.ts';

const HOST = '127.0.0.1';

/** Its only endpoint is the leader. */
export async function startFloor(nodes: 1 | 3): Promise<Deployment> {
  const folder = temporaryFolder('floor');
  const [port = 0, ...followerPorts] = await freePorts(nodes);
  const followers = await Promise.all(followerPorts.map((own) => startNode(folder, 'follower', [own])));
  const processes = [await startNode(folder, 'leader', [port, ...followerPorts]), ...followers];
  const name = `floor-${nodes}`;
  return {
    name,
    endpoints: [{ name, host: HOST, port }],
    processes,
    revive: () => Promise.resolve(''),
    async stop() {
      for (const one of processes) await one.kill();
      removeFolder(folder);
    },
  };
}

/** `ports`: its own, and then those of its followers. */
async function startNode(folder: string, role: string, ports: readonly number[]): Promise<ServerProcess> {
  const [port = 0] = ports;
  const name = `${role}-${port}`;
  const started = ServerProcess.start({
    name,
    command: process.execPath,
    args: ['compat/bench/floor-server.ts', role, join(folder, name), ...ports.map(String)],
    cwd: PROJECT_FOLDER,
    logFile: join(folder, `${name}.log`),
  });
  await waitFor({ what: `the floor server on port ${port}`, timeoutMs: 20_000, everyMs: 50 }, () => listens(port));
  return started;
}

function listens(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, HOST, () => {
      socket.destroy();
      resolve(true);
    }).on('error', () => resolve(false));
  });
}
