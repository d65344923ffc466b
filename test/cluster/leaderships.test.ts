/**
 * Leadership moves to the preferred node. The replica is a double that only records transfers.
 */
import { strict as assert } from 'node:assert';
import { Leaderships, type LeadershipsHost } from '../../src/cluster/members/leaderships.ts';
import { LinkDouble } from './link-double.ts';

/** Node 2 leads. Node 1 is the preferred one, and has the log up to `match`. */
function setUp(match: number, zones = '', pinned = [], isThere = true) {
  let nowMs = 0;
  let lags = [];
  const handedTo: number[] = [];
  const replica = {
    group: 1,
    isServing: true,
    role: 'leader',
    commitIndex: 5_000,
    core: {
      followers: () =>
        [
          { id: 1, match },
          { id: 3, match: 5_000 },
        ].map((one) => ({ ...one, isThere: isThere || one.id === 3, hasMemory: true })),
      confState: { voters: [1, 2, 3] },
    },
    leadership: {
      transfer: (node: number) => {
        handedTo.push(node);
        replica.role = 'follower';
      },
    },
  };
  const { messenger } = new LinkDouble();
  const leaderships = new Leaderships({
    messenger,
    node: 2,
    members: { tell: () => undefined },
    log: { info: () => undefined },
    colocation: { leaderFor: () => null },
    disks: { hasSpace: () => true },
    flow: { isBehind: () => false },
    lags: () => lags,
    progress: { lastProgressMs: () => 15_000 },
    settings: { values: { 'command-timeout': 5_000 } },
    health: { isSick: () => false },
    platform: { clock: { monotonicMs: () => nowMs }, timers: { after: (_ms, end) => end() } },
    topology: {
      partitions: [{ id: 1, replicas: [1, 2, 3] }],
      list: { pinned, nodes: [1, 2, 3].map((id) => ({ id, zone: `z${id}` })) },
    },
    leaderZones: () => zones,
    discovery: { appointment: { epoch: 0, node: 0 } },
    replicas: new Map([[1, replica]]),
  } as unknown as LeadershipsHost);
  messenger.linkUp(1);
  messenger.linkUp(3);
  const checkAt = (ms: number, lagsThen = []) => {
    nowMs = ms;
    lags = lagsThen;
    leaderships.moveToPreferred();
    return handedTo;
  };
  return { leaderships, handedTo, checkAt };
}

describe('leaderships', () => {
  it('go to the preferred node, but not while a long request makes progress', () => {
    const { checkAt } = setUp(5_000);
    assert.deepEqual(checkAt(10_000), []);
    assert.deepEqual(checkAt(20_000), [1]);
  });

  it('wait until the preferred node has had the time to apply what it missed, in any partition', () => {
    for (const phase of ['receiving the log', 'applying the log', 'installing a snapshot']) {
      const { checkAt } = setUp(5_000);
      assert.deepEqual(checkAt(20_000, [{ group: 2, node: 1, phase }]), []);
      assert.deepEqual(checkAt(21_000), []);
      assert.deepEqual(checkAt(24_000, [{ group: 1, node: 3, phase }]), [1]);
    }
  });

  it('go to the node that an operator has chosen while only its other replicas catch up', () => {
    const { checkAt } = setUp(5_000, '', [1]);
    const phase = 'receiving the log';
    assert.deepEqual(checkAt(20_000, [{ group: 1, node: 1, phase }]), []);
    assert.deepEqual(checkAt(24_000, [{ group: 2, node: 1, phase }]), [1]);
  });

  it('go to a node that answers at a shutdown', async () => {
    const { leaderships, handedTo } = setUp(5_000, '', [], false);
    await leaderships.handOver(1_000);
    assert.deepEqual(handedTo, [3]);
  });

  it('go to the preferred zone at a shutdown only if its node has caught up', async () => {
    for (const [match, successor] of [
      [4_999, 1],
      [5, 3],
    ]) {
      const { leaderships, handedTo, checkAt } = setUp(match, 'z1');
      checkAt(10_000);
      await leaderships.handOver(1_000);
      assert.deepEqual(handedTo, [successor]);
    }
  });
});
