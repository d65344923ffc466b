/** Mocha loads this file before the tests, in each of its processes (see "mocha" in package.json). */
import fc from 'fast-check';
import type { Context } from 'mocha';
import { TEST_SEED } from './seed.ts';
import { selectTests } from './selection.ts';

const speed = process.env['TEST_SPEED'] ?? 'any';
if (speed !== 'fast' && speed !== 'slow' && speed !== 'any') {
  throw new RangeError(`TEST_SPEED must be fast, slow or any, not '${speed}'`);
}

fc.configureGlobal({ seed: TEST_SEED });

export const mochaHooks = {
  async beforeAll(this: Context): Promise<void> {
    const root = this.runnable().parent;
    if (root !== undefined && speed !== 'any') selectTests(root, speed);
    // Mocha loads a file as CommonJS if it can, and otherwise as an ES module, which gets another copy of fast-check.
    (await import('fast-check')).configureGlobal({ seed: TEST_SEED });
  },
};
