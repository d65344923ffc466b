/** The clock of an interactive transaction, which partitions report and the node carries on. */
import assert from 'node:assert/strict';
import { DEFAULT_ENCODING_LIMITS } from '../../src/commands/framework/encoding-limits.ts';
import { EventDemand } from '../../src/partition/evaluate/event-demand.ts';
import { FetchedKeys } from '../../src/txn/evaluation/fetched-keys.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';

const KEY = { namespace: 0, key: 'k' };

/** Has fetched a key that expires at 5,000. */
function fetchedAt(nowMs) {
  const source = new FetchedKeys({
    random: new SeededRandom(1),
    hasFeature: () => true,
    encodingLimits: () => DEFAULT_ENCODING_LIMITS,
    eventDemand: new EventDemand(),
  });
  source.heard(nowMs, nowMs);
  source.add(KEY, { version: 7, object: { value: 'v', expiresAtMs: 5_000 } });
  return source;
}

describe('the clock of a fetched key', () => {
  it('runs during and after the fetches of other keys', () => {
    const source = fetchedAt(1_000);
    source.advance(100);
    source.heard(1_300, 1_300, 400);
    source.advance(900);
    assert.deepEqual([source.nowOf(0, 'k'), source.nowMs], [1_800, 1_800]);
  });

  it('has seen an end that a partition with a slower clock has not', () => {
    assert.equal(fetchedAt(5_010).hasSeenEndOf([KEY], fetchedAt(4_990)), true);
    assert.equal(fetchedAt(4_980).hasSeenEndOf([KEY], fetchedAt(4_990)), false);
  });
});
