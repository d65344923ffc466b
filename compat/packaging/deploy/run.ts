/**
 * Checks deploy/ without a container engine: Helm and Docker Compose render the files, and real nodes run the rendered
 * commands. engine.ts and release.ts say what stands in for Docker and Kubernetes.
 */
import { kahunaServer } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { stepLine } from '../../harness/report.ts';
import { findInPath } from '../../harness/tools.ts';
import { checkChart } from './chart.ts';
import { check, results } from './checks.ts';
import { checkCompose } from './compose.ts';
import { Helm } from './manifests.ts';
import { provide } from '../../harness/conda.ts';
import { checkRendering } from './rendering.ts';

const SKIPPED_CODE = 3;
const OPTIONS = { full: { default: false, doc: 'also restore the backup into a new release, and lose a volume' } };

const { full: isFull } = readOptions('npx tsx compat/packaging/deploy/run.ts', OPTIONS, process.argv.slice(2));
if (process.platform !== 'linux' || findInPath('openssl') === null) {
  console.log('SKIPPED: deploy: needs the loopback addresses of Linux, and openssl');
  process.exit(SKIPPED_CODE);
}
kahunaServer();
const helmProgram = provide('helm', 'the Helm chart');
const composeProgram = provide('docker-compose', 'the Compose file');
const helm = helmProgram === null ? null : new Helm(helmProgram);

async function checkOthers(): Promise<void> {
  if (helm !== null) await check('chart: lint and render', () => checkRendering(helm));
  if (composeProgram !== null) await check('compose', () => checkCompose(composeProgram));
}

await Promise.all([helm === null ? null : checkChart(helm, { isFull }), checkOthers()]);
console.log();
for (const result of results) console.log(stepLine(result));
if (results.some(({ verdict }) => verdict === 'failed')) process.exit(1);
process.exit(helm === null || composeProgram === null ? SKIPPED_CODE : 0);
