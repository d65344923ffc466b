/**
 * `npm run compat`: all tests that need more than Node.js. Each step is a program of its own. This program runs them
 * one after the other, shows their output, and ends with one line for each.
 */
import { spawn } from 'node:child_process';
import { join } from 'node:path';

import { argumentsFor } from '../tools/launcher.js';
import { kahunaServer, PROJECT_FOLDER } from './harness/kahuna.ts';
import { readNames, readOptions } from './harness/options.ts';
import { type StepResult, stepLine, type Verdict } from './harness/report.ts';

interface Step {
  readonly name: string;
  readonly program: string;
  readonly args: readonly string[];
}

/** They are named, so that a slow machine runs the same ones. `npm run soak` runs the others too. */
const CHAOS_SCENARIOS = 'partitions,pause,one-way,all-at-once,rolling,locks,lock-records,eviction,regions';

/** A step that would draw a seed gets a fixed one, so that a failure does not vanish in the next run. */
const STEPS: readonly Step[] = [
  { name: 'oracle', program: 'comparisons/oracle/run.ts', args: [] },
  { name: 'thorough-oracle', program: 'comparisons/oracle/run.ts', args: ['--thorough'] },
  { name: 'clients', program: 'comparisons/clients/run.ts', args: [] },
  { name: 'queues', program: 'comparisons/queues/run.ts', args: [] },
  { name: 'queue-growth', program: 'comparisons/queues/growth.ts', args: [] },
  { name: 'coordination', program: 'comparisons/coordination/run.ts', args: [] },
  { name: 'lock-libraries', program: 'comparisons/lock-libraries/run.ts', args: [] },
  { name: 'lock-programs', program: 'faults/lock-programs/run.ts', args: [] },
  { name: 'failover', program: 'faults/failover/run.ts', args: [] },
  { name: 'dead-peers', program: 'faults/dead-peers.ts', args: [] },
  { name: 'tls', program: 'comparisons/tls/run.ts', args: [] },
  { name: 'cli', program: 'packaging/cli/run.ts', args: [] },
  { name: 'package', program: 'packaging/package/run.ts', args: [] },
  { name: 'console', program: 'packaging/console/run.ts', args: [] },
  { name: 'deploy', program: 'packaging/deploy/run.ts', args: [] },
  { name: 'migrate', program: 'comparisons/migrate/run.ts', args: [] },
  { name: 'settings', program: 'comparisons/migrate/settings.ts', args: [] },
  { name: 'upgrade', program: 'packaging/upgrade/run.ts', args: [] },
  { name: 'older-upgrades', program: 'packaging/upgrade/run.ts', args: ['--older'] },
  {
    name: 'way-back',
    program: 'faults/chaos/run.ts',
    args: ['--scenario', 'upgrade', '--partitions', '4', '--seed', '1'],
  },
  {
    name: 'order',
    program: 'faults/chaos/run.ts',
    args: ['--scenario', 'order', '--partitions', '8', '--clients', '3', '--seed', '1'],
  },
  { name: 'kill', program: 'faults/chaos/run.ts', args: ['--scenario', 'kill', '--partitions', '4', '--seed', '1'] },
  {
    name: 'chaos',
    program: 'faults/chaos/run.ts',
    args: ['--scenario', CHAOS_SCENARIOS, '--seconds', '12', '--seed', '1'],
  },
  { name: 'store-soak', program: 'faults/store-soak/run.ts', args: ['--seconds', '60', '--seed', '1'] },
  { name: 'growth', program: 'bench/growth/run.ts', args: [] },
  { name: 'full-disk', program: 'faults/full-disk/run.ts', args: [] },
  { name: 'powercut', program: 'faults/powercut/run.ts', args: [] },
  { name: 'blackout', program: 'faults/powercut/servers.ts', args: ['--seed', '1'] },
];

const CLIENT_TABLE: readonly Step[] = [
  { name: 'client table', program: 'comparisons/clients/run.ts', args: ['--table'] },
  { name: 'failover column', program: 'faults/failover/run.ts', args: ['--table'] },
];

const PROGRAM = 'npm run compat --';
const NAMES = STEPS.map(({ name }) => name);
const OPTIONS = {
  only: { default: '', doc: `steps to run, separated by commas: ${NAMES.join(', ')}` },
  except: { default: '', doc: 'steps to leave out, separated by commas' },
  clients: {
    default: false,
    doc: 'try all clients and frameworks, and write docs/reference/compatibility.md; no other steps',
  },
} as const;

async function main(): Promise<void> {
  const options = readOptions(PROGRAM, OPTIONS, process.argv.slice(2));
  const only = readNames(PROGRAM, options.only, NAMES);
  const except = options.except === '' ? [] : readNames(PROGRAM, options.except, NAMES);
  const chosen = STEPS.filter(({ name }) => only.includes(name) && !except.includes(name));
  console.log(`kahuna-server: ${kahunaServer()}`);
  const results: StepResult[] = [];
  for (const step of options.clients ? CLIENT_TABLE : chosen) {
    console.log(`\n== ${step.name}`);
    results.push(await runStep(step));
  }
  console.log('\n== compat');
  for (const result of results) console.log(stepLine(result));
  process.exit(results.some((result) => result.verdict === 'failed') ? 1 : 0);
}

async function runStep(step: Step): Promise<StepResult> {
  const program = await argumentsFor(join(PROJECT_FOLDER, 'compat', step.program));
  const startMs = performance.now();
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [...program, ...step.args], {
      stdio: ['ignore', 'pipe', 'inherit'],
      cwd: PROJECT_FOLDER,
    });
    let lines: string[] = [];
    child.stdout.on('data', (chunk: Buffer) => {
      process.stdout.write(chunk);
      lines = `${lines.join('\n')}${chunk.toString('utf8')}`.split('\n').slice(-80);
    });
    child.once('error', reject);
    child.once('close', (code) => {
      const verdict: Verdict = code === 0 ? 'passed' : 'failed';
      resolve({ name: step.name, verdict, tookMs: performance.now() - startMs, summary: summaryOf(lines, code) });
    });
  });
}

/** The number of the step's own result lines that passed. */
function summaryOf(lines: readonly string[], code: number | null): string {
  const after = lines.slice(lines.findLastIndex((line, index) => line === '' && index < lines.length - 1) + 1);
  const passed = after.filter((line) => line.startsWith('PASSED')).length;
  const failed = after.filter((line) => line.startsWith('FAILED')).length;
  return passed + failed > 0 ? `${passed} passed, ${failed} failed` : `exit code ${String(code)}`;
}

await main();
