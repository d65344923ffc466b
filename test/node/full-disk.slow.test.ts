/** Complete nodes on disks of a few megabytes. The same on a real file system is in compat/faults/full-disk. */
import { strict as assert } from 'node:assert';
import type { SettingValues } from '../../src/config/settings.ts';
import type { RunningNode } from '../../src/node/compose.ts';
import { ErrorReply, type Reply } from '../../src/resp/reply.ts';
import { fillDisk, limitSpace } from '../doubles/limited-space.ts';
import { SmallCluster, type TestClient } from './small-cluster.ts';

const MB = 1024 * 1024;
const DISK_BYTES = 16 * MB;
/** Below the reserve, and not critical. */
const LOW_BYTES = 5 * MB;
const VALUE = 'v'.repeat(50_000);
const BELOW_RESERVE = /^OOM .*free disk space < 'disk-reserve'; nothing was applied/;

interface Scene {
  readonly cluster: SmallCluster;
  readonly nodes: readonly RunningNode[];
  readonly client: TestClient;
}

async function start(diskBytes: readonly number[], values: Partial<SettingValues> = {}): Promise<Scene> {
  const members = diskBytes.map((_, i) => `n${i + 1}`);
  const cluster = new SmallCluster({ members, values: { 'command-timeout': 1_000, ...values } });
  const nodes: RunningNode[] = [];
  for (const [i, name] of members.entries()) {
    limitSpace(cluster.machine(name), diskBytes[i] ?? 0);
    nodes.push(await cluster.start(name));
  }
  await cluster.ready(...nodes);
  // Leaderships move to the preferred nodes.
  await cluster.time.pass(5_000);
  return { cluster, nodes, client: await cluster.client(members.at(-1) ?? '') };
}

function textOf(reply: Reply): string {
  if (reply instanceof ErrorReply) return reply.text;
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString('latin1');
  return typeof reply === 'object' && reply !== null && 'text' in reply ? String(reply.text) : JSON.stringify(reply);
}

async function said(client: TestClient, ...argv: readonly string[]): Promise<string> {
  return textOf(await client.call(...argv)).replace(/^"(.*)"$/s, '$1');
}

/** Sets keys until a write is refused; returns their number. */
async function fill(client: TestClient): Promise<number> {
  for (let count = 0; count < DISK_BYTES / VALUE.length; count++) {
    const reply = await said(client, 'SET', `key:${count}`, VALUE);
    if (reply === 'OK') continue;
    assert.match(reply, BELOW_RESERVE);
    return count;
  }
  assert.fail('no write was refused');
}

async function exec(client: TestClient, ...commands: readonly (readonly string[])[]): Promise<string> {
  await client.call('MULTI');
  for (const argv of commands) await client.call(...argv);
  return said(client, 'EXEC');
}

function levelsOf({ nodes }: Scene): string {
  return nodes.map(({ cluster }) => cluster.disk.level).join(' ');
}

function haveCaughtUp({ nodes }: Scene): boolean {
  const applied = nodes.map(({ cluster }) =>
    cluster
      .replicaStatus()
      .map(({ appliedIndex }) => appliedIndex)
      .join(),
  );
  return new Set(applied).size === 1;
}

describe('the disk space that removed tables may keep', () => {
  it('ends before the reserve begins', async () => {
    const cluster = new SmallCluster({ members: ['n1'], values: {} });
    const machine = cluster.machine('n1');
    limitSpace(machine, 4 * DISK_BYTES);
    let spareBytes = () => Number.NaN;
    const openStore = (request) => {
      spareBytes = request.spareBytes;
      return Promise.resolve({ store: machine.device.open(), isTailTorn: false });
    };
    const node = await cluster.start('n1', {}, {}, { openStore });
    await cluster.ready(node);
    const { disk } = node.cluster;
    assert.ok(spareBytes() > 0 && spareBytes() < disk.freeBytes - disk.reserveBytes, String(spareBytes()));
    fillDisk(machine, 1.75 * disk.reserveBytes);
    await cluster.time.pass(1_000);
    assert.deepEqual([disk.level, spareBytes()], ['ok', 0]);
  });
});

describe('a disk that fills up', () => {
  let scene: Scene;
  afterEach(() => {
    assert.deepEqual(scene.cluster.failures, []);
  });

  it('still tells the recorded outcome of a commit, but records no further one', async () => {
    scene = await start([DISK_BYTES]);
    const outcomeOf = (id: string): Promise<string> => said(scene.client, 'KAHUNA.ONCE', id, 'KAHUNA.TX', 'COMMIT');
    assert.match(await outcomeOf('old'), /^CONFLICT /);
    await fill(scene.client);
    assert.match(await outcomeOf('new'), BELOW_RESERVE);
    assert.match(await outcomeOf('old'), /^CONFLICT /);
  });

  it('makes a node refuse more data, tell so, and resume by itself once keys are deleted', async () => {
    scene = await start([DISK_BYTES]);
    const { cluster, client } = scene;
    const count = await fill(client);
    assert.ok(count * VALUE.length > DISK_BYTES / 8, `only ${count} values fit`);
    assert.equal(await client.call('DBSIZE'), count);
    assert.equal(await said(client, 'GET', 'key:0'), VALUE);
    assert.match(await said(client, 'INFO', 'persistence'), /disk_status:low/);
    assert.ok(cluster.events.some((event) => event.startsWith('n1 warn free disk space is below')));

    assert.equal(await client.call('DEL', 'key:0', 'key:1'), 2);
    await cluster.time.pass(5_000);
    const machine = cluster.machine('n1');
    fillDisk(machine, LOW_BYTES);
    await cluster.time.pass(1_000);
    machine.disk.foreignBytes -= MB;
    await cluster.time.pass(5_000);
    assert.match(await said(client, 'SET', 'a', '1'), BELOW_RESERVE, 'it resumes only with a margin');
    assert.equal(await said(client, 'FLUSHALL'), 'OK');
    await cluster.time.until(() => levelsOf(scene) === 'ok', 10_000);
    assert.equal(await said(client, 'SET', 'a', '1'), 'OK');
  });

  for (const [name, diskBytes, partitions] of [
    ['one partition', [DISK_BYTES], 1],
    ['several partitions and nodes', [DISK_BYTES, DISK_BYTES, DISK_BYTES], 4],
  ] as const) {
    it(`refuses whole requests that add data, and serves all others, with ${name}`, async () => {
      scene = await start(diskBytes, { partitions });
      const { cluster, client } = scene;
      await client.call('MSET', 'a', '1', 'b', '2', 'c', '3', 'd', '4');
      await client.call('RPUSH', 'list', 'x', 'y');
      await client.call('KAHUNA.LOCK', 'ACQUIRE', 'lock', 'me', 'PX', '600000');
      for (const member of cluster.members) fillDisk(cluster.machine(member), LOW_BYTES);
      await cluster.time.pass(1_000);

      const deleteThenSet = "redis.call('DEL', KEYS[1]) redis.pcall('SET', KEYS[2], 'longer')";
      for (const reply of [
        await said(client, 'INCR', 'a'),
        await said(client, 'SET', 'a', VALUE.repeat(2)),
        await said(client, 'MSET', 'a', '5', 'b', '6', 'c', '7', 'd', '8'),
        await said(client, 'COPY', 'a', 'e'),
        await exec(client, ['DEL', 'a'], ['SET', 'b', 'longer']),
        await said(client, 'EVAL', "return redis.call('SET', KEYS[1], 'longer')", '1', 'a'),
        await said(client, 'EVAL', deleteThenSet, '2', 'a', 'b'),
        await said(client, 'EVAL', deleteThenSet, '2', 'a', '{a}b'),
      ]) {
        assert.match(reply, BELOW_RESERVE);
      }
      const values = await client.call('MGET', 'a', 'b', 'c', 'd', 'e', '{a}b');
      assert.deepEqual(Array.isArray(values) && values.map((value: Reply) => textOf(value).replaceAll('"', '')), [
        '1',
        '2',
        '3',
        '4',
        'null',
        'null',
      ]);

      assert.doesNotMatch(await exec(client, ['DEL', 'a'], ['PEXPIRE', 'b', '100'], ['LPOP', 'list']), /OOM/);
      assert.equal(await client.call('EVAL', "return redis.call('DEL', KEYS[1], KEYS[2])", '2', 'c', 'd'), 2);
      assert.equal(await client.call('KAHUNA.LOCK', 'RELEASE', 'lock', 'me'), 1);
      await cluster.time.pass(1_000);
      assert.equal(await client.call('DBSIZE'), 1);
      assert.equal(await said(client, 'FLUSHALL'), 'OK');
    });
  }

  it('refuses a single write that would not fit, however short its request', async () => {
    scene = await start([DISK_BYTES]);
    const { client } = scene;
    for (const argv of [
      ['SET', 'a', 'v'.repeat(12 * MB)],
      ['EVAL', "return redis.call('SET', KEYS[1], string.rep('v', 12000000))", '1', 'a'],
    ]) {
      assert.match(await said(client, ...argv), /^OOM the write does not fit/);
    }
    assert.equal(await client.call('DBSIZE'), 0);
    assert.equal(await said(client, 'SET', 'a', VALUE), 'OK');
  });

  it('gives up old versions, so that deleting keys frees space', async () => {
    scene = await start([DISK_BYTES], { 'version-retention': 3_600_000 });
    const { cluster, client } = scene;
    const count = await fill(client);
    for (let i = 0; i < count; i++) assert.equal(await client.call('DEL', `key:${i}`), 1);
    await cluster.time.until(() => levelsOf(scene) === 'ok', 30_000);
  });

  it('frees all flushed records soon, also if the sweep is halfway through the partition', async () => {
    scene = await start([DISK_BYTES]);
    const { cluster, client } = scene;
    await client.call('MSET', ...Array.from({ length: 3_000 }, (_, i) => [`key:${i}`, 'v']).flat());
    await client.call('SELECT', '1');
    await client.call('SET', 'a', '1');
    await cluster.time.pass(200);
    await client.call('FLUSHDB');
    await cluster.time.pass(700);
    await client.call('FLUSHALL');
    await cluster.time.until(() => cluster.machine('n1').device.volume().records < 100, 10_000);
  });

  it('to the last byte lets a node go on, start again, and delete keys', async () => {
    scene = await start([DISK_BYTES]);
    const { cluster, client, nodes } = scene;
    const machine = cluster.machine('n1');
    await client.call('MSET', 'a', VALUE, 'b', VALUE);
    await cluster.time.pass(100);
    fillDisk(machine);
    await cluster.time.pass(20);
    assert.match(await said(client, 'SET', 'c', '1'), BELOW_RESERVE);
    for (const node of nodes) await cluster.finished(node.close(0));

    fillDisk(machine);
    const node = await cluster.start('n1');
    await cluster.ready(node);
    const again = await cluster.client('n1');
    assert.equal(await again.call('DEL', 'a'), 1);
    assert.equal(await said(again, 'GET', 'b'), VALUE);

    fillDisk(machine);
    await cluster.time.pass(20);
    assert.match(await said(again, 'DEL', 'b'), /^OOM the disk has no space left/);
    machine.disk.foreignBytes = 0;
    await cluster.time.until(() => node.cluster.disk.level === 'ok' && node.cluster.disk.ballastBytes > 4 * MB);
    assert.equal(await said(again, 'SET', 'c', '1'), 'OK');
  });

  it('is named as the reason if a node cannot start', async () => {
    scene = await start([DISK_BYTES]);
    const { cluster } = scene;
    limitSpace(cluster.machine('other'), DISK_BYTES);
    cluster.machine('other').disk.isFull = true;
    await assert.rejects(cluster.start('other', {}, { 'initial-cluster': [] }), { code: 'NO_SPACE' });
  });

  it('makes a leader hand over, stops no write of the majority, and lets the node catch up later', async () => {
    scene = await start([DISK_BYTES, 8 * DISK_BYTES, 8 * DISK_BYTES]);
    const { cluster, nodes } = scene;
    const client = await cluster.client('n1');
    const leader = (): number | undefined => nodes[1]?.cluster.partitions()[0]?.leader;
    assert.equal(leader(), 1);
    for (let i = 0; i < (1.2 * DISK_BYTES) / VALUE.length; i++) {
      assert.equal(await said(client, 'SET', `key:${i}`, VALUE), 'OK');
      await cluster.time.pass(100);
    }
    assert.equal(levelsOf(scene), 'critical ok ok');
    assert.notEqual(leader(), 1);
    assert.equal(haveCaughtUp(scene), false);

    cluster.machine('n1').disk.capacityBytes = 8 * DISK_BYTES;
    await cluster.time.until(() => haveCaughtUp(scene) && leader() === 1);
  });

  it('on a follower is emptied by FLUSHALL, although the follower takes no entries', async () => {
    scene = await start([8 * DISK_BYTES, 8 * DISK_BYTES, DISK_BYTES]);
    const { cluster, client } = scene;
    for (let i = 0; i < DISK_BYTES / VALUE.length; i++) {
      await client.call('SET', `key:${i}`, VALUE);
      await cluster.time.pass(100);
    }
    assert.equal(levelsOf(scene), 'ok ok critical');
    await client.call('FLUSHALL');
    await cluster.time.until(() => levelsOf(scene) === 'ok ok ok' && haveCaughtUp(scene));
  });

  it('on a follower keeps room for a compaction of all its data, beside entries and snapshots', async () => {
    scene = await start([3 * DISK_BYTES, 16 * DISK_BYTES, 16 * DISK_BYTES], { 'log-memory-size': MB });
    const { cluster, client } = scene;
    const { disk } = cluster.machine('n1');
    // LevelDB may begin such a compaction at any time, and is faster than any measurement of the disk.
    const mustHaveRoom = (): void => {
      const storeBytes = disk.storeBytes();
      assert.ok(storeBytes <= disk.freeBytes, `${storeBytes} bytes are stored, and ${disk.freeBytes} are free`);
    };
    const value = VALUE.repeat(5);
    for (let i = 0; i < (3 * DISK_BYTES) / value.length; i++) {
      assert.equal(await said(client, 'SET', `key:${i}`, value), 'OK');
      await cluster.time.pass(200);
      mustHaveRoom();
    }
    assert.notEqual(levelsOf(scene), 'ok ok ok');
  });

  it('ends the snapshot that a node is sending, but not one that it begins when it is full', async () => {
    const values = { 'log-memory-size': MB, 'snapshot-rate': MB / 4 };
    scene = await start([8 * DISK_BYTES, 8 * DISK_BYTES, 8 * DISK_BYTES], values);
    const { cluster, nodes } = scene;
    const client = await cluster.client('n1');
    for (let i = 0; i < (4 * MB) / VALUE.length; i++) await client.call('SET', `key:${i}`, VALUE);
    await cluster.finished(nodes[2].close(0));
    await cluster.time.pass(70_000);
    cluster.wipe('n3');
    scene = { ...scene, nodes: [...nodes.slice(0, 2), await cluster.start('n3')] };
    await cluster.time.pass(5_000);
    const failedCount = () => cluster.events.filter((event) => event.endsWith('could not deliver a snapshot')).length;
    assert.deepEqual([failedCount(), haveCaughtUp(scene)], [0, false]);
    for (const name of ['n1', 'n2']) fillDisk(cluster.machine(name), MB * 10);
    await cluster.time.until(() => haveCaughtUp(scene));
    assert.deepEqual([failedCount(), levelsOf(scene)], [1, 'critical critical ok']);
  });

  it('refuses a snapshot that does not fit, and takes it when there is space', async () => {
    scene = await start([8 * DISK_BYTES, 8 * DISK_BYTES, DISK_BYTES], { 'log-memory-size': MB });
    const { cluster, nodes } = scene;
    await cluster.finished(nodes[2]?.close(0) ?? Promise.resolve());
    const client = await cluster.client('n1');
    for (let i = 0; i < (0.6 * DISK_BYTES) / VALUE.length; i++) await client.call('SET', `key:${i}`, VALUE);
    await cluster.time.pass(70_000);
    scene = { ...scene, nodes: [...nodes.slice(0, 2), await cluster.start('n3')] };
    await cluster.time.until(() => cluster.events.includes('n3 warn could not receive a snapshot'));
    await cluster.time.pass(5_000);
    assert.equal(cluster.events.filter((event) => event === 'n3 warn could not receive a snapshot').length, 1);
    assert.deepEqual(cluster.machine('n3').disk.names('/data/snapshots/1'), []);

    cluster.machine('n3').disk.capacityBytes = 8 * DISK_BYTES;
    await cluster.time.until(() => haveCaughtUp(scene));
  });
});
