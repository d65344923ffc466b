/** Programs over other libraries, each in a process of its own. They print a line for each round, and end only with an error. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { PROJECT_FOLDER } from '../../harness/kahuna.ts';
import { requireTool } from '../../harness/tools.ts';
import type { Kind } from '../rolling-restart/clients.ts';

const CLIENTS = join(PROJECT_FOLDER, 'compat/comparisons/clients');

export function libraryKinds(): { readonly queues: Kind; readonly clusterClients: readonly Kind[] } {
  const python = program('python', requireTool('python3-redis'), 'reshape.py');
  const clusterClients = [...['ioredis6', 'node-redis6'].map(nodeProgram), python];
  return { queues: nodeProgram('bullmq'), clusterClients };
}

export function nodeProgram(name: string): Kind {
  const cwd = join(CLIENTS, name);
  if (!existsSync(join(cwd, 'node_modules'))) execFileSync('npm', ['ci', '--ignore-scripts'], { cwd });
  return program(name, process.execPath, 'reshape.mjs');
}

function program(name: string, interpreter: string, file: string): Kind {
  return {
    name,
    count: 1,
    async run({ balancer, findings, isOver }) {
      const child = spawn(interpreter, [join(CLIENTS, name, file), String(balancer.port)]);
      process.once('exit', () => child.kill());
      let complaint = '';
      let lastMs = performance.now();
      child.stderr.on('data', (chunk: Buffer) => (complaint = (complaint + chunk.toString()).slice(-1_500)));
      createInterface(child.stdout).on('line', () => {
        findings.latenciesMs.push(performance.now() - lastMs);
        lastMs = performance.now();
        if (isOver()) child.kill();
      });
      await once(child, 'close');
      if (!child.killed) findings.errors.push(complaint);
    },
  };
}
