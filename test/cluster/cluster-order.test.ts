/** Which answers count in a round. The simulator's scenarios test whole clusters. */
import assert from 'node:assert/strict';
import { setImmediate as settle } from 'node:timers/promises';
import { ClusterOrder } from '../../src/cluster/order/cluster-order.ts';
import { BLANK_CONF } from '../../src/raft/membership.ts';

/** Five nodes, of which three vote. Messages arrive at once at the nodes that are up. */
async function createNodes() {
  const listed = [1, 2, 3, 4, 5].map((id) => ({ id }));
  const nodes = listed.map((self) => {
    const handlers = new Map();
    const node = {
      handlers,
      isUp: true,
      isAmnesiac: false,
      confState: { ...BLANK_CONF, voters: [1, 2, 3] },
      leaders: Promise.resolve(0),
      order: new ClusterOrder({
        messenger: {
          on: (spec, handle) => handlers.set(spec, handle),
          onLinkDown: () => undefined,
          send: (to, spec, message) => nodes[to - 1].isUp && nodes[to - 1].handlers.get(spec)(self.id, message),
        },
        topology: { self, nodes: listed },
        isActive: () => true,
        metadata: () => node,
        askLeaders: () => node.leaders,
      }),
    };
    return node;
  });
  for (const { order } of nodes) order.tick();
  await settle();
  return nodes;
}

async function outcomeOfRound({ order }): Promise<string> {
  const round = order.nextRound();
  order.beginRound();
  await settle();
  return order.learnedRound >= round ? 'learned' : order.publishedRound >= round ? 'published' : 'nothing';
}

describe('a round of the order of revisions', () => {
  it('does not count a node that has lost its log, or that has other voters', async () => {
    const [first, second, third] = await createNodes();
    third.isUp = false;
    assert.equal(await outcomeOfRound(first), 'learned');
    second.isAmnesiac = true;
    assert.equal(await outcomeOfRound(first), 'nothing');
    second.isAmnesiac = false;
    second.confState = { ...BLANK_CONF, voters: [1, 2, 3, 4, 5] };
    assert.equal(await outcomeOfRound(first), 'nothing');
  });

  it('ends at a node that has missed the last changes of the voters', async () => {
    const [first, ...others] = await createNodes();
    for (const node of others) node.confState = { ...BLANK_CONF, voters: [3, 4, 5] };
    assert.equal(await outcomeOfRound(first), 'nothing');
    first.order.tick();
    await settle();
    assert.equal(first.order.learnedRound, 1);
  });

  it('needs both majorities of a joint configuration', async () => {
    const nodes = await createNodes();
    for (const node of nodes) node.confState = { ...BLANK_CONF, voters: [3, 4, 5], votersOutgoing: [1, 2, 3] };
    nodes[0].isUp = false;
    assert.equal(await outcomeOfRound(nodes[4]), 'learned');
    nodes[1].isUp = false;
    assert.equal(await outcomeOfRound(nodes[4]), 'nothing');
  });

  it('teaches nothing after a change of the voters until they have asked the leaders', async () => {
    const nodes = await createNodes();
    let answer;
    const leaders = new Promise((resolve) => (answer = resolve));
    for (const node of nodes) Object.assign(node, { leaders, confState: { ...BLANK_CONF, voters: [3, 4, 5] } });
    assert.equal(await outcomeOfRound(nodes[4]), 'published');
    answer(77);
    await settle();
    assert.deepEqual([nodes[4].order.learnedRound, nodes[4].order.highest], [1, 77]);
  });
});
