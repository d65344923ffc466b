/**
 * Runs the tests with Mocha: `node tools/test.js fast|slow|any [OPTIONS OF MOCHA]`.
 *
 * The tests are bundled first, like the server. The loader for TypeScript, which `npx mocha FILE` uses, names every
 * closure at run time and reads every import through a getter, which makes simulated clusters much slower.
 */
import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { availableParallelism } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { bundle } from './bundle.js';

/** A folder from which packages are found as from the sources. */
const CACHE = join('node_modules', '.cache');
const SETUP = ['test/support/hooks.ts', 'test/support/build-first.ts'];
const JOBS_MAX = 8;
/** A simulated cluster creates many short-lived objects. */
const SLOW_OPTIONS = ['--node-option', 'max-semi-space-size=64'];

/** Tests find their data and their programs relative to their source files. */
const sourceLocations = {
  name: 'source-locations',
  setup(build) {
    build.onLoad({ filter: /\.[jt]s$/ }, ({ path }) => ({
      loader: 'ts',
      contents: readFileSync(path, 'utf8')
        .replace(/(?<!['"`])import\.meta\.url/g, () => JSON.stringify(pathToFileURL(path).href))
        .replace(/(?<!['"`])import\.meta\.dirname/g, () => JSON.stringify(dirname(path))),
    }));
  },
};

/** The files that may have tests of this speed. test/support/selection.ts selects among their tests. */
function filesOf(speed) {
  const files = readdirSync('test', { recursive: true })
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => join('test', name))
    .sort();
  const isSlow = (file) => file.endsWith('.slow.test.ts');
  if (speed === 'fast') return files.filter((file) => !isSlow(file));
  return speed === 'slow' ? files.filter((file) => isSlow(file) || readFileSync(file).includes('@slow')) : files;
}

const [speed, ...options] = process.argv.slice(2);
const files = filesOf(speed);
mkdirSync(CACHE, { recursive: true });
const outdir = mkdtempSync(join(CACHE, 'tests-'));
process.once('exit', () => rmSync(outdir, { recursive: true, force: true }));
await bundle({
  entryPoints: [...SETUP, ...files],
  outdir,
  outbase: '.',
  outExtension: { '.js': '.mjs' },
  splitting: true,
  sourcemap: true,
  sourcesContent: false,
  plugins: [sourceLocations],
});

const bundled = (file) => resolve(outdir, file.replace(/\.ts$/, '.mjs'));
const { timeout } = JSON.parse(readFileSync('package.json', 'utf8')).mocha;
const jobs = Number(process.env.TEST_JOBS ?? Math.min(JOBS_MAX, availableParallelism()));
const mocha = spawn(
  process.execPath,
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
  { stdio: 'inherit', env: { ...process.env, TEST_SPEED: speed } },
);
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => mocha.kill(signal));
mocha.once('exit', (code) => {
  process.exitCode = code ?? 1;
});
