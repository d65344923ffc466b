/** Complete nodes in virtual time, whose clients send more than the stores take. */
import assert from 'node:assert/strict';
import { LIMIT_MIN } from '../../src/server/admission/flight-limit.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';

/** The admission limit, in batches, while a pipeline at the leader of LEFT writes to these hash tags in turn. */
async function limitFor(tags: readonly string[]): Promise<number> {
  const scene = await Scene.start({ members: THREE, latencyMs: 1 });
  const { cluster } = scene;
  await cluster.time.pass(5_000);
  for (const name of THREE) cluster.machine(name).device.writeRateMax = 1_000_000;
  await cluster.time.pass(500);
  const loader = await cluster.client('n1');
  for (let i = 0; i < 6_000; i++) loader.send('SET', `${tags[i % tags.length]}${i}`, 'x'.repeat(1_000));
  await cluster.time.until(() => loader.replies.length > 4_000);
  const [, limit] = /admission_limit:(\d+)/.exec(JSON.stringify(await scene.ask('INFO everything')));
  await scene.close();
  return Math.round(Number(limit) / LIMIT_MIN);
}

describe('the admission limit of a saturated cluster', () => {
  it('leaves each busy partition a full batch, and two if the node leads it', async () => {
    assert.equal(await limitFor([LEFT, RIGHT]), 2 + 1);
  });

  it('does not rise for a partition that gets few of the requests', async () => {
    assert.equal(await limitFor([...Array(19).fill(LEFT), RIGHT]), 2);
  });
});
