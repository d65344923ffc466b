/**
 * Runs randomized tests in short rounds, each with a fresh seed and in a process of its own. A round that fails, hangs
 * or exhausts its memory therefore costs only its own time.
 */
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';

import { PROJECT_FOLDER } from '../../harness/kahuna.ts';
import { freshSeed } from '../../harness/random.ts';
import { type StepResult, stepLine, type Verdict } from '../../harness/report.ts';
import { runBounded } from './bounded-run.ts';

export interface SoakTest {
  readonly name: string;
  /** Its share of the time, relative to the other tests. */
  readonly weight: number;
  /** It starts real servers. Only one such test runs at a time, and the other tests run at a lower priority. */
  readonly isRealTime: boolean;
  readonly command: (round: { readonly seed: number; readonly seconds: number }) => readonly [string, ...string[]];
}

export interface SoakOptions {
  readonly totalMs: number;
  readonly roundMs: number;
  /** No further round of a test begins if less time is left. */
  readonly roundMsMin: number;
  /** A round that is late by this much has failed. */
  readonly overrunMsMax: number;
  readonly memoryBytesMax: number;
  readonly jobs: number;
  /** The logs of failed rounds stay here. */
  readonly folder: string;
  readonly signal: AbortSignal;
  readonly say: (line: string) => void;
}

export interface Round extends StepResult {
  /** Commands that repeat its failures. */
  readonly replays: readonly string[];
}

/**
 * Each round and each server is a session of its own. Linux may share the CPU equally among sessions, and `nice` then
 * counts only within one, so the priority of the session is lowered as well (see "The autogroup feature" in sched(7)).
 */
const LOW_PRIORITY = ['sh', '-c', '{ echo 19 > /proc/self/autogroup; } 2> /dev/null; exec nice "$@"', 'sh'] as const;

export async function soak(tests: readonly SoakTest[], options: SoakOptions): Promise<readonly Round[]> {
  const endMs = performance.now() + options.totalMs;
  const rounds: Round[] = [];
  const startedCounts = new Map(tests.map((test) => [test, 0]));
  let isRealTimeRunning = false;

  /** Real servers come first, because their rounds cannot be made up for in parallel. */
  const nextTest = (leftMs: number): SoakTest | undefined => {
    const candidates = [...startedCounts]
      .filter(
        ([test, count]) => (count === 0 || leftMs >= options.roundMsMin) && !(test.isRealTime && isRealTimeRunning),
      )
      .map(([test, count]) => ({ test, used: count / test.weight }))
      .sort((a, b) => a.used - b.used);
    return (candidates.find(({ test }) => test.isRealTime && options.jobs > 1) ?? candidates[0])?.test;
  };
  const work = async (): Promise<void> => {
    while (!options.signal.aborted) {
      const leftMs = endMs - performance.now();
      const test = nextTest(leftMs);
      if (test === undefined) return;
      startedCounts.set(test, (startedCounts.get(test) ?? 0) + 1);
      if (test.isRealTime) isRealTimeRunning = true;
      const round = await runRound(test, Math.min(options.roundMs, Math.max(leftMs, options.roundMsMin)), options);
      if (test.isRealTime) isRealTimeRunning = false;
      if (round === null) return;
      options.say(stepLine(round));
      rounds.push(round);
    }
  };
  await Promise.all(Array.from({ length: options.jobs }, work));
  return rounds;
}

/** Null if the round was interrupted before it found anything. */
async function runRound(test: SoakTest, lengthMs: number, options: SoakOptions): Promise<Round | null> {
  const seed = freshSeed();
  const command = test.command({ seed, seconds: Math.ceil(lengthMs / 1000) });
  const logFile = join(options.folder, `${test.name}-${seed}.log`);
  const startMs = performance.now();
  const { code, reason } = await runBounded({
    command: test.isRealTime ? command : [...LOW_PRIORITY, ...command],
    cwd: PROJECT_FOLDER,
    logFile,
    timeMsMax: lengthMs + options.overrunMsMax,
    memoryBytesMax: options.memoryBytesMax,
    signal: options.signal,
  });
  const result = { name: test.name, tookMs: performance.now() - startMs };
  const printed = [...readFileSync(logFile, 'utf8').matchAll(/\b(?:replay|again): (np[mx] .*)/g)].map(
    ([, line]) => line,
  );
  const isInterrupted = code === null && options.signal.aborted && printed.length === 0;
  const verdict: Verdict = code === 0 ? 'passed' : 'failed';
  if (verdict === 'failed' && !isInterrupted) {
    // A round that had to be stopped may have hung after its last reported failure.
    const replays = code === null || printed.length === 0 ? [...printed, command.join(' ')] : printed;
    return {
      ...result,
      verdict,
      summary: `seed ${seed} ${reason}; output: ${logFile}`,
      replays: [...new Set(replays)],
    };
  }
  rmSync(logFile);
  return isInterrupted ? null : { ...result, verdict, summary: `seed ${seed}`, replays: [] };
}

export function summaryOf(rounds: readonly Round[]): string {
  const count = (verdict: Verdict): number => rounds.filter((round) => round.verdict === verdict).length;
  return [
    ...rounds
      .filter(({ verdict }) => verdict === 'failed')
      .flatMap((round) => [stepLine(round), ...round.replays.map((command) => `  replay: ${command}`)]),
    `${count('passed')} rounds passed, ${count('failed')} failed`,
  ].join('\n');
}
