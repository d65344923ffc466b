import assert from 'node:assert/strict';
import { takeBatchCount } from '../../src/cluster/members/health/load-probes.ts';

describe('the batches that the requests of a node fill', () => {
  const route = (leader: number, receivedCount = 0) => ({ leader, submittedCount: 500, receivedCount });
  for (const [what, routes, peers, count] of [
    ['one for each partition that another node leads', [route(2), route(3)], [2, 3], 2],
    ['two at a leader that no other node loads', [route(1)], [2, 3], 2],
    ['one at a leader that other nodes load too', [route(1, 500)], [2, 3], 1],
    ['one at a single node', [route(1)], [], 1],
  ]) {
    it(`are ${what}`, () => assert.equal(takeBatchCount(routes, peers), count));
  }
});
