/** Leaders that follow the coordinator of contended transactions, in complete nodes and virtual time. */
import { strict as assert } from 'node:assert';
import { slotOfKey } from '../../src/base/slots.ts';
import type { RunningNode } from '../../src/node/compose.ts';
import { ErrorReply, OK } from '../../src/resp/reply.ts';
import { SmallCluster, type TestClient } from './small-cluster.ts';

const NAMES = ['n1', 'n2', 'n3'];
const PARTITIONS = 4;
const PREFERRED = [1, 2, 3, 1];
const BURST_GAP_MS = 200;

let world: SmallCluster;
let nodes: RunningNode[];
/** Two for each node. */
let clients: TestClient[];

function keyIn(partition: number, name = 'k'): string {
  for (let i = 0; ; i++)
    if (Math.floor((slotOfKey(`${name}${i}`) * PARTITIONS) / 16_384) + 1 === partition) return `${name}${i}`;
}

function leaders(): readonly number[] {
  return nodes[0].cluster.partitions().map(({ leader }) => leader);
}

async function pass(ms: number): Promise<void> {
  await world.finished(new Promise<void>((resolve) => world.time.after(ms, resolve)));
}

/** In each burst, every client increments its keys in one transaction. Returns the number of transactions. */
async function transact(ms: number, keysOf: (client: number) => readonly string[]): Promise<number> {
  let count = 0;
  for (const untilMs = world.time.monotonicMs() + ms; world.time.monotonicMs() < untilMs; count += clients.length) {
    clients.forEach((client, i) => {
      for (const words of [['MULTI'], ...keysOf(i).map((key) => ['INCR', key]), ['EXEC']]) client.send(...words);
    });
    await world.time.until(() => clients.every(({ replies }, i) => replies.length === keysOf(i).length + 2));
    const errors = clients.flatMap((client) => client.take().flat()).filter((reply) => reply instanceof ErrorReply);
    assert.deepEqual(errors, []);
    await pass(BURST_GAP_MS);
  }
  return count;
}

const transfers = (): number => world.events.filter((event) => event.includes('hands leadership')).length;

describe('leaders of partitions that transact together', () => {
  const hot = [2, 3, 4].map((partition) => keyIn(partition));

  beforeEach(async () => {
    world = new SmallCluster({ members: NAMES, latencyMs: 1, values: { partitions: PARTITIONS, 'colocate-load': 10 } });
    nodes = [];
    clients = [];
    for (const name of NAMES) nodes.push(await world.start(name));
    await world.ready(...nodes);
    await pass(4_000);
    assert.deepEqual(leaders(), PREFERRED);
    for (const name of [...NAMES, ...NAMES]) clients.push(await world.client(name));
    world.events.length = 0;
  });

  afterEach(async () => {
    await world.finished(Promise.all(nodes.map((node) => node.close(0))));
    assert.deepEqual(world.failures, []);
  });

  it('gather within seconds without an error, move only once, and return when the balancer is paused', async () => {
    let count = await transact(4_000, () => hot);
    assert.deepEqual(leaders(), [1, 2, 2, 2]);
    count += await transact(2_000, () => hot);
    assert.equal(transfers(), 2);
    assert.deepEqual((await clients[0].call('MGET', ...hot)).map(Number), [count, count, count]);
    assert.deepEqual(await clients[0].call('KAHUNA.CLUSTER', 'BALANCE', 'PAUSE'), OK);
    await pass(2_000);
    assert.deepEqual(leaders(), PREFERRED);
  });

  it('stay where an operator has put them', async () => {
    assert.deepEqual(await clients[0].call('KAHUNA.CLUSTER', 'TRANSFER', '3', 'n3'), OK);
    await transact(4_000, () => hot);
    assert.deepEqual(leaders(), [1, 2, 3, 2]);
  });

  it('stay apart if the transactions do not contend', async () => {
    await transact(4_000, (client) => [2, 3].map((partition) => keyIn(partition, `client${client}:`)));
    assert.equal(transfers(), 0);
  });
});
