/**
 * What lies on the path of the pause in a split or a merge. In virtual time only one kind of step takes time in each run: syncs,
 * or messages between nodes. So the longest wait of a client counts these steps, and whole
 * milliseconds are waits for timers.
 */
import { strict as assert } from 'node:assert';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';
import type { SmallClusterOptions } from './small-cluster.ts';

/** So short that all steps together take less than a ms, the least that a timer waits. */
const STEP_MS = 1 / 64;

/** The counts include the write itself. `timersMs`: a merge waits until the clock that is behind has reached the other. */
const CHANGES = {
  split: { partitions: 1, command: 'SPLIT 1', after: 2, syncs: 9, messages: 10, timersMs: 0 },
  merge: { partitions: 2, command: 'MERGE 1 2', after: 1, syncs: 14, messages: 14, timersMs: 1 },
};

/** The time for which writes to both halves of the slots wait. n1 leads the partitions; `at` has the clients, and leads the metadata. */
async function waitMs(
  { partitions, command, after }: (typeof CHANGES)['split'],
  costs: SmallClusterOptions,
  at = 'n1',
): Promise<number> {
  const scene = await Scene.start({ ...costs, members: THREE, values: { partitions } });
  const { time } = scene.cluster;
  const { cluster } = scene.nodes.get('n1');
  for (let id = 1; id <= partitions; id++) await scene.ask(`KAHUNA.CLUSTER TRANSFER ${id} n1`);
  const metadata = [...scene.nodes.values()].map((node) => node.cluster.engine.replicas.get(0));
  metadata.find(({ isServing }) => isServing).leadership.transfer(THREE.indexOf(at) + 1);
  await time.until(() => metadata[THREE.indexOf(at)].isServing);
  const clients = [await scene.cluster.client(at), await scene.cluster.client(at)];
  const leaders = [...cluster.engine.replicas.values()].filter(({ group }) => group !== 0);
  scene.client.send('KAHUNA.CLUSTER', ...command.split(' '));
  await time.until(() => leaders.some(({ isServing }) => !isServing));
  const beganMs = time.monotonicMs();
  clients[0].send('INCR', `${LEFT}n`);
  clients[1].send('INCR', `${RIGHT}n`);
  await time.until(() => clients.every(({ replies }) => replies.length > 0));
  const tookMs = time.monotonicMs() - beganMs;
  assert.deepEqual([...clients.map((client) => client.take()), cluster.partitions().length], [[1], [1], after]);
  await scene.close();
  return tookMs;
}

function assertSteps(tookMs: number, { steps, timersMs }: { readonly steps: number; readonly timersMs: number }): void {
  const found = `${Math.floor(tookMs)} ms for timers, and ${(tookMs % 1) / STEP_MS} steps`;
  assert.ok(Math.floor(tookMs) <= timersMs && (tookMs % 1) / STEP_MS <= steps, found);
}

for (const [name, change] of Object.entries(CHANGES)) {
  const { syncs, messages, timersMs } = change;

  describe(`a write that meets a ${name}`, () => {
    it(`waits for ${syncs} syncs in a row`, async () => {
      assertSteps(await waitMs(change, { syncMs: STEP_MS }), { steps: syncs, timersMs });
    });

    it(`waits for ${messages} messages in a row`, async () => {
      assertSteps(await waitMs(change, { latencyMs: STEP_MS }), { steps: messages, timersMs });
    });

    it('waits for up to five more at another node, which also leads the metadata', async () => {
      assertSteps(await waitMs(change, { latencyMs: STEP_MS }, 'n3'), { steps: messages + 5, timersMs });
    });
  });
}
