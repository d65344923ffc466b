/**
 * Equal seeds give equal runs, byte for byte, in any process. The hash covers the time and order of every event, every
 * chunk that a node received, every write of its log, and the answers to clients. Two processes with different
 * irrelevant conditions (time zone, language, memory, compiler) run the same seeds as this one.
 */
import { strict as assert } from 'node:assert';
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { argumentsFor } from '../../tools/launcher.js';
import { TEST_SEED } from '../support/seed.ts';
import { runSeed } from './run.ts';
import { adjustmentOf } from './variant.ts';

const SEEDS = 2;
/** Short, because differences appear soon. */
const CHANGES = { faultTimeMs: 3_000, clientCount: 2, thinkMs: 150 };
const SIMULATE = fileURLToPath(new URL('simulate.ts', import.meta.url));

/** Trace hashes of the seeds from another process. */
async function elsewhere(nodeArgs: readonly string[], environment: NodeJS.ProcessEnv): Promise<string[]> {
  const words = ['--seed', String(TEST_SEED), '--seeds', String(SEEDS), '--with', JSON.stringify(CHANGES)];
  const { stdout } = await promisify(execFile)(process.execPath, [...nodeArgs, ...words], {
    env: { ...process.env, ...environment },
    maxBuffer: 64 * 1024 * 1024,
  });
  return [...stdout.matchAll(/trace ([0-9a-f]+),/g)].map(([, hash]) => hash ?? '');
}

describe('a simulated run', function () {
  this.timeout(600_000);

  it('is the same for the same seed, in any process, and another for another seed', async () => {
    const program = await argumentsFor(SIMULATE);
    const others = Promise.all([
      elsewhere(['--max-semi-space-size=1', ...program], {
        TZ: 'Asia/Kathmandu',
        LANG: 'tr_TR.UTF-8',
        LC_ALL: 'tr_TR.UTF-8',
      }),
      elsewhere(['--max-old-space-size=300', ...program], { TZ: 'America/St_Johns' }),
    ]);
    const here: string[] = [];
    for (let seed = TEST_SEED; seed < TEST_SEED + SEEDS; seed++) {
      here.push((await runSeed(seed, { adjust: adjustmentOf({ with: CHANGES }) })).traceHash);
    }
    assert.notEqual(here[0], here[1]);
    for (const hashes of await others) assert.deepEqual(hashes, here);
  });
});
