/**
 * `npm run chaos`: real nodes behind proxies that break their links, processes that are killed, stopped, wiped and
 * moved in time, and clients on real sockets whose histories are checked by the same checkers as in the simulator.
 *
 * The seed repeats the choices of a run, not its timing: real processes are not deterministic.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';

import { type OptionValues, readNames, readOptions } from '../../harness/options.ts';
import { keepEvidence, removeFolder } from '../../harness/process.ts';
import { freshSeed, seededRandom } from '../../harness/random.ts';
import { seconds } from '../../harness/report.ts';
import { FAULTS } from './faults/index.ts';
import { htmlReport } from './html-report.ts';
import {
  CROSSED_DURING_FAULTS,
  FORWARDED_DURING_FAULTS,
  type RunResult,
  type RunSetup,
  runScenario,
} from './scenario-run.ts';
import { isTimed, SCENARIOS, type Scenario } from './scenarios.ts';
import { chart, summaryLine } from './text-report.ts';
import { TOTALS } from './workloads/spread-bank.ts';

const PROGRAM = 'npm run chaos --';
const OPTIONS = {
  minutes: { default: 0, doc: 'length of the whole run; 0 = each scenario once for 15 s' },
  scenario: { default: '', doc: 'scenarios to run, separated by commas; none = all' },
  seconds: { default: 0, doc: 'length of a scenario; 0 = a fair share of the minutes, 10 to 60' },
  seed: { default: -1, doc: 'choices of faults and operations; -1 = a fresh one' },
  partitions: { default: 0, doc: 'over how many the keys are spread; 0 = one and eight in turn' },
  clients: { default: 3, doc: 'clients of each workload' },
  html: { default: '', doc: 'file to write a report into, as one page without anything else' },
  list: { default: false, doc: 'tell the scenarios and the faults, and end' },
} as const;

type Options = OptionValues<typeof OPTIONS>;

/** Number of partitions in every second scenario. */
const PARTITIONS = 8;
const LENGTH_DEFAULT_MS = 15_000;
const LENGTH_MIN_MS = 12_000;
const LENGTH_MAX_MS = 60_000;
/** Time that a scenario takes besides its length: start, last reads, checks. */
const OVERHEAD_MS = 9_000;

async function main(): Promise<void> {
  const options = readOptions(PROGRAM, OPTIONS, process.argv.slice(2));
  if (options.list) return list();
  const seed = options.seed < 0 ? freshSeed() : options.seed;
  const scenarios = chosen(options, seed);
  console.log(`chaos: seed ${seed}, scenarios ${scenarios.map(({ name }) => name).join(', ')}`);
  const results: RunResult[] = [];
  const startMs = performance.now();
  const isOver = endOf(options, startMs);
  const lengthMs = lengthOf(options, scenarios.length);
  for (let round = 0; results.length === 0 || (options.minutes > 0 && !isOver(lengthMs)); round += 1) {
    for (const [index, scenario] of scenarios.entries()) {
      // The first round runs overtime until it has its evidence, because a long scenario may have used up the time.
      if (results.length > 0 && isOver(lengthMs) && (round > 0 || missingEvidence(results).length === 0)) break;
      // A single scenario with a given seed repeats an earlier one: the seed is then that of the scenario.
      const isRepetition = options.seed >= 0 && scenarios.length === 1 && round === 0;
      const inTurn = (index + round) % 2 === 0 ? PARTITIONS : 1;
      const partitions = options.partitions > 0 ? options.partitions : inTurn;
      const ownSeed = isRepetition ? seed : seedOf(seed, scenario, round);
      results.push(await one({ scenario, seed: ownSeed, partitions, lengthMs, clientCount: options.clients }));
    }
  }
  const left = scenarios.filter((scenario) => results.every((result) => result.scenario !== scenario));
  tell(results, left, performance.now() - startMs);
  const missing = missingEvidence(results);
  for (const text of missing) console.log(`NO EVIDENCE  ${text}`);
  if (options.html !== '') {
    mkdirSync(dirname(resolve(options.html)), { recursive: true });
    writeFileSync(options.html, htmlReport(results, seed));
    console.log(`report: ${resolve(options.html)}`);
  }
  const hasFailed = missing.length > 0 || results.some((result) => result.verdict === 'failed');
  process.exit(hasFailed ? 1 : 0);
}

function list(): void {
  for (const { name, nodes, faults } of SCENARIOS)
    console.log(`${name.padEnd(14)} ${nodes} nodes: ${faults.join(', ')}`);
  console.log();
  for (const { name, doc } of FAULTS) console.log(`${name.padEnd(18)} ${doc}`);
}

/**
 * The scenarios in order, beginning at an index that depends on the seed, so that short runs reach all of them in time.
 */
function chosen(options: Options, seed: number): readonly Scenario[] {
  const first = options.minutes === 0 ? 0 : seed % SCENARIOS.length;
  if (options.scenario === '') return [...SCENARIOS.slice(first), ...SCENARIOS.slice(0, first)];
  const known = SCENARIOS.map(({ name }) => name);
  const names = readNames(PROGRAM, options.scenario, known);
  return names.flatMap((name) => SCENARIOS.filter((scenario) => scenario.name === name));
}

/** Returns a function that tells whether another scenario of a given length would end too late. */
function endOf({ minutes }: Options, startMs: number): (lengthMs: number) => boolean {
  const endMs = minutes === 0 ? Number.POSITIVE_INFINITY : startMs + minutes * 60_000;
  return (lengthMs) => performance.now() + lengthMs + OVERHEAD_MS > endMs;
}

function lengthOf({ seconds: wanted, minutes }: Options, count: number): number {
  if (wanted > 0) return wanted * 1000;
  if (minutes === 0) return LENGTH_DEFAULT_MS;
  return Math.min(LENGTH_MAX_MS, Math.max(LENGTH_MIN_MS, (minutes * 60_000) / count - OVERHEAD_MS));
}

function seedOf(seed: number, { name }: Scenario, round: number): number {
  return seededRandom(seed).fork(`${name} ${round}`).integer(0, 0x7fff_ffff);
}

async function one(setup: Omit<RunSetup, 'say'>): Promise<RunResult> {
  const { scenario, seed, partitions, lengthMs } = setup;
  const size = `${scenario.nodes} nodes${partitions > 1 ? `, ${partitions} partitions` : ''}`;
  console.log(`\n== ${scenario.name}: ${size}, ${seconds(lengthMs)}, seed ${seed}`);
  const result = await runScenario({ ...setup, say: (line) => console.log(line) });
  console.log(chart(result));
  for (const text of result.violations.slice(0, 20)) console.log(`  VIOLATION  ${text}`);
  if (result.violations.length > 20) console.log(`  … and ${result.violations.length - 20} more`);
  for (const text of result.missing) console.log(`  NO EVIDENCE  ${text}`);
  console.log(summaryLine(result));
  if (result.verdict === 'failed') keep(result, lengthMs);
  else if (result.folder !== null) removeFolder(result.folder);
  result.timeline.history.length = 0; // long runs have many of them, and the report is printed
  return result;
}

/** Keeps logs, data and the history of requests, and prints the command that repeats the scenario. */
function keep(result: RunResult, lengthMs: number): void {
  const { scenario, seed, partitions, folder, timeline, violations, missing } = result;
  keepEvidence();
  if (folder !== null) {
    const { seconds: perSecond, faults, leaderChanges, troubles, errorLines } = timeline;
    const told = {
      scenario: scenario.name,
      seed,
      violations,
      missing,
      faults,
      leaderChanges,
      troubles,
      errorLines,
      perSecond,
    };
    writeFileSync(join(folder, 'timeline.json'), JSON.stringify(told, null, 1));
    writeFileSync(join(folder, 'history.jsonl'), timeline.history.map((line) => `${JSON.stringify(line)}\n`).join(''));
    console.log(`  logs, data, timeline.json and history.jsonl: ${folder}`);
  }
  console.log(
    `  again: npm run chaos -- --scenario ${scenario.name} --seed ${seed} --partitions ${partitions} --seconds ${Math.round(lengthMs / 1000)}`,
  );
}

function missingEvidence(results: readonly RunResult[]): readonly string[] {
  const idle = idleWorkloads(results).map((name) => `nothing succeeded in the whole run of ${name}`);
  return [...idle, ...missingOfSeveralPartitions(results)];
}

/** Workloads without a successful operation. One scenario may be too short for a workload; a whole run may not. */
function idleWorkloads(results: readonly RunResult[]): readonly string[] {
  const run = results.filter((result) => result.verdict === 'passed');
  const names = new Set(run.flatMap((result) => [...result.okByWorkload.keys()]));
  return [...names].filter((name) => run.every((result) => (result.okByWorkload.get(name) ?? 0) === 0));
}

/** Evidence about several partitions that no scenario has given; nothing is missing if none has passed. */
function missingOfSeveralPartitions(results: readonly RunResult[]): readonly string[] {
  const run = results.filter(
    ({ verdict, partitions, scenario }) => verdict === 'passed' && partitions > 1 && isTimed(scenario),
  );
  if (run.length === 0) return [];
  const wanted = [CROSSED_DURING_FAULTS, FORWARDED_DURING_FAULTS, ...TOTALS];
  return wanted
    .filter((mark) => run.every(({ marks }) => (marks.get(mark) ?? 0) === 0))
    .map((mark) => `no ${mark} in the whole run`);
}

function tell(results: readonly RunResult[], left: readonly Scenario[], tookMs: number): void {
  console.log('\n== chaos');
  for (const result of results) console.log(summaryLine(result));
  if (left.length > 0) console.log(`not run, for lack of time: ${left.map(({ name }) => name).join(', ')}`);
  const count = (verdict: RunResult['verdict']): number =>
    results.filter((result) => result.verdict === verdict).length;
  console.log(`${count('passed')} passed, ${count('failed')} failed in ${seconds(tookMs)}`);
}

await main();
