/** Complete nodes in virtual time, whose queue for keys of two partitions is longer than the command timeout. */
import assert from 'node:assert/strict';
import { tagOfSlot } from '../../src/base/slots.ts';
import { OK } from '../../src/resp/reply.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';

const MIDDLE = `{${tagOfSlot(8_000)}}`;
const TIMEOUT_MS = 2_000;

describe('transactions that queue for a key', () => {
  let scene: Scene;

  async function start(values = {}): Promise<void> {
    scene = await Scene.start({ members: THREE, latencyMs: 20, values: { 'command-timeout': TIMEOUT_MS, ...values } });
    await scene.cluster.time.pass(5_000);
  }

  /** Sends the request from many clients at once. */
  async function fromMany(count: number, ...request: string[]) {
    const { time } = scene.cluster;
    const clients = [];
    for (let i = 0; i < count; i++) clients.push(await scene.cluster.client(THREE[i % 3]));
    const beganMs = time.monotonicMs();
    for (const client of clients) client.send(...request);
    await time.until(() => clients.every(({ replies }) => replies.length > 0));
    return { replies: clients.map(({ replies }) => replies[0]), timeouts: (time.monotonicMs() - beganMs) / TIMEOUT_MS };
  }

  afterEach(() => scene.close());

  // Neither requests with many keys, nor those that replace a retained version, can share a commit.
  for (const [where, values, keyCount] of [
    ['at the leaders', {}, 70],
    ['for batches', { 'version-retention': 60_000 }, 1],
  ]) {
    it(`wait ${where} for longer than the timeout while the queue moves`, async () => {
      await start(values);
      const pairs = Array.from({ length: keyCount }, (_, i) => [`${RIGHT}${i}`, 'v']).flat();
      const { replies, timeouts } = await fromMany(30, 'MSET', LEFT, 'v', ...pairs);
      assert.deepEqual(replies, Array(30).fill(OK));
      assert.ok(timeouts > 2, String(timeouts));
    });
  }

  it('have time left for a quiet partition, and for the rest of their pipelines', async () => {
    await start({ partitions: 3 });
    const { time } = scene.cluster;
    const pairsIn = (tag) => Array.from({ length: 70 }, (_, i) => [`${tag}${i}`, 'v']).flat();
    for (let i = 0; i < 35; i++) (await scene.cluster.client('n2')).send('MSET', LEFT, 'v', ...pairsIn(MIDDLE));
    await time.pass(200);
    const beganMs = time.monotonicMs();
    scene.client.send('MSET', LEFT, 'v', ...pairsIn(RIGHT));
    scene.client.send('MSET', LEFT, 'v', ...pairsIn(RIGHT));
    await time.until(() => scene.client.replies.length === 2);
    assert.deepEqual(scene.client.replies, [OK, OK]);
    assert.ok(time.monotonicMs() - beganMs > 1.5 * TIMEOUT_MS, String(time.monotonicMs() - beganMs));
  });

  it('time out behind a transaction that keeps one of their keys', async () => {
    await start();
    await scene.ask('KAHUNA.TX BEGIN PESSIMISTIC TIMEOUT 60000');
    await scene.ask(`SET ${RIGHT} held`);
    const { replies, timeouts } = await fromMany(9, 'MSET', LEFT, 'v', RIGHT, 'v');
    for (const reply of replies) assert.match(reply.text, /^TRYAGAIN/);
    assert.ok(timeouts < 1.5, String(timeouts));
  });
});
