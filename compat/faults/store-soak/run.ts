/**
 * The soak test of the real store. Three nodes run with tiny buffers and caches, so that LevelDB compacts and values
 * leave memory all the time. Clients overwrite and delete values of all types, and compare each with a model, while the
 * scrub runs and an operator refills, splits, backs up, merges and restarts. At the end every key is compared on each
 * node after a restart of all, and in a restored backup.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type KahunaNode, startKahuna } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { keepEvidence } from '../../harness/process.ts';
import { freshSeed, seededRandom } from '../../harness/random.ts';
import { seconds } from '../../harness/report.ts';
import { askNode, Operator } from './operator.ts';
import { Tally, textsOf, Worker } from './worker.ts';

const OPTIONS = {
  seconds: { default: 60, doc: 'no further round of operations begins after this time' },
  seed: { default: -1, doc: 'for the choices of clients and operator; -1 = a fresh one' },
} as const;
const WORKER_COUNT = 24;
const SETTINGS = {
  maxmemory: '256kb',
  'data-cache-size': '1mb',
  'data-write-buffer-size': '1mb',
  'log-memory-size': '4mb',
  'log-segment-size': '2mb',
  'checkpoint-interval': '1s',
  'scrub-rate': '4mb',
  'scrub-interval': '1s',
  'election-timeout': '3s',
};
/** Lines of a node's log that mean damage. A rebuilt replica would hide it from the clients. */
const DAMAGE = /different data|differs from most|damaged|the scrub must repair/;

const options = readOptions('npm run store-soak --', OPTIONS, process.argv.slice(2));
const seed = options.seed < 0 ? freshSeed() : options.seed;
const random = seededRandom(seed);
const args = Object.entries(SETTINGS).flatMap(([name, value]) => [`--${name}`, value]);
const cluster = await startKahuna({ nodes: 3, args });
const tally = new Tally();
const operator = new Operator(cluster, random.fork('operator'), tally);
const workers = Array.from(
  { length: WORKER_COUNT },
  (_, i) => new Worker(`w${i}`, { nodes: cluster.endpoints, random: random.fork(`w${i}`), tally }),
);
const startMs = performance.now();

async function step(name: string, work: () => Promise<unknown>): Promise<void> {
  if (tally.violations.length > 0) return;
  const stepMs = performance.now();
  await work();
  console.log(
    `${name}: ${seconds(performance.now() - stepMs)}; ${tally.changes} changes and ${tally.reads} reads so far`,
  );
}

async function underLoad(): Promise<void> {
  let isOver = false;
  const working = Promise.all(workers.map((worker) => worker.run(() => isOver || tally.violations.length > 0)));
  const operating = (async () => {
    await step('first writes', () => operator.afterChanges(5_000));
    await operator.ask('KAHUNA.CLUSTER', 'BALANCE', 'PAUSE');
    do for (const [name, work] of Object.entries(operator.steps)) await step(name, work);
    while (performance.now() - startMs < options.seconds * 1_000 && tally.violations.length === 0);
  })().finally(() => (isOver = true));
  await Promise.all([working, operating]);
}

async function compareThrough(node: KahunaNode): Promise<void> {
  await Promise.all(workers.map((worker) => worker.compareAll([node.endpoint])));
  const expected = new Set(workers.flatMap((worker) => worker.presentKeys));
  for (const name of textsOf(await askNode(node, ['KEYS', 'w*']))) {
    if (!expected.delete(name) && !tally.abandoned.has(name))
      tally.violations.push(`KEYS shows the deleted key ${name}`);
  }
  for (const name of expected) tally.violations.push(`KEYS misses ${name}`);
}

async function compareRestored(): Promise<void> {
  // Writes go on, so that the backup reads views that the store has left behind.
  let isOver = false;
  const noise = new Worker('noise', { nodes: cluster.endpoints, random: random.fork('noise'), tally });
  await Promise.all([noise.run(() => isOver), operator.backUp().finally(() => (isOver = true))]);
  const dataFolder = join(cluster.folder, 'restored');
  await operator.cli('restore', operator.backupFolder, dataFolder);
  const restored = await startKahuna({ nodes: 1, ofNode: () => ({ dataFolder }) });
  await compareThrough(restored.nodes[0]);
}

/** A run proves something only if the store did the work that it is meant to test. */
function checkEvidence(): void {
  const compactionsOf = ({ dataFolder }: KahunaNode): number =>
    readFileSync(join(dataFolder, 'data', 'LOG'), 'utf8').split('Compacted ').length - 1;
  const counts = {
    'compactions since the last start': Math.max(...cluster.nodes.map(compactionsOf)),
    'snapshots sent': operator.logLines(/sending a snapshot/).length,
    'rounds of the scrub': operator.logLines(/compared the replicas/).length,
  };
  for (const [name, count] of Object.entries(counts)) {
    console.log(`${name}: ${count}`);
    if (count === 0) tally.violations.push(`the run had no ${name}`);
  }
}

console.log(`seed ${seed}`);
try {
  await underLoad();
  if (tally.violations.length === 0) checkEvidence();
  await step('kill -9 of all nodes', () => operator.restart(cluster.nodes));
  for (const node of cluster.nodes) {
    await step(`all keys at ${node.name}`, () => operator.lead(node).then(() => compareThrough(node)));
  }
  await step('all keys in a restored backup', compareRestored);
} catch (error) {
  tally.violations.push(`${String(error)} ${String((error as Error).cause ?? '')}`);
}
for (const node of cluster.nodes)
  if (!node.isRunning) tally.violations.push(`${node.name}: ${node.process.logTail(3)}`);
const violations = [...tally.violations, ...operator.logLines(DAMAGE)];
for (const violation of violations.slice(0, 10)) console.log(`ERROR ${violation}`);
if (violations.length > 0) {
  keepEvidence();
  console.log(`replay: npm run store-soak -- --seconds ${options.seconds} --seed ${seed}`);
}
console.log(`${violations.length === 0 ? 'PASSED' : 'FAILED'} store-soak`);
process.exit(violations.length === 0 ? 0 : 1);
