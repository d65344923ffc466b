/**
 * Client libraries, unmodified and with their default settings, against one node, three nodes, and three nodes whose
 * leader is killed while work goes on through the others; for the libraries that do more than lock, with eight
 * partitions. Cluster clients also count keys on three masters and read from replicas, one of which is killed.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

import { attach, type Deployment } from '../../harness/deployment.ts';
import { type KahunaCluster, type KahunaNode, startKahuna } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { table } from '../../harness/report.ts';
import { requireTool } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait.ts';
import { CLIENTS, type Client, commandOf, prepareClient } from './clients.ts';
import { type Cell, writeTable } from './table.ts';

const OPTIONS = {
  only: { default: '', doc: 'clients to run, separated by commas' },
  target: { default: '', doc: 'host:port,host:port of servers that run already; only the first two columns' },
  'no-install': { default: false, doc: 'do not run npm ci' },
  table: { default: false, doc: 'try all of them, also frameworks, and write docs/reference/compatibility.md' },
} as const;

/** The start of the cell of a program that has failed. */
const FAILED = 'FAILED: ';
const PROGRAM_TIMEOUT_MS = 90_000;
/** This text is part of every program's keys; with one partition, its leader is the leader of all of them. */
const AIM_KEY = 'failover';

/** One in each of three partitions: their slots are 3300, 7365 and 15495. */
const KEYS_OF_PARTITIONS = ['b', 'c', 'a'];

async function main(): Promise<void> {
  const options = readOptions('node compat/comparisons/clients/run.ts', OPTIONS, process.argv.slice(2));
  const chosen = CLIENTS.filter(({ folder, isForTable }) =>
    options.only === '' ? options.table || isForTable !== true : options.only.split(',').includes(folder),
  );
  for (const client of chosen) prepareClient(client, !options['no-install']);
  // The servers' syncs must not wait for the packages that were just installed to reach the disk.
  spawnSync('sync');
  const cells = new Map<string, Cell[]>(chosen.map((client) => [client.folder, []]));
  const failures: string[] = [];
  const record = (client: Client, column: string, cell: Cell): void => {
    cells.get(client.folder)?.push(cell);
    if (cell.startsWith(FAILED)) failures.push(`FAILED  ${client.folder}, ${column}: ${cell.slice(FAILED.length).replace(/\s+/g, ' ')}`);
    if (cell !== '') console.log(`${client.folder.padEnd(16)} ${column.padEnd(12)} ${cell}`);
  };
  if (options.target !== '') {
    await runBasic(attach('server', options.target), chosen, (client, cell) => record(client, 'server', cell));
  } else {
    await withKahuna(1, 1, (cluster) => runBasic(cluster, chosen, (client, cell) => record(client, '1 node', cell)));
    for (const partitions of [1, 8]) {
      const clients = chosen.filter((client) => (options.table ? 8 : (client.partitions ?? 1)) === partitions);
      if (clients.length === 0) continue;
      await withKahuna(3, partitions, async (cluster) => {
        await runBasic(cluster, clients, (client, cell) => record(client, '3 nodes', cell));
        for (const client of clients) {
          record(client, 'leader dies', client.failover ? await runFailover(client, cluster) : '');
        }
      });
    }
    await withKahuna(5, 3, async (cluster) => {
      for (const client of chosen) record(client, '3 masters', client.cluster ? await runMasters(client, cluster) : '');
    });
  }
  if (options.table) writeTable(cells);
  const headers = options.target === '' ? ['client', '1 node', '3 nodes', 'leader dies', '3 masters'] : ['client', 'server'];
  const rows = [...cells].map(([folder, results]) => [folder, ...results.map((cell) => cell.split(':', 1)[0] ?? '')]);
  console.log(`\n${table(headers, rows)}`);
  if (failures.length > 0) console.log(`\n${failures.join('\n')}`);
  process.exit(failures.length === 0 ? 0 : 1);
}

/** Five nodes with three partitions serve cluster clients: three nodes are masters, two are replicas. */
async function withKahuna(
  nodes: 1 | 3 | 5,
  partitions: number,
  work: (cluster: KahunaCluster) => Promise<void>,
): Promise<void> {
  const cluster = await startKahuna({ nodes, partitions, args: nodes === 5 ? ['--cluster-clients', 'all'] : [] });
  try {
    await work(cluster);
  } finally {
    await cluster.stop();
  }
}

async function runBasic(target: Deployment, clients: readonly Client[], record: (client: Client, cell: Cell) => void): Promise<void> {
  const ports = target.endpoints.map((endpoint) => endpoint.port);
  for (const client of clients) record(client, await new Program(client, 'basic', ports).result());
}

/** Only surviving nodes have clients, because only errors of their users count. */
async function runFailover(client: Client, cluster: KahunaCluster): Promise<Cell> {
  const leader = await cluster.untilLeader(AIM_KEY);
  const survivors = cluster.nodes.filter((node) => node !== leader).map((node) => node.endpoint.port);
  const program = new Program(client, 'failover', survivors);
  return killDuring(program, leader, cluster);
}

/** Kills a node while the program runs, and starts it again when the program has ended. */
async function killDuring(program: Program, node: KahunaNode, cluster: KahunaCluster): Promise<Cell> {
  await Promise.race([program.ready, program.result()]);
  await node.kill();
  program.tell('killed');
  const cell = await program.result();
  node.start();
  await cluster.untilAllReady();
  return cell;
}

async function runMasters(client: Client, cluster: KahunaCluster): Promise<Cell> {
  // Other leaders than the preferred ones would hand over while the program scans one master after the other.
  const masters = cluster.nodes.slice(0, KEYS_OF_PARTITIONS.length);
  await waitFor({ what: 'the preferred leaders', timeoutMs: 60_000 }, async () => {
    const leaders = await Promise.all(KEYS_OF_PARTITIONS.map((key) => cluster.leader(key)));
    return masters.every((node) => leaders.includes(node)) ? leaders : null;
  });
  const replica = cluster.nodes.find((node) => !masters.includes(node));
  if (replica === undefined) throw new Error('every node leads');
  const program = new Program(client, 'masters', cluster.endpoints.map((endpoint) => endpoint.port));
  return killDuring(program, replica, cluster);
}

class Program {
  readonly ready: Promise<void>;
  readonly #child: ChildProcess;
  readonly #result: Promise<Cell>;

  constructor(client: Client, mode: 'basic' | 'failover' | 'masters', ports: readonly number[]) {
    const [command, ...args] = commandOf(client);
    this.#child = spawn(command, [...args, mode, ports.join(',')], {
      cwd: join(import.meta.dirname, client.folder),
      stdio: ['pipe', 'pipe', 'pipe'],
      env: { ...process.env, REDIS_CLI: requireTool('redis-cli') },
    });
    let cell: Cell = '';
    let errors = '';
    let announceReady: () => void = () => undefined;
    this.ready = new Promise((resolve) => (announceReady = resolve));
    if (this.#child.stdout === null || this.#child.stderr === null) throw new Error('no pipes');
    createInterface({ input: this.#child.stdout }).on('line', (line) => {
      const said = parseLine(line);
      if (said.event === 'ready') announceReady();
      else cell = said.event === 'done' ? `ok: ${said.text}` : `${FAILED}${said.text}`;
    });
    this.#child.stderr.on('data', (chunk: Buffer) => (errors += chunk.toString('utf8')));
    const timer = setTimeout(() => {
      cell = `${FAILED}no end after ${PROGRAM_TIMEOUT_MS} ms`;
      this.#child.kill('SIGKILL');
    }, PROGRAM_TIMEOUT_MS);
    this.#result = new Promise((resolve, reject) => {
      this.#child.once('error', reject);
      this.#child.once('close', (code) => {
        clearTimeout(timer);
        if (cell === '' || (code !== 0 && cell.startsWith('ok'))) cell = `${FAILED}code ${code}: ${errors.slice(-600)}`;
        resolve(cell);
      });
    });
    this.#child.stdin?.on('error', () => undefined); // it may have ended before the signal; its result shows that
  }

  tell(line: string): void {
    this.#child.stdin?.write(`${line}\n`);
  }

  result(): Promise<Cell> {
    return this.#result;
  }
}

/** One line of a program's output; anything else is printed unchanged. */
function parseLine(line: string): { readonly event: string; readonly text: string } {
  try {
    const said: unknown = JSON.parse(line);
    if (typeof said === 'object' && said !== null && 'event' in said && typeof said.event === 'string') {
      const text = 'summary' in said ? said.summary : 'error' in said ? said.error : '';
      return { event: said.event, text: typeof text === 'string' ? text : JSON.stringify(text) };
    }
  } catch {
    // falls through: not a line of the program itself
  }
  return { event: 'other', text: line };
}

await main();
