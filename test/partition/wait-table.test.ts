/** The table of waits: states, the order of a session, deadlines, and the end of leadership. */
import { strict as assert } from 'node:assert';
import { AssertionFailure } from '../../src/base/assert.ts';
import { Job } from '../../src/partition/evaluate/job.ts';
import { Scheduler } from '../../src/partition/leader/scheduler.ts';
import { WaitTable } from '../../src/partition/leader/waiting/wait-table.ts';
import { PartitionTime } from '../../src/partition/partition-time.ts';
import { tryAgain } from '../../src/resp/errors.ts';
import type { Reply } from '../../src/resp/reply.ts';

const LATE = tryAgain('late');

class World {
  nowMs = 0;
  graceUntilMs = 0;
  wakeAtMs = Number.POSITIVE_INFINITY;
  readonly commandTimeoutMs = 100;
  readonly clock = { monotonicMs: () => this.nowMs, wallMs: () => 1_000 + this.nowMs };
  readonly time = new PartitionTime(this.clock);
  readonly completed: [number, Reply][] = [];
  readonly scheduler: Scheduler;
  readonly table: WaitTable;
  #counter = 0;

  constructor() {
    this.time.anchor();
    const time = {
      wakeAt: (atMs: number): void => {
        this.wakeAtMs = Math.min(this.wakeAtMs, atMs);
      },
      wakeAtTime: (timeMs: number): void => time.wakeAt(this.nowMs + Math.max(0, timeMs - this.time.now())),
    };
    this.scheduler = new Scheduler({ clock: this.clock, wake: () => undefined, noteProgress: () => undefined }, time, {
      isEmpty: true,
    });
    const answers = {
      addRead: (job: Job): void => {
        job.enter('answered');
      },
    };
    this.table = new WaitTable(this, { time, scheduler: this.scheduler, answers });
  }

  /** A job that is being evaluated. Jobs are numbered from 1. */
  running(sessionOrder = this.#counter + 100): Job {
    const owner = {
      complete: ({ counter }: Job, reply: Reply) => this.completed.push([counter, reply]),
      retry: () => undefined,
    };
    const id = { node: 1, epoch: 1, counter: ++this.#counter };
    const job = new Job({ owner, call: null, transaction: null, protocol: 2, deadlineMs: 100, sessionOrder, ...id });
    job.enter('running');
    return job;
  }

  /** A suspended job, and others of its session behind it. */
  session(behindCount: number): [Job, ...Job[]] {
    const first = this.running(5);
    this.table.suspend(first);
    const behind = Array.from({ length: behindCount }, () => this.running(5));
    for (const job of behind) this.table.putBehind(job);
    return [first, ...behind];
  }

  /** Runs what is due at this time, and returns the numbers of the jobs that are ready. */
  readyAt(nowMs: number): number[] {
    this.nowMs = nowMs;
    this.wakeAtMs = Number.POSITIVE_INFINITY;
    this.table.runDue();
    const ready: number[] = [];
    for (let job = this.scheduler.takeReady(); job !== undefined; job = this.scheduler.takeReady())
      ready.push(job.counter);
    return ready;
  }
}

describe('the table of waits', () => {
  let world: World;
  let table: WaitTable;

  beforeEach(() => {
    world = new World();
    ({ table } = world);
  });

  it('does not queue a job twice', () => {
    for (const wait of ['defer', 'putBehind', 'pause', 'suspend', 'awaitEviction'] as const) {
      const job = world.running();
      table[wait](job);
      assert.throws(() => table[wait](job), AssertionFailure, wait);
      assert.throws(() => table.block(job, 0), AssertionFailure, wait);
    }
    const [job] = world.session(0);
    table.resume(job);
    assert.throws(() => table.resume(job), AssertionFailure);
  });

  it('resumes after eviction, once and in order, only the jobs that still wait for it', () => {
    const jobs = [world.running(), world.running(), world.running()] as const;
    for (const job of jobs) table.awaitEviction(job);
    table.suspend(world.running());
    table.cancel(jobs[1]);
    assert.deepEqual([table.hasEvictionWaits, world.readyAt(99)], [true, []]);
    table.endEvictionWaits();
    assert.deepEqual([table.hasEvictionWaits, world.readyAt(99)], [false, [1, 3]]);
  });

  it('does not complete a job twice', () => {
    const [job] = world.session(0);
    table.refuse(job, LATE);
    assert.throws(() => table.refuse(job, LATE), AssertionFailure);
    assert.deepEqual(world.completed, [[1, LATE]]);
  });

  it('holds back the later requests of a session, and releases them one at a time, in order', () => {
    const jobs = world.session(2);
    assert.deepEqual(
      [...jobs, world.running(5), world.running(6)].map((job) => table.hasEarlier(job)),
      [false, true, true, true, false],
    );
    assert.deepEqual([table.behindCount, world.readyAt(0)], [2, []]);
    const released = jobs.map((job) => {
      table.refuse(job, LATE);
      return world.readyAt(0);
    });
    assert.deepEqual(released, [[2], [3], []]);
    assert.deepEqual([table.behindCount, table.isEmpty, table.hasEarlier(world.running(5))], [0, true, false]);
  });

  it('keeps the order of a session when requests in its middle or at its end are cancelled', () => {
    const [first, ...behind] = world.session(3);
    for (const job of behind) if (job.counter !== 3) table.cancel(job);
    table.putBehind(world.running(5));
    assert.deepEqual([table.behindCount, world.readyAt(0)], [2, []]);
    table.cancel(first);
    assert.deepEqual(world.readyAt(0), [3]);
    for (const job of behind) table.cancel(job);
    assert.deepEqual([world.readyAt(0), world.completed], [[5], []]);
  });

  it('tells a holder once that the job has left, however often it has waited', () => {
    const finished: Job[] = [];
    const holder = { finish: (job: Job) => finished.push(job) };
    const job = world.running();
    for (let round = 0; round < 2; round++) {
      table.suspend(job);
      table.addHolder(job, holder);
      table.resume(job);
      job.enter('running');
    }
    assert.deepEqual(finished, []);
    table.answer(job, null);
    assert.deepEqual(finished, [job]);
  });

  it('lets a blocked job run again at its latest time, in order of arrival', () => {
    const [a, b, c] = [world.running(), world.running(), world.running()];
    const nowMs = world.time.now();
    for (const job of [a, b, c]) table.block(job, nowMs + 10);
    a.enter('running');
    table.block(a, nowMs + 99);
    assert.deepEqual([world.wakeAtMs, world.readyAt(9)], [10, []]);
    assert.deepEqual([world.readyAt(10), world.wakeAtMs], [[2, 3], 99]);
    assert.deepEqual(world.readyAt(99), [1]);
  });

  it('refuses late jobs that have an answer for that, but not while long work makes progress', () => {
    table.suspend(world.running(), LATE);
    table.defer(world.running());
    world.session(1);
    world.graceUntilMs = 150;
    world.readyAt(149);
    assert.deepEqual([world.completed, world.wakeAtMs], [[], 150]);
    world.readyAt(150);
    assert.deepEqual(world.completed, [
      [1, LATE],
      [2, tryAgain('the request timed out in the queue')],
    ]);
    assert.deepEqual(
      [...table.jobs()].map(({ state }) => state),
      ['suspended', 'behind'],
    );
  });

  it('returns all jobs at the end, in order of arrival, and wants no more work for them', () => {
    const jobs = [...world.session(1), world.running(), world.running()] as const;
    for (const job of jobs.slice(2)) table.block(job, 0);
    assert.equal(table.isSuspended(jobs[0]), true);
    assert.deepEqual(table.clear(), jobs);
    assert.deepEqual(
      [table.isSuspended(jobs[0]), table.behindCount, table.hasEarlier(world.running(5))],
      [false, 0, false],
    );
  });
});
