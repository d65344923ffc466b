import assert from 'node:assert/strict';
import { inflightBytesTo } from '../../src/cluster/node/inflight-bytes.ts';

describe('the bytes in flight to a node', () => {
  it('are those of all groups that lead it, and follow its answers', () => {
    const followers = [2, 2, 3].map((id) => ({ id, inflights: { bytes: 100 } }));
    const replicas = followers.map((follower) => ({ core: { followers: () => [follower] } }));
    const bytesTo = (node) => inflightBytesTo(replicas, node);
    assert.deepEqual([2, 3, 4].map(bytesTo), [200, 100, 0]);
    followers[0].inflights.bytes = 0;
    assert.equal(bytesTo(2), 100);
  });
});
