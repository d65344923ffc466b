/**
 * The holds that the snapshot transactions of a node share.
 */
import { strict as assert } from 'node:assert';
import { SnapshotHolds } from '../../src/cluster/metadata/snapshot-holds.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

const earlier = () => Promise.resolve(1);

describe('holds of snapshot transactions', () => {
  it('are shared by those that begin soon after each other, if they last long enough', async () => {
    const clock = new VirtualTime();
    const leases: number[] = [];
    const holds = new SnapshotHolds({
      clock,
      holder: 'n1',
      holds: {
        acquire: (_, { at, leaseMs }) => {
          assert.equal(at, 0);
          leases.push(leaseMs);
          return Promise.resolve({ id: leases.length, at: 100 * leases.length });
        },
      },
    });
    assert.deepEqual(await Promise.all([holds.keep(10_000, earlier), holds.keep(9_000, earlier)]), [100, 100]);
    await clock.pass(5_000);
    assert.equal(await holds.keep(10_000, earlier), 100, 'it lasts until 15,000');
    await clock.pass(1);
    assert.equal(await holds.keep(10_000, earlier), 200);
    assert.equal(await holds.keep(60_000, earlier), 300);
    assert.deepEqual(leases, [17_500, 17_500, 72_500]);
  });

  it('are renewed if a slow start has left too little of their lease, unless that has ended', async () => {
    const clock = new VirtualTime();
    const renewals = [];
    const renew = (...args) => Promise.resolve(renewals.push(args) === 1);
    const acquire = () => Promise.resolve({ id: 1, at: 7 });
    const holds = new SnapshotHolds({ clock, holder: 'n1', holds: { acquire, renew } });
    const slowly = () => clock.pass(6_000).then(() => 9);
    let late;
    const begin = () => holds.keep(10_000, () => (late ??= slowly()));
    assert.deepEqual(await Promise.all([begin(), begin()]), [9, 9]);
    assert.deepEqual(renewals, [[1, 22_500]]);
    await assert.rejects(holds.keep(10_000, slowly), ({ reply }) => reply.text.startsWith('TRYAGAIN'));
  });

  it('that could not be had are asked for again', async () => {
    let isRefused = true;
    const holds = new SnapshotHolds({
      clock: new VirtualTime(),
      holder: 'n1',
      holds: { acquire: () => (isRefused ? Promise.reject(new Error('late')) : Promise.resolve({ id: 1, at: 7 })) },
    });
    await assert.rejects(holds.keep(1_000, earlier), /late/);
    isRefused = false;
    assert.equal(await holds.keep(1_000, earlier), 7);
  });
});
