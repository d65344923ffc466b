/**
 * Runs the recipes for Python and redis-cli on three nodes, where each must print what its comments say. The Python
 * program then continues with failover.py, while the leader is killed.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';

import { parseMarkdown } from '../../../test/docs/markdown.ts';
import { type KahunaNode, PROJECT_FOLDER, startKahuna } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { keepEvidence } from '../../harness/process.ts';
import { type StepResult, stepLine } from '../../harness/report.ts';
import { requireTool } from '../../harness/tools.ts';

const GUIDE = 'docs/guides/coordination-recipes.md';
const TIMEOUT_MS = 90_000;

const run = promisify(execFile);
const read = (path: string): string => readFileSync(join(PROJECT_FOLDER, path), 'utf8');

/** All blocks of the guide in one language as one program, and the lines that it must print. */
function recipesIn(language: string): { readonly program: string; readonly expected: readonly string[] } {
  const lines = parseMarkdown(read(GUIDE)).blocks.flatMap((block) => (block.language === language ? block.lines : []));
  const expected = lines.flatMap((line) => /\S {2}# (.*)$/.exec(line)?.[1] ?? []);
  assert.ok(expected.length > 0, `${GUIDE} has no recipes in ${language}`);
  return { program: lines.join('\n'), expected };
}

async function checkShell(redisCli: string, { endpoint }: KahunaNode): Promise<string> {
  const { program, expected } = recipesIn('sh');
  const connected = program.replaceAll('redis-cli ', `"$REDIS_CLI" -p ${endpoint.port} `);
  const env = { ...process.env, REDIS_CLI: redisCli };
  const { stdout } = await run('sh', ['-eu', '-c', connected], { env, timeout: TIMEOUT_MS });
  assert.deepEqual(stdout.trimEnd().split('\n'), expected);
  return `${expected.length} lines as in the guide`;
}

/** The first node is the leader, so that the program also loses its connections. */
async function checkPython(python: string, nodes: readonly KahunaNode[]): Promise<string> {
  const { program, expected } = recipesIn('python');
  const ports = /^PORTS = .*$/m;
  assert.match(program, ports);
  const connected = program.replace(ports, `PORTS = [${nodes.map(({ endpoint }) => endpoint.port).join(', ')}]`);
  const running = run(python, ['-B', '-c', `${connected}\n${read('compat/comparisons/coordination/failover.py')}`], {
    env: { ...process.env, PYTHONPATH: join(PROJECT_FOLDER, 'compat/comparisons/clients/programs') },
    timeout: TIMEOUT_MS,
  });
  const { stdin, stdout } = running.child;
  // The error would repeat the whole program.
  const failure = running.then(
    () => null,
    (error: { readonly stderr: string }) => `Python has failed or timed out:\n${error.stderr}`,
  );
  const printed: string[] = [];
  let summary = '';
  for await (const line of createInterface(stdout)) {
    const message = line.startsWith('{') ? (JSON.parse(line) as { event: string; summary: string }) : null;
    if (message === null) printed.push(line);
    else if (message.event === 'done') summary = message.summary;
    else {
      await nodes[0].kill();
      if (stdin.writable) stdin.end('killed\n');
    }
  }
  assert.equal(await failure, null);
  assert.deepEqual(printed, expected);
  return summary;
}

readOptions('node compat/comparisons/coordination/run.ts', {}, process.argv.slice(2));
const redisCli = requireTool('redis-cli');
const python = requireTool('python3-redis');

const cluster = await startKahuna({ nodes: 3 });
const leader = await cluster.untilLeader('any');
const CHECKS = {
  'redis-cli': () => checkShell(redisCli, leader),
  python: () => checkPython(python, [leader, ...cluster.nodes.filter((node) => node !== leader)]),
};
const results: StepResult[] = [];
for (const [name, check] of Object.entries(CHECKS)) {
  const startMs = performance.now();
  try {
    const summary = await check();
    results.push({ name, verdict: 'passed', summary, tookMs: performance.now() - startMs });
  } catch (error) {
    console.log(error);
    keepEvidence();
    results.push({ name, verdict: 'failed', summary: 'see above', tookMs: performance.now() - startMs });
  }
}
await cluster.stop();
console.log(`\n${results.map(stepLine).join('\n')}`);
process.exit(results.every(({ verdict }) => verdict === 'passed') ? 0 : 1);
