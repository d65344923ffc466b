/** Runs the server's bundle (server-program.ts). */
import { fileURLToPath } from 'node:url';
import { runWithCodeCache } from '../node/code-cache.ts';

runWithCodeCache(fileURLToPath(new URL('server-program.cjs', import.meta.url)));
