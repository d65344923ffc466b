/** `npm run soak`: looks for new failures with fresh seeds. CI uses fixed ones. Exit code 1 if a round failed. */
import { mkdtempSync, readdirSync, rmdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { kahunaServer } from '../../harness/kahuna.ts';
import { endWithUsageError, readNames, readOptions } from '../../harness/options.ts';
import { soak, type SoakTest, summaryOf } from './soak.ts';

const PROGRAM = 'npm run soak --';
const ROUND_SECONDS = 120;
const ROUND_SECONDS_MIN = 30;
/** The last seed of the simulator may be a long one, and the fuzzer loads each of its targets in a new thread. */
const OVERRUN_MS_MAX = 10 * 60_000;
/** The simulator stops below the limit of its round, because only it can name the seed. */
const SIMULATOR_MEMORY_SHARE = 0.75;

function script(name: string, flags: Readonly<Record<string, number>>): readonly [string, ...string[]] {
  return ['npm', 'run', name, '--', ...Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, String(value)])];
}

function minutesOf(seconds: number): number {
  return Number((seconds / 60).toFixed(2));
}

const TESTS: readonly SoakTest[] = [
  {
    name: 'simulate',
    weight: 4,
    isRealTime: false,
    command: ({ seed, seconds }) =>
      script('simulate', {
        seed,
        minutes: minutesOf(seconds),
        'memory-mb': Math.floor(options['memory-mb'] * SIMULATOR_MEMORY_SHARE),
      }),
  },
  { name: 'fuzz', weight: 1, isRealTime: false, command: ({ seed, seconds }) => script('fuzz', { seed, seconds }) },
  {
    name: 'properties',
    weight: 1,
    isRealTime: false,
    command: ({ seed }) => ['env', `SEED=${seed}`, 'npm', 'run', 'test:properties'],
  },
  {
    name: 'chaos',
    weight: 2,
    isRealTime: true,
    command: ({ seed, seconds }) => script('chaos', { seed, minutes: minutesOf(seconds) }),
  },
  {
    name: 'store-soak',
    weight: 1,
    isRealTime: true,
    command: ({ seed, seconds }) => script('store-soak', { seed, seconds }),
  },
];
const NAMES = TESTS.map(({ name }) => name);

const OPTIONS = {
  minutes: { default: 15, doc: 'length of the run; each test gets at least one round' },
  only: { default: '', doc: `tests to run, separated by commas: ${NAMES.join(', ')}` },
  jobs: { default: 2, doc: 'rounds that run at the same time; at most one of them starts real servers' },
  'memory-mb': { default: 4096, doc: 'a round fails if its processes together need more memory than this' },
} as const;

const options = readOptions(PROGRAM, OPTIONS, process.argv.slice(2));
const chosen = readNames(PROGRAM, options.only, NAMES);
if (!Number.isInteger(options.jobs) || options.jobs < 1) endWithUsageError(PROGRAM, '--jobs needs an integer above 0');

kahunaServer();
const folder = mkdtempSync(join(tmpdir(), 'kahuna-soak-'));
const interruption = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => interruption.abort());

console.log(`soak: ${chosen.join(', ')} for ${options.minutes} minutes; Ctrl-C ends it early, with the summary`);
const totalMs = options.minutes * 60_000;
const rounds = await soak(
  TESTS.filter(({ name }) => chosen.includes(name)),
  {
    totalMs,
    roundMs: Math.max(ROUND_SECONDS_MIN * 1000, Math.min(ROUND_SECONDS * 1000, totalMs / chosen.length)),
    roundMsMin: ROUND_SECONDS_MIN * 1000,
    overrunMsMax: OVERRUN_MS_MAX,
    memoryBytesMax: options['memory-mb'] * 1024 ** 2,
    jobs: options.jobs,
    folder,
    signal: interruption.signal,
    say: (line) => console.log(line),
  },
);
if (readdirSync(folder).length === 0) rmdirSync(folder);
console.log(`\n== soak\n${summaryOf(rounds)}`);
process.exitCode = rounds.some(({ verdict }) => verdict === 'failed') ? 1 : 0;
