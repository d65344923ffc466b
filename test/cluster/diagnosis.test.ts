import { strict as assert } from 'node:assert';
import { Diagnosis, type PeerDelays } from '../../src/cluster/members/health/diagnosis.ts';

const ROUND_MS = 250;
const FAST: PeerDelays = { syncMs: 2, worstSyncMs: 2, timerDelayMs: 1 };

/** Returns a function that adds a round, and returns the health after it. */
function nodeAmong(...peers: readonly (PeerDelays | null)[]): (syncMs: number, pendingSyncMs?: number) => string {
  const diagnosis = new Diagnosis(1_500);
  let nowMs = 0;
  return (syncMs, pendingSyncMs = 0) => {
    nowMs += ROUND_MS;
    diagnosis.addRound(nowMs, { syncMs, pendingSyncMs, timerDelayMs: 0, workShare: 0 }, peers);
    return diagnosis.health;
  };
}

describe('the diagnosis of a node', () => {
  it('ignores occasional slow syncs', () => {
    const round = nodeAmong(FAST, FAST);
    for (let i = 0; i < 100; i++) assert.equal(round(i % 10 < 5 ? 1_000 : 2), 'ok');
  });

  it('finds no stall in a flush that took the peers long, too', () => {
    const peer = { ...FAST, worstSyncMs: 900 };
    assert.equal(nodeAmong(peer, peer)(2_000, 2_000), 'ok');
    assert.equal(nodeAmong(FAST, FAST)(2_000, 2_000), 'stalled-disk');
  });

  it('finds only a long stall if it has no peers that report', () => {
    for (const round of [nodeAmong(), nodeAmong(null, null)]) {
      for (let i = 0; i < 100; i++) assert.equal(round(2_000, 2_000), 'ok');
      assert.equal(round(7_500, 7_500), 'stalled-disk');
    }
  });

  it('doubles the time of recovery with each relapse, up to a limit', () => {
    const round = nodeAmong(FAST, FAST);
    const seconds = Array.from({ length: 6 }, () => {
      for (let i = 0; i < 10; i++) round(300);
      let ms = 0;
      while (round(2) !== 'ok') ms += ROUND_MS;
      return Math.round(ms / 10_000) * 10;
    });
    assert.deepEqual(seconds, [10, 20, 40, 80, 160, 160]);
  });
});
