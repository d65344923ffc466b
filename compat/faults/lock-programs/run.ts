/** Runs the guide's locks and elections for Python, Go and Java on three nodes, of which the leader is killed. */
import { Redis } from 'ioredis';

import { Kahuna } from '../../../src/client/index.ts';
import { startKahuna } from '../../harness/kahuna.ts';
import { readNames, readOptions } from '../../harness/options.ts';
import { keepEvidence } from '../../harness/process.ts';
import { type StepResult, stepLine } from '../../harness/report.ts';
import { addressesOf, type Language, LANGUAGES, Programs } from './programs.ts';
import { type Scene, SCENARIOS } from './scenarios.ts';

const PROGRAM = 'node compat/faults/lock-programs/run.ts';
const OPTIONS = {
  languages: { default: '', doc: `separated by commas: ${LANGUAGES.join(', ')}` },
  scenarios: { default: '', doc: `separated by commas: ${Object.keys(SCENARIOS).join(', ')}` },
} as const;

const options = readOptions(PROGRAM, OPTIONS, process.argv.slice(2));
const languages = readNames(PROGRAM, options.languages, LANGUAGES);
const scenarios = readNames(PROGRAM, options.scenarios, Object.keys(SCENARIOS));
const programs = new Programs();

async function play(
  language: Language,
  scenario: (scene: Scene) => Promise<string>,
): Promise<Omit<StepResult, 'name'>> {
  const startMs = performance.now();
  const cluster = await startKahuna({ nodes: 3 });
  const leader = await cluster.untilLeader('any');
  const nodes = [leader, ...cluster.nodes.filter((node) => node !== leader)];
  const redis = new Redis(nodes[2].endpoint.port, nodes[2].endpoint.host);
  const kahuna = await Kahuna.connect(addressesOf(nodes));
  try {
    const summary = await scenario({ language, programs, nodes, redis, kahuna });
    return { verdict: 'passed', summary, tookMs: performance.now() - startMs };
  } catch (error) {
    console.log(error);
    keepEvidence();
    return { verdict: 'failed', summary: 'see above', tookMs: performance.now() - startMs };
  } finally {
    redis.disconnect();
    kahuna.close();
    await programs.killAll();
    await cluster.stop();
  }
}

const results: StepResult[] = [];
for (const language of LANGUAGES.filter((one) => languages.includes(one))) {
  for (const [name, scenario] of Object.entries(SCENARIOS)) {
    if (scenarios.includes(name)) results.push({ name: `${language} ${name}`, ...(await play(language, scenario)) });
  }
}
console.log(`\n${results.map(stepLine).join('\n')}`);
process.exit(results.every(({ verdict }) => verdict === 'passed') ? 0 : 1);
