/**
 * Runs one scenario, from its first process to its verdict. It passes only if no rule is broken *and* the run did its
 * work: every workload succeeded often enough, every kind of fault had an effect, and leaders changed.
 */
import { join } from 'node:path';

import { createWorkload } from '../../../test/simulation/workloads/index.ts';
import { WORKLOADS } from '../../../test/simulation/workloads/names.ts';
import type { Workload } from '../../../test/simulation/workload.ts';
import { type KahunaCluster, type NodeSpecials, startKahuna } from '../../harness/kahuna.ts';
import { type SeededRandom, seededRandom } from '../../harness/random.ts';
import { seconds, type Verdict } from '../../harness/report.ts';
import { requireTool } from '../../harness/tools.ts';
import { pause, within } from '../../harness/wait.ts';
import { messageOf } from './client.ts';
import { Crossings } from './crossings.ts';
import { FakeClocks } from './fake-clocks.ts';
import { shuffled } from './faults/fault.ts';
import { Nemesis } from './nemesis.ts';
import { NodeLogs } from './node-logs.ts';
import { compareReplicas } from './replica-content.ts';
import { isTimed, RATE_MAX, type Scenario } from './scenarios.ts';
import { SmallDisk } from './small-disk.ts';
import { DATA_GROUP } from './status.ts';
import { ChaosStage } from './stage.ts';
import { StallWatch } from './stall-watch.ts';
import { Timeline, unexcused } from './timeline.ts';
import { WatcherWorkload } from './watchers.ts';
import { SpreadBankWorkload } from './workloads/spread-bank.ts';
import { buildRelease, LAST_RELEASE } from '../../packaging/upgrade/releases.ts';

export interface RunSetup {
  readonly scenario: Scenario;
  readonly seed: number;
  /** Time during which faults occur, in ms. */
  readonly lengthMs: number;
  /** Clients of each workload. */
  readonly clientCount: number;
  /**
   * The number of partitions over which the keys are spread. With several, there are transactions and appends across
   * them.
   */
  readonly partitions: number;
  readonly say: (line: string) => void;
}

export interface RunResult {
  readonly scenario: Scenario;
  readonly seed: number;
  readonly partitions: number;
  readonly verdict: Verdict;
  readonly nodeNames: readonly string[];
  /** Randomly drawn flags for all nodes. */
  readonly args: readonly string[];
  readonly timeline: Timeline;
  /** Broken rules, in words. */
  readonly violations: readonly string[];
  /** Missing evidence: work that the run did not do. Such a run proves nothing. */
  readonly missing: readonly string[];
  /** Evidence, by name. */
  readonly marks: ReadonlyMap<string, number>;
  /** Operations that ended well, by workload. */
  readonly okByWorkload: ReadonlyMap<string, number>;
  /** The folder with logs and data; null if there is none, or if it is not needed. */
  readonly folder: string | null;
  /**
   * The longest time between two answers while clients sent requests, ms: the delay that faults caused to clients of
   * living nodes.
   */
  readonly longestSilenceMs: number;
  readonly tookMs: number;
}

/** Names of the evidence about several partitions. */
const CROSSED = 'transactions across partitions';
export const CROSSED_DURING_FAULTS = 'transactions across partitions during faults';
export const FORWARDED_DURING_FAULTS = 'transactions on hot keys forwarded during faults';
/**
 * The waits of a transaction add up over its partitions, and so do their failovers. Over links of 150 ms, or with five
 * nodes on two busy cores, clients that queue for the same key need more than the 5 s that are enough for one
 * partition.
 */
const GRACE = ['--command-timeout', '10s'];
/**
 * In its first minute, a node uses as much CPU time for optimizing its code as for its work, in four more threads. With
 * several nodes on two cores, that would leave each event loop a tenth of a core. So only short functions are optimized:
 * without that, the loops that hash a value of several megabytes take ten times as long, and stop a node for seconds.
 */
const NODE_ARGS = ['--no-turbo-inlining', '--max-optimized-bytecode-size=300'];
/** Longest time for which faults wait until each workload has had its first success. */
const START_MAX_MS = 5_000;
const START_LOOK_MS = 100;
const STEADY_MS = 1_000;
/** Of each workload in a scenario: the clients of all of them would ask for more than two cores can do. */
const LEFT_OUT_CHANCE = 0.5;
/** Approximate length of a fault: none begins when less time is left. */
const FAULT_MS = 3_000;
/** Longest time for the clients' pending requests and their last reads. */
const END_TIMEOUT_MS = 60_000;
const THINK_MS = 60;
const WHOLE_PAUSE_MS = 6_000;
/** How often a scenario may repeat its faults after its time, while too few leaders have changed. */
const EXTRA_ROUNDS_MAX = 3;
/** Acknowledged operations a second that a run needs at least, faults included. */
const OK_PER_SECOND_MIN = 40;
/** Enough space for several faults in a row: after each start, a node keeps entries whose requests may be repeated. */
const SMALL_DISK_SIZE = '128m';
const SMALL_DISK_NODE = 'n3';

export async function runScenario(setup: RunSetup): Promise<RunResult> {
  const { scenario, seed } = setup;
  const random = seededRandom(seed);
  const clocks = scenario.clocks === undefined ? null : new FakeClocks(requireTool('libfaketime'), scenario.clocks);
  const args = [...drawArgs(scenario, random.fork('args')), ...(setup.partitions > 1 ? GRACE : [])];
  const disks = new Disks(scenario);
  const rates = random.fork('rates');
  let cluster: KahunaCluster;
  try {
    cluster = await startKahuna({
      nodes: scenario.nodes,
      server: scenario.isUpgrade === true ? await buildRelease(LAST_RELEASE.commit) : undefined,
      partitions: setup.partitions,
      args,
      nodeArgs: NODE_ARGS,
      faultyNetwork: random.fork('network'),
      roundTripMs: scenario.roundTripMs,
      hasAdminPorts: true,
      ofNode: (name, folder) => ({
        ...(scenario.roundTripMs === undefined ? null : { args: ['--zone', name] }),
        ...(clocks?.specialsOf(name, folder, 1 + (rates.float() * 2 - 1) * RATE_MAX) ?? disks.specialsOf(name, folder)),
      }),
    });
  } catch (error) {
    disks.remove();
    return { ...nothing(setup), verdict: 'failed', violations: [`the cluster did not start: ${messageOf(error)}`] };
  }
  let result: RunResult | null = null;
  try {
    const { disk } = disks;
    result = await runOn(cluster, { ...setup, clocks, disk, args, random });
    return result;
  } finally {
    await Promise.all(cluster.nodes.filter((node) => node.isRunning).map((node) => node.kill()));
    await cluster.network?.close();
    if (result?.verdict !== 'passed') disks.disk?.keep(join(cluster.folder, `${SMALL_DISK_NODE}.kept`));
    disks.remove();
  }
}

/** The small disk of a scenario, if it has one. */
class Disks {
  disk: SmallDisk | null = null;
  readonly #isWanted: boolean;

  constructor({ hasSmallDisk = false }: Scenario) {
    this.#isWanted = hasSmallDisk;
  }

  specialsOf(name: string, folder: string): NodeSpecials {
    if (!this.#isWanted || name !== SMALL_DISK_NODE) return {};
    this.disk = SmallDisk.make(folder, name, SMALL_DISK_SIZE);
    return { dataFolder: this.disk.dataFolder };
  }

  remove(): void {
    this.disk?.remove();
  }
}

function nothing({ scenario, seed, partitions }: RunSetup): Omit<RunResult, 'verdict'> {
  const evidence = { missing: [], marks: new Map(), okByWorkload: new Map(), longestSilenceMs: 0 };
  const nobody = { nodeNames: [], args: [], folder: null, tookMs: 0 };
  return { scenario, seed, partitions, timeline: new Timeline(), violations: [], ...evidence, ...nobody };
}

/** Draws flags that must not change any guarantee. */
function drawArgs({ nodes, args = [] }: Scenario, random: SeededRandom): readonly string[] {
  return [
    ...['--replication-factor', String(nodes)],
    ...['--read-consistency', random.pick(['quorum', 'lease'])],
    // With little memory for the log, a node that was away for a moment needs a snapshot.
    ...random.pick([[], ['--log-memory-size', '1mb']]),
    ...random.pick([[], ['--checkpoint-interval', '1s']]),
    // Held timestamps are kept with every value of these.
    ...random.pick([
      [],
      ['--version-retention', '10m'],
      ['--version-retention', '3s', '--version-retention-count', '4'],
    ]),
    ...args,
  ];
}

interface Prepared extends RunSetup {
  readonly clocks: FakeClocks | null;
  readonly disk: SmallDisk | null;
  readonly args: readonly string[];
  readonly random: SeededRandom;
}

function createWorkloads({ scenario, random, partitions, disk }: Prepared, stage: ChaosStage): readonly Workload[] {
  if (scenario.untimedWorkloads !== undefined)
    return scenario.untimedWorkloads.map((name) => createWorkload(name, stage));
  // These lock all partitions: clients of more than one would starve the others. Large values do not fit on a small
  // disk.
  const locking = ['swap', 'flush', 'census'];
  const draw = random.fork('workloads');
  const left = [...locking.toSpliced(Math.floor(draw.float() * locking.length), 1), disk === null ? '' : 'large'];
  // These scenarios allow no closed connection on a living node. KEEPALIVE closes one when its short lease is overdue,
  // and so do nodes while Sentinel is in use, which faults/failover checks.
  left.push('keepAlive', 'registration', 'sentinel');
  // With several partitions, there are always transactions on hot keys.
  const kept = [partitions > 1 ? 'jobs' : '', scenario.workload];
  for (const name of WORKLOADS) if (draw.float() < LEFT_OUT_CHANCE && !kept.includes(name)) left.push(name);
  const shared = WORKLOADS.filter((name) => !left.includes(name)).map((name) => createWorkload(name, stage));
  return [...shared, new WatcherWorkload(stage), new SpreadBankWorkload(stage)];
}

async function runOn(cluster: KahunaCluster, setup: Prepared): Promise<RunResult> {
  const { scenario, random, clocks, disk, say } = setup;
  const { network } = cluster;
  if (network === null) throw new Error('chaos needs proxies between the nodes');
  const timeline = new Timeline();
  const stage = new ChaosStage({
    endpoints: cluster.endpoints,
    load: { clientCount: setup.clientCount, thinkMs: THINK_MS, readChance: 0.4, wholePauseMs: WHOLE_PAUSE_MS },
    seed: setup.seed,
    timeline,
    replicaCount: scenario.nodes,
    hasLastRelease: scenario.isUpgrade === true,
    ordersRevisions: setup.args.includes('--version-retention') && scenario.isUpgrade !== true,
    clocks: { drift: clocks?.kind === 'rates' ? RATE_MAX : 0, areSteppedByFaults: clocks?.kind === 'steps' },
  });
  const logs = new NodeLogs(cluster.nodes, timeline);
  const crossings = new Crossings(cluster, timeline, 'committed');
  const forwards = new Crossings(cluster, timeline, 'forwarded');
  const stalls = new StallWatch(timeline);
  const following = Promise.all([logs.follow(), crossings.follow(), forwards.follow(), stalls.follow()]);
  const workloads = createWorkloads(setup, stage);
  const nemesis = new Nemesis({ cluster, network, random: random.fork('nemesis'), clocks, disk }, timeline, say);
  const failures: string[] = [];
  const clients = workloads.flatMap((workload) => workload.start());
  await untilUnderWay(workloads, timeline, isTimed(scenario) ? START_MAX_MS : END_TIMEOUT_MS);
  await trying(failures, () => strikeFor(setup, timeline, nemesis, random.fork('order')));
  stage.isStopping = true;
  timeline.loadEndMs = timeline.nowMs();
  network.heal();
  await trying(failures, async () => {
    await within('clients to end', END_TIMEOUT_MS, Promise.all(clients));
    await cluster.untilAllReady();
  });
  // Without the last reads the workloads cannot be judged: the missing reads alone are a failure, and further messages
  // would only distract from it.
  const finished: Workload[] = [];
  const lastReads = workloads.map((workload) =>
    trying(failures, async () => {
      await within(`the last reads of ${workload.name}`, END_TIMEOUT_MS, workload.finish());
      finished.push(workload);
    }),
  );
  await Promise.all(lastReads);
  if (failures.length === 0) {
    await trying(failures, async () => {
      const { differences, recordCount } = await compareReplicas(cluster);
      failures.push(...differences.map((text) => `replicas differ: ${text}`));
      stage.mark('records compared', recordCount);
    });
  }
  logs.stop();
  crossings.stop();
  forwards.stop();
  stalls.stop();
  await following;
  for (const { startMs, endMs } of timeline.stalls)
    say(`  ${seconds(startMs)}  this machine, or this process, stood still for ${seconds(endMs - startMs)}`);
  if (setup.partitions > 1) {
    stage.mark(CROSSED, crossings.count);
    stage.mark(CROSSED_DURING_FAULTS, crossings.countDuringFaults);
    stage.mark(FORWARDED_DURING_FAULTS, forwards.countDuringFaults);
  }
  logs.look();
  const violations = [...failures, ...brokenRules({ scenario, stage, workloads: finished, timeline })];
  const missing = violations.length > 0 ? [] : missingEvidence({ ...setup, timeline, marks: stage.marks });
  for (const [message, count] of logs.messages) stage.mark(`log: ${message}`, count);
  return {
    scenario,
    seed: setup.seed,
    partitions: setup.partitions,
    verdict: violations.length === 0 && missing.length === 0 ? 'passed' : 'failed',
    nodeNames: cluster.nodes.map((node) => node.name),
    args: setup.args,
    timeline,
    violations,
    missing,
    marks: stage.marks,
    okByWorkload: new Map(workloads.map(({ name, okCount }) => [name, okCount])),
    folder: cluster.folder,
    longestSilenceMs: longestSilenceMs(timeline),
    tookMs: timeline.nowMs(),
  };
}

/** Runs an action; an error becomes a failure of the run, like a cluster that does not recover. */
async function trying(failures: string[], act: () => Promise<void>): Promise<void> {
  try {
    await act();
  } catch (error) {
    const cause = error instanceof Error && error.cause instanceof Error ? ` (${error.cause.message})` : '';
    failures.push(`${messageOf(error)}${cause}`);
  }
}

/** Some workloads begin with a long transaction, and a new cluster first moves leaderships to their preferred nodes. */
async function untilUnderWay(workloads: readonly Workload[], timeline: Timeline, limitMs: number): Promise<void> {
  while (timeline.nowMs() < limitMs && workloads.some(({ okCount }) => okCount === 0)) await pause(START_LOOK_MS);
}

async function strikeFor(
  { scenario, lengthMs }: RunSetup,
  timeline: Timeline,
  nemesis: Nemesis,
  random: SeededRandom,
): Promise<void> {
  const endMs = timeline.nowMs() + (scenario.isUpgrade === true ? 0 : lengthMs);
  await pause(STEADY_MS);
  let left: string[] = [];
  let requiredCount = scenario.hasAllFaults === true ? scenario.faults.length : 1;
  let extraCount = EXTRA_ROUNDS_MAX * scenario.faults.length;
  // The faults may have hit only followers, or have ended before a follower began an election.
  const lacksEvidence = (): boolean => dataLeaders(timeline).length <= scenario.leaderChangesMin;
  do {
    if (left.length === 0) left = shuffled(scenario.faults, random);
    const name = left.pop();
    if (name !== undefined) await nemesis.strike(name);
    await pause(STEADY_MS);
  } while (--requiredCount > 0 || timeline.nowMs() + FAULT_MS < endMs || (lacksEvidence() && extraCount-- > 0));
}

interface Judged {
  readonly scenario: Scenario;
  readonly workloads: readonly Workload[];
  readonly timeline: Timeline;
}

function brokenRules({
  scenario,
  stage,
  workloads,
  timeline,
}: Judged & { readonly stage: ChaosStage }): readonly string[] {
  const troubles = isTimed(scenario) ? unexcused(timeline.troubles, timeline) : [];
  return [
    ...stage.violations,
    ...workloads.flatMap((workload) => workload.check().map((text) => `${workload.name}: ${text}`)),
    ...troubles.map(
      ({ client, node, what, outcome, error, startMs, endMs }) =>
        `a client of a living node saw an error: ${client} at ${node}, ${(startMs / 1000).toFixed(2)}-${(endMs / 1000).toFixed(2)} s, ${what}: ${outcome}: ${error}`,
    ),
    ...timeline.errorLines.map((line) => `a node logged an error: ${line}`),
  ];
}

/** The reasons for which the run proves nothing, because it did not do its work. */
function missingEvidence({
  scenario,
  timeline,
  lengthMs,
  partitions,
  marks,
}: RunSetup & { readonly timeline: Timeline; readonly marks: ReadonlyMap<string, number> }): readonly string[] {
  const missing: string[] = [];
  const ok = timeline.count('ok');
  const okMin = isTimed(scenario) ? Math.round((lengthMs / 1000) * OK_PER_SECOND_MIN) : 1;
  if (ok < okMin) missing.push(`only ${ok} operations succeeded, ${okMin} are needed`);
  if (timeline.faults.length === 0) missing.push('no fault was injected');
  for (const name of new Set(timeline.faults.map((fault) => fault.name))) {
    const isVain = timeline.faults.every((fault) => fault.name !== name || fault.effect === null);
    if (isVain) missing.push(`the fault ${name} never had an effect`);
  }
  if ((marks.get('records compared') ?? 0) === 0) missing.push('no replicas were compared');
  if (partitions > 1 && (marks.get(CROSSED) ?? 0) === 0) missing.push('nothing was committed across partitions');
  const changes = dataLeaders(timeline).length - 1;
  if (changes < scenario.leaderChangesMin)
    missing.push(`${changes} leader changes, ${scenario.leaderChangesMin} are needed`);
  return missing;
}

/** Leaders of the partition that holds the data; with several partitions, of the one at whose leader faults aim. */
export function dataLeaders(timeline: Timeline): Timeline['leaderChanges'] {
  return timeline.leaderChanges.filter((change) => change.group === DATA_GROUP);
}

function longestSilenceMs({ history, loadEndMs }: Timeline): number {
  let longest = 0;
  let previousMs = history[0]?.endMs ?? 0;
  for (const { endMs, outcome } of history) {
    if (outcome !== 'ok') continue;
    if (endMs > loadEndMs) break;
    longest = Math.max(longest, endMs - previousMs);
    previousMs = endMs;
  }
  return longest;
}
