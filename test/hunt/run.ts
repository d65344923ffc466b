/** `npm run hunt`: proves that the simulators catch each planted bug. Exit code 1 if one of them escapes. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { endWithUsageError, readOptions } from '../../compat/harness/options.ts';
import { describeHunt, hunt } from './hunt.ts';
import { ALL_BUGS } from './bugs.ts';

const COMMAND = 'npm run hunt --';
const OPTIONS = {
  bug: { default: '', doc: 'only the bugs whose names contain this text' },
  seed: { default: 1, doc: 'the first seed' },
  catches: { default: 2, doc: 'stop hunting a bug when it has been caught this often' },
  jobs: { default: 2, doc: 'number of processes' },
} as const;

const options = readOptions(COMMAND, OPTIONS, process.argv.slice(2));
const chosen = ALL_BUGS.filter(({ name }) => name.includes(options.bug));
if (chosen.length === 0) endWithUsageError(COMMAND, `no planted bug has '${options.bug}' in its name`);

/** A child process hunts each bug whose index it is sent, and answers whether it was caught. */
function serve(): void {
  process.on('message', (index: number) => {
    const bug = chosen[index];
    void hunt(bug, options.seed, options.catches).then((result) => {
      console.log(describeHunt(bug, result));
      process.send(result.catches.length > 0);
    });
  });
}

/** Gives the waiting bugs to a child process, one at a time. Returns the number of those that were caught. */
async function huntInChild(waiting: number[]): Promise<number> {
  const child = fork(process.argv[1], process.argv.slice(2));
  const exited = once(child, 'exit').then(() => null);
  let caughtCount = 0;
  for (let index = waiting.shift(); index !== undefined; index = waiting.shift()) {
    child.send(index);
    const answer = await Promise.race([once(child, 'message'), exited]);
    if (answer === null) {
      console.log(`FAILED  ${chosen[index].name}: its process has ended`);
      return caughtCount + (await huntInChild(waiting));
    }
    if (answer[0] === true) caughtCount++;
  }
  child.kill();
  return caughtCount;
}

if (process.send === undefined) {
  const waiting = [...chosen.keys()];
  const jobs = Math.max(1, Math.min(chosen.length, options.jobs));
  const counts = await Promise.all(Array.from({ length: jobs }, () => huntInChild(waiting)));
  const caughtCount = counts.reduce((sum, count) => sum + count);
  console.log(`\n${caughtCount} of ${chosen.length} planted bugs were caught`);
  process.exitCode = caughtCount === chosen.length ? 0 : 1;
} else {
  serve();
}
