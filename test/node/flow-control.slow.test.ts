/** Complete nodes in virtual time, whose stores take entries more slowly than clients can write them. */
import assert from 'node:assert/strict';
import { ErrorReply, OK } from '../../src/resp/reply.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';

const KB = 1024;
const VALUE = 'x'.repeat(8 * KB);
const STEP_MS = 10;
const PIPELINE = 4;
/** What the loader writes in a second if nothing slows it down. */
const OFFERED = (PIPELINE * VALUE.length * 1_000) / STEP_MS;
const STORED = 1_000 * KB;

describe('flow control', () => {
  let scene: Scene;
  let sentCount: number;
  let loader;
  let tag: string;

  const deviceOf = (name) => scene.cluster.machine(name).device;
  const slowDown = (name) => deviceOf(name).limitWrites(scene.cluster.time, STORED);
  const nowMs = () => scene.cluster.time.monotonicMs();

  beforeEach(async () => {
    scene = await Scene.start({ members: THREE, latencyMs: 1, values: { partitions: 1 } });
    await scene.cluster.time.pass(5_000);
    await scene.lead('n1', 1);
    loader = await scene.cluster.client('n1');
    [sentCount, tag] = [0, ''];
  });

  afterEach(async () => {
    assert.equal(
      loader.replies.find((reply) => reply instanceof ErrorReply),
      undefined,
    );
    await scene.close();
  });

  /** Returns the bytes a second that were written. */
  async function load(forMs: number, eachStep = () => undefined): Promise<number> {
    const before = loader.replies.length;
    for (let ms = 0; ms < forMs; ms += STEP_MS) {
      while (sentCount < loader.replies.length + PIPELINE) loader.send('SET', `${tag}k${sentCount++}`, VALUE);
      await scene.cluster.time.pass(STEP_MS);
      eachStep();
    }
    return ((loader.replies.length - before) * VALUE.length * 1_000) / forMs;
  }

  it('lets a slow follower take over within a second', async () => {
    slowDown('n2');
    await load(5_000);
    assert.ok((await load(5_000)) > STORED / 2);
    const beganMs = nowMs();
    await scene.lead('n2', 1);
    assert.ok(nowMs() - beganMs < 1_000, `${nowMs() - beganMs} ms`);
  });

  it('keeps to the rate that compactions allow, and ends with their backlog', async () => {
    deviceOf('n3').writeRateMax = STORED;
    await load(500);
    const share = (await load(2_000)) / STORED;
    assert.ok(share > 0.8 && share < 1.1, String(share));
    deviceOf('n3').writeRateMax = Infinity;
    await load(500);
    assert.equal(await load(500), OFFERED);
  });

  it('does not delay locks', async () => {
    deviceOf('n3').writeRateMax = 1;
    await load(500);
    let count = 0;
    const rate = await load(2_000, () => {
      assert.equal(scene.client.replies.length, count);
      scene.client.send('KAHUNA.LOCK', 'ACQUIRE', `lock${count++}`, 'me', 'PX', '1000');
    });
    assert.ok(rate > 0 && rate < STORED / 2, String(rate));
  });

  it('lets the partitions of one leader take turns', async () => {
    await scene.ask('KAHUNA.CLUSTER SPLIT 1');
    await scene.until('1: 0-8191', '2: 8192-16383');
    for (const partition of [1, 2]) await scene.ask(`KAHUNA.CLUSTER TRANSFER ${partition} n1`);
    const trickler = await scene.cluster.client('n1');
    deviceOf('n3').writeRateMax = STORED / 4;
    for (const [flooded, other] of [
      [LEFT, RIGHT],
      [RIGHT, LEFT],
    ]) {
      tag = flooded;
      await load(500);
      for (const length of [30 * KB, 300 * KB]) {
        scene.client.send('SET', other, 'x'.repeat(length));
        // Reads make the flooded partition look for tokens more often than the other one.
        await load(1_000, () => {
          trickler.send('INCR', `${other}n`);
          for (let ms = 0; ms < STEP_MS; ms++)
            scene.cluster.time.after(ms, () => scene.replicaAt('n1', flooded === LEFT ? 1 : 2).wake());
        });
        assert.deepEqual(scene.client.take(), [OK]);
      }
    }
  });

  it('does not let one stalled store set the pace, and names its replica', async () => {
    const end = deviceOf('n3').stall();
    await load(3_000);
    assert.equal(await load(500), OFFERED);
    const { cluster } = scene.nodes.get('n2');
    assert.deepEqual(cluster.lags, [{ group: 1, node: 3, phase: 'applying the log', percent: 0, secondsLeft: null }]);
    end();
    await scene.cluster.time.until(() => cluster.lags.length === 0);
  });

  it('names such a replica to a node as soon as that has started', async () => {
    const end = deviceOf('n3').stall();
    await load(3_000);
    await scene.stop('n2');
    scene.nodes.get('n3').components.lags.look = () => undefined;
    await scene.start('n2');
    await scene.cluster.time.until(() => scene.nodes.get('n2').cluster.lags.some(({ node }) => node === 3), 1_000);
    end();
  });

  it('makes a winner whose store is behind pass the leadership on', async () => {
    const end = deviceOf('n3').stall();
    await load(1_500);
    assert.ok(scene.replicaAt('n1', 1).leadership.transfer(3));
    await scene.cluster.time.until(() => scene.replicaAt('n3', 1).role === 'leader');
    await scene.cluster.time.until(() => scene.leadersOf(1).length === 1, 1_000);
    end();
  });
});
