/** The bounds of the notices. test/partition/renewals.test.ts tests their effect. */
import assert from 'node:assert/strict';
import { encode } from '../../src/base/schema.ts';
import { WHOLE_BYTES_MAX } from '../../src/transport/limits.ts';
import { NOTICE_INTERVAL_MS, RenewalNotices } from '../../src/txn/batch/renewal-notices.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

/** Requests are under way, and the leader of the only partition never answers. */
function beginRequests(count: number) {
  const time = new VirtualTime();
  const sent = [];
  const partitions = { groups: [1], groupOf: () => partitions.groups[0] };
  const step = (group, spec, notice) => new Promise(() => sent.push({ group, payload: encode(spec.request, notice) }));
  const host = {
    clock: time,
    timers: time,
    partitions,
    hasFeature: () => true,
    leaders: { step, newMark: () => null },
  };
  const notices = new RenewalNotices({ host, twoPhase: { newId: () => ({ node: 1, epoch: 1, counter: 1 }) } });
  for (let i = 0; i < count; i++)
    notices.begin({ mayNeedLease: true, keys: { names: [{ namespace: 0, key: `k${i}` }] } });
  return { time, sent, partitions, notices };
}

describe('renewal notices', () => {
  it('fit one message, and go to a busy leader for a minute', async () => {
    const { time, sent } = beginRequests(3_000);
    await time.pass(60_000);
    assert.equal(sent.length, 60_000 / NOTICE_INTERVAL_MS);
    assert.ok(sent.splice(0)[0].payload.length < WHOLE_BYTES_MAX);
    await time.pass(1_000);
    assert.equal(sent.length, 0);
  });

  it('keep the first keys of a request that discovers many, and leave room for later requests', async () => {
    const { time, sent, notices } = beginRequests(0);
    const [names, later] = ['declared', 'later'.repeat(20)].map((key) => [{ namespace: 0, key }]);
    for (const own of [names, later]) notices.begin({ mayNeedLease: true, keys: { names: own } });
    for (let i = 0; i < 5_000; i++) names.push({ namespace: 0, key: `k${i}` });
    await time.pass(NOTICE_INTERVAL_MS);
    assert.match(sent[0].payload.toString(), /declared.*later/s);
  });

  it('do not go to a partition that was merged', async () => {
    const { time, sent, partitions } = beginRequests(1);
    await time.pass(NOTICE_INTERVAL_MS);
    partitions.groups = [3];
    await time.pass(NOTICE_INTERVAL_MS);
    assert.equal(sent.map(({ group }) => group).join(), '1,3');
  });

  it('leave no timer when the node closes', () => {
    const { time, notices } = beginRequests(1);
    notices.close();
    assert.equal(time.size, 0);
  });
});
