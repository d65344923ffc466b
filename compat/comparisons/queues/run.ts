/**
 * BullMQ without a hash tag on three nodes with eight partitions, where each of its scripts is a cross-partition
 * transaction on the same few keys. A node that leads partitions of the queue is killed while jobs are processed.
 */
import assert from 'node:assert/strict';

import { type JobSpec, type Library, loadBullMq, type Part, type Queue } from '../clients/bullmq.ts';
import { type KahunaCluster, type KahunaNode, startKahuna } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { keepEvidence } from '../../harness/process.ts';
import { stepLine } from '../../harness/report.ts';
import { waitFor } from '../../harness/wait.ts';

const OPTIONS = { jobs: { default: 10_000, doc: 'jobs that are processed while a leader is killed' } } as const;
const PREFIX = 'untagged';
const BULK = 500;
const CONCURRENCY = 50;
const CHILDREN = 72;
const DRAINED = 400;
const timeoutMs = 180_000;

/** The clients of one queue. BullMQ reports a lost lock as an error of the worker, or as a stalled job. */
class Application {
  readonly errors: string[] = [];
  /** The names of the jobs, in the order in which workers began them. */
  readonly started: string[] = [];
  completedCount = 0;
  readonly name: string;
  readonly #library: Library;
  readonly #parts: Part[] = [];

  constructor(library: Library, name: string) {
    this.#library = library;
    this.name = name;
  }

  open<P extends Part>({ endpoint: { host, port } }: KahunaNode, create: (library: Library, options: object) => P): P {
    const part = create(this.#library, { prefix: PREFIX, connection: { host, port, maxRetriesPerRequest: null } });
    part.on('error', ({ message }) => this.errors.push(message));
    this.#parts.push(part);
    return part;
  }

  openQueue(node: KahunaNode): Queue {
    return this.open(node, ({ Queue }, options) => new Queue(this.name, options));
  }

  startWorker(node: KahunaNode): void {
    const work = ({ name }: JobSpec): Promise<void> => Promise.resolve(void this.started.push(name));
    const worker = this.open(
      node,
      ({ Worker }, options) => new Worker(this.name, work, { ...options, concurrency: CONCURRENCY }),
    );
    worker.on('completed', () => this.completedCount++);
    worker.on('stalled', (id) => this.errors.push(`job ${id} has stalled`));
  }

  jobs(count: number): readonly JobSpec[] {
    return Array.from({ length: count }, (_, i) => ({ name: `job ${i}`, data: 'x', queueName: this.name, opts: {} }));
  }

  async untilCompleted(count: number): Promise<void> {
    await waitFor(
      { what: `${count} completed jobs`, timeoutMs },
      () => this.completedCount >= count || this.errors.length > 0,
    );
    assert.deepEqual(this.errors, []);
  }

  async close(): Promise<void> {
    await Promise.all(this.#parts.map((part) => part.close(true)));
  }
}

type Check = (application: Application, cluster: KahunaCluster) => Promise<void>;

const flow: Check = async (application, { nodes }) => {
  const [parent, ...children] = application.jobs(1 + CHILDREN);
  assert.ok(parent !== undefined && nodes[0] !== undefined);
  for (const node of nodes) application.startWorker(node);
  await application
    .open(nodes[0], ({ FlowProducer }, options) => new FlowProducer(options))
    .add({ ...parent, children });
  await application.untilCompleted(1 + CHILDREN);
  assert.equal(application.started.indexOf(parent.name), CHILDREN, 'the parent runs after its children');
};

const drain: Check = async (application, { nodes }) => {
  assert.ok(nodes[0] !== undefined);
  const queue = application.openQueue(nodes[0]);
  await queue.addBulk(application.jobs(DRAINED));
  await queue.drain();
  assert.equal(await queue.count(), 0);
  assert.equal(await queue.getJob(String(DRAINED)), undefined);
};

const workers: Check = async (application, { nodes }) => {
  for (const node of nodes) application.startWorker(node);
  for (const node of nodes) {
    const queue = application.openQueue(node);
    const hasAll = async (): Promise<boolean> => (await queue.getWorkers()).length === nodes.length;
    await waitFor({ what: `all workers at ${node.name}`, timeoutMs }, hasAll);
  }
};

/** The clients avoid the node that is killed: a client that loses its connection may send a request twice. */
const failover: Check = async (application, cluster) => {
  const victim = await cluster.untilLeader(`${PREFIX}:${application.name}:wait`);
  const survivors = cluster.nodes.filter((node) => node !== victim);
  assert.ok(survivors[0] !== undefined);
  const queue = application.openQueue(survivors[0]);
  const jobs = application.jobs(options.jobs);
  for (let at = 0; at < jobs.length; at += BULK) await queue.addBulk(jobs.slice(at, at + BULK));
  for (const node of [...survivors, ...survivors]) application.startWorker(node);
  await application.untilCompleted(jobs.length / 3);
  await victim.kill();
  assert.ok(application.completedCount < jobs.length, 'the leader is killed before the end');
  await application.untilCompleted(jobs.length);
  assert.deepEqual(application.started.toSorted(), jobs.map(({ name }) => name).sort(), 'each job runs once');
  assert.deepEqual(await queue.getJobCounts('completed', 'active', 'failed'), {
    completed: jobs.length,
    active: 0,
    failed: 0,
  });
};

const options = readOptions('node compat/comparisons/queues/run.ts', OPTIONS, process.argv.slice(2));
const library = loadBullMq();
const cluster = await startKahuna({ nodes: 3, partitions: 8 });
const CHECKS: readonly (readonly [name: string, note: string, check: Check])[] = [
  ['flow', `a flow of ${CHILDREN} children`, flow],
  ['drain', `drain() of ${DRAINED} jobs`, drain],
  ['workers', 'getWorkers() finds the workers of all nodes', workers],
  ['failover', `${options.jobs} jobs with no lost lock while a leader is killed`, failover],
];
let hasFailed = false;
for (const [name, note, check] of CHECKS) {
  const startMs = performance.now();
  const application = new Application(library, name);
  const failure = await check(application, cluster).then(() => null, String);
  await application.close();
  const verdict = failure === null ? 'passed' : 'failed';
  console.log(
    stepLine({ name, verdict, tookMs: performance.now() - startMs, summary: failure?.slice(0, 1_000) ?? note }),
  );
  hasFailed ||= failure !== null;
}
if (hasFailed) keepEvidence();
await cluster.stop();
console.log(hasFailed ? 'FAILED queues' : 'PASSED queues');
process.exit(hasFailed ? 1 : 0);
