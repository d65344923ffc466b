/**
 * The program that `startServer` and `startCluster` run for each node. Compiling the server would take most of the time
 * of a start, so this file loads it as one script (embedded-main.ts), with bytecode that the build has saved
 * (tools/build.js). Another version of Node.js rejects the bytecode, and compiles the script as usual.
 */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { setFlagsFromString } from 'node:v8';
import { Script } from 'node:vm';
import { mustBeSupported } from './supported.ts';

/** The modules of Node.js that a start needs. */
const BUILT_IN = ['cluster', 'crypto', 'fs/promises', 'net', 'os', 'perf_hooks', 'tty', 'worker_threads', 'zlib'];

mustBeSupported('kahuna');
const filename = fileURLToPath(new URL('embedded-main.cjs', import.meta.url));
const bytecodeFile = `${filename}.bytecode`;
const script = new Script(readFileSync(filename, 'latin1'), {
  filename,
  ...(existsSync(bytecodeFile) ? { cachedData: readFileSync(bytecodeFile) } : {}),
});
if (script.cachedDataRejected === true) {
  process.stdout.write('Kahuna was built with another version of Node.js, so it starts more slowly.\n');
}
// V8 compiles a function at its first call, so the build runs a server, which saves the bytecode as it exits.
if (process.env['_KAHUNA_SAVE_BYTECODE'] === 'yes') process.on('exit', saveBytecode);
const load = createRequire(filename);
// Once a flag has changed, Node.js loads its own modules without their saved bytecode, so they come first.
for (const name of BUILT_IN) load(`node:${name}`);
// The young generation reaches its full size in one step, which saves a dozen collections.
setFlagsFromString('--semi-space-growth-factor=16');
const run = script.runInThisContext() as (require: NodeJS.Require, filename: string) => void;
run(load, filename);

function saveBytecode(): void {
  // V8 accepts bytecode only under the flags with which it was saved. node/heap-growth.ts changes the second one.
  setFlagsFromString('--semi-space-growth-factor=2');
  setFlagsFromString('--heap-growing-percent=0');
  const partial = `${bytecodeFile}.${process.pid}`;
  writeFileSync(partial, script.createCachedData());
  renameSync(partial, bytecodeFile);
}
