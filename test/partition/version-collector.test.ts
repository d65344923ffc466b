import assert from 'node:assert/strict';
import { VersionCollector } from '../../src/partition/replica/version-collector.ts';

/** The pause after a round that has taken 10 ms and has left work. */
async function pauseMsAt(isTight: boolean): Promise<number> {
  let [nowMs, wakeMs] = [0, 0];
  const options = {
    platform: { clock: { monotonicMs: () => nowMs } },
    data: { hasHistory: true, collect: () => Promise.resolve(false) },
    space: { level: 'ok', isTight },
    wakeAt: (atMs) => (wakeMs = atMs),
  };
  const replica = { leadership: { activeLeaderState: () => null }, applier: { state: { timeMs: 1 } } };
  const collector = new VersionCollector(options, { lagMs: 1_000, collectFloor: () => 1 }, new Map([[1, replica]]));
  collector.runAfter(0);
  collector.runDue();
  nowMs += 10;
  await Promise.resolve();
  return wakeMs - nowMs;
}

describe('the collection of old versions', () => {
  it('takes a quarter of the time, even if no client waits for admission', async () => {
    assert.equal(await pauseMsAt(false), 30);
  });

  it('does not pause while disk space is tight, before writes are refused', async () => {
    assert.equal(await pauseMsAt(true), 0);
  });
});
