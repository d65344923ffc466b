/** Runs the tests with Mocha, as bundles: `node tools/test.js fast|slow|nightly|any|properties [OPTIONS OF MOCHA]`. */
import { readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { bundleTemporarily, handOver } from './launcher.js';

const SETUP = ['test/support/hooks.ts', 'test/support/build-first.ts'];
const JOBS_MAX = 8;
/** A simulated cluster creates many short-lived objects. */
const SLOW_OPTIONS = ['--node-option', 'max-semi-space-size=64'];

/** The files that may have tests of this speed. test/support/selection.ts selects among their tests. */
function filesOf(speed) {
  const files = readdirSync('test', { recursive: true })
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => join('test', name))
    .sort();
  if (speed === 'any') return files;
  if (speed === 'properties') return files.filter((file) => /fast-check|TEST_SEED/.test(readFileSync(file, 'utf8')));
  if (speed === 'fast') return files.filter((file) => !/\.(slow|nightly)\.test\.ts$/.test(file));
  return files.filter((file) => file.endsWith(`.${speed}.test.ts`) || readFileSync(file).includes(`@${speed}`));
}

const [speed, ...options] = process.argv.slice(2);
const files = filesOf(speed);
const bundled = await bundleTemporarily([...SETUP, ...files]);
const { timeout } = JSON.parse(readFileSync('package.json', 'utf8')).mocha;
const jobs = Number(process.env.TEST_JOBS ?? Math.min(JOBS_MAX, availableParallelism()));
handOver(
  [
    createRequire(import.meta.url).resolve('mocha/bin/mocha.js'),
    ...files.map(bundled),
    ...SETUP.flatMap((file) => ['--require', bundled(file)]),
    ...['--no-package', '--timeout', String(timeout), '--reporter', 'dot'],
    ...['--node-option', 'enable-source-maps'],
    ...(jobs > 1 ? ['--parallel', '--jobs', String(jobs)] : []),
    ...(speed === 'fast' ? [] : SLOW_OPTIONS),
    ...options,
  ],
  { ...process.env, TEST_SPEED: speed === 'properties' ? 'any' : speed },
);
