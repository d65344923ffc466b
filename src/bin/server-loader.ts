/** Runs the server's bundle (server-program.ts). */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { assert } from '../base/assert.ts';
import { compileBundle } from '../node/code-cache.ts';

const filename = fileURLToPath(new URL('server-program.cjs', import.meta.url));
const program: unknown = compileBundle(filename).runInThisContext();
assert(typeof program === 'function', 'a compiled bundle is a function');
program.call(undefined, createRequire(filename), filename);
