/**
 * Do the client configurations of the manual (see guide.ts) survive the loss of their node? This program installs
 * what is needed, and then runs scenario.ts in namespaces of its own, which have no route to anything else.
 */
import { spawn, spawnSync } from 'node:child_process';
import { join } from 'node:path';

import { prepareClient } from '../../comparisons/clients/clients.ts';
import { provide } from '../../harness/conda.ts';
import { kahunaServer } from '../../harness/kahuna.ts';
import { requireTool } from '../../harness/tools.ts';
import { CASES, GO_REDIS } from './cases.ts';
import { provideGoRedis } from './go-libraries.ts';
import { guideBlock, untestedBlocks } from './guide.ts';
import { chosenCases } from './options.ts';

const NAMESPACES = [...(process.getuid?.() === 0 ? [] : ['--user', '--map-root-user']), '--net', '--mount'];

const untested = untestedBlocks(['zone', 'haproxy', ...CASES.flatMap(({ blocks }) => blocks)]);
if (untested.length > 0) {
  console.log(`FAILED  no case runs the configuration at ${untested.join(', ')}`);
  process.exit(1);
}

if (spawnSync('unshare', [...NAMESPACES, 'true']).status !== 0) {
  throw new Error(`'unshare ${NAMESPACES.join(' ')}' does not work here`);
}
requireTool('ip');
for (const { client, route, blocks } of chosenCases) {
  prepareClient(client, true);
  if (guideBlock(blocks[0]).language === 'go') provide('go');
  if (client === GO_REDIS) provideGoRedis();
  if (route === 'HAProxy') requireTool('haproxy');
}

const args = process.argv.slice(2);
const scenario = spawn(
  'unshare',
  [...NAMESPACES, process.execPath, join(import.meta.dirname, 'scenario.ts'), ...args],
  { stdio: 'inherit', env: { ...process.env, COMPAT_SERVER: kahunaServer() } },
);
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => scenario.kill(signal));
scenario.once('exit', (code) => process.exit(code ?? 1));
