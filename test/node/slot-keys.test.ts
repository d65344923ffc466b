/** Commands about the keys of slots, in a cluster with two partitions. Complete nodes in virtual time. */
import assert from 'node:assert/strict';
import { slotOfKey } from '../../src/base/slots.ts';
import { plain } from '../server/harness.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';

/** More keys in slot 1 than the first pages of a walk hold. */
const CROWDED = Array.from({ length: 200 }, (_, i) => `${LEFT}${i}`);
const KEYS = [...CROWDED, `${RIGHT}a`, `${RIGHT}b`, 'a', 'b', 'c'];

describe('the keys of slots', () => {
  let scene: Scene;
  const ask = async (request: string): Promise<unknown> => plain(await scene.ask(request));
  const row = (slot: number, count: number): unknown => [slot, ['key-count', count]];

  before(async () => {
    scene = await Scene.start({ members: THREE });
    await scene.lead('n2', 1, 2);
    await ask(`MSET ${KEYS.map((key) => `${key} v`).join(' ')}`);
    await ask(`SET ${LEFT}expired v PX 1`);
    await ask(`KAHUNA.LOCK ACQUIRE ${LEFT}lock owner 100000`);
    await scene.cluster.time.pass(5);
  });

  after(() => scene.close());

  it('are counted and listed, without those of other slots, databases and namespaces', async () => {
    assert.equal(await ask('CLUSTER COUNTKEYSINSLOT 1'), 200);
    assert.equal(await ask('CLUSTER COUNTKEYSINSLOT 0'), 0);
    assert.equal(await ask('CLUSTER COUNTKEYSINSLOT 16000'), 2);
    assert.deepEqual(await ask('CLUSTER GETKEYSINSLOT 1 1000'), CROWDED.toSorted());
    assert.deepEqual(await ask('CLUSTER GETKEYSINSLOT 1 40'), CROWDED.toSorted().slice(0, 40));
    assert.deepEqual(await ask('CLUSTER GETKEYSINSLOT 1 0'), []);
    await ask('SELECT 1');
    assert.equal(await ask('CLUSTER COUNTKEYSINSLOT 1'), 0);
    await ask('SELECT 0');
  });

  it('are counted by SLOT-STATS for a range, or in order of their numbers', async () => {
    assert.deepEqual(await ask('CLUSTER SLOT-STATS SLOTSRANGE 0 2'), [row(0, 0), row(1, 200), row(2, 0)]);
    assert.deepEqual(await ask('CLUSTER SLOT-STATS ORDERBY key-count LIMIT 3'), [
      row(1, 200),
      row(16_000, 2),
      row(3_300, 1),
    ]);
    assert.deepEqual(await ask('CLUSTER SLOT-STATS ORDERBY key-count ASC LIMIT 2'), [row(0, 0), row(2, 0)]);
    assert.equal(((await ask('CLUSTER SLOT-STATS ORDERBY key-count')) as unknown[]).length, 16_384);
  });

  it('are iterated by CLUSTERSCAN, whose cursors name the next slot', async () => {
    const scanned = async (options: string): Promise<readonly string[]> => {
      const found: string[] = [];
      let cursor = '0';
      do {
        const [next, keys] = (await ask(`CLUSTERSCAN ${cursor} ${options}`)) as [string, string[]];
        if (cursor !== '0') assert.ok(keys.every((key) => slotOfKey(key) >= slotOfKey(cursor)));
        found.push(...keys);
        cursor = next;
      } while (cursor !== '0');
      return found.sort();
    };
    assert.deepEqual(await scanned('COUNT 30'), KEYS.toSorted());
    assert.deepEqual(await scanned('SLOT 1 COUNT 70'), CROWDED.toSorted());
    assert.deepEqual(await scanned('MATCH *a SLOT 16000'), [`${RIGHT}a`]);
    assert.deepEqual(await scanned('TYPE list COUNT 1000'), []);
  });

  it('are refused for invalid arguments, in the words of Redis and Valkey', async () => {
    const errors = {
      'CLUSTER COUNTKEYSINSLOT 16384': 'Invalid slot',
      'CLUSTER GETKEYSINSLOT 1 -1': 'Invalid slot or number of keys',
      'CLUSTER SLOT-STATS SLOTSRANGE 5 4': 'Start slot number 5 is greater than end slot number 4',
      'CLUSTER SLOT-STATS ORDERBY cpu-usec': 'Unrecognized sort metric for ORDERBY.',
      'CLUSTER SLOT-STATS ORDERBY key-count ASC DESC': 'Multiple filters of the same type are disallowed.',
      'CLUSTERSCAN 5': 'Invalid cursor',
      'CLUSTERSCAN 0-{a}-18446744073709551616': 'Invalid cursor',
      'CLUSTERSCAN 0-{a}-0 SLOT 1': 'Cursor slot mismatch with SLOT argument',
      'CLUSTERSCAN 0 SLOT 1 SLOT 2': 'SLOT option can only be specified once',
      'CLUSTERSCAN 0 COUNT 0': 'syntax error',
    };
    for (const [request, error] of Object.entries(errors)) assert.equal(await ask(request), `ERR ${error}`);
  });

  it('are counted by a cluster client at each master for its own slots', async () => {
    const other = await Scene.start({ members: THREE, values: { 'cluster-clients': 'all' } });
    let slotCount = 0;
    for (const name of ['n1', 'n2']) {
      const rows = await other.ask('CLUSTER SLOT-STATS SLOTSRANGE 8190 8193', await other.cluster.client(name));
      slotCount += (rows as readonly unknown[]).length;
    }
    assert.equal(slotCount, 4);
    await other.close();
  });

  it('are not counted for longer than the command timeout', async () => {
    const slow = await Scene.start({ members: THREE, latencyMs: 20 });
    await slow.ask(`MSET ${Array.from({ length: 3_000 }, (_, i) => `${LEFT}${i} v`).join(' ')}`);
    // Each page needs a round trip only while another node leads, so the leadership is pinned there.
    for (const id of [1, 2]) await slow.ask(`KAHUNA.CLUSTER TRANSFER ${id} n2`);
    await slow.cluster.time.pass(1_000);
    await slow.ask('CONFIG SET command-timeout 130');
    assert.deepEqual(slow.leadersOf(1), ['n2']);
    assert.match(
      String(plain(await slow.ask('CLUSTER COUNTKEYSINSLOT 1'))),
      /too many keys to read within command-timeout/,
    );
    await slow.close();
  });
});
