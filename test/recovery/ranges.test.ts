import assert from 'node:assert/strict';
import { chooseRanges } from '../../src/recovery/ranges.ts';
import type { Replayed } from '../../src/recovery/replay.ts';

function replica(nodeId: number, group: number, [first, last]: number[], term: number, more = {}): Replayed {
  const survivor = { identity: { nodeId } };
  const common = { state: { frozen: null }, voters: [1, 2, 3], isAmnesiac: false, isQuarantined: false };
  return { ...common, survivor, group, slots: { first, last }, last: { group, term, index: term * 10 }, ...more };
}

function chosen(...replicas: Replayed[]): string[] {
  return chooseRanges(replicas)
    .slice(0, -1)
    .map(({ first, last, replica: one, isComplete }) =>
      [`${first}-${last}`, `n${one?.survivor.identity.nodeId}`, isComplete].join(' '),
    );
}

describe('the choice of replicas for a recovery', () => {
  const ALL = [0, 16_383];

  it('prefers a group that was split off to its parent, whatever their terms', () => {
    assert.deepEqual(chosen(replica(1, 1, ALL, 9), replica(2, 2, [100, 16_383], 2)), [
      '0-99 n1 false',
      '100-16383 n2 false',
    ]);
  });

  it('takes slots that have left a partition from an older replica of it, and does not call them complete', () => {
    assert.deepEqual(chosen(replica(1, 1, ALL, 1), replica(2, 1, [0, 99], 2)), ['0-99 n2 true', '100-16383 n1 false']);
  });

  it('counts neither a node twice, nor one that has lost its memory, nor the voters of a frozen partition', () => {
    const best = replica(1, 1, ALL, 2);
    assert.deepEqual(chosen(best, replica(2, 1, ALL, 1)), ['0-16383 n1 true']);
    for (const pair of [
      [best, replica(1, 1, ALL, 1)],
      [best, replica(2, 1, ALL, 1, { isAmnesiac: true })],
      [replica(1, 1, ALL, 2, { state: { frozen: { into: 3, term: 2 } } }), replica(2, 1, ALL, 1)],
    ])
      assert.deepEqual(chosen(...pair), ['0-16383 n1 false']);
  });
});
