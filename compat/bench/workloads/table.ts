/** Runs the workloads of applications on Redis and on Kahuna, and compares the ratios with their targets. */
import type { Deployment } from '../../harness/deployment.ts';
import { startKahuna } from '../../harness/kahuna.ts';
import { median, table } from '../../harness/report.ts';
import { within } from '../../harness/wait.ts';
import { startDurableRedis } from '../trial.ts';
import { BULLMQ_WORKLOADS } from './bullmq.ts';
import { KEY_WORKLOADS, MULTI_OF_TWO, PLAIN_SET } from './keys.ts';
import { QUEUE_WORKLOADS } from './queues.ts';
import { PARTITIONS, Run, type Workload } from './workload.ts';

/** A run that is not over this long after its time has lost a job. */
const OVERTIME_MS = 30_000;

interface Setup {
  readonly name: string;
  readonly start: () => Promise<Deployment>;
  readonly hasTags?: true;
}

const startPartitioned = (): Promise<Deployment> => startKahuna({ nodes: 3, partitions: PARTITIONS });
const REDIS: Setup = { name: 'Redis', start: startDurableRedis };
const ONE_NODE: Setup = { name: '1 node', start: () => startKahuna({ nodes: 1 }) };
const THREE_NODES: Setup = { name: '3 nodes', start: () => startKahuna({ nodes: 3 }) };
const TAGGED: Setup = { name: '8 partitions, tags', start: startPartitioned, hasTags: true };
const UNTAGGED: Setup = { name: '8 partitions, no tags', start: startPartitioned };
const SETUPS = [REDIS, ONE_NODE, THREE_NODES, TAGGED, UNTAGGED];

/** A workload on a setup. */
interface Cell {
  readonly workload: Workload;
  readonly setup: Setup;
  readonly rates: number[];
  failure: string | null;
}

interface Target {
  readonly what: string;
  readonly of: Cell;
  readonly against: Cell;
  readonly floor: number;
  readonly aim: number;
}

interface WorkloadResult extends Pick<Target, 'what' | 'floor' | 'aim'> {
  /** 0 if a run has failed. */
  readonly ratio: number;
  readonly value: string;
}

interface Sizes {
  readonly match: string;
  readonly rounds: number;
  readonly seconds: number;
  readonly warmUpSeconds: number;
}

/** The targets of each row of the table. */
function allTargets(): readonly (readonly Target[])[] {
  const cell = (workload: Workload, setup: Setup): Cell => ({ workload, setup, rates: [], failure: null });
  const rows = [...QUEUE_WORKLOADS, ...BULLMQ_WORKLOADS, ...KEY_WORKLOADS].map((workload): Target[] => {
    const target = (setup: Setup, against: Cell, floor: number, aim: number): Target => {
      const what = `${workload.name}; ${setup.name} against ${against.setup.name}`;
      return { what, of: cell(workload, setup), against, floor, aim };
    };
    const redis = cell(workload, REDIS);
    return [
      target(ONE_NODE, redis, 0.4, 0.8),
      target(THREE_NODES, redis, 0.25, 0.5),
      target(UNTAGGED, cell(workload, TAGGED), 0.4, 0.8),
    ];
  });
  const what = `${MULTI_OF_TWO.name} against SET; ${UNTAGGED.name}`;
  const multi = { what, of: cell(MULTI_OF_TWO, UNTAGGED), against: cell(PLAIN_SET, UNTAGGED), floor: 0.4, aim: 0.6 };
  return [...rows, [multi]];
}

export async function measureWorkloads(sizes: Sizes): Promise<readonly WorkloadResult[]> {
  const { match, rounds } = sizes;
  const rows = allTargets().map((targets) => targets.filter(({ what }) => what.includes(match)));
  const cellsOf = (targets: readonly Target[]): Cell[] => [...new Set(targets.flatMap((one) => [one.against, one.of]))];
  const deployments = new Map<Setup, Deployment>();
  let runCount = 0;
  try {
    for (const cells of rows.map(cellsOf)) {
      // Round 0 is the warm-up: code is compiled meanwhile, and leaders move to where their transactions are.
      for (let round = 0; round <= rounds; round++) {
        const seconds = round === 0 ? sizes.warmUpSeconds : sizes.seconds;
        for (const cell of cells.filter(({ failure }) => failure === null)) {
          const { start, hasTags } = cell.setup;
          const deployment = deployments.get(cell.setup) ?? (await start());
          deployments.set(cell.setup, deployment);
          const prefix = `${hasTags === true ? '{tag}' : ''}run${++runCount}`;
          const { endpoints } = deployment;
          await measureOnce(cell, round, new Run({ endpoints, isRedis: cell.setup === REDIS, prefix, seconds }));
        }
      }
    }
  } finally {
    for (const deployment of deployments.values()) await deployment.stop();
  }
  if (runCount > 0) console.log(`\n${rateTable(cellsOf(rows.flat()))}`);
  return rows.flat().map(resultOf);
}

async function measureOnce(cell: Cell, round: number, run: Run): Promise<void> {
  const name = `${cell.workload.name}; ${cell.setup.name}`.padEnd(64);
  try {
    const rate = await within('the last job', run.setup.seconds * 1_000 + OVERTIME_MS, cell.workload.run(run));
    if (round > 0) cell.rates.push(rate);
    console.log(`round ${round}  ${name} ${rate.toFixed(0).padStart(8)}/s`);
  } catch (error) {
    cell.failure = error instanceof Error ? error.message : String(error);
    console.log(`round ${round}  ${name} FAILED: ${cell.failure}`);
  } finally {
    run.close();
  }
}

function rateTable(cells: readonly Cell[]): string {
  const rows = [...new Set(cells.map(({ workload }) => workload))].map((workload) => [
    workload.name,
    ...SETUPS.map((setup) => {
      const cell = cells.find((one) => one.workload === workload && one.setup === setup);
      if (cell === undefined) return '';
      return cell.failure === null ? median(cell.rates).toFixed(0) : 'FAILED';
    }),
  ]);
  return table(['workload, median/s', ...SETUPS.map(({ name }) => name)], rows);
}

function resultOf({ what, of, against, floor, aim }: Target): WorkloadResult {
  const failure = of.failure ?? against.failure;
  if (failure !== null) return { what, floor, aim, ratio: 0, value: `FAILED: ${failure.slice(0, 80)}` };
  const [own, other] = [median(of.rates), median(against.rates)];
  const ratio = own / other;
  return { what, floor, aim, ratio, value: `${ratio.toFixed(2)} × (${own.toFixed(0)} / ${other.toFixed(0)})` };
}
