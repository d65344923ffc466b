/**
 * `npm run bench:growth`: nodes with default settings grow to gigabytes while another client takes locks. It needs ten
 * times the data in disk space, and fails if a goal is missed.
 */
import { execFile } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { mustExist } from '../../../src/base/assert.ts';
import { type KahunaNode, kahunaServer, startKahuna } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { shareSession } from '../../harness/process.ts';
import { type Argument, textOf } from '../../harness/resp.ts';
import { secondsToCopy, secondsToRead } from './bare-store.ts';
import { PATIENCE_MS, Steps, verdict } from './steps.ts';

const LAST_TENTH_SHARE_MIN = 0.6;
const BARE_SHARE_MIN = 0.5;
const RESTART_RATIO_MAX = 2;
const SCENARIOS = new Map([
  ['working-day', { nodes: 3, run: workingDay }],
  ['restart', { nodes: 1, run: restartAfterKill }],
  ['lock-names', { nodes: 3, run: lockNames }],
]);

const { scenario, keys, bytes } = readOptions(
  'npm run bench:growth --',
  {
    scenario: { default: 'working-day', doc: [...SCENARIOS.keys()].join(', ') },
    keys: { default: 2_000_000, doc: 'number of keys, or of lock names' },
    bytes: { default: 1_000, doc: 'size of each value' },
  },
  process.argv.slice(2),
);
const { nodes, run } = mustExist(SCENARIOS.get(scenario), 'the scenario is one that --help lists');
const tenth = Math.floor(keys / 10);

shareSession();
const cluster = await startKahuna({ nodes, hasAdminPorts: true, splitsUnderLoad: true });
const steps = new Steps(nodeAt(0));
await run().finally(() => cluster.stop());

/** The scrub runs beside all steps, as it does by default. */
async function workingDay(): Promise<void> {
  const rates: number[] = [];
  for (let part = 0; part < 10; part++) rates.push(await loadTenth(part));
  const share = (rates.at(-1) ?? 0) / (rates[0] ?? 1);
  console.log(`last tenth: ${share.toFixed(2)} of the first one's rate, ${verdict(share >= LAST_TENTH_SHARE_MIN)}`);
  const anyKey = (): string => `key:${randomInt(10 * tenth)}`;
  const readRate = await steps.run('cold reads', () => steps.send(tenth, () => ['GET', anyKey()], 4));
  // These need neither a prefetch nor LevelDB, so their rate is an upper bound for cold reads.
  const cachedRate = await steps.run('cached reads', () =>
    steps.send(tenth, () => ['GET', `key:${randomInt(100)}`], 4),
  );
  await steps.run('a backup', backUp);
  await steps.run('a node misses a fifth', async () => {
    await nodeAt(2).terminate();
    return steps.send(2 * tenth, () => set(randomInt(10 * tenth)));
  });
  await steps.run('it catches up', () => restart(nodeAt(2)));
  await nodeAt(1).terminate();
  const bareReadRate = tenth / (await secondsToRead(nodeAt(1).dataFolder, tenth, anyKey));
  console.log(`cached reads: ${(cachedRate / bareReadRate).toFixed(2)} of bare LevelDB's rate for cold reads`);
  compareWithBare('cold reads', readRate, bareReadRate);
  const copyRate = keys / (await secondsToCopy(nodeAt(1).dataFolder));
  const sharedRate = keys / (await secondsToCopy(nodeAt(1).dataFolder, { isShared: true }));
  console.log(
    `with staging and other writes, bare LevelDB copies at ${(sharedRate / copyRate).toFixed(2)} of its rate`,
  );
  nodeAt(1).wipe();
  const rebuildRate = await steps.run('a lost disk is rebuilt', () => restart(nodeAt(1)).then(() => keys));
  compareWithBare('the rebuild', rebuildRate, copyRate);
  await steps.run('a tenth is deleted', () => steps.send(tenth, (i) => ['DEL', `key:${i}`]));
  await checkKeyCount(9 * tenth);
}

/** Compares the time from a start after `kill -9` to readiness, with a tenth of the data and with all of it. */
async function restartAfterKill(): Promise<void> {
  const restartMs = async (): Promise<number> => {
    await nodeAt(0).kill();
    const beganMs = performance.now();
    await restart(nodeAt(0));
    return Math.round(performance.now() - beganMs);
  };
  await loadTenth(0);
  const firstMs = await restartMs();
  for (let part = 1; part < 10; part++) await loadTenth(part);
  const lastMs = await restartMs();
  console.log(`restarts: ${firstMs} ms and ${lastMs} ms, ${verdict(lastMs <= RESTART_RATIO_MAX * firstMs)}`);
  await checkKeyCount(10 * tenth);
}

/** Each name is locked once, so the records of free locks are collected all the time. */
async function lockNames(): Promise<void> {
  for (let part = 0; part < 10; part++) {
    const request = (i: number): Argument[] => {
      const name = `name:${part * tenth + Math.floor(i / 2)}`;
      return ['KAHUNA.LOCK', ...(i % 2 === 0 ? ['ACQUIRE', name, 'owner', 'PX', 30_000] : ['RELEASE', name, 'owner'])];
    };
    await steps.run(`names ${part + 1}/10`, () => steps.send(2 * tenth, request));
  }
}

function compareWithBare(what: string, rate: number, bareRate: number): void {
  const share = rate / bareRate;
  console.log(`${what}: ${share.toFixed(2)} of bare LevelDB's rate, ${verdict(share >= BARE_SHARE_MIN)}`);
}

function nodeAt(i: number): KahunaNode {
  return mustExist(cluster.nodes[i], 'the scenario has that many nodes');
}

function set(i: number): Argument[] {
  return ['SET', `key:${i}`, randomBytes(bytes)];
}

function loadTenth(part: number): Promise<number> {
  return steps.run(`load ${part + 1}/10`, () => steps.send(tenth, (i) => set(part * tenth + i)));
}

async function restart(node: KahunaNode): Promise<number> {
  node.start();
  await node.untilRestored(PATIENCE_MS);
  return 0;
}

async function backUp(): Promise<number> {
  const cli = [join(dirname(kahunaServer()), 'kahuna-cli.js'), '-p', String(nodeAt(0).endpoint.port)];
  await promisify(execFile)(process.execPath, [...cli, 'backup', 'create', join(cluster.folder, 'backup')]);
  return keys;
}

async function checkKeyCount(expected: number): Promise<void> {
  const client = await steps.connect();
  const count = Number(textOf(await client.must('DBSIZE').finally(() => client.close())));
  console.log(`${count} keys are left: ${verdict(count === expected)}`);
}
