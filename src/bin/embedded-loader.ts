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
const run = script.runInThisContext() as (require: NodeJS.Require, filename: string) => void;
run(createRequire(filename), filename);

function saveBytecode(): void {
  // V8 accepts bytecode only under the flags with which it was saved, and node/heap-growth.ts has changed this one.
  setFlagsFromString('--heap-growing-percent=0');
  const partial = `${bytecodeFile}.${process.pid}`;
  writeFileSync(partial, script.createCachedData());
  renameSync(partial, bytecodeFile);
}
