import assert from 'node:assert/strict';
import { InstallTurns } from '../../src/cluster/snapshots/install-turns.ts';
import { isNeededForMajority } from '../../src/cluster/snapshots/peers.ts';
import { TokenBucket } from '../../src/cluster/token-bucket.ts';

/** The groups in the order in which they write their chunks, and the time in ms. Each ms pays for one chunk. */
function install(chunks: Record<string, number>, urgent = ''): [string, number] {
  let [order, nowMs] = ['', 0];
  const tokens = new TokenBucket({ monotonicMs: () => nowMs }, () => 1_000);
  const turns = new InstallTurns(tokens);
  while (tokens.trySpend(1));
  for (; Object.values(chunks).some((left) => left > 0); nowMs++) {
    for (const [group, chunksLeft] of Object.entries(chunks)) {
      const claim = { isUrgent: group === urgent, firstSlot: group.charCodeAt(0), isLastChunk: chunksLeft === 1 };
      if (chunksLeft === 0 || !turns.tryTake(group, claim, 1)) continue;
      order += group;
      chunks[group]--;
    }
  }
  return [order, nowMs - 1];
}

describe('snapshots that arrive together', () => {
  it('are installed in the order of their slots, at the rate of the store', () => {
    assert.deepEqual(install({ c: 3, a: 3, b: 1 }), ['aaabccc', 7]);
  });

  it('wait for one that restores a majority', () => {
    assert.deepEqual(install({ a: 1, b: 3 }, 'b'), ['bbba', 4]);
  });

  it('restore a majority if another of three voters is down or needs a snapshot too', () => {
    const replica = { node: 1, core: { confState: { voters: [1, 2, 3] }, followers: () => [] } };
    const isNeeded = (member, down, lagging) =>
      isNeededForMajority(replica, member, {
        isUp: (node) => node !== down,
        lagOf: (_, node) => (node === lagging ? 'receiving a snapshot' : undefined),
      });
    assert.deepEqual([isNeeded(1, 2), isNeeded(3, 0, 2), isNeeded(1), isNeeded(4, 2)], [true, true, false, false]);
  });
});
