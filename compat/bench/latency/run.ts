/**
 * The latency of locks in an open loop (open-loop.ts). Kahuna, the floor server and Redis take turns, alone and beside
 * background writes. Each figure but the maximum is the median of the rounds. The floor follows Redis, so that Kahuna's
 * background work has ended by then. The exit code is 1 if a goal is missed.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { readOptions } from '../../harness/options.ts';
import { shareSession } from '../../harness/process.ts';
import { median, percentile, table } from '../../harness/report.ts';
import { pause } from '../../harness/wait.ts';
import { Contestants } from '../contestants.ts';
import type { Contestant } from '../goals.ts';
import { type LockKind, OpenLoop } from './open-loop.ts';

const options = readOptions(
  'bench:latency',
  {
    rounds: { default: 5, doc: 'rounds of each load' },
    seconds: { default: 30, doc: 'duration of a round; 600 includes rotations of the log and compactions' },
    warmup: { default: 10, doc: 'seconds of each load that are not counted' },
    rate: { default: 1_000, doc: 'lock cycles per second' },
    writes: { default: '0,1000', doc: 'rates of background writes of 1 KB' },
    random: { default: false, doc: 'write values that cannot be compressed' },
    match: { default: '', doc: 'besides the floor, only the rows whose name contains this' },
    out: { default: 'compat/bench/out/latency.json', doc: 'file for the results' },
  },
  process.argv.slice(2),
);

interface Row {
  readonly name: string;
  readonly server: Contestant;
  readonly lock: LockKind;
}

const FLOOR: Row = { name: 'Floor server', server: 'floor-3', lock: 'SET NX PX' };
const OTHERS: readonly Row[] = [
  { name: 'Kahuna, KAHUNA.LOCK', server: 'kahuna-3 leader', lock: 'KAHUNA.LOCK' },
  { name: 'Kahuna, SET NX PX', server: 'kahuna-3 leader', lock: 'SET NX PX' },
  { name: 'Redis, one node', server: 'redis', lock: 'SET NX PX' },
];
const SETTLE_MS = 3_000;
const SHARES = [0.5, 0.99, 0.999, 1];
/** The highest p50 and p99 that Kahuna may have, as multiples of the floor's. */
const RATIOS_MAX = { alone: [1.6, 2.5], besideWrites: [Number.POSITIVE_INFINITY, 3] };

interface Round {
  /** One for each of SHARES. */
  readonly ms: readonly number[];
  /** For each request, summed over all nodes. */
  readonly cpuMicros: number;
}

interface Result extends Row, Round {
  readonly writes: number;
  /** Of p50 and p99 to those of the floor in the same round. */
  readonly ratios: readonly number[];
}

const rows = [FLOOR, ...OTHERS.filter(({ name }) => name.includes(options.match))];
shareSession();
const servers = await Contestants.start(rows.map(({ server }) => server));

async function measure({ server, lock }: Row, writes: number, seconds: number): Promise<Round> {
  const cpuMicros = (): number => servers.processesOf(server).reduce((sum, one) => sum + one.cpuMicros(), 0);
  const loop = await OpenLoop.connect(await servers.endpointOf(server));
  const load = { lock, rate: options.rate, writes, seconds, isRandom: options.random };
  const before = cpuMicros();
  const { tookMs } = await loop.run(load).finally(() => loop.close());
  const requests = 2 * tookMs.length + writes * seconds;
  return { cpuMicros: (cpuMicros() - before) / requests, ms: SHARES.map((share) => percentile(tookMs, share)) };
}

async function compare(writes: number): Promise<Result[]> {
  const rounds = rows.map((): Round[] => []);
  for (const row of rows) await measure(row, writes, options.warmup);
  await pause(SETTLE_MS);
  for (let round = 0; round < options.rounds; round++) {
    for (const [i, row] of rows.entries()) {
      const result = await measure(row, writes, options.seconds);
      rounds[i].push(result);
      console.error(`round ${round + 1}, ${row.name}: ${result.ms.map((ms) => ms.toFixed(2)).join(', ')} ms`);
    }
  }
  return rows.map((row, i) => ({
    ...row,
    writes,
    ms: SHARES.map((share, at) => {
      const all = rounds[i].map(({ ms }) => ms[at]);
      return share === 1 ? Math.max(...all) : median(all);
    }),
    cpuMicros: median(rounds[i].map(({ cpuMicros }) => cpuMicros)),
    ratios: [0, 1].map((at) => median(rounds[i].map(({ ms }, round) => ms[at] / rounds[0][round].ms[at]))),
  }));
}

function isMissed({ server, writes, ratios }: Result): boolean {
  const limits = writes === 0 ? RATIOS_MAX.alone : RATIOS_MAX.besideWrites;
  return server === 'kahuna-3 leader' && ratios.some((ratio, at) => ratio > limits[at]);
}

const results: Result[] = [];
try {
  for (const writes of options.writes.split(',')) results.push(...(await compare(Number(writes))));
} finally {
  await servers.stop();
}
const headers = [
  `Node.js ${process.version}`,
  'writes',
  'p50',
  'p99',
  'p99.9',
  'max',
  'CPU',
  'p50 ratio',
  'p99 ratio',
  '',
];
const cells = results.map((result) => [
  result.name,
  String(result.writes),
  ...result.ms.map((ms) => `${ms.toFixed(2)} ms`),
  `${result.cpuMicros.toFixed(0)} µs`,
  ...result.ratios.map((ratio) => `${ratio.toFixed(2)} ×`),
  isMissed(result) ? 'MISSED' : '',
]);
console.log(table(headers, cells));
mkdirSync(dirname(options.out), { recursive: true });
writeFileSync(options.out, `${JSON.stringify(results, null, 2)}\n`);
if (results.some(isMissed)) process.exitCode = 1;
