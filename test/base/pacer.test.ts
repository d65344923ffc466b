import assert from 'node:assert/strict';
import { Pacer } from '../../src/base/pacer.ts';

/** Takes steps of 1/8 ms on an event loop whose timers are late by this time. */
async function work(lateMs: number) {
  let [nowMs, wokeMs, longestMs] = [0, 0, 0];
  const after = (ms, callback) => {
    longestMs = Math.max(longestMs, nowMs - wokeMs);
    nowMs += ms + lateMs;
    wokeMs = nowMs;
    callback();
  };
  const pacer = new Pacer({ clock: { monotonicMs: () => nowMs }, timers: { after } }, 'always');
  for (let step = 0; step < 8_000; step++) await pacer.run(() => (nowMs += 1 / 8));
  return { longestMs, percent: Math.round((100 * 1_000) / nowMs) };
}

describe('the pace of background work', () => {
  it('takes a quarter of the time, in short slices', async () => {
    assert.deepEqual(await work(0), { longestMs: 0.75, percent: 25 });
  });

  it('keeps that share on a busy node, up to the longest slice', async () => {
    assert.deepEqual(await work(10), { longestMs: 4, percent: 25 });
    assert.equal((await work(1_000)).longestMs, 10);
  });

  it('may apply only while the cluster is busy, and has a longest pause', () => {
    let nowMs = 0;
    const pacer = new Pacer({ clock: { monotonicMs: () => nowMs } }, 'whileBusy');
    const pauseAfter = (ms: number): number => {
      const endStep = pacer.beginStep();
      nowMs += ms;
      return endStep();
    };
    assert.equal(pauseAfter(10), 0);
    pacer.noteBusy();
    assert.deepEqual([10, 500, 500].map(pauseAfter), [30, 250, 0]);
  });
});
