/**
 * The cluster's map in Redis's words: one role for each node, no disconnected node among the replicas, addresses that
 * the client can use.
 */
import assert from 'node:assert/strict';
import type { NodeDescription } from '../../src/cluster/status.ts';
import { dataCommandsByName } from '../../src/commands/index.ts';
import { partitionsForCommand } from '../../src/server/own-slots.ts';
import type { Session } from '../../src/server/session/session.ts';
import { memoryNode } from '../doubles/memory-cluster.ts';
import { type Client, createWorld, plain, type World, type WorldOptions } from './harness.ts';

const hex = (id: number): string => String(id).repeat(40);

/** n1 leads the first and the last of three partitions, n2 the second; n3 and n4 follow everywhere, and n4 is away. */
async function fourNodes(options: WorldOptions = {}): Promise<World> {
  const world = await createWorld(options);
  const away = { ...memoryNode(4, false), isConnected: false };
  world.cluster.nodeList = [memoryNode(1, true), memoryNode(2, false), memoryNode(3, false), away];
  const replicas = [1, 2, 3, 4];
  world.cluster.partitionList = [
    { id: 1, firstSlot: 0, lastSlot: 4999, replicas, leader: 1, term: 4 },
    { id: 2, firstSlot: 5000, lastSlot: 9999, replicas, leader: 2, term: 5 },
    { id: 3, firstSlot: 10_000, lastSlot: 16_383, replicas, leader: 1, term: 6 },
  ];
  return world;
}

function change(world: World, id: number, changes: Partial<NodeDescription>): void {
  world.cluster.nodeList = world.cluster.nodeList.map((node) => (node.id === id ? { ...node, ...changes } : node));
}

async function slots(client: Client): Promise<[number, number, ...unknown[][]][]> {
  return plain(await client.call('CLUSTER', 'SLOTS')) as [number, number, ...unknown[][]][];
}

/** The nodes that the map names for each range. */
async function named(client: Client): Promise<unknown[]> {
  return (await slots(client)).map(([first, , ...nodes]) => [first, ...nodes.map(([, port]) => Number(port) - 7000)]);
}

const lines = async (client: Client): Promise<string[]> =>
  String(plain(await client.call('CLUSTER', 'NODES')))
    .trimEnd()
    .split('\n');

describe('the map of the cluster', () => {
  it('SLOTS names the leader first, then replicas that are there and lead nothing', async () => {
    const world = await fourNodes();
    const client = await world.connect();
    assert.deepEqual(await named(client), [
      [0, 1, 3],
      [5000, 2],
      [10_000, 1, 3],
    ]);
    change(world, 3, { isConnected: false });
    assert.deepEqual(await named(client), [
      [0, 1],
      [5000, 2],
      [10_000, 1],
    ]);
  });

  it('SHARDS has one shard a master, with all its slots, and tells who is away', async () => {
    const client = await (await fourNodes()).connect();
    await client.call('HELLO', '3');
    const shards = plain(await client.call('CLUSTER', 'SHARDS')) as [string, unknown][][];
    const shown = shards.map((shard) => [
      shard[0]?.[1],
      (shard[1]?.[1] as [string, unknown][][]).map((node) => {
        const fields = new Map(node);
        return [fields.get('id'), fields.get('role'), fields.get('health')];
      }),
    ]);
    assert.deepEqual(shown, [
      [
        [0, 4999, 10_000, 16_383],
        [
          [hex(1), 'master', 'online'],
          [hex(3), 'replica', 'online'],
          [hex(4), 'replica', 'fail'],
        ],
      ],
      [[5000, 9999], [[hex(2), 'master', 'online']]],
    ]);
  });

  it('NODES marks who is away: as failed, unless this node misses most of the others', async () => {
    const world = await fourNodes();
    const client = await world.connect();
    assert.deepEqual(await lines(client), [
      `${hex(1)} 10.0.0.1:7001@7101 myself,master - 0 0 6 connected 0-4999 10000-16383`,
      `${hex(2)} 10.0.0.1:7002@7102 master - 0 0 5 connected 5000-9999`,
      `${hex(3)} 10.0.0.1:7003@7103 slave ${hex(1)} 0 0 0 connected`,
      `${hex(4)} 10.0.0.1:7004@7104 slave,fail ${hex(1)} 0 0 0 disconnected`,
    ]);
    change(world, 3, { isConnected: false });
    assert.match((await lines(client))[3] ?? '', / slave,fail\? .* disconnected$/);
    assert.deepEqual(plain(await client.call('CLUSTER', 'REPLICAS', hex(2))), []);
    assert.equal(((await client.call('CLUSTER', 'REPLICAS', hex(1))) as unknown[]).length, 2);
    assert.equal(await client.error('CLUSTER', 'REPLICAS', 'x'), 'ERR Unknown node x');
    assert.match(await client.error('CLUSTER', 'REPLICAS', hex(3)), /not a master/);
  });

  it('a replica stands in while a leader is elected; slots without a majority are a gap in NODES', async () => {
    const world = await fourNodes();
    const client = await world.connect();
    world.cluster.partitionList = world.cluster.partitionList.map((partition) => ({ ...partition, leader: 0 }));
    assert.deepEqual(await named(client), [[0, 1, 2, 3]]);
    assert.match((await lines(client))[0] ?? '', / connected 0-16383$/);
    change(world, 2, { isConnected: false });
    change(world, 3, { isConnected: false });
    assert.deepEqual(await named(client), [[0, 1]]);
    assert.match((await lines(client))[0] ?? '', / connected$/);
  });

  it('SLOTS leaves out a node that has not told its port yet, also as a leader', async () => {
    const world = await fourNodes();
    const client = await world.connect();
    change(world, 2, { clientPort: 0 });
    change(world, 3, { clientPort: 0 });
    assert.deepEqual(await named(client), [[0, 1]]);
  });

  it('may be read while the node loads', async () => {
    const client = await (await fourNodes({ isReady: false })).connect();
    assert.equal((await slots(client)).length, 3);
    assert.equal(((await client.call('CLUSTER', 'SHARDS')) as unknown[]).length, 2);
    assert.match(await client.error('CLUSTER', 'NODES'), /^LOADING/);
  });
});

describe('addresses in the map', () => {
  const OPEN: WorldOptions = { host: '10.1.1.1', values: { 'protected-mode': false } };
  const hosts = async (client: Client): Promise<unknown[]> => {
    const [first, second] = await slots(client);
    return [first?.[2]?.[0], second?.[2]?.[0]];
  };

  it('are those of the members, also for this node, whichever address the client came to', async () => {
    assert.deepEqual(await hosts(await (await fourNodes()).connect()), ['10.0.0.1', '10.0.0.1']);
    assert.deepEqual(await hosts(await (await fourNodes(OPEN)).connect('10.0.0.9')), ['10.0.0.1', '10.0.0.1']);
  });

  it('are the one that the client came to for a single node, unless it has a host name', async () => {
    const world = await createWorld(OPEN);
    const client = await world.connect('10.0.0.9');
    assert.equal((await hosts(client))[0], '10.1.1.1');
    change(world, 1, { clientHost: 'one.example' });
    assert.equal((await hosts(client))[0], 'one.example');
  });

  it('are never a wildcard', async () => {
    const world = await fourNodes(OPEN);
    change(world, 1, { clientHost: '0.0.0.0' });
    assert.deepEqual(await hosts(await world.connect('10.0.0.9')), ['10.1.1.1', '10.0.0.1']);
  });

  it('are the host names of the members in SLOTS, SHARDS and NODES, whether names are preferred or not', async () => {
    const world = await fourNodes();
    for (const id of [1, 2, 3, 4]) change(world, id, { clientHost: `n${id}.example` });
    const client = await world.connect();
    for (const preferred of ['ip', 'hostname']) {
      await client.call('CONFIG', 'SET', 'cluster-preferred-endpoint-type', preferred);
      assert.deepEqual(await hosts(client), ['n1.example', 'n2.example']);
      assert.match(await client.send('CLUSTER SHARDS'), /endpoint\r\n\$10\r\nn1\.example/);
      assert.match((await lines(client))[0] ?? '', / n1\.example:7001@7101 myself/);
    }
  });

  it('of this machine only are told to clients on it; others find those members where they found this one', async () => {
    const near = await fourNodes();
    change(near, 1, { clientHost: 'localhost' });
    change(near, 2, { clientHost: '127.0.0.2' });
    assert.deepEqual(await hosts(await near.connect()), ['localhost', '127.0.0.2']);
    const world = await fourNodes(OPEN);
    change(world, 1, { clientHost: 'localhost' });
    change(world, 2, { clientHost: '127.0.0.2' });
    const elsewhere = await world.connect('10.0.0.9');
    assert.deepEqual(await hosts(elsewhere), ['10.1.1.1', '10.1.1.1']);
    const members = plain(await elsewhere.call('KAHUNA.CLUSTER', 'NODES')) as unknown[][];
    const told = members.map((member) => member[member.indexOf('client') + 1]);
    assert.deepEqual(told, ['10.1.1.1:7001', '10.1.1.1:7002', '10.0.0.1:7003', '10.0.0.1:7004']);
    change(world, 1, { clientHost: 'one.example', isAnnounced: true });
    change(world, 2, { isAnnounced: true });
    assert.deepEqual(await hosts(elsewhere), ['one.example', '127.0.0.2']);
  });

  it('are host names or left out, by cluster-preferred-endpoint-type; the rest is told beside them', async () => {
    const world = await fourNodes();
    change(world, 1, { clientHostname: 'n1.example' });
    const client = await world.connect();
    assert.match(
      await client.send('CLUSTER SLOTS'),
      /:7001\r\n\$40\r\n1{40}\r\n\*2\r\n\$8\r\nhostname\r\n\$10\r\nn1\.example/,
    );
    await client.call('CONFIG', 'SET', 'cluster-preferred-endpoint-type', 'hostname');
    const [first, second] = await slots(client);
    assert.deepEqual(first?.[2], ['n1.example', 7001, hex(1), ['ip', '10.0.0.1']]);
    assert.deepEqual(second?.[2], ['?', 7002, hex(2), ['ip', '10.0.0.1']]);
    assert.match((await lines(client))[0] ?? '', / 10\.0\.0\.1:7001@7101,n1\.example myself/);
    await client.call('CONFIG', 'SET', 'cluster-preferred-endpoint-type', 'unknown-endpoint');
    await client.call('HELLO', '3');
    const master = (await slots(client))[0]?.[2];
    assert.deepEqual(master, [
      null,
      7001,
      hex(1),
      [
        ['ip', '10.0.0.1'],
        ['hostname', 'n1.example'],
      ],
    ]);
    assert.match(
      await client.send('CLUSTER SLOTS'),
      /^\*3\r\n\*4\r\n:0\r\n:4999\r\n\*4\r\n_\r\n:7001\r\n\$40\r\n1{40}\r\n%2\r\n/,
    );
  });
});

describe('READONLY, READWRITE and ASKING', () => {
  it('are refused as in Redis by a node that is no cluster, and taken by one that is', async () => {
    const refusal = '-ERR This instance has cluster support disabled\r\n';
    const alone = await (await createWorld()).connect();
    assert.equal(await alone.send('READONLY', 'READWRITE', 'ASKING'), refusal.repeat(3));
    const inMode = await (await createWorld({ values: { 'cluster-enabled': true } })).connect();
    assert.equal(await inMode.send('READONLY', 'READWRITE', 'ASKING'), '+OK\r\n'.repeat(3));
    const several = await (await fourNodes()).connect();
    assert.equal(await several.send('READONLY', 'READWRITE', 'ASKING'), '+OK\r\n'.repeat(3));
  });
});

describe('the map for a client of Redis Cluster', () => {
  async function clusterSession(): Promise<readonly [World, Session]> {
    const world = await createWorld({ values: { 'cluster-clients': 'all' } });
    world.cluster.nodeList = [memoryNode(1, true), memoryNode(2, false), memoryNode(3, false)];
    world.cluster.partitionList = [
      { id: 1, firstSlot: 0, lastSlot: 4999, replicas: [2, 1], leader: 1, term: 4 },
      { id: 2, firstSlot: 5000, lastSlot: 9999, replicas: [1, 2], leader: 2, term: 5 },
      { id: 3, firstSlot: 10_000, lastSlot: 16_383, replicas: [3, 1], leader: 3, term: 6 },
    ];
    await world.connect();
    const [session] = world.server.context.clients.all();
    assert.ok(session !== undefined);
    return [world, session];
  }
  const idsOf = (session: Session, ...argv: readonly string[]): unknown =>
    partitionsForCommand(
      session,
      dataCommandsByName.get(argv[0].toUpperCase()),
      argv.map((word) => Buffer.from(word)),
    )?.map(({ id }) => id);

  it('follows who is to lead, not who leads, and goes to the next replica with a node', async () => {
    const [world, session] = await clusterSession();
    assert.deepEqual(idsOf(session, 'dbsize'), [2]);
    change(world, 3, { isConnected: false });
    assert.deepEqual(idsOf(session, 'dbsize'), [2, 3]);
    session.isClusterClient = false;
    assert.equal(idsOf(session, 'dbsize'), undefined);
  });

  it('stays the same for a scan from its beginning to its end', async () => {
    const [world, session] = await clusterSession();
    assert.deepEqual(idsOf(session, 'scan', '0'), [2]);
    change(world, 3, { isConnected: false });
    assert.deepEqual(idsOf(session, 'scan', '77'), [2]);
    assert.deepEqual(idsOf(session, 'scan', '0'), [2, 3]);
  });

  it('is for a node that is no master what it would lead next', async () => {
    const [world, session] = await clusterSession();
    world.cluster.partitionList = [
      { id: 1, firstSlot: 0, lastSlot: 9999, replicas: [2, 3, 1], leader: 2, term: 4 },
      { id: 2, firstSlot: 10_000, lastSlot: 16_383, replicas: [3, 1, 2], leader: 3, term: 5 },
    ];
    assert.deepEqual(idsOf(session, 'dbsize'), [2]);
  });
});
