/**
 * `npm run upgrade`: builds the last release from the git history, and upgrades real nodes from it to this build. Fails
 * if a client gets an error, if an acknowledged write is missing at the end, or if the cluster makes no progress. How
 * long anything takes is only reported.
 */
import { kahunaServer } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { keepEvidence } from '../../harness/process.ts';
import { stepLine, type StepResult } from '../../harness/report.ts';
import { mixClients } from './clients.ts';
import { stopAndUpgrade, upgradeSingleNode } from './full-stop.ts';
import { joinAcrossBuilds } from './joining.ts';
import { adviceIfMissing, type Builds, buildRelease, LAST_RELEASE, OLDER_RELEASES, type Release } from './releases.ts';
import { rollThrough } from './rolling.ts';
import { tryAndGoBack } from './way-back.ts';

const OPTIONS = {
  older: { default: false, doc: 'checks the upgrades from all earlier releases, instead of that from the last one' },
  only: { default: '', doc: 'runs only the checks whose names contain this text' },
} as const;

interface Check {
  readonly name: string;
  readonly release: Release;
  readonly run: (builds: Builds) => Promise<void>;
}

function checksOf(release: Release): readonly Check[] {
  const check = (what: string, run: Check['run']): Check => ({ name: `${what} ${release.name}`, release, run });
  const clients = check('clients beside those of', ({ released }) => mixClients(released));
  if (release !== LAST_RELEASE) {
    return [
      check('refusal and full stop from', ({ released, current }) => stopAndUpgrade(released, current)),
      check('single node from', ({ released, current }) => upgradeSingleNode(released, current)),
      // Release 0.1.0 has no client package.
      ...(release.clusterVersion === 0 ? [] : [clients]),
    ];
  }
  return [
    check('rolling upgrade from', async (builds) => console.log(await rollThrough(release, builds))),
    check('way back to', tryAndGoBack),
    check('joining across', (builds) => joinAcrossBuilds(release, builds)),
    clients,
  ];
}

function fail(reason: string): never {
  console.log(`FAILED upgrade: ${reason}`);
  process.exit(1);
}

const { older, only } = readOptions('npm run upgrade --', OPTIONS, process.argv.slice(2));
const all = (older ? OLDER_RELEASES : [LAST_RELEASE]).flatMap(checksOf);
const checks = all.filter(({ name }) => name.includes(only));
if (checks.length === 0) fail(`the name of no check contains "${only}"`);
const releases = [...new Set(checks.map(({ release }) => release))];
for (const advice of releases.map(({ commit }) => adviceIfMissing(commit))) if (advice !== null) fail(advice);
const current = kahunaServer();
console.log(`building ${releases.map(({ name }) => name).join(' and ')} …`);
const servers = await Promise.all(releases.map(({ commit }) => buildRelease(commit)));

const results: StepResult[] = [];
for (const { name, release, run } of checks) {
  const released = servers[releases.indexOf(release)] ?? fail(`${release.name} was not built`);
  const startMs = performance.now();
  const verdict = await run({ released, current }).then(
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
