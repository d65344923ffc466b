/** Real nodes from the Compose file, as Docker Compose reads it, with the entry point of the Dockerfile. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { PROJECT_FOLDER } from '../../harness/kahuna.ts';
import type { ServerProcess } from '../../harness/process.ts';
import { waitFor } from '../../harness/wait.ts';
import { Engine, LIMIT_MS } from './engine.ts';
import { call, type Endpoint, mustHave } from './traffic.ts';

const PASSWORD = `a "b" 'c' \${HOME} #; \`d\``;

interface Service {
  readonly command: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  readonly volumes: readonly { readonly source: string; readonly target: string }[];
  readonly healthcheck: { readonly test: readonly string[] };
}

interface Running {
  readonly process: ServerProcess;
  readonly endpoint: Endpoint;
  readonly checkHealth: () => Promise<unknown>;
}

export async function checkCompose(program: string): Promise<void> {
  await assert.rejects(readServices(program, { PASSWORD: '', CLUSTER_SECRET: 's' }), { stderr: /set PASSWORD/ });
  const services = await readServices(program, { PASSWORD, CLUSTER_SECRET: 'secret' });
  const engine = await Engine.open();
  const nodes = new Map<string, Running>();
  const up = async (...names: readonly string[]): Promise<void> => {
    for (const name of names) nodes.set(name, start(engine, name, services[name] ?? assert.fail(name)));
    for (const name of names) {
      const { endpoint, checkHealth } = nodes.get(name) ?? assert.fail(name);
      // A health check starts a process, so a cheaper call goes first.
      const options = { what: `the health of ${name}`, timeoutMs: LIMIT_MS, everyMs: 300 };
      await waitFor(options, () => call(endpoint, 'DBSIZE').then(checkHealth));
    }
  };
  try {
    assert.deepEqual(Object.keys(services), ['kahuna-1', 'kahuna-2', 'kahuna-3']);
    await up(...Object.keys(services));
    const write = (): Promise<unknown> => call(nodes.get('kahuna-1')?.endpoint, 'SET', 'key', 'key');
    await waitFor({ what: 'a write', timeoutMs: LIMIT_MS, everyMs: 300 }, write);
    const last = nodes.get('kahuna-3') ?? assert.fail();
    assert.equal((await last.process.terminate(LIMIT_MS)).code, 0);
    await assert.rejects(last.checkHealth(), /ended with code 1/);
    await up('kahuna-3');
    // Without the first node, the node with the new address is needed for a majority.
    await nodes.get('kahuna-1')?.process.kill();
    await mustHave(nodes.get('kahuna-3')?.endpoint, ['key']);
  } finally {
    await Promise.all([...nodes.values()].map(({ process }) => process.kill()));
  }
}

async function readServices(program: string, variables: object): Promise<Readonly<Record<string, Service>>> {
  const args = ['--file', join(PROJECT_FOLDER, 'deploy/compose.yaml'), 'config', '--format', 'json'];
  const { stdout } = await promisify(execFile)(program, args, { env: { ...process.env, ...variables } });
  // The output is itself a Compose file, in which a dollar sign is doubled.
  return (JSON.parse(stdout.replaceAll('$$', '$')) as { services: Record<string, Service> }).services;
}

function start(engine: Engine, name: string, { command, environment, volumes, healthcheck }: Service): Running {
  const dockerfile = readFileSync(join(PROJECT_FOLDER, 'deploy/Dockerfile'), 'utf8');
  const entryPoint = JSON.parse(/^ENTRYPOINT (.*)$/m.exec(dockerfile)?.[1] ?? '') as string[];
  const address = engine.newAddress();
  const container = {
    name,
    env: { ...environment, KAHUNA_LOG_SEGMENT_SIZE: '1mb', KAHUNA_DATA_WRITE_BUFFER_SIZE: '1mb' },
    mounts: new Map(volumes.map(({ source, target }) => [target, source])),
  };
  const test = healthcheck.test.slice(1).map((word) => word.replace('127.0.0.1', address));
  return {
    process: engine.start({ ...container, command: [...entryPoint, ...command], host: { name, address } }),
    endpoint: { host: address, port: engine.port(6379), password: PASSWORD },
    checkHealth: () => engine.run({ ...container, name: `${name}-health`, command: test }),
  };
}
