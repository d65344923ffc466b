/**
 * `npm run reshape`: a cluster of real processes grows from one node to five, splits, moves and merges partitions, replaces a node that
 * was killed, and shrinks to one node again, while clients of all kinds work. Fails if a program gets an error or counts wrong.
 * With `--random N` four nodes make N random changes instead, and one of them is killed during each.
 */
import { fill } from '../../bench/load.ts';
import { readOptions } from '../../harness/options.ts';
import { keepEvidence } from '../../harness/process.ts';
import { freshSeed } from '../../harness/random.ts';
import { percentile, seconds, table } from '../../harness/report.ts';
import { waitFor } from '../../harness/wait.ts';
import { Findings, type Kind, KINDS } from '../rolling-restart/clients.ts';
import { GrowingCluster } from './cluster.ts';
import { libraryKinds } from './libraries.ts';
import { randomChanges } from './random-changes.ts';

const OPTIONS = {
  keys: { default: 20_000, doc: 'keys of 100 bytes that are there from the start' },
  random: {
    default: 0,
    doc: 'so many random splits, merges and moves, each with a kill -9, instead of the fixed changes',
  },
  seed: { default: -1, doc: 'for --random; -1 = a fresh one' },
} as const;
/** Answers that each kind of client must get after each change. */
const ANSWERS_MIN = 30;

const CHANGES: Readonly<Record<string, (cluster: GrowingCluster) => Promise<unknown>>> = {
  nothing: (cluster) => cluster.command('BALANCE PAUSE'),
  'two nodes join': (cluster) => cluster.start('n2').then(() => cluster.start('n3')),
  SPLIT: (cluster) => cluster.command('SPLIT 1'),
  'SPLIT again': (cluster) => cluster.command('SPLIT 2'),
  // Their first map names nodes that leave later.
  'cluster clients connect': () => Promise.resolve(clients.push(...clusterClients.map(start))),
  'two more nodes join': (cluster) => cluster.start('n4').then(() => cluster.start('n5')),
  MOVE: (cluster) => cluster.command('MOVE 1 FROM n1 TO n4'),
  MERGE: (cluster) => cluster.command('MERGE 2 3'),
  'MERGE, with a move': (cluster) => cluster.command('MERGE 1 4'),
  'SPLIT of the merged': (cluster) => cluster.command('SPLIT 5'),
  'the balancer': (cluster) => cluster.command('BALANCE RESUME'),
  'kill -9 and REPLACE': (cluster) => cluster.replace('n4'),
  DRAIN: (cluster) => cluster.command('DRAIN n2'),
  'REMOVE of four nodes': async (cluster) => {
    for (const name of ['n2', 'n3', 'n4', 'n5']) await cluster.remove(name);
  },
};

const options = readOptions('npm run reshape --', OPTIONS, process.argv.slice(2));
const { queues, clusterClients } = libraryKinds();
const cluster = new GrowingCluster();
const first = await cluster.start('n1');
await fill(first, options.keys, (index) => ['SET', `filler:${index}`, 'x'.repeat(100)]);
let isOver = false;
// These stay at n1: a client whose own node is killed cannot know what has become of its request.
const clients = [...KINDS.filter(({ name }) => name !== 'cluster client'), queues].map(start);

function start({ name, run }: Kind) {
  const findings = new Findings();
  return {
    name,
    findings,
    running: run({ balancer: first, nodes: [first], findings, id: name, isOver: () => isOver }),
  };
}

/** Waits until each kind of client has gone on, and returns the times of the plain commands since the last call. */
async function takeLatencies(): Promise<number[]> {
  const before = clients.map(({ findings }) => findings.latenciesMs.length);
  await waitFor({ what: 'all kinds of clients', timeoutMs: 60_000 }, () =>
    clients.every(
      ({ findings }, i) => findings.errors.length > 0 || findings.latenciesMs.length >= (before[i] ?? 0) + ANSWERS_MIN,
    ),
  );
  return clients.find(({ name }) => name === 'commands')?.findings.latenciesMs.splice(0) ?? [];
}

await takeLatencies();
const rows: string[][] = [];
const seed = options.seed < 0 ? freshSeed() : options.seed;
if (options.random > 0) console.log(`seed ${seed}`);
for (const [name, change] of options.random > 0 ? randomChanges(options.random, seed) : Object.entries(CHANGES)) {
  const startMs = performance.now();
  await change(cluster);
  const places = await cluster.untilAtRest();
  const took = seconds(performance.now() - startMs);
  const latencies = await takeLatencies();
  rows.push([name, took, ...[0.99, 1].map((share) => `${percentile(latencies, share).toFixed(0)} ms`), places]);
}
isOver = true;
await Promise.all(clients.map(({ running }) => running));
console.log(table(['change', 'took', 'p99 of a command', 'longest', 'replicas afterwards'], rows));
const errors = clients.flatMap(({ name, findings }) => findings.errors.slice(0, 5).map((error) => `${name}: ${error}`));
for (const error of errors) console.log(`ERROR ${error}`);
console.log(errors.length === 0 ? 'PASSED reshape' : 'FAILED reshape');
if (errors.length > 0) keepEvidence();
process.exit(errors.length === 0 ? 0 : 1);
