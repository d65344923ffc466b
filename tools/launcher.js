/**
 * Runs test code as a bundle, like the server. With `npx mocha FILE` or `node FILE`, Node.js strips the types from each
 * of over a thousand files at every start, which takes seconds.
 */
import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { constants } from 'node:os';
import { dirname, join, relative, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { bundle } from './bundle.js';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
/** A folder from which packages are found as from the sources. */
const CACHE = join(ROOT, 'node_modules', '.cache');

const temporaryFolders = [];
process.once('exit', () => {
  for (const folder of temporaryFolders) rmSync(folder, { recursive: true, force: true });
});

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

/**
 * Bundles files of this project into a folder that is removed when the process exits.
 *
 * @param {readonly string[]} files
 * @returns {Promise<(file: string) => string>} a function that gives the path of a file's bundle
 */
export async function bundleTemporarily(files) {
  mkdirSync(CACHE, { recursive: true });
  const outdir = mkdtempSync(join(CACHE, 'bundle-'));
  temporaryFolders.push(outdir);
  await bundle({
    entryPoints: files.map((file) => resolve(file)),
    outdir,
    outbase: ROOT,
    outExtension: { '.js': '.mjs' },
    splitting: files.length > 1,
    sourcemap: true,
    sourcesContent: false,
    plugins: [sourceLocations],
  });
  return (file) => join(outdir, relative(ROOT, file).replace(/\.ts$/, '.mjs'));
}

/**
 * Bundles a program, and returns the arguments with which Node.js runs it. Its stack traces name the source files.
 *
 * @param {string} file
 * @returns {Promise<string[]>}
 */
export async function argumentsFor(file) {
  const bundled = await bundleTemporarily([file]);
  return ['--enable-source-maps', bundled(file)];
}

/**
 * Runs Node.js in place of this process: it gets the terminal and the signals, and decides the exit code.
 *
 * @param {readonly string[]} args
 */
export function handOver(args, env = process.env) {
  const child = spawn(process.execPath, args, { stdio: 'inherit', env });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => child.kill(signal));
  child.once('exit', (code, signal) => {
    process.exitCode = code ?? 128 + constants.signals[signal];
  });
}
