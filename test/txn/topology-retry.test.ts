import assert from 'node:assert/strict';
import { fail, tryAgain, WRONG_PARTITION } from '../../src/resp/errors.ts';
import { withTopologyRetry } from '../../src/txn/topology-retry.ts';

describe('a failed read of several partitions', () => {
  it('is repeated once for each change of the topology', async () => {
    const topology = { groups: [1] };
    const seen = [];
    const reading = withTopologyRetry(topology, async (groups) => {
      if (seen.push(groups) === 1) topology.groups = [1, 2];
      fail(WRONG_PARTITION);
    });
    await assert.rejects(reading, { reply: WRONG_PARTITION });
    assert.deepEqual(seen, [[1], [1, 2]]);
  });

  it('is repeated after the chosen error until its caller gives up', async () => {
    const [alsoAfter, late] = [tryAgain('disturbed'), tryAgain('late')];
    let retries = 0;
    const beforeRetry = async () => (++retries < 3 ? undefined : fail(late));
    const reading = withTopologyRetry({ groups: [1] }, async () => fail(alsoAfter), { alsoAfter, beforeRetry });
    await assert.rejects(reading, { reply: late });
  });
});
