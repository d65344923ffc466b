/**
 * `npm run rolling-restart`: hands leaderships round and restarts each of three nodes once, as an upgrade does, while clients of all kinds work. Fails
 * if a program gets an error, counts wrong, or waits too long.
 */
import { rmSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';

import { RespClient } from '../../harness/client.ts';
import type { Endpoint } from '../../harness/deployment.ts';
import { kahunaServer, type KahunaNode, startKahuna } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { keepEvidence, temporaryFolder } from '../../harness/process.ts';
import { percentile, seconds, table } from '../../harness/report.ts';
import { pause, waitFor } from '../../harness/wait.ts';
import { Balancer } from './balancer.ts';
import { Findings, KINDS } from './clients.ts';

const OPTIONS = {
  partitions: { default: 4, doc: 'over how many the keys are spread' },
  from: {
    default: '',
    doc: 'server file of an earlier release: the nodes start with it, and each restart upgrades one',
  },
  seconds: { default: 4, doc: 'time before, between and after the restarts' },
} as const;

/** Requests of each kind that are not measured: new processes are slow. */
const WARM_COUNT = 20;
/** Bound on the time that 99 of 100 requests take while nodes restart. */
const P99_MS_MAX = 500;

async function main(): Promise<void> {
  const options = readOptions('npm run rolling-restart --', OPTIONS, process.argv.slice(2));
  const present = kahunaServer();
  const server = join(temporaryFolder('server'), 'server.js');
  symlinkSync(resolve(options.from === '' ? present : options.from), server);
  process.env['COMPAT_SERVER'] = server;
  const cluster = await startKahuna({ nodes: 3, partitions: options.partitions });
  rmSync(server);
  symlinkSync(present, server);
  const balancer = await Balancer.open(cluster.endpoints);
  let isOver = false;
  const kinds = KINDS.map(({ name, count, run }) => {
    const findings = new Findings();
    const running = Array.from({ length: count }, (_, i) =>
      run({ balancer, nodes: cluster.endpoints, findings, id: `${name}:${i}`, isOver: () => isOver }),
    );
    return { name, findings, running: Promise.all(running) };
  });
  const isWorking = (): boolean => kinds.every(({ findings }) => findings.latenciesMs.length >= WARM_COUNT);
  await waitFor({ what: 'all kinds of clients', timeoutMs: 60_000 }, isWorking);
  for (const { findings } of kinds) findings.latenciesMs.length = 0;
  await pause(options.seconds * 1_000);
  const before = new Map(kinds.map(({ name, findings }) => [name, percentile(findings.latenciesMs.splice(0), 0.99)]));
  await handRound(balancer, cluster.nodes);
  for (const node of cluster.nodes) {
    const startMs = performance.now();
    const { code, wasForced } = await node.terminate();
    const endMs = performance.now();
    node.start();
    await node.untilReady();
    const [ended, started] = [seconds(endMs - startMs), seconds(performance.now() - endMs)];
    console.log(`${node.name}: ended after ${ended} with code ${String(code)}, served again ${started} later`);
    if (code !== 0 || wasForced) throw new Error(`${node.name} did not end in order\n${node.process.logTail()}`);
    await pause(options.seconds * 1_000);
  }
  isOver = true;
  await Promise.all(kinds.map(({ running }) => running));
  balancer.close();

  const rows = kinds.map(({ name, findings: { latenciesMs, errors, missedCount } }) => {
    const [p99, longest] = [percentile(latenciesMs, 0.99), percentile(latenciesMs, 1)];
    return { name, count: latenciesMs.length, p99, longest, errors, missedCount };
  });
  const ms = (value = Number.NaN): string => `${value.toFixed(1)} ms`;
  console.log(
    table(
      ['clients', 'requests', 'p99 before', 'p99', 'longest', 'errors', 'missed'],
      rows.map(({ name, count, p99, longest, errors, missedCount }) => {
        return [name, `${count}`, ms(before.get(name)), ms(p99), ms(longest), `${errors.length}`, `${missedCount}`];
      }),
    ),
  );
  for (const { name, errors } of rows) for (const error of errors.slice(0, 5)) console.log(`ERROR ${name}: ${error}`);
  const hasPassed = rows.every(({ p99, errors }) => p99 <= P99_MS_MAX && errors.length === 0);
  console.log(hasPassed ? 'PASSED rolling restart' : 'FAILED rolling restart');
  if (!hasPassed) keepEvidence();
  await cluster.stop();
  process.exit(hasPassed ? 0 : 1);
}

/** Leadership of a partition moves to each node in turn. */
async function handRound({ host, port }: Endpoint, nodes: readonly KahunaNode[]): Promise<void> {
  const operator = await RespClient.connect({ host, port });
  for (const { name } of nodes) {
    const outcome = await operator.outcome('KAHUNA.CLUSTER', 'TRANSFER', '1', name);
    // The nodes of an earlier release do not know the command.
    console.log(`partition 1 to ${name}: ${outcome.class === 'ok' ? 'OK' : outcome.reason}`);
  }
  operator.close();
}

await main();
