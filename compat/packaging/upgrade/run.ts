/**
 * `npm run compat -- --only upgrade`: builds the releases from the git history, and upgrades real nodes from them to this
 * build. Fails if a client gets an error, or if an acknowledged write is missing at the end.
 */
import assert from 'node:assert/strict';
import { FATAL_EXIT_CODES } from '../../../src/base/platform.ts';
import { kahunaServer } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { keepEvidence } from '../../harness/process.ts';
import { stepLine, type StepResult } from '../../harness/report.ts';
import { within } from '../../harness/wait.ts';
import { mixClients } from './clients.ts';
import { stopAndUpgrade, upgradeSingleNode } from './full-stop.ts';
import { createNodes, TIMEOUT_MS } from './nodes.ts';
import { adviceIfMissing, buildRelease, FIRST_RELEASE, LAST_RELEASE } from './releases.ts';
import { rollThrough } from './rolling.ts';

/** This build joins a node of the release. The release cannot join this build, which has a later cluster version. */
async function joinAcrossBuilds(released: string, current: string): Promise<void> {
  const nodes = await createNodes(2, [], 'join');
  for (const [i, node] of nodes.entries()) {
    node.startWith(i === 0 ? released : current);
    await node.untilVoting();
    assert.equal(await node.withClient((client) => client.incr('members')), i + 1);
  }
  await Promise.all(nodes.map((node) => node.kill()));

  const [member = assert.fail(), outdated = assert.fail()] = await createNodes(2, [], 'join');
  member.startWith(current);
  await member.untilVoting();
  outdated.startWith(released);
  const { code } = await within('the refusal', TIMEOUT_MS, outdated.process.ended);
  assert.equal(code, FATAL_EXIT_CODES.configuration);
  assert.match(outdated.process.logTail(), /it runs an earlier build/);
  assert.equal(await member.withClient((client) => client.incr('members')), 1);
  await member.kill();
}

const OPTIONS = { only: { default: '', doc: 'runs only the checks whose names contain this text' } } as const;
const { only } = readOptions('npx tsx compat/packaging/upgrade/run.ts', OPTIONS, process.argv.slice(2));
const advice = adviceIfMissing(LAST_RELEASE) ?? adviceIfMissing(FIRST_RELEASE);
if (advice !== null) {
  console.log(`FAILED upgrade: ${advice}`);
  process.exit(1);
}
const current = kahunaServer();
console.log(`building ${LAST_RELEASE} and ${FIRST_RELEASE} …`);
const [released, first] = await Promise.all([buildRelease(LAST_RELEASE), buildRelease(FIRST_RELEASE)]);

const CHECKS: Readonly<Record<string, () => Promise<void>>> = {
  [`rolling upgrade from ${LAST_RELEASE}`]: async () => {
    console.log(await rollThrough({ released, current }));
  },
  [`joining across ${LAST_RELEASE}`]: () => joinAcrossBuilds(released, current),
  [`clients of ${LAST_RELEASE} beside this build's`]: () => mixClients(released),
  [`refusal and full stop from ${FIRST_RELEASE}`]: () => stopAndUpgrade(first, current),
  [`single node from ${FIRST_RELEASE}`]: () => upgradeSingleNode(first, current),
};

const results: StepResult[] = [];
for (const [name, check] of Object.entries(CHECKS)) {
  if (!name.includes(only)) continue;
  const startMs = performance.now();
  const verdict = await check().then(
    () => 'passed' as const,
    (error: unknown) => {
      console.log(`ERROR ${name}:`, error);
      keepEvidence();
      return 'failed' as const;
    },
  );
  results.push({ name, verdict, tookMs: performance.now() - startMs, summary: '' });
}
console.log(`\n${results.map(stepLine).join('\n')}`);
process.exit(results.every(({ verdict }) => verdict === 'passed') ? 0 : 1);
