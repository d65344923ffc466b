/**
 * Leadership moves to the preferred node. The replica is a double that only records transfers.
 */
import { strict as assert } from 'node:assert';
import { Leaderships, type LeadershipsHost } from '../../src/cluster/members/leaderships.ts';
import { LinkDouble } from './link-double.ts';

describe('leaderships', () => {
  it('go to the preferred node, but not while a long request makes progress', () => {
    let nowMs = 0;
    const handedTo: number[] = [];
    const replica = {
      group: 1,
      isServing: true,
      commitIndex: 5,
      core: {
        followers: () => [{ id: 1, match: 5, isThere: true, hasMemory: true }],
        confState: { voters: [1, 2, 3] },
      },
      leadership: {
        leaderState: { host: { graceUntilMs: 20_000 } },
        transfer: (node: number): boolean => handedTo.push(node) > 0,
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
      health: { isSick: () => false },
      platform: { clock: { monotonicMs: () => nowMs } },
      topology: { partitions: [{ id: 1, replicas: [1, 2, 3] }], list: { nodes: [] } },
      leaderZones: () => '',
      discovery: { appointment: { epoch: 0, node: 0 } },
      replicas: new Map([[1, replica]]),
    } as unknown as LeadershipsHost);
    messenger.linkUp(1);
    nowMs = 10_000;
    leaderships.moveToPreferred();
    assert.deepEqual(handedTo, []);
    nowMs = 20_000;
    leaderships.moveToPreferred();
    assert.deepEqual(handedTo, [1]);
  });
});
