/**
 * Runs the server's bundle with the code cache that the build has made of it (tools/bundle.js). Parsing the bundle would
 * take a fifth of the startup (bench: compat/bench, startup). Other versions of Node.js and other systems find no cache.
 */
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { compileFunction } from 'node:vm';

const filename = fileURLToPath(new URL('server-program.cjs', import.meta.url));
const cache = `${filename}.${process.version}-${process.platform}-${process.arch}.cache`;
const options = existsSync(cache) ? { filename, cachedData: readFileSync(cache) } : { filename };
const program = compileFunction(readFileSync(filename, 'utf8'), ['require', '__filename'], options);
program.call(undefined, createRequire(filename), filename);
