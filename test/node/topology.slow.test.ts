/** Replicas that move by an operator's command or by the balancer, in complete nodes and virtual time. */
import { strict as assert } from 'node:assert';
import { slotOfKey } from '../../src/base/slots.ts';
import { SplitDefaults } from '../../src/cluster/rebalancing/split-defaults.ts';
import { rewriteConfigFile } from '../../src/config/file.ts';
import type { SettingValues } from '../../src/config/settings.ts';
import type { RunningNode } from '../../src/node/compose.ts';
import { partitionRange } from '../../src/partition/records/ranges.ts';
import { ErrorReply, OK, type Reply } from '../../src/resp/reply.ts';
import { CLUSTER_PORT, SmallCluster, type TestClient } from './small-cluster.ts';

const KEYS = Array.from({ length: 40 }, (_, i) => `k${i}`);
const BALANCED = { 'balance-interval': 500 };

let world: SmallCluster;
let nodes: Map<string, RunningNode>;
/** Connected to n1. */
let client: TestClient;

async function begin(count: number, values: Partial<SettingValues> = {}, latencyMs = 0): Promise<void> {
  const members = Array.from({ length: count }, (_, i) => `n${i + 1}`);
  world = new SmallCluster({ members, latencyMs, values: { 'balance-interval': 0, ...values } });
  nodes = new Map();
  for (const name of members) await start(name);
  await world.ready(...nodes.values());
  await world.time.until(() =>
    first()
      .nodes()
      .every(({ isConnected }) => isConnected),
  );
  client = await world.client('n1');
  for (const key of KEYS) assert.deepEqual(await client.call('SET', key, key), OK);
}

const first = () => nodes.get('n1').cluster;

async function start(machine: string, values: Partial<SettingValues> = {}): Promise<void> {
  nodes.set(machine, await world.start(machine, {}, values));
}

function join(machine: string, name = machine): Promise<void> {
  const address = { 'cluster-host': machine, 'cluster-port': CLUSTER_PORT };
  return start(machine, {
    ...address,
    'node-id': name,
    'initial-cluster': [],
    join: [{ host: 'n1', port: CLUSTER_PORT }],
  });
}

async function stop(machine: string): Promise<void> {
  await world.finished(nodes.get(machine).close(0));
  nodes.delete(machine);
  await world.time.until(() =>
    [...nodes.values()].every(({ cluster }) => !cluster.nodes().find(({ name }) => name === machine)?.isConnected),
  );
}

/** The text of the error, or OK. */
async function ask(words: string): Promise<Reply> {
  const reply = await client.call('KAHUNA.CLUSTER', ...words.split(' '));
  return reply instanceof ErrorReply ? reply.text : reply;
}

async function must(words: string): Promise<void> {
  assert.deepEqual(await ask(words), OK);
}

/** The running machines that have records of each partition. */
function places(): readonly string[] {
  return first()
    .partitions()
    .map(({ firstSlot, lastSlot }) => partitionRange({ first: firstSlot, last: lastSlot }))
    .map((range) => [...nodes.keys()].filter((name) => world.machine(name).device.volume(range).records > 0))
    .map((names) => names.sort().join(' '));
}

const isSteady = (): boolean =>
  first()
    .partitions()
    .every(({ id }) => first().rebalancing.placementOf(id).state === 'steady');

async function restsAt(...wanted: readonly string[]): Promise<void> {
  await world.time.until(() => isSteady() && places().join() === wanted.join());
  assert.deepEqual(await client.call('MGET', ...KEYS), KEYS);
}

const stepCount = (): number => world.events.filter((line) => line.endsWith('the balancer takes a step')).length;

describe('the topology of a cluster', () => {
  afterEach(async () => {
    assert.deepEqual(world.failures, []);
    for (const node of nodes.values()) await world.finished(node.close(0));
  });

  it('refuses a node with other initial settings until the topology has changed', async () => {
    await begin(3);
    await world.time.pass(3_000);
    await stop('n2');
    await assert.rejects(start('n2', { partitions: 2 }), { reason: 'wrongDirectory' });
    assert.equal(world.failures.splice(0).length, 1);
    await must('BALANCE PAUSE');
    await world.time.pass(1_000);
    await stop('n3');
    await start('n3', { partitions: 2 });
    assert.equal(nodes.get('n3').cluster.partitions().length, 1);
  });

  describe('MOVE', () => {
    it('takes the only replica to another node and back, with tokens, sequences and waiting clients', async () => {
      await begin(2, { 'replication-factor': 1 });
      const token = await client.call('KAHUNA.LOCK', 'ACQUIRE', 'l', 'me', 'PX', '600000');
      await client.call('KAHUNA.SEQ', 'CREATE', 's');
      assert.equal(await client.call('KAHUNA.SEQ', 'NEXT', 's'), 1);
      const waiter = await world.client('n1');
      waiter.send('KAHUNA.LOCK', 'ACQUIRE', 'l', 'you', 'PX', '1000', 'WAIT', '600000');
      await must('MOVE 1 FROM n1 TO n2');
      await restsAt('n2');
      await must('MOVE 1 FROM n2 TO n1');
      await restsAt('n1');
      assert.equal(await client.call('KAHUNA.SEQ', 'NEXT', 's'), 2);
      assert.deepEqual(waiter.replies, []);
      assert.equal(await client.call('KAHUNA.LOCK', 'RELEASE', 'l', 'me'), 1);
      await world.time.until(() => waiter.replies.length > 0);
      assert.ok(Number(waiter.replies[0]) > Number(token));
    });

    it('keeps a held timestamp readable at the new node', async () => {
      await begin(2, { 'replication-factor': 1 });
      const held = await client.call('KAHUNA.HOLD', 'ACQUIRE', 'me', '0', 'PX', '600000');
      assert.ok(!(held instanceof ErrorReply), held.text);
      const moment = await client.call('KAHUNA.TIME');
      await client.call('SET', 'k0', 'later');
      await client.call('SET', 'k0', 'k0');
      await client.call('SET', 'new', 'v');
      await must('MOVE 1 FROM n1 TO n2');
      await restsAt('n2');
      assert.deepEqual(await client.call('KAHUNA.ASOF', String(moment)), OK);
      assert.deepEqual(await client.call('MGET', 'k0', 'new'), ['k0', null]);
    });

    it("costs one change of the leader if the leader's replica moves", async () => {
      await begin(4);
      await must('TRANSFER 1 n2');
      const { term } = first().partitions()[0];
      await must('MOVE 1 FROM n2 TO n4');
      await restsAt('n1 n3 n4');
      await world.time.pass(10_000);
      assert.deepEqual(
        first()
          .partitions()
          .map((one) => [one.leader, one.term]),
        [[4, term + 1]],
      );
    });

    it('keeps the old replica while the new node is away, and can be taken back', async () => {
      await begin(4, { 'snapshot-rate': 100 });
      await must('MOVE 1 FROM n3 TO n4');
      await stop('n4');
      await world.time.pass(10_000);
      assert.deepEqual(first().engine.replicas.get(1).core.confState.voters, [1, 2, 3]);
      await must('MOVE 1 FROM n4 TO n3');
      await restsAt('n1 n2 n3');
    });

    it('takes one half of a split away, and leaves the other over a restart', async () => {
      await begin(4);
      await must('SPLIT 1');
      await restsAt('n1 n2 n3', 'n1 n2 n3');
      await must('MOVE 1 FROM n2 TO n4');
      await must('MOVE 2 FROM n3 TO n4');
      await restsAt('n1 n3 n4', 'n1 n2 n4');
      for (const name of ['n2', 'n3', 'n4']) {
        await stop(name);
        await start(name);
      }
      await restsAt('n1 n3 n4', 'n1 n2 n4');
    });

    it('deletes what was split off only when no crash can apply the split again', async () => {
      await begin(4, { 'checkpoint-interval': 600_000 });
      await must('SPLIT 1');
      await restsAt('n1 n2 n3', 'n1 n2 n3');
      const parent = nodes.get('n3').cluster.engine.replicas.get(1);
      await world.time.until(() => parent.slots.last === 8191);
      const { appliedIndex } = parent;
      await must('MOVE 2 FROM n3 TO n4');
      await restsAt('n1 n2 n3', 'n1 n2 n4');
      assert.ok(parent.window.checkpointIndex >= appliedIndex);
    });

    it('finishes at a start the removal that a crash has interrupted', async () => {
      await begin(4);
      await restsAt('n1 n2 n3');
      await stop('n3');
      await must('MOVE 1 FROM n3 TO n4');
      const { disk, device } = world.machine('n3');
      const slots = { first: 0, last: 16_383 };
      await world.finished(
        disk.writeFileAtomically('/data/removal', Buffer.from(JSON.stringify({ groups: [1], slots }))),
      );
      await start('n3');
      assert.equal(device.volume(partitionRange(slots)).records, 0);
      assert.ok(!disk.paths().includes('/data/removal'));
      await restsAt('n1 n2 n4');
    });

    it('sends no faster than snapshot-rate', async () => {
      await begin(2, { 'replication-factor': 1, 'snapshot-rate': 10_000 });
      await client.call('SET', 'long', 'x'.repeat(80_000));
      const startMs = world.time.monotonicMs();
      await must('MOVE 1 FROM n1 TO n2');
      await restsAt('n2');
      assert.ok(world.time.monotonicMs() - startMs > 8_000);
    });
  });

  it('DRAIN empties a node, which goes on serving clients; ACTIVATE lets it have replicas again', async () => {
    await begin(4, { partitions: 2 });
    await must('DRAIN n1');
    assert.equal(first().self.state, 'draining');
    await restsAt('n2 n3 n4', 'n2 n3 n4');
    assert.equal(first().self.state, 'drained');
    assert.equal(await ask('MOVE 1 FROM n2 TO n1'), 'ERR n1 is not active');
    assert.match(await ask('DRAIN n2'), /^ERR no node can take the replica of partition 1/);
    await must('ACTIVATE n1');
    await must('MOVE 1 FROM n2 TO n1');
    await restsAt('n1 n3 n4', 'n2 n3 n4');
  });

  it('a drained node sends clients of Redis Cluster on, and no others', async () => {
    await begin(4, { 'cluster-clients': 7001 });
    const special = await world.client('n1', 'client', 7001);
    assert.equal(await special.call('GET', 'k0'), 'k0');
    await must('DRAIN n1');
    assert.equal((await special.call('GET', 'k0')).text, 'MOVED 8579 n2:7001');
    assert.equal((await special.call('KAHUNA.ONCE', 'id', 'DEL', 'k0')).text, 'MOVED 8579 n2:7001');
    await restsAt('n2 n3 n4');
  });

  it('a transaction whose read meets a split ends in CONFLICT', async () => {
    await begin(3, {}, 5);
    await must('TRANSFER 1 n1');
    const other = await world.client('n1');
    await other.call('KAHUNA.TX', 'BEGIN');
    const { leadership } = first().engine.replicas.get(1);
    const split = leadership.split.bind(leadership);
    leadership.split = (wanted) => {
      other.send('GET', 'k0');
      return split(wanted);
    };
    await must('SPLIT 1');
    await world.time.until(() => other.replies.length > 0);
    assert.match(other.replies[0].text, /^CONFLICT a partition was split/);
    await restsAt('n1 n2 n3', 'n1 n2 n3');
  });

  it('REPLACE gives name and replicas of a lost node to a machine at another address, and shuts out the old one', async () => {
    await begin(3);
    await stop('n3');
    await assert.rejects(join('early', 'n3'), /the member n3 has another address/);
    await must('REPLACE n3');
    await join('spare', 'n3');
    await restsAt('n1 n2 spare');
    assert.deepEqual(first().engine.replicas.get(1).core.confState.voters, [1, 2, 4]);
    await world.start('n3');
    await world.time.until(() => world.failures.length > 0);
    assert.ok(world.failures.splice(0).every((line) => line.startsWith('n3 ended: removed')));
  });

  it('REPLACE ends a founder that starts empty under its old id', async () => {
    await begin(3);
    await stop('n3');
    await must('REPLACE n3');
    world.wipe('n3');
    await world.start('n3');
    await assert.rejects(world.time.pass(5_000), { reason: 'removed', message: /without initial-cluster/ });
    world.failures.length = 0;
  });

  it('REMOVE keeps the users and settings of a node current until it has left', async () => {
    await begin(4, { partitions: 1, 'snapshot-rate': 10 });
    await client.call('ACL', 'SETUSER', 'ann', 'on', '>secret');
    await must('REMOVE n3');
    await world.time.until(() => !first().engine.replicas.get(0).core.confState.voters.includes(3));
    await client.call('ACL', 'DELUSER', 'ann');
    await client.call('CONFIG', 'SET', 'split-size', '1234567');
    const leaving = await world.client('n3');
    assert.match((await leaving.call('AUTH', 'ann', 'secret')).text, /^WRONGPASS/);
    assert.match(JSON.stringify(await leaving.call('CONFIG', 'GET', 'split-size')), /1234567/);
  });

  it('TRANSFER in quick succession keeps blocked clients waiting', async () => {
    await begin(3, { partitions: 1 });
    const waiter = await world.client('n1');
    waiter.send('BLPOP', 'list', '0');
    for (let i = 1; i <= 9; i++) {
      await world.time.pass(2_500);
      await must(`TRANSFER 1 n${1 + (i % 3)}`);
    }
    await client.call('RPUSH', 'list', 'element');
    await world.time.until(() => waiter.replies.length > 0);
    assert.deepEqual(waiter.replies, [['list', 'element']]);
  });

  it('DRAIN moves no replica to a node that is down', async () => {
    await begin(4, { partitions: 1 });
    await stop('n4');
    assert.equal(await ask('DRAIN n3'), 'TRYAGAIN partition 1 would move to n4, which is not connected');
  });

  it('REPLACE does not shut out the only node that has the data of a moving partition', async () => {
    await begin(3, { partitions: 2, 'replication-factor': 1, 'snapshot-rate': 10 });
    await must('MOVE 2 FROM n2 TO n3');
    await stop('n2');
    assert.equal(await ask('REPLACE n2'), 'NOQUORUM partition 2 is moving and has no leader; nothing was changed');
  });

  it('moves to a node that has died are taken back, by command or by repair', async () => {
    await begin(3, { ...BALANCED, partitions: 2, 'replication-factor': 1, 'snapshot-rate': 10, 'repair-after': 5_000 });
    await must('MOVE 1 FROM n1 TO n3');
    await must('MOVE 2 FROM n2 TO n3');
    await stop('n3');
    await must('MOVE 1 FROM n3 TO n1');
    await restsAt('n1', 'n2');
  });

  it('REPLICATION changes the number of replicas, of all partitions or of one', async () => {
    await begin(3, { partitions: 2, 'replication-factor': 1 });
    await must('REPLICATION 3');
    await restsAt('n1 n2 n3', 'n1 n2 n3');
    await must('REPLICATION 1 PARTITION 2');
    await restsAt('n1 n2 n3', 'n2');
  });

  it('a node that was the only voter does not begin the partition anew when it has lost its disk', async () => {
    await begin(3, { partitions: 2, 'replication-factor': 1 });
    await must('REPLICATION 3');
    await restsAt('n1 n2 n3', 'n1 n2 n3');
    await stop('n2');
    world.wipe('n2');
    await start('n2');
    assert.equal(nodes.get('n2').cluster.engine.replicas.get(2)?.isSoleMember ?? false, false);
    await restsAt('n1 n2 n3', 'n1 n2 n3');
  });

  it('the first members may change their addresses after the list has changed', async () => {
    await begin(3);
    await must('BALANCE PAUSE');
    for (const name of world.members) await stop(name);
    const moved = world.members.map((name) => ({ name, host: name, port: 7999 }));
    for (const name of world.members) await start(name, { 'initial-cluster': moved, 'cluster-port': 7999 });
    await world.ready(...nodes.values());
    client = await world.client('n1');
    await restsAt('n1 n2 n3');
  });

  it('a single node may get its address for others after the list has changed', async () => {
    await begin(1, { 'initial-cluster': [] });
    await must('BALANCE PAUSE');
    await stop('n1');
    await start('n1', { 'cluster-host': 'n1', 'cluster-port': CLUSTER_PORT });
    await join('n2');
    assert.equal(nodes.get('n2').cluster.nodes()[0].clusterPort, CLUSTER_PORT);
    client = await world.client('n1');
    await restsAt('n1 n2');
  });

  it('refuses what makes no sense, or would lose a majority', async () => {
    await begin(5);
    await stop('n4');
    await stop('n3');
    const refusals = {
      'MOVE 2 FROM n1 TO n5': 'ERR there is no partition 2',
      'MOVE 0 FROM n1 TO n5': 'ERR there is no partition 0',
      'MOVE 1 FROM n5 TO n1': 'ERR n5 has no replica of partition 1',
      'MOVE 1 FROM n1 TO n2': 'ERR n2 has a replica of partition 1 already',
      'MOVE 1 FROM n1 TO n4': 'ERR n4 is not connected',
      'MOVE 1 TO n5 FROM n1': 'ERR syntax error',
      'DRAIN n6': 'ERR there is no member n6',
      'REPLACE n2': 'ERR n2 is connected; stop it first, or let another node join and remove this one',
      'REPLICATION 0': 'ERR the replication factor must be between 1 and 9',
      'REPLICATION 3 PARTITION': 'ERR syntax error',
      'REMOVE n2': 'NOQUORUM only 2 of the 4 nodes that would be left are connected; nothing was changed',
      'BALANCE NOW': 'ERR syntax error',
    };
    for (const [words, refusal] of Object.entries(refusals)) assert.equal(await ask(words), refusal);
    await restsAt('n1 n2');
  });

  describe('the balancer', () => {
    it('explains its steps while it is paused, gives a new node its share, and then rests', async () => {
      await begin(3, { ...BALANCED, partitions: 4 });
      await must('BALANCE PAUSE');
      await join('n4');
      await world.time.pass(5_000);
      const [, state, , [[, action, , reason]]] = await ask('BALANCE PLAN');
      assert.deepEqual([state, stepCount()], ['paused', 0]);
      assert.match(
        `${action}; ${reason}`,
        /^MOVE \d FROM (n\d) TO n4; replicas: \1 has 4 \(0 MB\), n4 has 0 \(0 MB\)$/,
      );
      await must('BALANCE RESUME');
      const leaders = () =>
        first()
          .partitions()
          .map(({ leader }) => leader)
          .sort()
          .join();
      const hasShare = ({ cluster }: RunningNode): boolean => cluster.engine.replicas.size === 1 + 3;
      await world.time.until(() => [...nodes.values()].every(hasShare) && leaders() === '1,2,3,4');
      const steps = stepCount();
      await world.time.pass(40_000);
      assert.equal(stepCount(), steps);
      assert.deepEqual(await ask('BALANCE PLAN'), ['state', 'balanced', 'steps', []]);
    });

    it('repairs a partition after the grace time, not before; the node deletes its replica when it is back', async () => {
      await begin(4, { ...BALANCED, 'repair-after': 10_000 });
      await stop('n3');
      await world.time.pass(9_000);
      assert.deepEqual([await ask('BALANCE PLAN'), stepCount()], [['state', 'waiting: n3 is away', 'steps', []], 0]);
      await restsAt('n1 n2 n4');
      await start('n3');
      await restsAt('n1 n2 n4');
    });

    it('spreads replicas over zones, unless an operator has placed them', async () => {
      await begin(4, BALANCED);
      await must('TRANSFER 1 n1');
      for (const [name, zone] of Object.entries({ n1: 'a', n2: 'a', n3: 'b', n4: 'c' }))
        world.settings.get(name).set([['zone', zone]]);
      await world.time.pass(5_000);
      assert.equal(stepCount(), 0);
      await must('BALANCE UNPIN');
      await restsAt('n1 n3 n4');
    });

    it('survives the loss of one of three machines with two nodes each, if zones name the machines', async () => {
      await begin(6, { ...BALANCED, partitions: 6 });
      const machineOf = (name: string): string => `machine-${Math.ceil(Number(name.slice(1)) / 2)}`;
      const areSpread = (): boolean => places().every((names) => new Set(names.split(' ').map(machineOf)).size === 3);
      assert.ok(!areSpread());
      for (const name of nodes.keys()) world.settings.get(name).set([['zone', machineOf(name)]]);
      await world.time.until(() => isSteady() && areSpread());
      await world.time.pass(60_000);
      assert.deepEqual([await ask('BALANCE PLAN'), areSpread()], [['state', 'balanced', 'steps', []], true]);
      for (const name of ['n3', 'n4']) await stop(name);
      assert.deepEqual(await client.call('MSET', ...KEYS.flatMap((key) => [key, 'new'])), OK);
    });

    it('splits a large partition, but not for one large key', async () => {
      await begin(1, { ...BALANCED, 'split-size': 150_000 });
      await client.call('SET', 'a', 'x'.repeat(200_000));
      await world.time.pass(5_000);
      assert.equal(stepCount(), 0);
      await client.call('SET', 'b', 'x'.repeat(200_000));
      await restsAt('n1', 'n1');
      await world.time.pass(5_000);
      assert.equal(stepCount(), 1);
    });

    it('splits a large partition while a node without replicas is away', async () => {
      await begin(4, { ...BALANCED, partitions: 1, 'split-size': 150_000, 'repair-after': 0 });
      await stop('n4');
      for (const key of ['a', 'b']) await client.call('SET', key, 'x'.repeat(200_000));
      await restsAt('n1 n2 n3', 'n1 n2 n3');
    });

    it('splits a busy partition, but not for one hot key', async () => {
      await begin(3, { ...BALANCED, 'split-load': 700 });
      const read = async (keys: readonly string[]): Promise<void> => {
        for (let round = 0; round < 50; round++) {
          for (let i = 0; i < 200; i++) client.send('GET', keys[i % keys.length]);
          await world.time.pass(200);
        }
      };
      await read(['k0']);
      assert.equal(stepCount(), 0);
      await read(KEYS);
      assert.ok(first().partitions().length > 1);
    });

    describe('under load', () => {
      /** Each leader observes requests for itself, so the preferred one must lead first. */
      async function beginBusy(): Promise<void> {
        await begin(3, { ...BALANCED, 'split-load': 10 });
        await world.time.until(() => first().partitions()[0].leader === 1);
      }

      /** Sends 300 requests a second. */
      async function load(seconds: number, request: (i: number) => readonly string[]): Promise<void> {
        for (let i = 0; i < seconds * 300; i++) {
          client.send(...request(i));
          if (i % 60 === 59) await world.time.pass(200);
        }
      }
      const get = (i: number) => ['GET', KEYS[i % KEYS.length]];
      const BY_SLOT = KEYS.toSorted((a, b) => slotOfKey(a) - slotOfKey(b));

      it('splits no partition for a short burst', async () => {
        await beginBusy();
        await load(2, get);
        await world.time.pass(5_000);
        assert.equal(stepCount(), 0);
        await load(5, get);
        assert.equal(first().partitions().length, 2);
      });

      const computing = `redis.call('GET', '${BY_SLOT[0]}') return redis.call('GET', '${BY_SLOT.at(-1)}')`;
      for (const [what, request] of Object.entries({
        'one command': ['MGET', BY_SLOT[0], BY_SLOT.at(-1)],
        'a script without declared keys': ['EVAL', computing, '0'],
        'a script that lists all keys': ['EVAL', "return redis.call('DBSIZE')", '0'],
      })) {
        it(`does not separate the keys of ${what}, until that request is long past`, async () => {
          await beginBusy();
          await client.call(...request);
          await load(12, get);
          assert.equal(stepCount(), 0);
          await world.time.pass(15_000);
          await load(8, get);
          assert.ok(first().partitions().length > 1);
        });
      }

      it('splits beside the keys that are used together', async () => {
        await beginBusy();
        await load(10, (i) => (i % 100 === 0 ? ['MGET', BY_SLOT[0], BY_SLOT[24]] : get(i)));
        assert.ok(first().partitions()[1].firstSlot > slotOfKey(BY_SLOT[24]));
      });
    });

    describe('by default', () => {
      const ON = ['split-size', '536870912', 'split-load', '10000'];
      const OFF = ['split-size', '0', 'split-load', '0'];

      async function expectEverywhere(expected: readonly string[]): Promise<void> {
        await world.time.pass(3_000);
        for (const name of nodes.keys())
          assert.deepEqual(await (await world.client(name)).call('CONFIG', 'GET', 'split-*'), expected, name);
      }

      it('splits in a new cluster, also at a node that has lost its disk', async () => {
        await begin(3);
        await expectEverywhere(ON);
        await stop('n2');
        world.wipe('n2');
        await start('n2');
        await expectEverywhere(ON);
      });

      it('keeps a single node whole until another one joins', async () => {
        await begin(1, { 'cluster-port': CLUSTER_PORT });
        await expectEverywhere(OFF);
        await stop('n1');
        await start('n1');
        await join('n2');
        await expectEverywhere(ON);
      });

      it('does not split in a cluster that an earlier release has created, even on new disks', async () => {
        // That release neither writes the file nor changes the list.
        const { clusterCreated } = SplitDefaults.prototype;
        SplitDefaults.prototype.clusterCreated = () => Promise.resolve();
        await begin(3).finally(() => {
          SplitDefaults.prototype.clusterCreated = clusterCreated;
        });
        for (const name of ['n1', 'n2', 'n3']) {
          await stop(name);
          world.wipe(name);
          await start(name);
          await expectEverywhere(OFF);
        }
      });

      it('gives way to a value that the operator has set', async () => {
        await begin(1, { 'cluster-port': CLUSTER_PORT });
        await client.call('CONFIG', 'SET', 'split-load', '0');
        await join('n2');
        await world.time.pass(3_000);
        assert.deepEqual(await client.call('CONFIG', 'GET', 'split-*'), ['split-size', '536870912', 'split-load', '0']);
        const { values, defaults } = world.settings.get('n1');
        assert.deepEqual(
          rewriteConfigFile(Buffer.alloc(0), values, defaults)
            .toString()
            .match(/^split-.*/gm),
          ['split-load 0'],
        );
      });
    });
  });
});
