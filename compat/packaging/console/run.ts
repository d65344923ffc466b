/** Tries the console in headless Chromium, and the dashboard and the alerts with promtool. */
import { allWhenSettled } from '../../../src/base/when-settled.ts';
import { readOptions } from '../../harness/options.ts';
import { type StepResult, stepLine } from '../../harness/report.ts';
import { requireTool } from '../../harness/tools.ts';
import { checkCluster } from './cluster.ts';
import { checkPage } from './page.ts';
import { checkQueries } from './queries.ts';
import { launchBrowser } from './visit.ts';

const OPTIONS = {
  screenshots: { default: '', doc: 'folder for a picture of each view: phone and desktop, light and dark' },
} as const;

const { screenshots } = readOptions('node compat/packaging/console/run.ts', OPTIONS, process.argv.slice(2));
const PARTS = [
  { name: 'queries', tool: 'promtool', check: checkQueries },
  { name: 'page', tool: 'chromium', check: checkInBrowser },
] as const;

/** Both checks mostly wait for the page to refresh, so they run side by side. */
async function checkInBrowser(executablePath: string): Promise<string> {
  const browser = await launchBrowser(executablePath);
  try {
    return (await allWhenSettled([checkPage(browser, screenshots), checkCluster(browser, screenshots)])).join('; ');
  } finally {
    await browser.close();
  }
}

const results: StepResult[] = [];
for (const { name, tool, check } of PARTS) {
  const path = requireTool(tool);
  const startMs = performance.now();
  try {
    const summary = await check(path);
    results.push({ name, verdict: 'passed', summary, tookMs: performance.now() - startMs });
  } catch (error) {
    console.log(error);
    results.push({ name, verdict: 'failed', summary: 'see above', tookMs: performance.now() - startMs });
  }
}
console.log(`\n${results.map(stepLine).join('\n')}`);
process.exit(results.some(({ verdict }) => verdict === 'failed') ? 1 : 0);
