/** The replies of SENTINEL, ROLE and INFO replication at one node. The expected forms are those of Redis 7.0. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import type { SentinelStatus } from '../../src/cluster/status.ts';
import type { SettingValues } from '../../src/config/settings.ts';
import { mainEndpoint, replicaEndpoint } from '../../src/server/sentinel/endpoints.ts';
import { chooseMaster } from '../../src/server/sentinel/master-choice.ts';
import { noTls } from '../../src/server/tls.ts';
import { memoryNode } from '../doubles/memory-cluster.ts';
import { Client, createWorld, plain, type World } from './harness.ts';

const COMMON =
  'name ip port runid flags link-pending-commands link-refcount last-ping-sent last-ok-ping-reply last-ping-reply ' +
  'down-after-milliseconds';
const ROLE = 'info-refresh role-reported role-reported-time';
const MASTER = `${COMMON} ${ROLE} config-epoch num-slaves num-other-sentinels quorum failover-timeout parallel-syncs`;
const REPLICA =
  `${COMMON} ${ROLE} master-link-down-time master-link-status master-host master-port slave-priority ` +
  'slave-repl-offset replica-announced';
const SENTINEL = `${COMMON} last-hello-message voted-leader voted-leader-epoch`;

const STATUS = { isAccepting: true, isInUse: false, port: 6379, tlsPort: 0, rolePort: 0, isRolePortLocal: false };

/** This node is n1, and n2 leads. The statuses are those of n2 and n3. */
async function threeNodes(
  statuses: readonly Partial<SentinelStatus>[] = [{}, {}],
  values: Partial<SettingValues> = {},
): Promise<World> {
  const world = await createWorld({ values });
  const { cluster } = world;
  cluster.nodeList = [1, 2, 3].map((id) => ({ ...memoryNode(id, id === 1), clientHost: `n${id}` }));
  cluster.partitionList = [{ ...cluster.partitionList[0], replicas: [1, 2, 3], leader: 2 }];
  const own = cluster.discovery.statusOf.bind(cluster.discovery);
  cluster.discovery.statusOf = (id) => (id === 1 ? own(id) : statuses[id - 2] && { ...STATUS, ...statuses[id - 2] });
  return world;
}

async function instances(client: Client, ...argv: string[]): Promise<Record<string, string>[]> {
  await client.call('HELLO', '3');
  const list = plain(await client.call('SENTINEL', ...argv)) as [string, string][][];
  return list.map((fields) => Object.fromEntries(fields));
}

function disconnect({ cluster }: World, ...ids: number[]): void {
  cluster.nodeList = cluster.nodeList.map((node) => ({ ...node, isConnected: !ids.includes(node.id) }));
}

describe('SENTINEL', () => {
  it('describes instances with the fields of Redis Sentinel, as strings', async () => {
    const client = await (await threeNodes([{}, { rolePort: 6380 }])).connect();
    assert.match(await client.send('SENTINEL MASTER mymaster'), /^\*40\r\n\$4\r\nname\r\n\$8\r\nmymaster\r\n/);
    const expected = [
      [['MASTERS'], MASTER, ['n2 master']],
      [['REPLICAS', 'mymaster'], REPLICA, ['n1 slave', 'n3 slave']],
      [['SLAVES', 'mymaster'], REPLICA, ['n1 slave,disconnected', 'n3 slave']],
      [['SENTINELS', 'mymaster'], SENTINEL, ['n2 sentinel', 'n3 sentinel']],
    ] as const;
    for (const [argv, fields, nodes] of expected) {
      const found = await instances(client, ...argv);
      assert.deepEqual(
        found.map(({ ip, flags }) => `${ip} ${flags}`),
        nodes,
      );
      assert.equal(Object.keys(found[0]).join(' '), fields);
      assert.ok(Object.values(found[0]).every((value) => typeof value === 'string'));
    }
    assert.equal(await client.call('SENTINEL', 'MYID'), '1'.repeat(40));
  });

  it('knows only the configured name, and answers nothing without one', async () => {
    const client = await (await threeNodes(undefined, { 'sentinel-master-name': 'jobs' })).connect();
    assert.deepEqual(await client.call('SENTINEL', 'get-master-addr-by-name', 'jobs'), ['n2', '6379']);
    assert.equal(await client.send('SENTINEL GET-MASTER-ADDR-BY-NAME mymaster'), '*-1\r\n');
    for (const name of ['MASTER', 'REPLICAS', 'SLAVES', 'SENTINELS', 'CKQUORUM']) {
      assert.equal(await client.error('SENTINEL', name, 'JOBS'), 'ERR No such master with that name');
    }
    const off = await (await threeNodes(undefined, { 'sentinel-master-name': '' })).connect();
    assert.match(await off.error('SENTINEL', 'MASTERS'), /sentinel-master-name is empty/);
  });

  it('needs the password, and works with the documented rights', async () => {
    const world = await threeNodes(undefined, { requirepass: 'secret' });
    const client = await world.connect();
    assert.match(await client.error('SENTINEL', 'MASTERS'), /^NOAUTH/);
    const page = readFileSync(new URL('../../docs/reference/sentinel.md', import.meta.url), 'utf8');
    await client.send('AUTH secret', 'ACL SETUSER app on >pw', /^ACL SETUSER app .*/m.exec(page)[0]);
    await client.send('AUTH app pw');
    assert.deepEqual(await client.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster'), ['n2', '6379']);
    const ofGoRedis = '+switch-master +replica-reconf-done +slave-reconf-done';
    const ofRueidis = '+sentinel +slave -sdown +sdown +switch-master +reboot';
    for (const words of [`UNSUBSCRIBE ${ofRueidis}`, `SUBSCRIBE ${ofRueidis}`, `SUBSCRIBE ${ofGoRedis}`, 'PING'])
      assert.match(await client.send(words), /^\*/, words);
  });

  it('marks lost nodes, and checks the quorum', async () => {
    const world = await threeNodes();
    const client = await world.connect();
    disconnect(world, 3);
    assert.equal((await instances(client, 'REPLICAS', 'mymaster'))[1].flags, 's_down,slave,disconnected');
    assert.equal((await instances(client, 'SENTINELS', 'mymaster'))[1].flags, 's_down,sentinel,disconnected');
    const enough = '+OK 2 usable Sentinels. Quorum and failover authorization can be reached\r\n';
    assert.equal(await client.send('SENTINEL CKQUORUM mymaster'), enough);
    disconnect(world, 2, 3);
    assert.match(await client.error('SENTINEL', 'CKQUORUM', 'mymaster'), /^NOQUORUM 1 usable Sentinels\. Not enough/);
  });

  it('tells for how long a node has been down, and omits that field for the others', async () => {
    const world = await threeNodes();
    const client = await world.connect();
    disconnect(world, 3);
    world.cluster.discovery.onChange();
    await world.time.settle();
    await world.time.pass(700);
    const replicas = await instances(client, 'REPLICAS', 'mymaster');
    assert.deepEqual(
      replicas.map((fields) => fields['s-down-time']),
      [undefined, '700'],
    );
  });

  it('is not put in use by tools that probe for a sentinel', async () => {
    const probe = async (introduction: string) => {
      const world = await threeNodes();
      const client = await world.connect();
      await client.send(introduction);
      const isRefused = (await client.send('SENTINEL MASTERS')).startsWith('-ERR');
      return { isRefused, isInUse: world.cluster.discovery.statusOf(1).isInUse };
    };
    assert.deepEqual(await probe('CLIENT SETNAME redisinsight-common-1'), { isRefused: true, isInUse: false });
    assert.deepEqual(await probe('CLIENT SETINFO lib-name SE.Redis'), { isRefused: true, isInUse: false });
    assert.deepEqual(await probe('CLIENT SETINFO lib-name ioredis'), { isRefused: false, isInUse: false });
    assert.deepEqual(await probe('CLIENT SETINFO lib-name redis-py'), { isRefused: false, isInUse: true });
    assert.deepEqual(await probe('PING'), { isRefused: false, isInUse: true });
  });

  it('fails the handshake of Lettuce, and of no other client, while it has no majority', async () => {
    const world = await threeNodes();
    const greet = async (library: string) => (await world.connect()).send(`CLIENT SETINFO LIB-NAME ${library}`);
    disconnect(world, 2, 3);
    assert.equal(await greet('Lettuce'), '+OK\r\n', 'Sentinel is not in use');
    await (await world.connect()).send('SENTINEL REPLICAS mymaster');
    assert.deepEqual([await greet('Lettuce(spring-data-redis)'), await greet('ioredis')], ['', '+OK\r\n']);
    disconnect(world, 3);
    assert.equal(await greet('Lettuce'), '+OK\r\n');
  });

  it('gives up waiting for an election, in a way that makes clients ask the next sentinel', async () => {
    const world = await threeNodes([{ isAccepting: false }, {}]);
    const client = await world.connect();
    assert.equal(await client.send('SENTINEL GET-MASTER-ADDR-BY-NAME mymaster'), '');
    await world.time.pass(500);
    assert.deepEqual([client.take(), client.isClosed], ['', true]);
    const other = await world.connect();
    await other.send('SENTINEL MASTER mymaster');
    await world.time.pass(500);
    assert.match(other.take(), /^-IDONTKNOW/);
  });

  it('lets only the side with most nodes name a master, if both have partitions', async () => {
    const world = await createWorld();
    const { cluster } = world;
    const [partition] = cluster.partitionList;
    cluster.nodeList = [1, 2, 3, 4, 5].map((id) => memoryNode(id, id === 1));
    cluster.partitionList = [
      { ...partition, lastSlot: 99, replicas: [1, 2, 3], leader: 1 },
      { ...partition, id: 2, firstSlot: 100, replicas: [3, 4, 5], leader: 4 },
    ];
    disconnect(world, 3, 4, 5);
    assert.equal(chooseMaster(cluster, new Set()).master, null);
    disconnect(world, 1, 2);
    assert.equal(chooseMaster(cluster, new Set()).master?.id, 4);
    cluster.partitionList.pop();
    disconnect(world, 3, 4, 5);
    assert.equal(chooseMaster(cluster, new Set()).master?.id, 1, 'a minority that holds all partitions still works');
  });

  it('gives a client only ports that it can use', async () => {
    const world = await threeNodes([
      { tlsPort: 6390, rolePort: 6380 },
      { rolePort: 40_000, isRolePortLocal: true },
    ]);
    const [, n2, n3] = world.cluster.nodeList;
    const { context } = world.server;
    const clear = { context, connection: { localAddress: '127.0.0.1:6379' } };
    const secure = { context, connection: { localAddress: '127.0.0.1:6390', tls: { commonName: null } } };
    assert.deepEqual([mainEndpoint(clear, n2).port, mainEndpoint(secure, n2).port], [6379, 6390]);
    assert.deepEqual([replicaEndpoint(clear, n2).port, replicaEndpoint(secure, n2).port], [6379, 6380]);
    assert.equal(replicaEndpoint(clear, n3).port, 6379);
    assert.equal(replicaEndpoint(clear, { ...n3, clientHost: '127.0.0.1' }).port, 40_000);
  });

  it('announces the port that covers all keys, not that of cluster clients', async () => {
    const portWith = async (values: Partial<SettingValues>) =>
      (await createWorld({ values: { port: 6379, ...values } })).cluster.discovery.statusOf(1)?.port;
    assert.equal(await portWith({ 'cluster-announce-port': 16_379 }), 16_379);
    assert.equal(await portWith({ 'cluster-clients': 7000, 'cluster-announce-port': 17_000 }), 6379);
  });
});

describe('the role of a node', () => {
  it('is master on the ordinary port, with as many replicas as every partition has', async () => {
    const world = await threeNodes();
    const client = await world.connect();
    const lines = 'slave0:ip=n2,port=6379,state=online,offset=0,lag=0\r\nslave1:ip=n3,';
    assert.ok((await client.send('INFO replication')).includes(`role:master\r\nconnected_slaves:2\r\n${lines}`));
    world.cluster.nodeList.push(memoryNode(4, false));
    world.cluster.partitionList.unshift({ ...world.cluster.partitionList[0], id: 2, replicas: [1, 2, 4] });
    disconnect(world, 3);
    assert.deepEqual(plain(await client.call('ROLE')), ['master', 0, [['n2', '6379', '0']]]);
  });

  it('is that which Sentinel gives it on role-port, which takes writes in either role', async () => {
    const world = await threeNodes(undefined, { 'role-port': 6380 });
    const connecting = world.network.host('127.0.0.1').connect({ host: '127.0.0.1', port: 6380, timeoutMs: 1_000 });
    await world.time.settle();
    const client = new Client(await connecting, world.time);
    assert.deepEqual(await client.call('ROLE'), ['slave', 'n2', 6379, 'connected', 0]);
    assert.match(await client.send('INFO replication'), /role:slave\r\nmaster_host:n2\r\nmaster_port:6379\r\n/);
    assert.match(await client.send('HELLO 2'), /role\r\n\$7\r\nreplica/);
    assert.equal(await client.send('SET k v'), '+OK\r\n');
    world.cluster.partitionList = [{ ...world.cluster.partitionList[0], leader: 1 }];
    assert.match(await client.send('INFO replication'), /role:master/);
  });

  it('keeps TLS switchable if the node has chosen the port', async () => {
    const tls = { ...noTls, network: () => world.network.host('127.0.0.1') };
    const world: World = await createWorld({ values: { 'cluster-port': 7101 }, options: { tls } });
    const { context } = world.server;
    world.cluster.nodeList = [{ ...memoryNode(1, true), clientHost: '127.0.0.1' }];
    await context.listenOn(world.settings.values);
    const before = context.rolePort();
    await context.listenOn({ ...world.settings.values, 'tls-port': 6390 });
    assert.ok(![0, before].includes(context.rolePort()));
  });

  it('needs a port of its own', async () => {
    await assert.rejects(createWorld({ values: { port: 6379, 'role-port': 6379 } }), /role-port must differ/);
  });

  it('gets a port by itself only at a member with a loopback address', async () => {
    const hasPort = async (clientHost: string, values: Partial<SettingValues>): Promise<boolean> => {
      const { cluster, server, settings } = await createWorld({ values });
      cluster.nodeList = [{ ...memoryNode(1, true), clientHost }];
      await server.context.listenOn(settings.values);
      return server.context.rolePort() !== 0;
    };
    assert.equal(await hasPort('127.0.0.1', { 'cluster-port': 7101 }), true);
    assert.equal(await hasPort('127.0.0.1', { 'cluster-port': 7101, 'role-port': 'no' }), false);
    assert.equal(await hasPort('127.0.0.1', {}), false);
    assert.equal(await hasPort('10.0.0.1', { 'cluster-port': 7101 }), false);
  });
});
