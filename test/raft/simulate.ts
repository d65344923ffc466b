/**
 * Runs simulated groups by seed:  npm run raft:simulate -- --seed N [--count M] [--wipe] [--trace]
 * Exit code 1 if a rule was broken. A failing seed is run again with its last events printed.
 */
import { readOptions } from '../../compat/harness/options.ts';
import { wiping } from './simulation/profile.ts';
import { World } from './simulation/world.ts';

const TRACE_LINES = 80;

const OPTIONS = {
  seed: { default: 1, doc: 'the first seed' },
  count: { default: 1, doc: 'number of seeds' },
  wipe: { default: false, doc: 'a minority loses its disks again and again' },
  trace: { default: false, doc: 'print every event' },
} as const;

const options = readOptions('npm run raft:simulate --', OPTIONS, process.argv.slice(2));
const { seed: first, count, wipe: isWiping, trace: isTraced } = options;
const started = performance.now();
const marks = new Map<string, number>();
let events = 0;

for (let seed = first; seed < first + count; seed++) {
  const lines: string[] = [];
  const world = new World(seed, {
    ...(isTraced || count === 1 ? { onTrace: (line: string) => lines.push(line) } : {}),
    ...(isWiping ? { adjust: wiping } : {}),
  });
  try {
    world.run();
  } catch (error) {
    if (lines.length > 0) console.log(lines.slice(isTraced ? 0 : -TRACE_LINES).join('\n'));
    console.log(`seed ${seed}: ${String(error)}`);
    console.log(JSON.stringify(world.profile));
    console.log(`replay: npm run raft:simulate -- --seed ${seed}${isWiping ? ' --wipe' : ''} --trace`);
    if (error instanceof Error && isTraced) console.log(error.stack);
    process.exitCode = 1;
  }
  if (isTraced && process.exitCode !== 1) console.log(lines.join('\n'));
  events += world.events;
  for (const [mark, times] of world.marks) marks.set(mark, (marks.get(mark) ?? 0) + times);
}

const seconds = (performance.now() - started) / 1000;
console.log(
  `${count} seeds, ${events} events, ${seconds.toFixed(1)} s, ${((seconds * 1000) / count).toFixed(1)} ms a seed`,
);
for (const [mark, times] of [...marks].sort()) console.log(`  ${mark}: ${times}`);
