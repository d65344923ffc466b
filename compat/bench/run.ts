/**
 * `npm run bench`: Kahuna, one node and three, beside Redis with `appendfsync always`, the floor server
 * (floor-server.ts) and a three-node etcd, in one run on one machine. Rounds alternate between the contestants, so that
 * a machine that changes its speed changes it for all; medians over the rounds are compared with the goals in goals.ts.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { cpus, loadavg } from 'node:os';
import { join } from 'node:path';

import { PROJECT_FOLDER, startKahuna } from '../harness/kahuna.ts';
import { type OptionValues, readOptions } from '../harness/options.ts';
import { median, seconds, table } from '../harness/report.ts';
import { requireTool } from '../harness/tools.ts';
import { isCollectionOperation } from './collections.ts';
import { Contestants } from './contestants.ts';
import { measureEtcd } from './etcd.ts';
import { FIRST_USE_TRIAL, LOADED_LOCK_TRIAL } from './first-use.ts';
import {
  ALL_LOADS,
  ALONE_GOALS,
  COLLECTION_SIZE_GOAL,
  CONTESTANTS,
  FAILOVER_GOAL,
  idOf,
  type LimitGoal,
  loadId,
  LOCK_GOALS,
  MANY_KEYS_GOAL,
  type Measurement,
  measurementsOf,
  MEMORY_GOAL,
  RATIO_GOALS,
  RESTART_GOAL,
} from './goals.ts';
import { KEY_MEMORY_TRIAL } from './key-memory.ts';
import { KEY_RANGE_TRIAL } from './key-range.ts';
import { LARGE_COLLECTION_TRIAL } from './large-collections.ts';
import { LARGE_VALUE_TRIALS } from './large-values.ts';
import { type Load, LoadGenerator, type Operation, type Rate } from './load.ts';
import { LOCK_LOADS, measureLocks } from './locks.ts';
import { profile } from './profile.ts';
import {
  measureAlone,
  measureFailover,
  measureLargeCollections,
  measureManyKeys,
  measureMemory,
  measureRestart,
} from './scenarios.ts';
import { measureWorkloads } from './workloads/table.ts';

const TRIALS = [
  FIRST_USE_TRIAL,
  LOADED_LOCK_TRIAL,
  ...LARGE_VALUE_TRIALS,
  LARGE_COLLECTION_TRIAL,
  KEY_MEMORY_TRIAL,
  KEY_RANGE_TRIAL,
];

/** V8 needs about this long to optimize the code of a new load. */
const WARM_UP_SECONDS = 6;

const OPTIONS = {
  quick: { default: false, doc: 'one short round, only what the goals need, no etcd, fewer keys: for a first look' },
  workloads: { default: false, doc: 'only the workloads of applications: queues, BullMQ, sessions, locks …' },
  rounds: { default: 3, doc: 'alternating rounds; the median counts' },
  seconds: { default: 5, doc: 'length of one measurement' },
  match: { default: '', doc: 'only goals and measurements whose name contains this (SET, "1 node", P16, restart …)' },
  keys: { default: 1_000_000, doc: 'keys for restart and memory' },
  kills: { default: 5, doc: 'leader kills for the failover time' },
  'etcd-rate': {
    default: 0,
    doc: 'writes/s of etcd from an earlier run on this machine, instead of the minute it takes',
  },
  'no-kahuna': { default: false, doc: 'only Redis and etcd: the yardsticks of this machine' },
  profile: { default: '', doc: 'profile a node under one load instead: set, get, incr or evalsha' },
  clients: { default: 50, doc: 'for --profile' },
  pipeline: { default: 16, doc: 'for --profile' },
  nodes: { default: 1, doc: 'for --profile: 1 or 3' },
  out: { default: join(PROJECT_FOLDER, 'compat/bench/out'), doc: 'folder for the JSON and the profiles' },
} as const;

type Options = OptionValues<typeof OPTIONS>;

interface Row {
  readonly what: string;
  readonly value: string;
  readonly ratio: number | null;
  readonly floor: string;
  readonly aim: string;
  readonly verdict: 'aim' | 'floor' | 'MISSED' | 'not measured';
}

async function main(): Promise<void> {
  const options = readOptions('npm run bench --', OPTIONS, process.argv.slice(2));
  const binary = requireTool('redis-benchmark');
  if (options.profile !== '') {
    await profileOnly(options, binary);
    process.exit(0);
  }
  const [load1 = 0] = loadavg();
  if (load1 > 0.5) console.log(`NOTE: the machine is busy (load ${load1.toFixed(1)}); figures will be low and uneven`);
  const rates: Rates = options.workloads ? new Map() : await measureRates(options, binary);
  const etcd = options.workloads ? null : await etcdRate(options);
  const rows = options.workloads ? [] : ratioRows(options, rates, etcd);
  if (!options['no-kahuna']) {
    if (!options.workloads) rows.push(...(await lockRows(options)), ...(await limitRows(options, binary)));
    if (options.workloads || !options.quick) rows.push(...(await workloadRows(options)));
  }
  if (rates.size > 0) console.log(`\n${rateTable(rates)}`);
  if (etcd !== null) console.log(`\netcd, three nodes, etcdctl check perf --load=l: ${etcd} writes/s`);
  const goals = table(
    ['goal', 'measured', 'floor', 'aim', 'reached'],
    rows.map((row) => [row.what, row.value, row.floor, row.aim, row.verdict]),
  );
  console.log(`\n${goals}`);
  writeJson(options, { rates, etcd, rows });
  process.exit(rows.some((row) => row.verdict === 'MISSED') ? 1 : 0);
}

async function profileOnly(options: Options, binary: string): Promise<void> {
  const operation = options.profile.toUpperCase();
  if (!isOperation(operation)) throw new Error(`--profile ${options.profile}: not set, get, incr or evalsha`);
  const load: Load = { operation, clients: options.clients, pipeline: options.pipeline };
  const nodes = options.nodes === 3 ? 3 : 1;
  await profile({ load, nodes, seconds: options.seconds, binary, outFolder: options.out });
}

function isOperation(text: string): text is Operation {
  return ['SET', 'GET', 'INCR', 'EVALSHA'].includes(text);
}

/** Rates of each measurement, one a round. */
type Rates = ReadonlyMap<string, readonly Rate[]>;

async function measureRates(options: Options, binary: string): Promise<Rates> {
  const wanted = wantedMeasurements(options);
  const rates = new Map<string, Rate[]>();
  if (wanted.length === 0) return rates;
  const servers = await Contestants.start(wanted.map(({ contestant }) => contestant));
  const data = { hasCollections: wanted.some(({ load }) => isCollectionOperation(load.operation)) };
  const generator = new LoadGenerator(binary, options.quick ? 1.5 : options.seconds);
  try {
    await servers.fill(data);
    for (const group of groupsOf(wanted)) {
      // Round 0 is not counted: code is compiled meanwhile, and files grow to their size.
      for (let round = options.quick ? 1 : 0; round <= (options.quick ? 1 : options.rounds); round += 1) {
        for (const { contestant, load } of group) {
          const endpoint = await servers.endpointOf(contestant);
          const length = round === 0 && contestant.startsWith('kahuna') ? WARM_UP_SECONDS : undefined;
          const rate = await generator.measure(endpoint, load, servers.processesOf(contestant), length);
          const id = idOf({ contestant, load });
          if (round > 0) rates.set(id, [...(rates.get(id) ?? []), rate]);
          console.log(
            `round ${round}  ${id.padEnd(34)} ${Math.round(rate.rps).toString().padStart(8)}/s  p50 ${rate.p50Ms} ms  p99 ${rate.p99Ms} ms  ${rate.cpuMicros.toFixed(0)} µs`,
          );
        }
      }
      // EVALSHA empties the databases; GET needs its keys.
      if (group.some(({ load }) => load.operation === 'EVALSHA')) await servers.fill(data);
    }
  } finally {
    await servers.stop();
  }
  return rates;
}

function wantedMeasurements(options: Options): Measurement[] {
  const forGoals = measurementsOf(
    RATIO_GOALS.filter((goal) => goal.what.includes(options.match) || idOf(goal.of).includes(options.match)),
  );
  const others = options.quick
    ? []
    : CONTESTANTS.flatMap((contestant) => ALL_LOADS.map((load) => ({ contestant, load }))).filter((measurement) =>
        idOf(measurement).includes(options.match),
      );
  const byId = new Map([...forGoals, ...others].map((measurement) => [idOf(measurement), measurement]));
  return [...byId.values()].filter(({ contestant }) => !options['no-kahuna'] || contestant === 'redis');
}

/** Groups measurements by load. Durable and ephemeral variants share a group, so that their rounds alternate. */
function groupsOf(measurements: readonly Measurement[]): Measurement[][] {
  const groupOf = ({ load }: Measurement): string => loadId({ ...load, isEphemeral: false });
  return [...new Set(measurements.map(groupOf))].map((id) => measurements.filter((each) => groupOf(each) === id));
}

async function etcdRate(options: Options): Promise<number | null> {
  if (options['etcd-rate'] > 0) return options['etcd-rate'];
  if (options.quick || !'etcd 3 nodes SET'.includes(options.match)) return null;
  console.log('etcdctl check perf --load=l (one minute) …');
  return (await measureEtcd())?.writesPerSecond ?? null;
}

function ratioRows(options: Options, rates: Rates, etcd: number | null): Row[] {
  const rateOf = (measurement: Measurement): number | null => {
    const found = rates.get(idOf(measurement));
    return found === undefined ? null : median(found.map(({ rps }) => rps));
  };
  return RATIO_GOALS.filter((goal) => goal.what.includes(options.match) || idOf(goal.of).includes(options.match)).map(
    (goal) => {
      const [own, other] = [rateOf(goal.of), goal.against === 'etcd' ? etcd : rateOf(goal.against)];
      const ratio = own === null || other === null ? null : own / other;
      const value =
        ratio === null || own === null || other === null
          ? ''
          : `${ratio.toFixed(2)} × (${Math.round(own)} / ${Math.round(other)})`;
      const redis = goal.beside === undefined ? null : rateOf(goal.beside);
      const ofRedis = own === null || redis === null ? '' : `; ${(own / redis).toFixed(2)} × Redis`;
      return ratioRow(goal, ratio, value + ofRedis);
    },
  );
}

function ratioRow(
  { what, floor, aim }: { readonly what: string; readonly floor: number; readonly aim: number },
  ratio: number | null,
  value: string,
): Row {
  const verdict = ratio === null ? 'not measured' : ratio >= aim ? 'aim' : ratio >= floor ? 'floor' : 'MISSED';
  return { what, ratio, value, floor: `${floor} ×`, aim: `${aim} ×`, verdict };
}

async function workloadRows({ match, quick, rounds, seconds: length }: Options): Promise<Row[]> {
  const sizes = quick
    ? { rounds: 1, seconds: 1.2, warmUpSeconds: 1.2 }
    : { rounds, seconds: length, warmUpSeconds: Math.max(length, 4) };
  const results = await measureWorkloads({ match, ...sizes });
  return results.map((result) => ratioRow(result, result.ratio, result.value));
}

async function lockRows(options: Options): Promise<Row[]> {
  const wanted = LOCK_LOADS.filter((name) => LOCK_GOALS[name].what.includes(options.match));
  if (wanted.length === 0) return [];
  const cluster = await startKahuna({ nodes: 1 });
  try {
    const [endpoint] = cluster.endpoints;
    if (endpoint === undefined) throw new Error('no node');
    const sizes = { clients: 50, seconds: options.quick ? 1 : options.seconds };
    const ratios = await measureLocks(endpoint, wanted, options.quick ? 1 : options.rounds, sizes);
    return wanted.map((name, i) => ratioRow(LOCK_GOALS[name], ratios[i], `${ratios[i].toFixed(2)} ×`));
  } finally {
    await cluster.stop();
  }
}

async function limitRows(options: Options, binary: string): Promise<Row[]> {
  const rows: Row[] = [];
  const generator = new LoadGenerator(binary, options.quick ? 1 : options.seconds);
  const keys = options.quick ? Math.min(options.keys, 200_000) : options.keys;
  const wanted = (goal: LimitGoal): boolean => goal.what.includes(options.match);
  if (wanted(FAILOVER_GOAL)) {
    const { outagesMs, errors } = await measureFailover(options.quick ? 2 : options.kills);
    const all = outagesMs.map((ms) => seconds(ms)).join(', ');
    const row = limitRow(
      FAILOVER_GOAL,
      median(outagesMs) / 1000,
      `of ${all}; ${errors.length} errors through survivors`,
    );
    for (const error of errors.slice(0, 5)) console.log(`  error through a survivor: ${error}`);
    rows.push(errors.length === 0 ? row : { ...row, verdict: 'MISSED' });
  }
  for (const nodes of [1, 3] as const) {
    const goal = ALONE_GOALS[nodes];
    if (!wanted(goal)) continue;
    const { p50Ms, syncMs } = await measureAlone(nodes, generator);
    rows.push(limitRow(goal, p50Ms / syncMs, `${p50Ms.toFixed(2)} ms; the disk syncs in ${syncMs.toFixed(2)} ms`));
  }
  if (wanted(MANY_KEYS_GOAL)) {
    rows.push(limitRow(MANY_KEYS_GOAL, await measureManyKeys(keys, generator), `${keys} keys`));
  }
  if (wanted(COLLECTION_SIZE_GOAL)) {
    const ratios = [...(await measureLargeCollections(keys, generator))].sort((a, b) => b.ratio - a.ratio);
    const told = ratios.map(({ operation, ratio }) => `${operation} ${ratio.toFixed(2)}`).join(', ');
    rows.push(limitRow(COLLECTION_SIZE_GOAL, ratios[0]?.ratio ?? 0, `${keys} elements: ${told}`));
  }
  if (wanted(RESTART_GOAL)) {
    const { afterSigtermMs, afterKillMs } = await measureRestart(keys);
    const note = `after SIGTERM ${seconds(afterSigtermMs)}, after kill -9 ${seconds(afterKillMs)}${keys === 1_000_000 ? '' : `, only ${keys} keys`}`;
    rows.push(limitRow(RESTART_GOAL, Math.max(afterSigtermMs, afterKillMs) / 1000, note));
  }
  if (wanted(MEMORY_GOAL)) {
    const memory = await measureMemory(keys);
    const note = `peak ${Math.round(memory.peakBytes / 1e6)} MB${keys === 1_000_000 ? '' : `, only ${keys} keys`}`;
    rows.push(limitRow(MEMORY_GOAL, memory.residentBytes / 1e6, note));
  }
  for (const trial of options.quick ? [] : TRIALS.filter(({ name }) => name.includes(options.match))) {
    for (const { goal, value, note } of await trial.measure(binary)) rows.push(limitRow(goal, value, note));
  }
  return rows;
}

function limitRow(goal: LimitGoal, value: number, note: string): Row {
  const digits = goal.unit === 'MB' || goal.unit === 'bytes' ? 0 : 2;
  return {
    what: goal.what,
    ratio: null,
    value: `${value.toFixed(digits)} ${goal.unit} (${note})`,
    floor: `≤ ${goal.floor} ${goal.unit}`,
    aim: `≤ ${goal.aim} ${goal.unit}`,
    verdict: value <= goal.aim ? 'aim' : value <= goal.floor ? 'floor' : 'MISSED',
  };
}

function rateTable(rates: Rates): string {
  const rows = [...rates].map(([id, found]) => [
    id,
    String(Math.round(median(found.map(({ rps }) => rps)))),
    found.map(({ rps }) => Math.round(rps)).join(' '),
    median(found.map(({ p50Ms }) => p50Ms)).toFixed(2),
    median(found.map(({ p99Ms }) => p99Ms)).toFixed(2),
    median(found.map(({ cpuMicros }) => cpuMicros)).toFixed(0),
    found[0]?.hitShare === null || found[0] === undefined
      ? ''
      : `${Math.round(found[0].hitShare * 100)} % deleted their key`,
  ]);
  return table(['measurement', 'median/s', 'rounds', 'p50 ms', 'p99 ms', 'µs of CPU', ''], rows);
}

function writeJson(
  options: Options,
  result: { readonly rates: Rates; readonly etcd: number | null; readonly rows: readonly Row[] },
): void {
  mkdirSync(options.out, { recursive: true });
  const path = join(options.out, `bench-${new Date().toISOString().replaceAll(/[:.]/g, '-')}.json`);
  const machine = { cpu: cpus()[0]?.model ?? 'unknown', cores: cpus().length, node: process.version };
  const record = { machine, options, rates: Object.fromEntries(result.rates), etcd: result.etcd, goals: result.rows };
  writeFileSync(path, `${JSON.stringify(record, null, 2)}\n`);
  console.log(`\nwritten to ${path}`);
}

await main();
