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

  // Requests with many keys cannot share a commit. With history, neither can those that create a large collection.
  const pairs = Array.from({ length: 70 }, (_, i) => [`${RIGHT}${i}`, 'v']).flat();
  for (const [where, values, request, reply] of [
    ['at the leaders', {}, ['MSET', LEFT, 'v', ...pairs], OK],
    ['for batches', { 'version-retention': 60_000 }, ['SUNIONSTORE', LEFT, RIGHT], 200],
  ]) {
    it(`wait ${where} for longer than the timeout while the queue moves`, async () => {
      await start(values);
      await scene.ask(`SADD ${RIGHT} ${Array.from({ length: 200 }, (_, i) => i).join(' ')}`);
      const { replies, timeouts } = await fromMany(30, ...request);
      assert.deepEqual(replies, Array(30).fill(reply));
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
