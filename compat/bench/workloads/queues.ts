/** Job queues on lists and streams. A rate counts jobs from their push to the end of their processing. */
import type { RespClient } from '../../harness/client.ts';
import { itemsOf, type RespValue, textOf } from '../../harness/resp.ts';
import { CLIENTS, Jobs, mustEqual, mustExec, PAYLOAD, type Run, type Workload } from './workload.ts';

/** A producer waits for this many of its jobs at most, so that no backlog outlasts the run. */
const OPEN_PER_PRODUCER = 4;
const GROUP_WORKERS = 300;

interface Queue {
  readonly workers: number;
  push(client: RespClient, job: string): Promise<unknown>;
  /** Waits for a job, acknowledges it, and returns it. */
  take(client: RespClient, worker: number): Promise<RespValue | undefined>;
}

async function jobsPerSecond(run: Run, queue: Queue): Promise<number> {
  const jobs = new Jobs();
  const producers = await run.connectMany(CLIENTS / 2);
  const work = async (client: RespClient, worker: number): Promise<void> => {
    for (;;) {
      const job = await queue.take(client, worker);
      jobs.finish((job === undefined ? null : textOf(job))?.split(' ', 1)[0] ?? '');
    }
  };
  for (const [i, client] of (await run.connectMany(queue.workers)).entries()) work(client, i).catch(jobs.fail);
  const senders = producers.map((client) => ({ client, open: [] as Promise<void>[] }));
  const startMs = performance.now();
  const { count } = await jobs.guard(
    run.repeat(senders, async ({ client, open }) => {
      const { id, done } = jobs.open();
      open.push(done);
      await queue.push(client, `${id} ${PAYLOAD}`);
      if (open.length >= OPEN_PER_PRODUCER) await open.shift();
    }),
  );
  await jobs.guard(Promise.all(senders.flatMap(({ open }) => open)));
  return (count * 1_000) / (performance.now() - startMs);
}

const sidekiq: Workload = {
  name: 'Sidekiq: MULTI, SADD, LPUSH with BRPOP',
  async run(run) {
    const [names, list] = [run.keyIn(0, 'queues'), run.keyIn(1, 'queue')];
    const rate = await jobsPerSecond(run, {
      workers: CLIENTS / 2,
      push: (client, job) => mustExec(client, ['SADD', names, 'default'], ['LPUSH', list, job]),
      take: async (client) => itemsOf(await client.must('BRPOP', list, 0))[1],
    });
    mustEqual('jobs left', await (await run.connect()).must('LLEN', list), 0);
    return rate;
  },
};

const reliable: Workload = {
  name: 'BRPOPLPUSH with LREM',
  async run(run) {
    const [list, active] = [run.keyIn(0, 'queue'), run.keyIn(1, 'active')];
    const rate = await jobsPerSecond(run, {
      workers: CLIENTS / 2,
      push: (client, job) => client.must('LPUSH', list, job),
      take: async (client) => {
        const job = await client.must('BRPOPLPUSH', list, active, 0);
        mustEqual('LREM', await client.must('LREM', active, -1, textOf(job) ?? ''), 1);
        return job;
      },
    });
    mustEqual('lists left', await (await run.connect()).must('EXISTS', list, active), 0);
    return rate;
  },
};

const consumerGroup: Workload = {
  name: `consumer group of ${GROUP_WORKERS} workers`,
  async run(run) {
    const stream = run.key('stream');
    const admin = await run.connect();
    await admin.must('XGROUP', 'CREATE', stream, 'workers', '$', 'MKSTREAM');
    const rate = await jobsPerSecond(run, {
      workers: GROUP_WORKERS,
      push: (client, job) => client.must('XADD', stream, '*', 'job', job),
      take: async (client, worker) => {
        const options = ['GROUP', 'workers', worker, 'COUNT', 1, 'BLOCK', 0];
        const entry = itemAt(await client.must('XREADGROUP', ...options, 'STREAMS', stream, '>'), 0, 1, 0);
        mustEqual('XACK', await client.must('XACK', stream, 'workers', textOf(itemAt(entry, 0)) ?? ''), 1);
        return itemAt(entry, 1, 1);
      },
    });
    mustEqual('pending entries', itemAt(await admin.must('XPENDING', stream, 'workers'), 0), 0);
    return rate;
  },
};

/** An item of nested arrays. */
function itemAt(reply: RespValue, ...path: readonly number[]): RespValue {
  return path.reduce((value, index) => {
    const item = itemsOf(value)[index];
    if (item === undefined) throw new Error(`a reply has no item ${path.join('.')}`);
    return item;
  }, reply);
}

export const QUEUE_WORKLOADS: readonly Workload[] = [sidekiq, reliable, consumerGroup];
