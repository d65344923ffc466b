/** The test plays the event loop: each iteration takes some time, and then runs the timer. */
import { strict as assert } from 'node:assert';
import type { Platform } from '../../src/base/platform.ts';
import { type ThreadObserver, thread } from '../../src/base/stalls.ts';
import { SLOW_MS } from '../../src/cluster/members/health/diagnosis.ts';
import { type SyncTime, SyncTimer } from '../../src/partition/replica/sync-timer.ts';

function measure(iterations: number, iterationMs: number, stepsPerIteration = 0): SyncTime {
  let nowMs = 0;
  const due: (() => void)[] = [];
  const timers = {
    after: (_: number, callback: () => void) => {
      due.push(callback);
      return { cancel: () => undefined };
    },
  };
  const log = { completedSteps: 0 };
  const timer = new SyncTimer({ clock: { monotonicMs: () => nowMs }, timers } as unknown as Platform, log, () => {});
  timer.began(nowMs);
  for (let i = 0; i < iterations; i++) {
    nowMs += iterationMs;
    log.completedSteps += stepsPerIteration;
    due.shift()();
  }
  timer.ended();
  return timer.takeLongest();
}

describe('the lower bound of a sync', () => {
  it('is close to its duration if the thread is free', () => {
    assert.deepEqual(measure(30, 10), { atLeastMs: 290, atMostMs: 300 });
  });

  it('does not blame the disk for a busy thread', () => {
    assert.deepEqual(measure(1, 5_000), { atLeastMs: 0, atMostMs: 5_000 });
    assert.ok(measure(3, 5_000).atLeastMs < SLOW_MS);
  });

  it('decides whether the sync is reported as a stall', () => {
    const reported: number[] = [];
    thread.observer = { syncedSlowly: (ms) => void reported.push(ms) } as ThreadObserver;
    try {
      measure(30, 10);
      measure(1, 5_000);
      measure(1_000, 10, 1);
    } finally {
      thread.observer = null;
    }
    assert.deepEqual(reported, [300]);
  });

  it('does not add up the steps of a long flush', () => {
    assert.ok(measure(1_000, 10, 1).atLeastMs < SLOW_MS);
  });
});
