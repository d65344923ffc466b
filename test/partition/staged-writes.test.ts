import { strict as assert } from 'node:assert';
import { drainPromises } from '../doubles/stepping.ts';
import { TestLeader } from './leader.ts';

/** The commits that a value of 6 MB needs if each takes 150 ms. */
async function roundsAt(baseLatencyMs: number): Promise<number> {
  const leader = await TestLeader.create();
  leader.baseLatencyMs = baseLatencyMs;
  leader.submit('set', ['SET', 'k', 'v'.repeat(6_000_000)]);
  let rounds = 0;
  for (; leader.answers.length === 0 && rounds < 100; rounds++) {
    for (let turn = 0; turn < 5; turn++) {
      leader.leaderState.nextSlice();
      leader.pass(30);
      leader.endTurn();
    }
    leader.commit();
    await drainPromises();
  }
  return rounds;
}

describe('staged writes', () => {
  it('slow down for a queue, but not for the distance to the majority', async () => {
    const [queued, distant] = [await roundsAt(1), await roundsAt(150)];
    assert.ok(queued > 20 && distant < 10, `${queued} and ${distant} rounds`);
  });
});
