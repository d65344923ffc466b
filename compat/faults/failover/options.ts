/** The command line, which run.ts passes on to scenario.ts. */
import { readNames, readOptions } from '../../harness/options.ts';
import { CASES, type Case } from './cases.ts';

const PROGRAM = 'node compat/faults/failover/run.ts';
const NAMES = CASES.map(({ name }) => name);
const OPTIONS = {
  only: { default: '', doc: `cases to run, separated by commas: ${NAMES.join(', ')}` },
  partitions: { default: 1, doc: 'partitions of the cluster' },
  rounds: { default: 1, doc: 'how often each node is killed and frozen' },
  table: { default: false, doc: 'write the results into docs/reference/compatibility.md' },
} as const;

export const options = readOptions(PROGRAM, OPTIONS, process.argv.slice(2));

const chosen = readNames(PROGRAM, options.only, NAMES);
export const chosenCases: readonly Case[] = CASES.filter(({ name }) => chosen.includes(name));
