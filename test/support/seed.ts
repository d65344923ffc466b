/**
 * The seed of randomized tests. It is fixed, so that a run depends only on the code. `SEED=n` selects another one, and
 * `npm run soak` tries fresh ones.
 */
const DEFAULT_SEED = 1;

export const TEST_SEED = Number(process.env['SEED'] ?? DEFAULT_SEED);

if (!Number.isSafeInteger(TEST_SEED)) throw new RangeError(`SEED must be an integer, not '${process.env['SEED']}'`);
