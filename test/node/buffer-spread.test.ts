import assert from 'node:assert/strict';
import { SmallCluster } from './small-cluster.ts';

const BUFFER_BYTES = 8 * 2 ** 20;

describe('the write buffers of replicas', () => {
  it('differ in size by up to an eighth, so that they fill at different times', async () => {
    const members = ['n1', 'n2', 'n3'];
    const world = new SmallCluster({ members, values: { 'data-write-buffer-size': BUFFER_BYTES } });
    const shares = new Set();
    for (const name of members) {
      const openStore = ({ writeBufferBytes }) => {
        shares.add(writeBufferBytes / BUFFER_BYTES);
        return Promise.resolve({ store: world.machine(name).device.open(), isTailTorn: false });
      };
      await world.start(name, {}, {}, { openStore });
    }
    assert.equal(shares.size, members.length);
    for (const share of shares) assert.ok(share >= 7 / 8 && share <= 1, String(share));
  });
});
