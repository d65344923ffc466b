/**
 * `npm run simulate`: runs simulated clusters by seed.
 *
 * Exit codes: 1 a rule was broken, 2 no progress after the end of the faults, 3 equal seeds gave unequal runs, 4 the
 * runs contained too few events to prove anything. A failure prints all details and the command that replays it.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { endWithUsageError, readOptions } from '../../compat/harness/options.ts';
import { freshSeed } from '../../compat/harness/random.ts';
import { SEEDS_FOR_EVIDENCE, missingEvidence } from './evidence.ts';
import { describeFailure } from './failure.ts';
import type { Profile } from './profile.ts';
import { type Report, runSeed, type RunOptions } from './run.ts';
import { shrink } from './shrink.ts';
import { SIZES } from './sizes.ts';
import { type Variant, adjustmentOf, flagsOf } from './variant.ts';
import { watchSeeds } from './watch.ts';

const EXIT = { violation: 1, noProgress: 2, nonDeterminism: 3, vacuous: 4 } as const;
/** The path of this program: its source, or its bundle. */
const [, PROGRAM = ''] = process.argv;
const FAILURES_MAX = 5;
/** Up to this number of seeds, the hash of each is printed. */
const SEEDS_TOLD = 3;

const COMMAND = 'npm run simulate --';
const OPTIONS = {
  seed: { default: -1, doc: 'the first seed; -1 = a fresh one with --minutes, otherwise 1' },
  seeds: { default: 0, doc: 'number of seeds; 0 = as many as fit into --minutes, otherwise one' },
  stride: { default: 1, doc: 'distance between two seeds' },
  minutes: { default: 0, doc: 'start no further seed after this time; 0 = no limit' },
  jobs: { default: 0, doc: 'number of processes; 0 = two for fresh seeds, otherwise one' },
  'memory-mb': { default: 6144, doc: 'a seed fails if its process needs more memory than this' },
  shrink: { default: false, doc: 'make the first failure smaller' },
  'shrink-minutes': { default: 5, doc: 'time limit of --shrink' },
  with: { default: '', doc: 'JSON that changes the profile of each seed, as a shrunk failure prints it' },
  profile: { default: '', doc: `a fixed size for measuring speed: ${Object.keys(SIZES).join(' or ')}` },
  merges: { default: false, doc: 'every seed merges partitions, not only one in ten' },
  idle: { default: false, doc: 'every seed has phases in which groups are idle, not only one in seven' },
  twice: { default: false, doc: 'run each seed twice, and require equal runs' },
  trace: { default: false, doc: 'print each event as it happens' },
} as const;

const options = readOptions(COMMAND, OPTIONS, process.argv.slice(2));

interface Summary {
  seeds: number;
  readonly failed: number[];
  events: number;
  simulatedMs: number;
  cpuMs: number;
  exitCode: number;
  readonly marks: Map<string, number>;
}

/** A summary in the form sent between processes. */
type Told = Omit<Summary, 'marks'> & { readonly marks: readonly (readonly [string, number])[] };

function readVariant(): Variant {
  const { merges, idle, profile } = options;
  if (profile !== '' && !Object.hasOwn(SIZES, profile)) {
    endWithUsageError(COMMAND, `--profile needs one of ${Object.keys(SIZES).join(', ')}`);
  }
  return { merges, idle, profile, with: readChanges(options.with) };
}

function readChanges(text: string): Partial<Profile> {
  try {
    const changes: unknown = JSON.parse(text === '' ? '{}' : text);
    if (typeof changes === 'object' && changes !== null && !Array.isArray(changes)) return changes;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  endWithUsageError(COMMAND, '--with needs a JSON object');
}

async function runSeeds(first: number): Promise<Summary> {
  const { minutes, stride } = options;
  const startedMs = performance.now();
  const run: RunOptions = {
    adjust: adjustmentOf(variant),
    ...(options.trace ? { onTrace: (line: string) => console.log(line) } : {}),
  };
  const summary: Summary = {
    seeds: 0,
    failed: [],
    events: 0,
    simulatedMs: 0,
    cpuMs: 0,
    exitCode: 0,
    marks: new Map(),
  };
  const begins = watchSeeds(undefined, options['memory-mb'] * 1024 ** 2, flagsOf(variant));
  for (let i = 0, seed = first; i < seeds; i++, seed += stride) {
    if (minutes > 0 && performance.now() - startedMs > minutes * 60_000) break;
    begins(seed);
    const before = process.cpuUsage();
    const report = await runSeed(seed, run);
    summary.cpuMs += process.cpuUsage(before).user / 1_000;
    add(summary, report);
    if (seeds <= SEEDS_TOLD) console.log(`seed ${seed}: trace ${report.traceHash}, ${JSON.stringify(report.profile)}`);
    if (options.twice) await compare(report, run, summary);
    if (report.violations.length > 0) await tell(report, run, summary);
    if (summary.failed.length >= FAILURES_MAX) break;
  }
  return summary;
}

function add(summary: Summary, report: Report): void {
  summary.seeds++;
  summary.events += report.events;
  summary.simulatedMs += report.simulatedMs;
  for (const [mark, times] of report.marks) summary.marks.set(mark, (summary.marks.get(mark) ?? 0) + times);
}

async function compare(report: Report, run: RunOptions, summary: Summary): Promise<void> {
  const again = await runSeed(report.seed, run);
  if (again.traceHash === report.traceHash && again.events === report.events) return;
  summary.failed.push(report.seed);
  summary.exitCode = EXIT.nonDeterminism;
  const [lines, otherLines] = [report.lines, again.lines];
  const at = lines.findIndex((line, i) => line !== otherLines[i]);
  console.log(`seed ${report.seed} made two runs, ${report.traceHash} and ${again.traceHash}; they differ first here:`);
  console.log(`  ${lines[at] ?? '(the end)'}\n  ${otherLines[at] ?? '(the end)'}`);
  console.log(`replay: ${COMMAND} --seed ${report.seed}${flagsOf(variant)} --twice`);
}

async function tell(report: Report, run: RunOptions, summary: Summary): Promise<void> {
  summary.failed.push(report.seed);
  const isStuck = [...report.failedCheckers].every((checker) => checker === 'progress');
  summary.exitCode ||= isStuck ? EXIT.noProgress : EXIT.violation;
  const isFirst = summary.failed.length === 1;
  const untilMs = performance.now() + options['shrink-minutes'] * 60_000;
  const { onTrace: _, ...silent } = run;
  const goesOn = (): boolean => performance.now() < untilMs;
  const shrunk = options.shrink && isFirst ? await shrink(report, { goesOn, run: silent }) : undefined;
  console.log(describeFailure(report, shrunk, variant));
}

/** Runs seeds in several processes, each with every n-th seed. */
async function runJobs(first: number, jobs: number): Promise<Summary> {
  const children = Array.from({ length: jobs }, (_, i) => {
    const share = {
      jobs: 1,
      seed: first + i * options.stride,
      stride: jobs * options.stride,
      seeds: Math.ceil((seeds - i) / jobs),
    };
    // Of two values for an option, the later one counts.
    return fork(PROGRAM, [
      ...process.argv.slice(2),
      ...Object.entries(share).map(([name, value]) => `--${name}=${value}`),
    ]);
  });
  const summaries = await Promise.all(children.map(summaryOf));
  const total: Summary = { seeds: 0, failed: [], events: 0, simulatedMs: 0, cpuMs: 0, exitCode: 0, marks: new Map() };
  for (const summary of summaries) {
    total.seeds += summary.seeds;
    total.failed.push(...summary.failed);
    total.events += summary.events;
    total.simulatedMs += summary.simulatedMs;
    total.cpuMs += summary.cpuMs;
    total.exitCode ||= summary.exitCode;
    for (const [mark, times] of summary.marks) total.marks.set(mark, (total.marks.get(mark) ?? 0) + times);
  }
  return total;
}

/** A process that ends without a result has met a seed that does not end, or needs too much memory. */
function summaryOf(child: ChildProcess): Promise<Told> {
  return new Promise((resolve) => {
    child.once('message', (told) => {
      child.removeAllListeners('exit');
      resolve(told as Told);
    });
    child.once('exit', (code, signal) => {
      console.log(`a process ended with ${signal ?? String(code)} before it told its result`);
      resolve({ seeds: 0, failed: [], events: 0, simulatedMs: 0, cpuMs: 0, exitCode: EXIT.noProgress, marks: [] });
    });
  });
}

function print(summary: Summary): void {
  const { failed, events, simulatedMs, cpuMs } = summary;
  for (const [mark, times] of [...summary.marks].sort()) console.log(`  ${mark}: ${times}`);
  console.log(
    `${summary.seeds} seeds, ${failed.length} failed${failed.length > 0 ? ` (${failed.join(' ')})` : ''}; ` +
      `${(simulatedMs / 1000).toFixed(0)} s simulated in ${(cpuMs / 1000).toFixed(1)} s of one core ` +
      `(${(simulatedMs / cpuMs).toFixed(0)} times real time), ${events} events (${((events / cpuMs) * 1000).toFixed(0)} a second)`,
  );
}

const variant = readVariant();
const isFresh = options.seed < 0 && options.minutes > 0;
const first = isFresh ? freshSeed() : options.seed < 0 ? 1 : options.seed;
const seeds = options.seeds || (options.minutes > 0 ? Number.MAX_SAFE_INTEGER : 1);
const jobs = Math.min(seeds, Math.ceil(options.jobs) || (isFresh ? 2 : 1));
if (isFresh) console.log(`fresh seeds from ${first} on`);
const summary = jobs > 1 ? await runJobs(first, jobs) : await runSeeds(first);
if (process.send !== undefined) {
  process.send({ ...summary, marks: [...summary.marks] } satisfies Told, () => process.exit(summary.exitCode));
} else {
  print(summary);
  const isDrawn = flagsOf(variant) === '';
  const missing = isDrawn && summary.seeds >= SEEDS_FOR_EVIDENCE ? missingEvidence(summary.marks, summary.seeds) : [];
  for (const text of missing) console.log(`not enough: ${text}`);
  process.exitCode = summary.exitCode || (missing.length > 0 ? EXIT.vacuous : 0);
}
