/**
 * Feeds random bytes into every input of the server:
 *
 *   npm run fuzz -- --seconds 90                  a fresh seed, with the time shared by all targets
 *   npm run fuzz -- --inputs 20000 --seed 1       the same inputs on a machine of any speed
 *   npm run fuzz -- --target T --replay FILE      one input, as it was printed or kept
 *
 * Exit code 1 if a rule was broken: the input is written to test/fuzz/failures/, and the command that replays it is
 * printed.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { endWithUsageError, readNames, readOptions } from '../../compat/harness/options.ts';
import { freshSeed } from '../../compat/harness/random.ts';
import { bundleTemporarily } from '../../tools/launcher.js';
import { Judge } from './judge.ts';
import { targets } from './targets.ts';
import { DEFAULTS, type FuzzTarget } from './target.ts';
import { FuzzThread, type WorkOrder, type WorkResult } from './thread.ts';
import { loadHashes } from '../../src/base/hashes.ts';

const FAILURES = fileURLToPath(new URL('./failures', import.meta.url));
/** An input that takes longer than this many of its own bounds counts as endless. */
const STUCK_FACTOR = 40;
const WORK = fileURLToPath(new URL('./work.ts', import.meta.url));

const PROGRAM = 'npm run fuzz --';
const OPTIONS = {
  seconds: { default: 60, doc: 'time for all targets together' },
  inputs: {
    default: 0,
    doc: 'inputs for each target (fewer for slow ones) instead of a time, so that a seed repeats the run',
  },
  target: { default: '', doc: 'targets to run, separated by commas; none = all' },
  seed: { default: -1, doc: 'seed of the mutations; -1 = a fresh one' },
  replay: { default: '', doc: 'run only the input in this file; needs one --target' },
  keep: { default: false, doc: 'add inputs that reached new code to the corpus' },
  list: { default: false, doc: 'list the targets, and exit' },
} as const;

const options = readOptions(PROGRAM, OPTIONS, process.argv.slice(2));

async function replay(target: FuzzTarget, path: string): Promise<void> {
  const judge = new Judge(target, await target.open());
  const error = await judge.judge(readFileSync(path));
  await judge.close();
  console.log(error === null ? `${target.name}: all is well` : (error.stack ?? error.message));
  if (error !== null) process.exitCode = 1;
}

function runTarget(thread: FuzzThread, target: FuzzTarget, order: Omit<WorkOrder, 'target'>): Promise<WorkResult> {
  const stuckMs = Math.max(20_000, (target.msMax ?? DEFAULTS.msMax) * STUCK_FACTOR);
  return thread.run({ ...order, target: target.name }, stuckMs);
}

function tell(target: FuzzTarget, input: Uint8Array, stack: string): void {
  mkdirSync(FAILURES, { recursive: true });
  const path = `${FAILURES}/${target.name}-${Date.now()}`;
  writeFileSync(path, input);
  console.log(
    `${target.name} BROKE A RULE with ${input.length} bytes: ${JSON.stringify(Buffer.from(input).toString('latin1'))}`,
  );
  console.log(stack);
  console.log(`replay: npm run fuzz -- --target ${target.name} --replay ${path}`);
}

async function main(): Promise<void> {
  const known = targets.map(({ name }) => name);
  const names = readNames(PROGRAM, options.target, known);
  const list = targets.filter(({ name }) => names.includes(name));
  if (options.list) {
    for (const { name, about } of list) console.log(`${name.padEnd(18)} ${about}`);
    return;
  }
  if (options.replay !== '') {
    const [target] = list;
    if (target === undefined || list.length > 1) endWithUsageError(PROGRAM, '--replay needs one --target');
    if (!existsSync(options.replay)) endWithUsageError(PROGRAM, `${options.replay} does not exist`);
    return replay(target, options.replay);
  }
  const seed = options.seed < 0 ? freshSeed() : options.seed;
  const limit = options.inputs > 0 ? { inputs: options.inputs } : { ms: (options.seconds * 1_000) / list.length };
  console.log(
    `seed ${seed}, ${'ms' in limit ? `${(limit.ms / 1_000).toFixed(1)} s` : `up to ${limit.inputs} new inputs`} a target`,
  );
  const bundled = await bundleTemporarily([WORK]);
  const thread = new FuzzThread(bundled(WORK));
  const order = { seed, limit, keepsFound: options.keep };
  for (const target of list) {
    const { runs, found, functions, failure } = await runTarget(thread, target, order);
    console.log(
      `${target.name.padEnd(18)} ${String(runs).padStart(8)} inputs, ${found} new, ${functions} functions reached`,
    );
    if (failure === null) continue;
    process.exitCode = 1;
    tell(target, failure.input, failure.stack);
  }
  await thread.close();
}

await loadHashes();
await main();
