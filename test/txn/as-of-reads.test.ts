import { strict as assert } from 'node:assert';
import { AsOfReads } from '../../src/txn/as-of-reads.ts';
import { callOf, Partitions } from './partitions.ts';

describe('a read at a point in time', () => {
  it('names the deadline as the reason if that passes between two rounds', async () => {
    const world = await Partitions.create();
    await world.run(['SET', '1key', 'a']);
    const deadlineMs = world.clock.monotonicMs() + 1_000;
    const participants = {
      groups: world.groups,
      random: world.random,
      keyspaceStats: world.keyspaceStats,
      groupOf: (key) => world.groupOf(key),
      newMark: () => world.newMark(),
      step: (...step) => world.step(...step),
      clock: { monotonicMs: () => deadlineMs },
    };
    const request = { call: callOf(['KEYS', '*']), transaction: null, protocol: 2, deadlineMs };
    const at = world.leader(1).leaderState.view.clock.last;
    const reply = await world.settled(new AsOfReads(participants, () => 1).run(request, at));
    assert.match(reply, /^-TRYAGAIN the read at a point in time did not finish before the deadline/);
  });
});
