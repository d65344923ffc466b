/** Three nodes go from a release to this build one by one, and partly back, while clients write. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { Redis } from 'ioredis';
import { newestOf, VERSIONS } from '../../../src/cluster/versions.ts';
import { PATIENT_SETTINGS } from '../../harness/kahuna.ts';
import { percentile, seconds, table } from '../../harness/report.ts';
import { requireTool } from '../../harness/tools.ts';
import { pause, waitFor, within } from '../../harness/wait.ts';
import { nodeProgram } from '../../faults/topology/libraries.ts';
import { Balancer } from '../../faults/rolling-restart/balancer.ts';
import { Findings, type Kind, type Setup } from '../../faults/rolling-restart/clients.ts';
import { createNodes, TIMEOUT_MS, type UpgradableNode } from './nodes.ts';
import { type Builds, knowsNewestVersion, type Release } from './releases.ts';
import { createWriters, type Writer } from './writers.ts';

type Step = readonly [node: 1 | 2 | 3, build: keyof Builds, disk?: 'wiped'];

const STEPS: readonly Step[] = [
  [1, 'current'],
  [2, 'current'],
  // Back, while another member still runs the release.
  [1, 'released'],
  // Each build refills a node of the other.
  [2, 'current', 'wiped'],
  [1, 'current'],
  [3, 'released', 'wiped'],
  [3, 'current'],
];
/** The cluster version has risen. A restart and a snapshot now meet the new data format. */
const STEPS_AT_NEW_VERSION: readonly Step[] = [
  [2, 'current'],
  [1, 'current', 'wiped'],
];
/** The cluster version has stayed, so a node can still go back. */
const STEPS_AT_SAME_VERSION: readonly Step[] = [[2, 'released']];

const PARTITION_COUNT = 4;
/** The log is short, so that an empty node needs snapshots. Small sorted sets store their order already. */
const SETTINGS = [
  ...['--partitions', String(PARTITION_COUNT), '--log-memory-size', '1mb', '--checkpoint-interval', '1s'],
  ...['--zset-max-listpack-entries', '1', ...PATIENT_SETTINGS],
];
/** Answers that each kind of client must get after each step. */
const ANSWERS_MIN = 8;
const THINK_MS = 100;

/** Returns a table of what the clients have seen. */
export async function rollThrough(release: Release, builds: Builds): Promise<string> {
  const nodes = await createNodes(3, SETTINGS);
  for (const node of nodes) node.startWith(builds.released);
  for (const node of nodes) await node.untilVoting();
  const endpoints = nodes.map(({ endpoint }) => endpoint);
  const balancer = await Balancer.open(endpoints);
  const writers = createWriters();
  const steps = [...STEPS, ...(knowsNewestVersion(release) ? STEPS_AT_SAME_VERSION : STEPS_AT_NEW_VERSION)];
  const cli = new CliUser(nodes);
  const kinds = [...[...writers].map(([name, writer]) => kindOf(name, writer, balancer)), nodeProgram('bullmq'), cli];
  let isOver = false;
  const clients = kinds.map((kind) => {
    const findings = new Findings();
    const running = kind.run({ balancer, nodes: endpoints, findings, id: kind.name, isOver: () => isOver });
    return { name: kind.name, findings, running };
  });
  const errors = (): string[] =>
    clients.flatMap(({ name, findings }) => findings.errors.map((one) => `${name}: ${one}`));
  const untilAllAreServed = async (count = ANSWERS_MIN): Promise<void> => {
    const wanted = clients.map(({ findings }) => findings.latenciesMs.length + count);
    const areServed = (): boolean =>
      clients.every(({ findings }, i) => findings.latenciesMs.length >= (wanted[i] ?? 0));
    await waitFor({ what: 'all kinds of clients', timeoutMs: TIMEOUT_MS }, () => errors().length > 0 || areServed());
    assert.deepEqual(errors(), []);
  };
  try {
    await untilAllAreServed();
    for (const [number, build, disk] of steps) {
      const node = nodes[number - 1] ?? assert.fail();
      const startMs = performance.now();
      // As the upgrade page says, the releases drop their clients if an election during the shutdown takes 2 s.
      if (node.installed?.[0] === builds.released) {
        balancer.excluded = node.endpoint;
        await untilAllAreServed(2);
      }
      await cli.without(node, () => restart(node, builds[build], disk === 'wiped'));
      balancer.excluded = null;
      await untilAllAreServed();
      const what = `${node.name} runs the ${build} build${disk === undefined ? '' : ', refilled'}`;
      console.log(`${what}: ${seconds(performance.now() - startMs)}`);
    }
  } finally {
    isOver = true;
  }
  await within('the end of all clients', TIMEOUT_MS, Promise.all(clients.map(({ running }) => running)));
  balancer.close();
  assert.deepEqual(errors(), []);
  for (const node of nodes) await expectNewestVersion(node);
  for (const node of nodes) {
    await crashAll(nodes);
    await compareAt(node, [...writers.values(), cli]);
  }
  await Promise.all(nodes.map((node) => node.kill()));
  const rows = clients.map(({ name, findings: { latenciesMs } }) => [
    name,
    String(latenciesMs.length),
    ...[0.99, 1].map((share) => `${percentile(latenciesMs, share).toFixed(0)} ms`),
  ]);
  return table(['clients', 'rounds', 'p99', 'longest'], rows);
}

async function restart(node: UpgradableNode, server: string, isWiped: boolean): Promise<void> {
  await node.stop();
  assert.deepEqual(node.logged(/"level":"error"|cannot be connected|was refused|hold different data/), []);
  if (isWiped) node.wipe();
  node.startWith(server);
  await node.untilVoting();
  if (!isWiped) return;
  // A replica votes once its snapshot is on disk, and installs it afterwards.
  const hasInstalled = (): boolean => node.logged(/installed a snapshot/).length > 0;
  await waitFor({ what: `${node.name} is refilled by a snapshot`, timeoutMs: TIMEOUT_MS }, hasInstalled);
}

/** The cluster has the newest version, but keeps the defaults with which it was created. */
function expectNewestVersion(node: UpgradableNode): Promise<void> {
  return node.withClient(async (client) => {
    await waitFor({ what: `the version and the defaults of ${node.name}`, timeoutMs: TIMEOUT_MS }, async () => {
      assert.match(await client.info('kahuna'), new RegExp(`^cluster_version:${newestOf(VERSIONS).number}\r$`, 'm'));
      assert.deepEqual(await client.config('GET', 'split-*'), ['split-size', '536870912', 'split-load', '10000']);
    });
  });
}

/** A leader that has done long work keeps its leadership for a whole command timeout, unless it is restarted. */
async function crashAll(nodes: readonly UpgradableNode[]): Promise<void> {
  await Promise.all(nodes.map((node) => node.kill()));
  for (const node of nodes) node.start();
  for (const node of nodes) await node.untilVoting();
}

/** Reads are answered by leaders, so the node gets all partitions first. */
function compareAt(node: UpgradableNode, models: readonly Pick<Writer, 'compare'>[]): Promise<void> {
  return node.withClient(async (client) => {
    for (let partition = 1; partition <= PARTITION_COUNT; partition++) {
      const transfer = (): Promise<unknown> => client.call('KAHUNA.CLUSTER', 'TRANSFER', partition, node.name);
      await waitFor({ what: `${node.name} leads partition ${partition}`, timeoutMs: TIMEOUT_MS }, transfer);
    }
    for (const model of models) await model.compare(client);
  });
}

function kindOf(name: string, writer: Writer, balancer: Balancer): Kind {
  return {
    name,
    count: 1,
    async run(setup) {
      const client = new Redis(balancer.port, balancer.host);
      // It connects again by itself; a request that fails rejects.
      client.on('error', () => undefined);
      let { excluded } = balancer;
      await repeat(setup, async (round) => {
        if (excluded !== balancer.excluded) {
          ({ excluded } = balancer);
          client.disconnect(true);
          await once(client, 'ready');
        }
        await writer.write(client, round);
      });
      client.disconnect();
    },
  };
}

/** The first error ends the client. */
async function repeat({ findings, isOver }: Setup, step: (round: number) => Promise<void>): Promise<void> {
  try {
    for (let round = 1; !isOver(); round++) {
      await findings.time(step(round));
      await pause(THINK_MS);
    }
  } catch (error) {
    findings.errors.push(String(error).slice(0, 1_000));
  }
}

/** Counts with redis-cli. That does not try again, so it asks only nodes that are in service, as a load balancer would. */
class CliUser implements Kind {
  readonly name = 'redis-cli';
  readonly count = 1;
  readonly #inService: Set<UpgradableNode>;
  #call: Promise<unknown> = Promise.resolve();
  #counted = 0;

  constructor(nodes: readonly UpgradableNode[]) {
    this.#inService = new Set(nodes);
  }

  run(setup: Setup): Promise<void> {
    const program = requireTool('redis-cli');
    return repeat(setup, async (round) => {
      const { endpoint } = [...this.#inService][round % this.#inService.size] ?? assert.fail();
      const call = promisify(execFile)(program, ['-p', String(endpoint.port), 'INCR', 'cli']);
      this.#call = call;
      assert.equal((await call).stdout, `${round}\n`);
      this.#counted = round;
    });
  }

  async without(node: UpgradableNode, work: () => Promise<void>): Promise<void> {
    this.#inService.delete(node);
    await this.#call;
    await work();
    this.#inService.add(node);
  }

  async compare(client: Redis): Promise<void> {
    assert.equal(await client.get('cli'), String(this.#counted));
  }
}
