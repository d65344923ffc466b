/**
 * Do the configurations of docs/operations/high-availability.md survive the loss of their node? This program installs
 * what is needed, and then runs scenario.ts in namespaces of its own, which have no route to anything else.
 */
import { spawn, spawnSync } from 'node:child_process';
import { join } from 'node:path';

import { isPresent } from '../../comparisons/clients/clients.ts';
import { kahunaServer } from '../../harness/kahuna.ts';
import { findToolOrSay } from '../../harness/tools.ts';
import { CASES } from './cases.ts';
import { untestedBlocks } from './guide.ts';
import { chosenCases } from './options.ts';

/** The exit code of a step that could not run at all. */
const SKIPPED_CODE = 3;
const NAMESPACES = [...(process.getuid?.() === 0 ? [] : ['--user', '--map-root-user']), '--net', '--mount'];

const untested = untestedBlocks(['zone', 'haproxy', ...CASES.flatMap(({ blocks }) => blocks)]);
if (untested.length > 0) {
  console.log(`FAILED  no case runs the configuration at ${untested.join(', ')}`);
  process.exit(1);
}

const hasNamespaces = spawnSync('unshare', [...NAMESPACES, 'true']).status === 0;
if (!hasNamespaces) console.log(`SKIPPED: failover: 'unshare ${NAMESPACES.join(' ')}' does not work here`);
if (!hasNamespaces || findToolOrSay('ip', 'failover') === null) process.exit(SKIPPED_CODE);

const present = chosenCases.filter(
  ({ name, client, route }) =>
    isPresent(client, true) && (route !== 'HAProxy' || findToolOrSay('haproxy', name) !== null),
);
if (present.length === 0) process.exit(SKIPPED_CODE);

const args = [...process.argv.slice(2), '--only', present.map(({ name }) => name).join(',')];
const scenario = spawn(
  'unshare',
  [...NAMESPACES, process.execPath, '--import', 'tsx', join(import.meta.dirname, 'scenario.ts'), ...args],
  { stdio: 'inherit', env: { ...process.env, COMPAT_SERVER: kahunaServer() } },
);
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => scenario.kill(signal));
scenario.once('exit', (code) => process.exit(code ?? 1));
