/**
 * Who has changed the keys of a log entry, as long as somebody listens. Clients are numbered by their session orders.
 */
import assert from 'node:assert/strict';
import { authorNumber } from '../../src/partition/leader/change-authors.ts';
import { TestLeader } from './leader.ts';

/** The node of the double's requests. */
const NODE = 2;

async function reported(): Promise<TestLeader> {
  const leader = await TestLeader.create();
  leader.isReported = true;
  return leader;
}

/** The session orders of the authors in the last entry; 0 = nobody. */
function sessionOrders(leader: TestLeader): Record<string, number> {
  const authors = leader.leaderState.authors.take(leader.entries.length) ?? [];
  return Object.fromEntries(
    [...authors].map(([key, author]) => [key, author === 0 ? 0 : author - authorNumber(NODE, 0)]),
  );
}

describe('the author of a change', () => {
  it('is the only client that has changed the key in its log entry', async () => {
    const leader = await reported();
    leader.submit('a', ['HSET', 'h', 'f', '1'], { sessionOrder: 7 });
    leader.submit('b', ['SET', 's', '1'], { sessionOrder: 7 });
    leader.submit('c', ['SET', 's', '2'], { sessionOrder: 7 });
    leader.submit('d', ['HSET', 'h', 'g', '1'], { sessionOrder: 8 });
    leader.submit('e', ['MSET', 'x', '1', 'y', '1'], { sessionOrder: 9 });
    await leader.settle();
    assert.deepEqual(sessionOrders(leader), { h: 0, s: 7, x: 9, y: 9 });
  });

  it('is nobody for a key that expires, also if a client writes it again', async () => {
    const leader = await reported();
    leader.submit('a', ['HSET', 'h', 'f', '1'], { sessionOrder: 7 });
    leader.submit('b', ['PEXPIRE', 'h', '10'], { sessionOrder: 7 });
    await leader.settle();
    leader.nowMs += 20;
    leader.submit('c', ['HSET', 'h', 'g', '1'], { sessionOrder: 7 });
    await leader.settle();
    assert.deepEqual(sessionOrders(leader), { h: 0 });
  });

  it('is unknown in an entry that was begun before anybody listened', async () => {
    const leader = await TestLeader.create();
    leader.submit('a', ['HSET', 'h', 'f', '1'], { sessionOrder: 7 });
    leader.isReported = true;
    leader.leaderState.authors.begin(leader.lastIndex + 2);
    leader.submit('b', ['HSET', 'h', 'g', '1'], { sessionOrder: 8 });
    await leader.settle();
    assert.deepEqual(sessionOrders(leader), {});
    leader.submit('c', ['SET', 's', '1'], { sessionOrder: 8 });
    await leader.settle();
    assert.deepEqual(sessionOrders(leader), { s: 8 });
  });
});
