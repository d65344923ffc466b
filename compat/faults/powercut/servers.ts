/**
 * Power failures of whole servers: node compat/faults/powercut/servers.ts [--lives N] [--seed N] [--nodes 1|3]
 *
 * Clients write; then all nodes are killed with -9 at once, and their files (the log, the database and all others) are
 * replaced by a state that a power failure could leave (power.ts). The next start has another boot id, as after a real
 * one. The cluster must start by itself, hold every acknowledged write, and hold no write that was never requested.
 * This is repeated several times with the same directories.
 */
import { mkdirSync, mkdtempSync, realpathSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import process from 'node:process';

import { SeededRandom } from '../../../test/doubles/seeded-random.ts';
import { RespClient } from '../../harness/client.ts';
import { type KahunaCluster, startKahuna } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { keepEvidence, temporaryFolder } from '../../harness/process.ts';
import { freshSeed } from '../../harness/random.ts';
import { textOf } from '../../harness/resp.ts';
import { pause } from '../../harness/wait.ts';
import { buildShim, cutPower } from './power.ts';

const OPTIONS = {
  lives: { default: 6, doc: 'power cuts of each cluster' },
  seed: { default: -1, doc: 'what is lost, and when; -1 = a fresh one' },
  nodes: { default: 0, doc: '1 or 3; 0 = first the one, then the other' },
} as const;

const WRITERS = 6;
const KEYS_PER_WRITER = 20;
const VALUE_BYTES_MAX = 3_000;
const LIFE_MIN_MS = 300;
const LIFE_MAX_MS = 2_500;
/** Small files and a checkpoint a second, so that the power fails in many different states. */
const ARGS = ['--log-segment-size', '1mb', '--checkpoint-interval', '1s', '--data-write-buffer-size', '1mb'];

/** A key with rising numbers that one client writes. */
interface Written {
  acknowledged: number;
  sent: number;
}

async function main(): Promise<void> {
  const options = readOptions('node compat/faults/powercut/servers.ts', OPTIONS, process.argv.slice(2));
  const work = realpathSync(temporaryFolder('powercut'));
  const shim = buildShim(work);
  const seed = options.seed < 0 ? freshSeed() : options.seed;
  for (const nodes of options.nodes === 0 ? ([1, 3] as const) : ([options.nodes === 3 ? 3 : 1] as const)) {
    try {
      await play({ nodes, seed, lives: options.lives, shim, work });
    } catch (error) {
      keepEvidence();
      console.log(
        `FAILED  ${nodes} nodes  again: node compat/faults/powercut/servers.ts --nodes ${nodes} --seed ${seed}`,
      );
      throw error;
    }
  }
  process.exit(0);
}

interface Play {
  readonly nodes: 1 | 3;
  readonly seed: number;
  readonly lives: number;
  readonly shim: string;
  readonly work: string;
}

async function play({ nodes, seed, lives, shim, work }: Play): Promise<void> {
  const random = new SeededRandom(seed).fork(`${nodes} nodes`);
  const folder = mkdtempSync(join(work, 'cluster-'));
  const boot = join(folder, 'boot');
  const shadows = new Map<string, string>();
  const restart = (life: number): void =>
    writeFileSync(boot, `00000000-0000-4000-8000-${String(life).padStart(12, '0')}\n`);
  restart(0);
  const cluster = await startKahuna({
    nodes,
    args: ARGS,
    ofNode: (name) => {
      const dataFolder = join(folder, name);
      const shadow = join(folder, `${name}.shadow`);
      mkdirSync(shadow);
      shadows.set(name, shadow);
      const env = { LD_PRELOAD: shim, POWERCUT_ROOT: dataFolder, POWERCUT_SHADOW: shadow, POWERCUT_BOOT: boot };
      return { dataFolder, env: { ...env, UV_USE_IO_URING: '0' } };
    },
  });
  const keys = new Map<string, Written>();
  const lost = { pieces: 0, names: 0 };
  for (let life = 1; life <= lives; life++) {
    const writers = Array.from({ length: WRITERS }, (_, i) =>
      write(cluster, `w${i}`, { keys, random: random.fork(`${life} ${i}`) }),
    );
    await pause(LIFE_MIN_MS + random.below(LIFE_MAX_MS - LIFE_MIN_MS));
    await Promise.all(cluster.nodes.map((node) => node.kill()));
    await Promise.all(writers);
    for (const { name, dataFolder } of cluster.nodes) {
      const cut = cutPower({
        root: dataFolder,
        shadow: shadows.get(name) ?? '',
        random,
        isDatabase: (path) => basename(path) === 'data',
      });
      lost.pieces += cut.tornSectors;
      lost.names += cut.tornNames;
    }
    restart(life);
    for (const node of cluster.nodes) node.start();
    await cluster.untilAllReady();
    await check(cluster, keys);
  }
  const acknowledged = [...keys.values()].reduce((sum, key) => sum + key.acknowledged, 0);
  if (lost.pieces === 0 || acknowledged < lives * 100)
    throw new Error(`no evidence: ${JSON.stringify(lost)}, ${acknowledged} writes`);
  await cluster.stop();
  console.log(
    `PASSED  ${nodes} nodes  ${lives} power cuts, ${acknowledged} writes acknowledged, ${lost.pieces} pieces of files and ${lost.names} names were in doubt; seed ${seed}`,
  );
}

/** Writes until the connection ends. */
async function write(
  { endpoints }: KahunaCluster,
  writer: string,
  { keys, random }: { readonly keys: Map<string, Written>; readonly random: SeededRandom },
): Promise<void> {
  const client = await RespClient.connect(random.pick(endpoints)).catch(() => null);
  while (client?.isOpen === true) {
    const key = `${writer}:${random.below(KEYS_PER_WRITER)}`;
    const written = keys.get(key) ?? { acknowledged: 0, sent: 0 };
    keys.set(key, written);
    written.sent++;
    const outcome = await client.outcome('SET', key, `${written.sent} ${'x'.repeat(random.below(VALUE_BYTES_MAX))}`);
    if (outcome.class === 'ok') written.acknowledged = written.sent;
  }
}

async function check({ endpoints }: KahunaCluster, keys: ReadonlyMap<string, Written>): Promise<void> {
  for (const endpoint of endpoints) {
    const client = await RespClient.connect(endpoint);
    for (const [key, written] of keys) {
      const found = Number((textOf(await client.must('GET', key)) ?? '0').split(' ', 1)[0]);
      if (found < written.acknowledged || found > written.sent) {
        throw new Error(
          `${key} holds ${found} at ${endpoint.name}; ${written.acknowledged} was acknowledged, ${written.sent} sent`,
        );
      }
      written.acknowledged = found;
    }
    client.close();
  }
}

await main();
