/**
 * Runs several nodes on this machine with one command, until Ctrl-C. This file handles arguments, output and exit
 * codes.
 */
import { fileURLToPath } from 'node:url';
import { styleText } from 'node:util';
import { KahunaError, messageOf } from '../base/errors.ts';
import { LocalCluster } from '../node/local-cluster.ts';
import type { NodeAddress } from '../node/logging/start-report.ts';
import { readVersion } from '../node/version.ts';
import { chooseAdminPorts, provideLogin } from './cluster-console.ts';
import { CLUSTER_PORT_OFFSET, type ClusterArguments, readClusterArguments } from './cluster-options.ts';
import { Restarts } from './cluster-restarts.ts';

const USAGE = `Usage: kahuna-cluster [--ports 7001,7002,7003] [--dir data/cluster] [--admin-port PORT] [--name value]…

Starts one node per port on this machine, and stops all of them on Ctrl-C. Each node listens for the other nodes on its
client port plus 100, and logs to <dir>/<node>.log. The data stays in <dir>, and the next start reuses it.

Each node serves the web console on its client port plus 200. With --admin-port, the nodes use consecutive ports from
that one on, and 0 turns the console off.

Enter, or SIGUSR2, starts the nodes again that have ended.

--help shows this text, and --version the version. All other flags are passed to every node; kahuna-server --help lists
them.

SIGHUP stops the nodes if the output goes to a terminal. Otherwise it makes them reopen their logs and reload their
certificates.
`;

const EXIT_USAGE = 64;

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}

function fail(message: string, code: number): never {
  process.stderr.write(`kahuna-cluster: ${message}\n`);
  process.exit(code);
}

function describe(cluster: LocalCluster, notes: readonly string[]): string {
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
  const list = cluster.nodes.map((node) => {
    const url = cluster.processOf(node).consoleUrl;
    return `  ${styleText('bold', node.name)}  127.0.0.1:${node.port}  log ${node.logFile}  console ${url ?? 'off'}`;
  });
  return [
    styleText('green', `${cluster.nodes.length} nodes serve; each of them accepts every command.`),
    ...list,
    '',
    ...ways.map(([command, note]) => `  ${command.padEnd(width)}    ${note}`),
    '',
    ...notes,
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
    given = readClusterArguments(words, process.env);
  } catch (error) {
    return fail(messageOf(error), EXIT_USAGE);
  }
  await run(given);
}

async function run(given: ClusterArguments): Promise<void> {
  const { ports, directory, flags } = given;
  const adminPorts = await chooseAdminPorts(given);
  const cluster = new LocalCluster({
    nodes: ports.map((port, i) => ({
      port,
      clusterPort: port + CLUSTER_PORT_OFFSET,
      flags: [...flags, `--admin-port=${adminPorts[i] ?? 0}`],
    })),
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
  const restarts = new Restarts(cluster, { say, onAllEnded: () => void stop(1) });

  let addresses: readonly NodeAddress[];
  try {
    await cluster.start();
    say(`starting ${ports.length} nodes …`);
    addresses = await cluster.ready();
  } catch (error) {
    if (!(error instanceof KahunaError)) throw error;
    if (!cluster.isStopping) process.stderr.write(`kahuna-cluster: ${error.message}\n`);
    await stop(1);
    return;
  }
  const [first] = addresses;
  const login = first !== undefined && adminPorts.some((port) => port !== 0) ? [await provideLogin(first)] : [];
  if (cluster.isStopping) return;
  say(describe(cluster, [...login, `Data is kept in ${directory}. Ctrl-C stops the nodes.`]));
  restarts.watch();
}

await main();
