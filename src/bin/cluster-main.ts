/**
 * Runs several nodes on this machine with one command, until Ctrl-C. This file handles arguments, output and exit
 * codes.
 */
import { fileURLToPath } from 'node:url';
import pc from 'picocolors';
import { KahunaError } from '../base/errors.ts';
import { LocalCluster } from '../node/local-cluster.ts';
import { readVersion } from '../node/version.ts';
import { type ClusterArguments, readClusterArguments } from './cluster-options.ts';

const USAGE = `Usage: kahuna-cluster [--ports 7001,7002,7003] [--dir data/cluster] [--name value]…

Starts one node per port on this machine, and stops all of them on Ctrl-C. Each node listens for the other nodes on its
client port plus 100, and logs to <dir>/<node>.log. The data stays in <dir>, and the next start reuses it.

--help shows this text, and --version the version. All other flags are passed to every node; kahuna-server --help lists
them.

SIGHUP stops the nodes if the output goes to a terminal. Otherwise it makes them reopen their logs and reload their
certificates.
`;

const CLUSTER_PORT_OFFSET = 100;
const EXIT_USAGE = 64;

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}

function fail(message: string, code: number): never {
  process.stderr.write(`kahuna-cluster: ${message}\n`);
  process.exit(code);
}

function describe(cluster: LocalCluster, directory: string): string {
  const [first, ...others] = cluster.nodes;
  const port = first?.port ?? 0;
  // In a checkout, npx would first install a copy of the package.
  const shell = import.meta.url.includes('/node_modules/') ? 'npx kahuna-cli' : 'npm run cli --';
  const ways = [
    [`redis-cli -p ${port}`, `or ${others.map((node) => `-p ${node.port}`).join(', ')}`],
    [`${shell} -p ${port}`, 'the shell that comes with Kahuna'],
    [`new Redis({ host: '127.0.0.1', port: ${port} })`, 'with ioredis, or any other Redis client'],
  ] as const;
  const width = Math.max(...ways.map(([command]) => command.length));
  const list = cluster.nodes.map((node) => `  ${pc.bold(node.name)}  127.0.0.1:${node.port}  log ${node.logFile}`);
  return [
    pc.green(`${cluster.nodes.length} nodes serve; each of them accepts every command.`),
    ...list,
    '',
    ...ways.map(([command, note]) => `  ${command.padEnd(width)}    ${note}`),
    '',
    `Data is kept in ${directory}. Ctrl-C stops the nodes.`,
  ].join('\n');
}

async function main(): Promise<void> {
  const words = process.argv.slice(2);
  if (words.includes('--help') || words.includes('-h')) {
    process.stdout.write(USAGE);
    return;
  }
  if (words.includes('--version') || words[0] === '-v') {
    say(`kahuna-cluster ${readVersion()}`);
    return;
  }
  let given: ClusterArguments;
  try {
    given = readClusterArguments(words);
  } catch (error) {
    return fail(error instanceof Error ? error.message : String(error), EXIT_USAGE);
  }
  await run(given);
}

async function run({ ports, directory, flags }: ClusterArguments): Promise<void> {
  const cluster = new LocalCluster({
    nodes: ports.map((port) => ({ port, clusterPort: port + CLUSTER_PORT_OFFSET, flags })),
    directory,
    program: [fileURLToPath(import.meta.resolve('./kahuna-server.js'))],
    environment: process.env,
  });

  async function stop(code: number): Promise<void> {
    if (cluster.isStopping) return;
    if (cluster.runningCount === 0) process.exit(code);
    say(`\nstopping ${cluster.runningCount} nodes …`);
    const killed = await cluster.stop();
    say(
      killed.length === 0 ? 'all stopped' : `stopped; these had to be killed: ${killed.join(', ')} (nothing is lost)`,
    );
    process.exit(killed.length === 0 ? code : 1);
  }
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => void stop(0));
  // On a terminal, SIGHUP means that it was closed, and nobody could stop the nodes any more.
  const isOnTerminal = process.stdout.isTTY;
  process.on('SIGHUP', () => (isOnTerminal ? void stop(0) : cluster.reload()));
  // Output fails when the terminal or the reader has gone; the nodes must still be stopped cleanly.
  for (const output of [process.stdout, process.stderr]) output.on('error', () => undefined);

  try {
    await cluster.start();
    say(`starting ${ports.length} nodes …`);
    await cluster.ready();
  } catch (error) {
    if (!(error instanceof KahunaError)) throw error;
    if (!cluster.isStopping) process.stderr.write(`kahuna-cluster: ${error.message}\n`);
    await stop(1);
    return;
  }
  if (cluster.isStopping) return;
  say(describe(cluster, directory));
  for (const node of cluster.nodes) {
    void cluster.processOf(node).ended.then((reason) => {
      if (reason === null) return;
      process.stderr.write(`${reason.message.replace(/^[^;]*/, (how) => pc.red(how))}\n`);
      if (cluster.runningCount === 0) void stop(1);
    });
  }
}

await main();
