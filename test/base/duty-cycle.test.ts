import assert from 'node:assert/strict';
import { DutyCycle } from '../../src/base/duty-cycle.ts';

/** Takes steps of 1/8 ms on an event loop whose timers are late by this time. */
async function work(lateMs: number) {
  let [nowMs, wokeMs, longestMs] = [0, 0, 0];
  const after = (ms, callback) => {
    longestMs = Math.max(longestMs, nowMs - wokeMs);
    nowMs += ms + lateMs;
    wokeMs = nowMs;
    callback();
  };
  const duty = new DutyCycle({ clock: { monotonicMs: () => nowMs }, timers: { after } });
  for (let step = 0; step < 8_000; step++) await duty.run(() => (nowMs += 1 / 8));
  return { longestMs, percent: Math.round((100 * 1_000) / nowMs) };
}

describe('the duty cycle of background work', () => {
  it('takes a fifth of the time, in short slices', async () => {
    assert.deepEqual(await work(0), { longestMs: 0.5, percent: 20 });
  });

  it('keeps that share on a busy node, up to the longest slice', async () => {
    assert.deepEqual(await work(10), { longestMs: 3, percent: 20 });
    assert.equal((await work(1_000)).longestMs, 10);
  });
});
