/** CLIENT TRACKING remembers the keys that a script reads, wherever the script runs. */
import assert from 'node:assert/strict';
import { READ_KEYS_MAX } from '../../src/commands/scripts/read-keys.ts';
import { PushReply } from '../../src/resp/reply.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';
import type { TestClient } from './small-cluster.ts';

const [A, B, C] = [`${LEFT}a`, `${LEFT}b`, `${RIGHT}c`];
const READ = "for _, key in ipairs(ARGV) do redis.call('get', key) end";

describe('CLIENT TRACKING of scripts', () => {
  let scene: Scene;
  let reader: TestClient;

  async function start(): Promise<void> {
    scene = await Scene.start({ members: THREE, latencyMs: 5 });
    await scene.cluster.time.pass(3_000);
    // A leadership that returned to its preferred node would invalidate the keys.
    for (const target of ['1 n2', '2 n3']) await scene.ask(`KAHUNA.CLUSTER TRANSFER ${target}`);
    await scene.lead('n2', 1);
    await scene.lead('n3', 2);
    reader = await scene.cluster.client('n1');
    await reader.call('HELLO', '3');
    await reader.call('CLIENT', 'TRACKING', 'ON');
  }

  async function invalidated(): Promise<unknown[]> {
    await scene.cluster.time.pass(100);
    const pushes = reader.take().filter((reply) => reply instanceof PushReply);
    return pushes.flatMap(({ items }) => items[1] ?? 'everything').sort();
  }

  async function changeAll(): Promise<unknown[]> {
    assert.deepEqual(await invalidated(), []);
    await scene.ask(`MSET ${A} 1 ${B} 1 ${C} 1`);
    return invalidated();
  }

  before(() => start());
  after(() => scene.close());

  it('follows the keys that are read, and not those that are declared', async () => {
    await reader.call('EVAL', READ, '1', A, B);
    assert.deepEqual(await changeAll(), [B]);
    await reader.call('EVAL_RO', READ, '0', A, C);
    assert.deepEqual(await changeAll(), [A, C].sort());
    await reader.call('EVAL', "redis.call('get', ARGV[1]) redis.call('incr', KEYS[1])", '1', A, C);
    assert.deepEqual(await changeAll(), [C]);
  });

  it('does so in MULTI, in functions, and for a user with limited rights', async () => {
    const code = "#!lua name=l\nredis.register_function('f', function(_, a) return redis.call('get', a[1]) end)";
    await scene.client.call('FUNCTION', 'LOAD', code);
    await scene.ask(`ACL SETUSER limited on nopass +@all ~${LEFT}*`);
    await reader.call('AUTH', 'limited', 'any');
    for (const argv of [['MULTI'], ['FCALL', 'f', '0', A], ['EVAL', READ, '0', B], ['EXEC']])
      await reader.call(...argv);
    assert.deepEqual(await changeAll(), [A, B]);
    assert.match(String(await scene.ask(`FCALL f 0 ${C}`, reader)), /ACL failure/);
    await reader.call('AUTH', 'default', 'any');
  });

  it('does so in KAHUNA.ONCE, whose repetition invalidates everything', async () => {
    for (const [id, keys] of Object.entries({ one: [A], several: [A, C] })) {
      const request = ['KAHUNA.ONCE', id, 'EVAL', READ, '0', ...keys];
      await reader.call(...request);
      assert.deepEqual(await changeAll(), keys.toSorted());
      reader.send(...request);
      await scene.cluster.time.pass(500);
      assert.deepEqual(await invalidated(), ['everything']);
    }
  });

  it('invalidates a key whose change is reported before the script is answered', async () => {
    // The script reads at n2, whose report of the change comes before the commit's answer.
    reader.send('EVAL', "redis.call('get', KEYS[1]) redis.call('incr', KEYS[1])", '1', A);
    assert.deepEqual(await invalidated(), [A]);
  });

  it('invalidates everything if the keys are too many to list, or may be uncommitted', async () => {
    await reader.call('EVAL', `for i = 0, ${READ_KEYS_MAX} do redis.call('get', KEYS[1] .. i) end`, '1', A);
    assert.deepEqual(await invalidated(), ['everything']);
    await reader.call('KAHUNA.TX', 'BEGIN');
    reader.send('EVAL', READ, '0', A);
    assert.deepEqual(await invalidated(), ['everything']);
    await reader.call('KAHUNA.TX', 'ROLLBACK');
  });
});
