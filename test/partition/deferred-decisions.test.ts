/** A participant may log a decision with its next entry. */
import { strict as assert } from 'node:assert';
import { encode } from '../../src/base/schema.ts';
import { DEFERRED_BATCH_MS } from '../../src/partition/limits.ts';
import { RESOLVE_REQUEST } from '../../src/partition/records/transaction-messages.ts';
import type { TestLeader } from './leader.ts';
import { A, put, World } from './transaction-world.ts';

const ENDS: Readonly<Record<string, (leader: TestLeader) => unknown>> = {
  'a write': (leader) => leader.submit('write', ['SET', 'other', 'x']),
  'a read of its changes': (leader) => leader.submit('read', ['GET', 'k']),
  'a read of old versions': (leader) => leader.submit('history', ['KAHUNA.HISTORY', 'k']),
  'a short time': (leader) => leader.pass(DEFERRED_BATCH_MS),
};

describe('a decision that may be deferred', () => {
  for (const [name, end] of Object.entries(ENDS))
    it(`keeps the batch open until ${name}`, async () => {
      const world = await World.create();
      const { leader } = world;
      await world.prepare(A, { writes: [put('k', 'v')] });
      world.send('%TXRESOLVE', encode(RESOLVE_REQUEST, { id: A, timestamp: world.laterTimestamp, isDeferrable: true }));
      assert.equal(leader.leaderState.answers.mayCloseBatch, false);
      end(leader);
      assert.equal(leader.leaderState.answers.mayCloseBatch, true);
    });
});
