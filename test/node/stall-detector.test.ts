/** The test plays the event loop, the kernel and LevelDB. */
import assert from 'node:assert/strict';
import { StallDetector } from '../../src/node/stalls/stall-detector.ts';

function createThread({ hasScheduler = true } = {}) {
  const spent = { idle: 0, running: 0, waiting: 0, blocked: 0, gc: 0 };
  const store = { compactedMs: Number.NEGATIVE_INFINITY };
  const monotonicMs = (): number => Object.values(spent).reduce((a, b) => a + b);
  const stalls: string[] = [];
  const detector = new StallDetector(
    {
      monotonicMs,
      idleMs: () => spent.idle,
      collectionMs: (_from, _to, done) => done(spent.gc),
      schedulerTimes: () => (hasScheduler ? { runningMs: spent.running + spent.gc, waitingMs: spent.waiting } : null),
      hasCompacted: (withinMs, done) => done(monotonicMs() - store.compactedMs <= withinMs),
    },
    { thresholdMs: 20, record: (event, ms) => void stalls.push(`${event} ${ms}`) },
  );
  return { detector, spent, store, stalls };
}

describe('the stall detector', () => {
  it('neither reports idle time and short iterations, nor blames them for a later pause', () => {
    const { detector, spent, stalls } = createThread();
    for (let i = 0; i < 100; i++) {
      spent.idle += 50;
      detector.runAs('apply', () => (spent.waiting += 19));
      detector.sample();
    }
    spent.running += 20;
    detector.sample();
    assert.deepEqual(stalls, ['pause-other 20']);
  });

  for (const [work, state, event] of [
    ['apply', 'running', 'pause-apply'],
    ['apply', 'gc', 'pause-gc'],
    ['script', 'waiting', 'pause-cpu'],
    ['indexing', 'blocked', 'pause-blocked'],
    ['disk', 'blocked', 'pause-disk'],
  ] as const) {
    it(`reports ${event} for the work "${work}" in the state "${state}"`, () => {
      const { detector, spent, stalls } = createThread();
      spent.running += 10;
      for (let i = 0; i < 4; i++) detector.runAs(work, () => (spent[state] += 10));
      detector.sample();
      assert.deepEqual(stalls, [`${event} 50`]);
    });
  }

  it('names the interrupted work on a system without scheduler times', () => {
    const { detector, spent, stalls } = createThread({ hasScheduler: false });
    detector.runAs('apply', () => (spent.waiting += 50));
    detector.sample();
    assert.deepEqual(stalls, ['pause-apply 50']);
  });

  it('asks for a timer only while the loop is busy', () => {
    const { detector, spent } = createThread();
    const triggers = [0.1, 5, 0.1].map((runningMs) => {
      for (let i = 0; i < 100; i++) {
        spent.idle += 5;
        spent.running += runningMs;
        detector.sample();
      }
      return detector.sample();
    });
    assert.deepEqual(triggers, ['iteration', 'timer', 'iteration']);
  });

  it('counts nested work once', () => {
    const { detector, spent, stalls } = createThread();
    detector.runAs('apply', () => detector.runAs('apply', () => (spent.running += 20)));
    spent.running += 30;
    detector.sample();
    assert.deepEqual(stalls, ['pause-other 50']);
  });

  it('reports an overslept tick once, whether its timer runs before or after the sample', () => {
    for (const isTimerFirst of [true, false]) {
      const { detector, spent, stalls } = createThread();
      detector.expectTick(100);
      spent.idle += 400;
      if (!isTimerFirst) detector.sample();
      for (let i = 0; i < 2; i++) {
        detector.expectTick(100);
        spent.idle += 100;
        detector.sample();
      }
      assert.deepEqual(stalls, ['pause-cpu 300']);
    }
  });

  it('names a slow sync after the background work of its time', () => {
    const { detector, spent, store, stalls } = createThread();
    store.compactedMs = 0;
    detector.syncedSlowly(19);
    detector.syncedSlowly(30);
    detector.worked('snapshot', 1);
    spent.idle += 2_000;
    detector.syncedSlowly(2_000);
    detector.syncedSlowly(40);
    assert.deepEqual(stalls, ['sync-compaction 30', 'sync-snapshot 2000', 'sync-disk 40']);
  });
});
