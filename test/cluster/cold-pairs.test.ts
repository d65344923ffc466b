/** Which neighbours the balancer may merge. Each case gives the same measurements in many rounds. */
import { strict as assert } from 'node:assert';
import { withSplit } from '../../src/cluster/metadata/member-list.ts';
import { NUMBERS_MAX } from '../../src/cluster/metadata/merge-list.ts';
import { COLD_ROUNDS, ColdPairs } from '../../src/cluster/rebalancing/cold-pairs.ts';
import { firstMembers, LiveTopology, type MemberList } from '../../src/cluster/topology.ts';

const ONE = firstMembers({ members: [{ name: 'a', host: 'h', port: 7 }], partitions: 1, replicationFactor: 1 });
const TWO = withSplit({ ...ONE, splitting: { from: 1, at: 100, to: 2 } });

/** Partition 1 has 100 bytes, partition 2 has 200, and each gets `requests` a second. */
function dueAfter({
  merge = 1_000,
  split = 0,
  load = 0,
  requests = (_round: number) => 10,
  list = {} as Partial<MemberList>,
  looked = (): void => undefined,
}) {
  let round = 0;
  const pairs = new ColdPairs({
    topology: new LiveTopology({ ...TWO, ...list }, 'a', false),
    loads: {
      of: ({ id, lastSlot }) => {
        looked();
        return { bytes: id * 100, requestsPerSecond: requests(round), lastSlot, sizeSlot: 0, requestSlot: 0 };
      },
    },
    settings: { values: { 'merge-size': merge, 'split-size': split, 'split-load': load } },
  });
  for (; round <= COLD_ROUNDS; round++) pairs.countRound();
  return pairs.due;
}

describe('two neighbours', () => {
  it('are due if they stay small and cold, and the smaller one moves', () => {
    assert.deepEqual(dueAfter({}), [2, 1]);
    for (const merge of [0, 300]) assert.equal(dueAfter({ merge }), undefined);
    assert.equal(dueAfter({ requests: (round) => (round === 10 ? 50 : 10) }), undefined);
  });

  it('are not looked at without merge-size, or when no number is left for a merge', () => {
    const looked = (): void => assert.fail('their loads were read');
    assert.equal(dueAfter({ merge: 0, looked }), undefined);
    const used = Array.from({ length: NUMBERS_MAX - 2 }, () => []);
    const list = { replicas: [...TWO.replicas, ...used], reservedCount: used.length };
    assert.equal(dueAfter({ list, looked }), undefined);
  });

  it('are not due if they have half of what makes the balancer split', () => {
    assert.deepEqual(dueAfter({ split: 602, load: 42 }), [2, 1]);
    assert.equal(dueAfter({ split: 600 }), undefined);
    assert.equal(dueAfter({ load: 40 }), undefined);
  });

  it('are not due if one is pinned, or has another replication factor', () => {
    assert.equal(dueAfter({ list: { pinned: [2] } }), undefined);
    assert.equal(dueAfter({ list: { factors: { 1: 3 } } }), undefined);
  });
});
