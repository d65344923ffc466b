/** BullMQ, in the version that compat/comparisons/clients tests. Its scripts compute most of their keys. */
import { type JobSpec, loadBullMq, type Part, type Queue, type Worker } from '../../comparisons/clients/bullmq.ts';
import { CLIENTS, Jobs, mustEqual, PAYLOAD, type Run, type Workload } from './workload.ts';

const QUEUE = 'jobs';
const WORKERS = 3;
const CONCURRENCY = 8;
const CHILDREN = 24;
const FLOWS_AT_ONCE = 2;
const BATCH_MIN = 50;
const BATCH_MAX = 5_000;
const BULK = 50;

/** The queues, workers and flow producers of one run. */
class Application {
  readonly jobs = new Jobs();
  readonly library = loadBullMq();
  readonly #run: Run;
  readonly #parts: Part[] = [];
  readonly #started = new Set<string>();

  constructor(run: Run) {
    this.#run = run;
  }

  async open<P extends Part>(create: (options: object) => P): Promise<P> {
    const { host, port } = this.#run.endpoint(this.#parts.length);
    const part = create({ prefix: this.#run.setup.prefix, connection: { host, port, maxRetriesPerRequest: null } });
    this.#parts.push(part);
    part.on('error', this.jobs.fail);
    await part.waitUntilReady();
    return part;
  }

  openQueue(): Promise<Queue> {
    return this.open((options) => new this.library.Queue(QUEUE, options));
  }

  /** They take no job before `start`. */
  async openWorkers(): Promise<{ start(): void; close(): Promise<unknown> }> {
    const work = ({ name }: JobSpec): Promise<void> => {
      if (this.#started.has(name)) this.jobs.fail(new Error(`job ${name} was started twice`));
      this.#started.add(name);
      return Promise.resolve();
    };
    const workers: Worker[] = [];
    while (workers.length < WORKERS) {
      const worker = await this.open(
        (options) => new this.library.Worker(QUEUE, work, { ...options, concurrency: CONCURRENCY, autorun: false }),
      );
      worker.on('completed', ({ name }) => this.jobs.finish(name));
      workers.push(worker);
    }
    return {
      start: () => {
        for (const worker of workers) worker.run().catch(this.jobs.fail);
      },
      close: () => Promise.all(workers.map((worker) => worker.close())),
    };
  }

  newJobs(count: number): { readonly specs: readonly JobSpec[]; readonly done: Promise<unknown> } {
    const opened = Array.from({ length: count }, () => this.jobs.open());
    return {
      specs: opened.map(({ id }) => ({ name: id, data: PAYLOAD, queueName: QUEUE, opts: { removeOnComplete: true } })),
      done: Promise.all(opened.map(({ done }) => done)),
    };
  }

  async close(): Promise<void> {
    await Promise.all(this.#parts.map((part) => part.close(true)));
  }
}

function workload(name: string, work: (application: Application, run: Run) => Promise<number>): Workload {
  return {
    name: `BullMQ: ${name}`,
    async run(run) {
      const application = new Application(run);
      try {
        return await application.jobs.guard(work(application, run));
      } finally {
        await application.close();
      }
    },
  };
}

const add = workload('add', async (application, run) => {
  const queues = [await application.openQueue(), await application.openQueue(), await application.openQueue()] as const;
  const producers = Array.from({ length: CLIENTS / 2 }, (_, i) => queues[i % queues.length] as Queue);
  const { count, perSecond } = await run.repeat(producers, (queue, number) => queue.add(String(number), PAYLOAD));
  mustEqual('jobs in the queue', await queues[0].count(), count);
  return perSecond;
});

/** Only the processing is timed. The first batch is small, and its rate decides the size of the next. */
const processing = workload('process', async (application, run) => {
  const queue = await application.openQueue();
  const wantedMs = run.setup.seconds * 1_000;
  let [count, tookMs] = [0, 0];
  for (let size = BATCH_MIN; size >= BATCH_MIN;) {
    const { specs, done } = application.newJobs(size);
    for (let at = 0; at < size; at += BULK) await queue.addBulk(specs.slice(at, at + BULK));
    const workers = await application.openWorkers();
    const startMs = performance.now();
    workers.start();
    await done;
    tookMs += performance.now() - startMs;
    count += size;
    await workers.close();
    size = Math.min(BATCH_MAX, Math.floor(((wantedMs - tookMs) * count) / tookMs));
  }
  mustEqual('jobs left', await queue.count(), 0);
  return (count * 1_000) / tookMs;
});

const flows = workload('flows', async (application, run) => {
  const producer = await application.open((options) => new application.library.FlowProducer(options));
  (await application.openWorkers()).start();
  const { perSecond } = await run.repeat(new Array<null>(FLOWS_AT_ONCE).fill(null), async () => {
    const { specs, done } = application.newJobs(1 + CHILDREN);
    await producer.add({ ...(specs[0] as JobSpec), children: specs.slice(1) });
    await done;
  });
  mustEqual('jobs left', await (await application.openQueue()).count(), 0);
  return perSecond * (1 + CHILDREN);
});

export const BULLMQ_WORKLOADS: readonly Workload[] = [add, processing, flows];
