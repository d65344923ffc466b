/** A follower that the leader does not need for a majority collects entries for one sync. */
import assert from 'node:assert/strict';
import { DEFERRED_FLUSH_MS } from '../../src/partition/limits.ts';
import { OK } from '../../src/resp/reply.ts';
import { HELD_MS } from '../../src/transport/limits.ts';
import { Scene, THREE } from './scene.ts';

const GROUP = 1;
/** The leader collects the entries for one frame, and the follower collects frames for one sync. */
const DELAY_MS = HELD_MS + DEFERRED_FLUSH_MS;
const FOLLOWERS = ['n2', 'n3'];

describe('deferred syncs', () => {
  let scene: Scene;

  beforeEach(async () => {
    scene = await Scene.start({ members: THREE, values: { partitions: 1 } });
    await scene.lead('n1', GROUP);
  });
  afterEach(() => scene.close());

  /** The followers that have not acknowledged the leader's whole log. */
  function behind(): string[] {
    const { core } = scene.replicaAt('n1', GROUP);
    const ids = core.followers().flatMap(({ id, match }) => (match < core.lastIndex ? [id] : []));
    return FOLLOWERS.filter((name) => ids.includes(scene.nodes.get(name).cluster.self.id));
  }

  /** Returns the virtual time that the commands have taken. */
  async function repeat(count: number, ...commands: readonly string[]): Promise<number> {
    const { time } = scene.cluster;
    const startMs = time.monotonicMs();
    for (let i = 0; i < count; i++) for (const command of commands) await scene.ask(command);
    return time.monotonicMs() - startMs;
  }

  it('take one sync of one follower for many writes, also with reads between them, and delay no write', async () => {
    await repeat(3, 'INCR k', 'GET k');
    const syncs = FOLLOWERS.map((name, i) => {
      const { raftLog } = scene.nodes.get(name).cluster.engine.durable;
      const flush = raftLog.flush.bind(raftLog);
      raftLog.flush = (...parameters) => {
        syncs[i]++;
        flush(...parameters);
      };
      return 0;
    });
    assert.equal(await repeat(20, 'INCR k', 'GET k'), 0);
    await scene.cluster.time.pass(DELAY_MS);
    assert.deepEqual(behind(), []);
    assert.deepEqual(new Set(syncs), new Set([1, 20]));
  });

  it('delay only one write when the faster follower falls silent', async () => {
    await repeat(3, 'INCR k');
    const [deferring] = behind();
    scene.isolate(FOLLOWERS.find((name) => name !== deferring));
    assert.equal(await repeat(10, 'INCR k'), HELD_MS);
    await scene.heal();
  });

  it('happen at once for a client that waits for both followers', async () => {
    await repeat(3, 'INCR k');
    assert.ok((await repeat(1, 'INCR k', 'WAIT 2 0')) < DEFERRED_FLUSH_MS);
    assert.deepEqual(behind(), []);
  });

  it('never block the thread of a leader or a follower', async () => {
    const mayBlock = new Set();
    for (const { cluster } of scene.nodes.values()) {
      const { raftLog } = cluster.engine.durable;
      const flush = raftLog.flush.bind(raftLog);
      raftLog.flush = (done, may) => {
        mayBlock.add(may);
        flush(done, may);
      };
    }
    await repeat(3, 'INCR k');
    await scene.cluster.time.pass(DELAY_MS);
    assert.deepEqual([...mayBlock], [false]);
  });

  it('do not occur after a pause', async () => {
    await repeat(3, 'INCR k');
    await scene.cluster.time.pass(2 * DELAY_MS);
    assert.deepEqual(await scene.ask('SET k 0'), OK);
    await scene.cluster.time.settle();
    assert.deepEqual(behind(), []);
  });
});
