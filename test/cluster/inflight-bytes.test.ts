import assert from 'node:assert/strict';
import { createInflightSum } from '../../src/cluster/node/inflight-bytes.ts';

describe('the bytes in flight to a node', () => {
  it('are those of all groups that lead it, and follow its answers', () => {
    let nowMs = 0;
    const followers = [2, 2, 3].map((id) => ({ id, inflights: { bytes: 100 } }));
    const replicas = followers.map((follower) => ({ core: { followers: () => [follower] } }));
    const bytesTo = createInflightSum(() => replicas, { monotonicMs: () => nowMs });
    assert.deepEqual([2, 3, 4].map(bytesTo), [200, 100, 0]);
    followers[0].inflights.bytes = 0;
    nowMs++;
    assert.equal(bytesTo(2), 100);
  });
});
