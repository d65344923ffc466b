/** Real nodes that can be started with any build, on the same ports and directories. */
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { KahunaNode } from '../../harness/kahuna.ts';
import { freePorts } from '../../harness/ports.ts';
import { describeEnd, temporaryFolder } from '../../harness/process.ts';
import { waitFor } from '../../harness/wait.ts';

export const TIMEOUT_MS = 120_000;

interface Member {
  readonly name: string;
  readonly port: number;
  readonly clusterPort: number;
}

export class UpgradableNode extends KahunaNode {
  /** Length of the log before the present process. */
  #logStart = 0;

  constructor(folder: string, { name, port, clusterPort }: Member, args: readonly string[]) {
    const dataFolder = join(folder, name);
    mkdirSync(dataFolder);
    const own = ['--node-id', name, '--port', port, '--cluster-port', clusterPort, '--dir', dataFolder].map(String);
    const endpoint = { name, host: '127.0.0.1', port };
    super({ endpoint, dataFolder, logFile: `${dataFolder}.log`, command: ['', ...own, ...args], env: {} });
  }

  startWith(server: string, ...flags: readonly string[]): void {
    this.installed = [server, ...flags];
    this.#logStart = this.boots === 0 ? 0 : readFileSync(this.logFile, 'utf8').length;
    this.start();
  }

  async stop(): Promise<void> {
    const end = await this.terminate(TIMEOUT_MS);
    if (end.code !== 0) throw new Error(`${this.name} ended with ${describeEnd(end)}\n${this.process.logTail()}`);
  }

  /** The lines that the present process has logged and that match. */
  logged(pattern: RegExp): readonly string[] {
    const lines = readFileSync(this.logFile, 'utf8').slice(this.#logStart).split('\n');
    return lines.filter((line) => pattern.test(line));
  }

  async withClient<T>(work: (client: Redis) => Promise<T>): Promise<T> {
    const client = new Redis(this.endpoint.port, this.endpoint.host);
    try {
      return await work(client);
    } finally {
      client.disconnect();
    }
  }

  /** Resolves when it serves, and all its replicas vote: only then may the next node stop. */
  async untilVoting(): Promise<void> {
    await this.untilReady(TIMEOUT_MS);
    await this.withClient((client) =>
      waitFor({ what: `the replicas of ${this.name} vote`, timeoutMs: TIMEOUT_MS }, async () => {
        const info = await client.info('kahuna');
        return info.includes('role=') && !/role=learner|[:,]leader=0\b/.test(info);
      }),
    );
  }
}

/** Nodes that are not started yet. With `join`, all but the first join that one; otherwise they found a cluster together. */
export async function createNodes(
  count: number,
  args: readonly string[],
  how: 'found' | 'join' = 'found',
): Promise<readonly UpgradableNode[]> {
  const folder = temporaryFolder('upgrade');
  const ports = await freePorts(2 * count);
  const members = Array.from({ length: count }, (_, i) => ({
    name: `n${i + 1}`,
    port: ports[i] ?? 0,
    clusterPort: ports[count + i] ?? 0,
  }));
  const initialMembers = members.map(({ name, clusterPort }) => `${name}=127.0.0.1:${clusterPort}`).join(',');
  return members.map((member, i) => {
    const joining = i === 0 ? [] : ['--join', `127.0.0.1:${ports[count] ?? 0}`];
    return new UpgradableNode(folder, member, [
      ...args,
      ...(how === 'join' ? joining : ['--initial-cluster', initialMembers]),
    ]);
  });
}
