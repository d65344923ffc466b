/**
 * Checks deploy/ without a container engine: Helm and Docker Compose render the files, and real nodes run the rendered
 * commands. engine.ts and release.ts say what stands in for Docker and Kubernetes. rollout.ts then tries updates
 * with the real API server and controllers of Kubernetes.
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
import { checkRollouts } from './rollout.ts';

const OPTIONS = { full: { default: false, doc: 'also restore the backup into a new release, and lose a volume' } };

const { full: isFull } = readOptions('node compat/packaging/deploy/run.ts', OPTIONS, process.argv.slice(2));
if (process.platform !== 'linux' || findInPath('openssl') === null) {
  throw new Error('this check needs the loopback addresses of Linux, and openssl');
}
kahunaServer();
const composeProgram = provide('docker-compose');
const helm = new Helm(provide('helm'));

async function checkOthers(): Promise<void> {
  await check('chart: lint and render', () => checkRendering(helm));
  await check('compose', () => checkCompose(composeProgram));
}

await Promise.all([checkChart(helm, { isFull }), checkOthers()]);
await checkRollouts();
console.log();
for (const result of results) console.log(stepLine(result));
process.exit(results.some(({ verdict }) => verdict === 'failed') ? 1 : 0);
