/** The scheduler of a leader: slices of requests, and the priorities of tasks. */
import { strict as assert } from 'node:assert';
import { SLICE_MS } from '../../src/base/pause.ts';
import type { Job } from '../../src/partition/evaluate/job.ts';
import { Scheduler, type Task } from '../../src/partition/leader/scheduler.ts';
import { BACKGROUND_SLICE_MS, HEADROOM_RETRY_MS, WRITE_SLICE_MS } from '../../src/partition/limits.ts';

describe('the scheduler', () => {
  let nowMs: number;
  let wakeAtMs: number;
  let wakes: number;
  let steps: string;
  let batch: { isEmpty: boolean };
  let scheduler: Scheduler;

  beforeEach(() => {
    [nowMs, wakeAtMs, wakes, steps] = [0, 0, 0, ''];
    const clock = { monotonicMs: () => nowMs, wallMs: () => nowMs };
    batch = { isEmpty: true };
    scheduler = new Scheduler(
      { clock, wake: () => wakes++, noteProgress: () => undefined },
      { wakeAt: (atMs) => (wakeAtMs = atMs) },
      batch,
    );
  });

  /** Each step takes a whole slice. */
  function* task(name: string, count: number, isStalled = (): boolean => false): Task {
    for (let i = 1; i <= count; i++) {
      while (isStalled()) yield 'stalled';
      steps += name;
      nowMs += BACKGROUND_SLICE_MS;
      if (i < count) yield;
    }
  }

  function ticks(count: number): string {
    steps = '';
    for (let i = 0; i < count; i++) scheduler.runTasks();
    return steps;
  }

  it('starts deferred requests in order while the slice lasts, and skips those that have left', () => {
    for (const counter of [1, 2, 3, 4])
      scheduler.defer({ counter, state: counter === 2 ? 'outside' : 'deferred' } as Job);
    const started: number[] = [];
    const start = ({ counter }: Job): boolean => {
      started.push(counter);
      nowMs += SLICE_MS / 2;
      return true;
    };
    scheduler.nextSlice(start);
    assert.deepEqual([started, scheduler.isUsedUp], [[1, 3], true]);
    scheduler.nextSlice(start);
    assert.deepEqual([started, scheduler.isUsedUp], [[1, 3, 4], false]);
  });

  for (const isPausing of [false, true]) {
    it(`starts urgent requests first, but does not starve the others${isPausing ? ', even if each one pauses' : ''}`, () => {
      for (const counter of [1, 2, 3, 4]) scheduler.defer({ counter, state: 'deferred' } as Job, counter > 2);
      const started: number[] = [];
      while (started.length < 4) {
        scheduler.nextSlice(({ counter }) => {
          started.push(counter);
          nowMs += SLICE_MS;
          return !isPausing;
        });
      }
      assert.deepEqual(started, [3, 1, 4, 2]);
    });
  }

  it('ends the slice of requests early only while changes wait in the batch', () => {
    scheduler.spend(WRITE_SLICE_MS);
    assert.equal(scheduler.isUsedUp, false);
    batch.isEmpty = false;
    assert.equal(scheduler.isUsedUp, true);
    for (let i = 0; i < 3; i++) scheduler.defer({ state: 'deferred' } as Job);
    let startedCount = 0;
    scheduler.nextSlice(() => {
      startedCount++;
      nowMs += WRITE_SLICE_MS / 2;
      return true;
    });
    assert.equal(startedCount, 2);
  });

  it('gives one slice in each tick to four tasks in turn, and lets further ones wait', () => {
    for (const name of 'abcde') scheduler.add(task(name, 2));
    assert.equal(ticks(1), 'a');
    assert.equal(ticks(9), 'bcdabcdee');
  });

  it('runs an idle task only if no other can proceed, and lets it rest', () => {
    scheduler.add(task('i', 2), 'idle');
    scheduler.add(task('a', 2));
    assert.equal(ticks(5), 'aai');
    assert.equal(wakeAtMs, nowMs + 4 * BACKGROUND_SLICE_MS);
    nowMs = wakeAtMs;
    assert.equal(ticks(1), 'i');
  });

  it('passes over a stalled task, and tries it again later without spinning', () => {
    let isStalled = true;
    scheduler.add(task('s', 1, () => isStalled));
    scheduler.add(task('a', 1));
    assert.equal(ticks(1), 'a');
    wakes = 0;
    assert.deepEqual([ticks(1), wakes, wakeAtMs], ['', 0, nowMs + HEADROOM_RETRY_MS]);
    isStalled = false;
    scheduler.runDue();
    assert.deepEqual([wakes, ticks(1)], [1, 's']);
  });
});
