/** Mocha loads this file before the tests, in each of its processes (see "mocha" in package.json). */
import * as fc from 'fast-check';
import type { Context } from 'mocha';
import { TEST_SEED } from './seed.ts';
import { selectTests } from './selection.ts';
import { loadHashes } from '../../src/base/hashes.ts';

const speed = process.env['TEST_SPEED'] ?? 'any';

fc.configureGlobal({ seed: TEST_SEED });

/** A parallel run calls the hooks below for each file, and lists the files that take longer than this. */
const LISTED_FILE_MS = 15_000;
let startMs = 0;

export const mochaHooks = {
  async beforeAll(this: Context): Promise<void> {
    startMs = performance.now();
    const root = this.runnable().parent;
    if (root !== undefined && speed !== 'any') selectTests(root, speed);
    await loadHashes();
  },
  afterAll(this: Context): void {
    const tookMs = performance.now() - startMs;
    const file = this.runnable().parent?.suites[0]?.file;
    if (process.env['MOCHA_WORKER_ID'] === undefined || file === undefined || tookMs < LISTED_FILE_MS) return;
    console.log(`\n${(tookMs / 1_000).toFixed(0)} s: ${file.replace(/^.*\/(test\/.*)\.\w+$/, '$1.ts')}`);
  },
};
