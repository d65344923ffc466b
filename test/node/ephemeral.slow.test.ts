/** Ephemeral keys and locks, in complete nodes and virtual time. */
import { strict as assert } from 'node:assert';
import { KahunaError } from '../../src/base/errors.ts';
import { EPHEMERAL_GROUP } from '../../src/base/ids.ts';
import { TOKEN_BLOCK } from '../../src/cluster/ephemeral/generation.ts';
import type { SettingValues } from '../../src/config/settings.ts';
import type { RunningNode } from '../../src/node/compose.ts';
import { ErrorReply, type Reply } from '../../src/resp/reply.ts';
import { EphemeralClass } from '../../src/cluster/ephemeral/ephemeral-class.ts';
import { method } from '../simulation/planted/patch.ts';
import { plain } from '../simulation/workloads/stage.ts';
import { CLUSTER_PORT, SmallCluster, type TestClient } from './small-cluster.ts';

const CROSS = 'CROSSCLASS A request cannot use both durable and ephemeral data';

let world: SmallCluster;
let nodes: Map<string, RunningNode>;

async function begin(count: number, values: Partial<SettingValues> = {}, builds = {}): Promise<void> {
  const members = Array.from({ length: count }, (_, i) => `n${i + 1}`);
  world = new SmallCluster({ members, builds, values: { 'balance-interval': 0, ...values } });
  nodes = new Map();
  for (const name of members) await start(name);
  await world.ready(...nodes.values());
  await world.time.until(() => [...nodes.values()].every(({ cluster }) => cluster.nodes().every((n) => n.isConnected)));
}

async function start(name: string, values: Partial<SettingValues> = {}): Promise<void> {
  nodes.set(name, await world.start(name, {}, values));
}

async function stop(name: string): Promise<void> {
  await world.finished(nodes.get(name).close(0));
  nodes.delete(name);
}

async function restored(name: string): Promise<void> {
  const { cluster } = nodes.get(name);
  await world.time.until(() => cluster.isReady && !cluster.ephemeral.isRestoring);
}

/** A function that sends a line of words, and returns the reply with errors and statuses as texts. */
async function connect(
  name: string,
  database = '0',
): Promise<((line: string) => Promise<unknown>) & { raw: TestClient }> {
  const raw = await world.client(name);
  await raw.call('SELECT', database);
  return Object.assign(async (line: string) => plain(await raw.call(...line.split(' '))), { raw });
}

/** Repeats a request while it is refused for lack of a leader. */
async function patiently(client: TestClient, line: string): Promise<Reply> {
  for (let tries = 0; ; tries++) {
    const reply = await client.call(...line.split(' '));
    if (!(reply instanceof ErrorReply) || !/^(CLUSTERDOWN|LOADING)/.test(reply.text) || tries === 20) return reply;
  }
}

/** The next write to each log hangs until the returned function is called. */
function holdDisks(): () => void {
  const releases = [...nodes.keys()].map((name) => world.machine(name).disk.holdNext({ kind: 'writeAndSync' }));
  return () => releases.forEach((release) => release());
}

const statusOf = (name: string) => nodes.get(name).cluster.ephemeral;

const replicaAt = (name: string) => nodes.get(name).cluster.engine.replicas.get(EPHEMERAL_GROUP);

describe('the ephemeral class', () => {
  afterEach(async () => {
    assert.deepEqual(world.failures, []);
    for (const node of nodes.values()) await world.finished(node.close(0));
  });

  describe('as a group like the others', () => {
    it('quiesces when it is idle, and still elects a new leader when its leader is gone', async () => {
      await begin(3);
      await (await connect('n1', '255'))('SET k v');
      await world.time.until(() => [...nodes.keys()].every((name) => replicaAt(name)?.quiescence.isQuiesced === true));
      await stop(`n${statusOf('n1').leader}`);
      const [other] = nodes.keys();
      assert.equal(plain(await patiently((await connect(other, '255')).raw, 'GET k')), 'v');
      assert.equal(statusOf(other).generation, 1);
    });

    it('replaces a damaged replica by an empty one, which gets a snapshot, and marks nothing on disk', async () => {
      await begin(3);
      await (await connect('n1', '255'))('SET k v');
      const name = statusOf('n1').leader === 3 ? 'n2' : 'n3';
      await world.time.until(() => replicaAt(name)?.role === 'follower');
      const damaged = replicaAt(name);
      const eventCount = world.events.length;
      damaged?.reader.fail(new KahunaError('DATA_DAMAGED', 'by the test'));
      await world.time.until(() => replicaAt(name) !== damaged && replicaAt(name)?.role === 'follower');
      assert.ok(world.events.slice(eventCount).includes(`${name} info installed a snapshot`));
      assert.deepEqual(await world.finished(world.machine(name).disk.list('/data/quarantine')), []);
    });
  });

  describe('keys', () => {
    it('lie in database 255, apart from durable ones, whichever node is asked', async () => {
      await begin(3, { partitions: 4 });
      const durable = await connect('n1');
      const [one, other] = [await connect('n2', '255'), await connect('n3', '255')];
      await durable('MSET a durable b durable');
      assert.equal(await one('MSET a 1 c 2 d 3'), 'OK');
      assert.equal(await one('HSET h f v'), 1);
      assert.deepEqual(await other('MGET a b c'), ['1', null, '2']);
      assert.deepEqual((await other('KEYS *')).sort(), ['a', 'c', 'd', 'h']);
      assert.equal(await other('EVAL return(#redis.call("KEYS","*")) 0'), 4);
      assert.deepEqual([await other('DBSIZE'), await durable('DBSIZE')], [4, 2]);
      await durable('FLUSHALL');
      await durable('SET a durable');
      assert.equal(await one('GET a'), '1');
      await one('FLUSHALL');
      assert.deepEqual([await other('DBSIZE'), await durable('GET a')], [0, 'durable']);
    });

    it('are written and locked while all disks hang', async () => {
      await begin(3);
      const client = await connect('n1', '255');
      await client('SET first 1');
      const release = holdDisks();
      for (let i = 1; i <= 50; i++) assert.equal(await client('INCR n'), i);
      assert.equal(await client('KAHUNA.LOCK ACQUIRE l me PX 1000 EPHEMERAL'), 1);
      assert.match(await (await connect('n1'))('SET durable 1'), /^UNCERTAIN/);
      release();
    });

    it('are written without waiting for a heartbeat', async () => {
      await begin(3);
      const client = await connect('n1', '255');
      await client('SET first 1');
      const startMs = world.time.monotonicMs();
      for (let i = 1; i <= 20; i++) assert.equal(await client('INCR n'), i);
      const tookMs = world.time.monotonicMs() - startMs;
      assert.ok(tookMs < 50, `20 writes took ${tookMs} ms`);
    });

    it('are acknowledged only when a majority has them', async () => {
      await begin(3);
      await (await connect('n1', '255'))('SET k 1');
      const leader = `n${statusOf('n1').leader}`;
      const client = await connect(leader, '255');
      for (const name of [...nodes.keys()]) if (name !== leader) await stop(name);
      assert.match(await client('SET k 2'), /^(UNCERTAIN|CLUSTERDOWN)/);
    });

    it('expire, wake waiting clients, and tell events under their own number', async () => {
      await begin(3, { 'notify-keyspace-events': 'Ex' });
      const [waiter, client, listener] = [await connect('n2', '255'), await connect('n3', '255'), await connect('n1')];
      await listener('PSUBSCRIBE __keyevent@*');
      waiter.raw.send('BLPOP', 'q', '0');
      await client('SET short 1 PX 100');
      await client('RPUSH q job');
      await world.time.until(() => waiter.raw.replies.length > 0 && listener.raw.replies.length > 0);
      assert.deepEqual(plain(waiter.raw.replies), [['q', 'job']]);
      assert.deepEqual(plain(listener.raw.replies[0]).slice(2), ['__keyevent@255__:expired', 'short']);
    });

    it('are read and stored in steps if they are large collections', async () => {
      await begin(3);
      const client = await connect('n2', '255');
      await client.raw.call('SADD', 's', ...Array.from({ length: 5_000 }, (_, i) => `m${i}`));
      Object.assign(world.time, { isPauseDue: () => true });
      assert.equal((await client('SORT_RO s ALPHA')).length, 5_000);
      assert.equal(await client('SUNIONSTORE copy s s'), 5_000);
      assert.equal(await client('COPY copy other DB 255'), 1);
    });

    it('count once for a cluster client that adds up all masters', async () => {
      await begin(3, { partitions: 3, 'cluster-clients': 'all' });
      await (await connect('n1', '255'))('MSET a 1 b 2');
      const found = [];
      for (const name of nodes.keys()) {
        const client = await connect(name, '255');
        found.push(
          [await client('DBSIZE'), (await client('KEYS *')).length, (await client('SCAN 0'))[1].length].join(),
        );
      }
      assert.deepEqual(found.sort(), ['0,0,0', '0,0,0', '2,2,2']);
    });

    it('take part in MULTI and WATCH, which notices a loss', async () => {
      await begin(3, { 'replication-factor': 1 });
      const client = await connect('n2', '255');
      const exec = async () => [await client('MULTI'), await client('INCR k'), await client('EXEC')][2];
      await client('WATCH k');
      assert.deepEqual(await exec(), [1]);
      await client('WATCH k');
      await stop('n1');
      await start('n1');
      assert.equal(await patiently((await connect('n3', '255')).raw, 'EXISTS k'), 0);
      assert.ok(!Array.isArray(await exec()));
      assert.equal(await client('GET k'), null);
    });
  });

  describe('locks', () => {
    it('are others than durable ones of the same name, whatever the connection has selected', async () => {
      await begin(3);
      const [one, other] = [await connect('n1', '255'), await connect('n2')];
      assert.equal(await one('KAHUNA.LOCK ACQUIRE l EPHEMERAL PX 9000'), 1);
      assert.equal(await other('KAHUNA.LOCK ACQUIRE l you PX 9000'), null);
      assert.equal(await other('KAHUNA.LOCK ACQUIRE l you PX 9000 EPHEMERAL'), 1);
      assert.equal(await one('KAHUNA.LOCK ACQUIRE l me PX 9000 ephemeral'), null);
      assert.deepEqual(await one('KAHUNA.LOCK MACQUIRE 2 x y me PX 9000 EPHEMERAL'), [2, 3]);
      assert.deepEqual((await other('KAHUNA.LOCK LIST 0 COUNT 99 EPHEMERAL'))[1].sort(), ['l', 'x', 'y']);
      assert.deepEqual((await other('KAHUNA.LOCK LIST 0 MATCH EPHEMERAL'))[1], []);
      assert.equal((await one('KAHUNA.LOCK INFO l EPHEMERAL'))[1], 'you');
      assert.equal(await one('KAHUNA.LOCK EXTEND l you PX 9000 EPHEMERAL'), 1);
      assert.equal(await one('KAHUNA.LOCK RELEASE l EPHEMERAL'), 1);
      assert.equal(await one('KAHUNA.LOCK TOKEN l EPHEMERAL'), 1);
      assert.equal(await one('KAHUNA.SEQ CREATE s'), 'OK');
      assert.equal(await other('KAHUNA.SEQ NEXT s'), 1);
    });

    it('go to those who wait, when they are released and when their lease ends', async () => {
      await begin(3);
      const [first, second, third] = [await connect('n1'), await connect('n2'), await connect('n3')];
      await first('KAHUNA.LOCK ACQUIRE l first PX 600000 EPHEMERAL');
      second.raw.send(...'KAHUNA.LOCK ACQUIRE l second PX 20000 WAIT 60000 EPHEMERAL'.split(' '));
      await world.time.pass(10_000);
      third.raw.send(...'KAHUNA.LOCK ACQUIRE l third PX 20000 EPHEMERAL WAIT 60000'.split(' '));
      await world.time.pass(10_000);
      assert.equal(await first('KAHUNA.LOCK RELEASE l first EPHEMERAL'), 1);
      await world.time.pass(19_000);
      assert.deepEqual([second.raw.replies, third.raw.replies], [[2], []]);
      await world.time.pass(2_000);
      assert.deepEqual(third.raw.replies, [3]);
    });

    it('take no memory while they are free, and fence only their holder', async () => {
      await begin(1);
      const client = await connect('n1', '255');
      const fenced = async (token: number) =>
        [await client('MULTI'), await client(`KAHUNA.FENCE l ${token} EPHEMERAL`), await client('EXEC')][2];
      await client('KAHUNA.LOCK ACQUIRE l me PX 100000 EPHEMERAL');
      assert.deepEqual(await fenced(1), ['OK']);
      await client('KAHUNA.LOCK RELEASE l me EPHEMERAL');
      assert.match(await fenced(1), /^FENCED/);
      await client('SELECT 0');
      for (const wrong of ['FENCE l 1 EPHEMERL', 'LOCK RELEASE l me more', 'LOCK INFO l EPHEMERAL more']) {
        await client('MULTI');
        assert.match(await client(`KAHUNA.${wrong}`), /wrong number of arguments/);
        await client('SET guarded 1');
        assert.match(await client('EXEC'), /^EXECABORT/);
        assert.match(await client(`ACL DRYRUN default KAHUNA.${wrong}`), /wrong number of arguments/);
        assert.match(await client(`KAHUNA.EXPLAIN KAHUNA.${wrong}`), /wrong number of arguments/);
        assert.match(await client(`COMMAND GETKEYS KAHUNA.${wrong}`), /Invalid number of arguments/);
      }
      const script = 'redis.call("KAHUNA.FENCE","l",1,"EPHEMERL")redis.call("SET","guarded",1)';
      assert.match(await client(`EVAL ${script} 0`), /Wrong number of args/);
      assert.deepEqual([await client('EXISTS guarded'), await client('SELECT 255')], [0, 'OK']);
      await world.time.pass(5_000);
      const { usedBytes } = statusOf('n1');
      for (let i = 0; i < 200; i++) {
        await client(`KAHUNA.LOCK ACQUIRE l${i} me PX 1000 EPHEMERAL`);
        await client(`SET l${i} me NX PX 1000`);
      }
      await world.time.pass(5_000);
      assert.ok(statusOf('n1').usedBytes < usedBytes + 100, `${statusOf('n1').usedBytes} after ${usedBytes}`);
    });

    it('reserve more tokens before they run out, so that later ones are greater after a loss too', async () => {
      await begin(1);
      const mend = method(EphemeralClass.prototype, 'tokenAfter', (tokenAfter) => {
        return function (this: EphemeralClass, last) {
          return tokenAfter.call(this, last + 0.3 * TOKEN_BLOCK);
        };
      });
      let token = 0;
      try {
        const client = await connect('n1');
        for (let i = 0; i < 8; i++) {
          token = await client(`KAHUNA.LOCK ACQUIRE l${i} me PX 1000 EPHEMERAL`);
          await world.time.pass(100);
        }
      } finally {
        mend();
      }
      assert.ok(token > 2 * TOKEN_BLOCK);
      await stop('n1');
      await start('n1');
      await world.ready(nodes.get('n1'));
      assert.ok((await (await connect('n1'))('KAHUNA.LOCK ACQUIRE l me PX 1000 EPHEMERAL')) > token);
    });
  });

  describe('beside durable data', () => {
    it('is refused in one transaction, script or command, which then changes nothing', async () => {
      await begin(1);
      const [durable, client] = [await connect('n1'), await connect('n1', '255')];
      await durable('SET k durable');
      await client('SET k ephemeral');
      for (const line of ['MULTI', 'SET k 1', 'KAHUNA.LOCK ACQUIRE l me PX 1000 EPHEMERAL']) await durable(line);
      assert.equal(await durable('EXEC'), CROSS);
      for (const line of ['WATCH k', 'SELECT 0', 'MULTI', 'SET k 1']) await client(line);
      assert.equal(await client('EXEC'), CROSS);
      await client('SELECT 255');
      for (const line of ['MOVE k 1', 'COPY k c DB 0', 'SWAPDB 0 1']) assert.equal(await client(line), CROSS);
      for (const line of ['MOVE k 255', 'COPY k c DB 255', 'SWAPDB 0 255']) assert.equal(await durable(line), CROSS);
      const call = (words: string) => `EVAL return(redis.pcall(unpack(ARGV))) 0 ${words}`;
      for (const words of ['SELECT 0', 'KAHUNA.SEQ CREATE s', 'KAHUNA.LOCK ACQUIRE l me PX 1000'])
        assert.equal(await client(call(words)), CROSS);
      for (const words of ['SELECT 255', 'KAHUNA.LOCK ACQUIRE l me PX 1000 EPHEMERAL'])
        assert.equal(await durable(call(words)), CROSS);
      assert.deepEqual([await durable('GET k'), await client('GET k')], ['durable', 'ephemeral']);
      assert.deepEqual([await durable('KAHUNA.LOCK TOKEN l'), await durable('KAHUNA.LOCK TOKEN l EPHEMERAL')], [0, 0]);
    });

    it('keeps the order of a pipeline whose transaction selects the other class', async () => {
      await begin(3);
      const [holder, other] = [await connect('n1'), await connect('n2', '255')];
      await other('SET lock 1');
      const release = holdDisks();
      for (const line of ['SET guarded 1', 'MULTI', 'SELECT 255', 'DEL lock', 'EXEC'])
        holder.raw.send(...line.split(' '));
      await world.time.pass(200);
      assert.equal(await other('EXISTS lock'), 1);
      release();
      await world.time.until(() => holder.raw.replies.length === 5);
      assert.equal(await other('EXISTS lock'), 0);
    });

    it('keeps the order of a pipeline: a lock is released after the durable write before it', async () => {
      await begin(3);
      const [holder, next] = [await connect('n1'), await connect('n2')];
      await holder('KAHUNA.LOCK ACQUIRE l holder PX 60000 EPHEMERAL');
      next.raw.send(...'KAHUNA.LOCK ACQUIRE l next PX 60000 WAIT 60000 EPHEMERAL'.split(' '));
      const release = holdDisks();
      holder.raw.send('SET', 'guarded', '1');
      holder.raw.send(...'KAHUNA.LOCK RELEASE l holder EPHEMERAL'.split(' '));
      await world.time.pass(200);
      assert.deepEqual(next.raw.replies, []);
      release();
      await world.time.until(() => next.raw.replies.length > 0);
    });

    it('is refused by what needs the log or the past', async () => {
      await begin(1);
      const refused = (what: string) => `ERR ${what} does not work with ephemeral data`;
      const client = await connect('n1', '255');
      assert.equal(await client('KAHUNA.WATCH $ KEY k'), refused('KAHUNA.WATCH'));
      await client('KAHUNA.TX BEGIN');
      assert.equal(await client('GET k'), refused('KAHUNA.TX'));
      await client('KAHUNA.TX ROLLBACK');
      await client(`KAHUNA.ASOF ${await client('KAHUNA.TIME')}`);
      assert.equal(await client('GET k'), refused('KAHUNA.ASOF'));
      await client('KAHUNA.ASOF OFF');
      await client('CLIENT TRACKING ON');
      assert.equal(await client('GET k'), refused('CLIENT TRACKING'));
      assert.equal(await client('KAHUNA.LOCK ACQUIRE l me PX 1000 EPHEMERAL'), 1);
    });
  });

  describe('memory', () => {
    it('refuses more when it is full, evicts nothing, and takes writes again after a deletion', async () => {
      await begin(3, { 'ephemeral-memory': 100_000 });
      const client = await connect('n2', '255');
      await client('KAHUNA.LOCK ACQUIRE l me PX 600000 EPHEMERAL');
      let count = 0;
      while (count < 200 && (await client(`SET k${count} ${'x'.repeat(1_000)}`)) === 'OK') count++;
      assert.ok(count > 50 && count < 101, `${count} keys`);
      await world.time.pass(1_000);
      await client(`SET last ${'x'.repeat(50_000)}`);
      const full = /^OOM command not allowed when used memory > 'ephemeral-memory'/;
      assert.match(await client('SET more 1'), full);
      assert.match(await client('EVAL return(redis.call("SET","more",1)) 0'), full);
      assert.match([await client('MULTI'), await client('SET more 1'), await client('EXEC')][2], full);
      assert.equal(await client('EXISTS k0 more'), 1);
      assert.equal(await client('KAHUNA.LOCK EXTEND l me PX 600000 EPHEMERAL'), 1);
      assert.equal(await (await connect('n2'))('SET durable 1'), 'OK');
      await client('FLUSHDB');
      await world.time.until(() => statusOf(`n${statusOf('n2').leader}`).usedBytes < 5_000);
      assert.equal(await client('SET more 1'), 'OK');
    });

    it('of 0 switches the class off', async () => {
      await begin(1, { 'ephemeral-memory': 0 });
      assert.match(await (await connect('n1', '255'))('GET k'), /switched off/);
      assert.equal(statusOf('n1').generation, 0);
    });
  });

  describe('when nodes restart', () => {
    it('keeps everything if each is ready again before the next one stops', async () => {
      await begin(3);
      const first = await connect('n1', '255');
      await first.raw.call('RPUSH', 'list', ...Array.from({ length: 1_000 }, (_, i) => `element ${i}`));
      await first('KAHUNA.LOCK ACQUIRE l me PX 600000 EPHEMERAL');
      for (const name of ['n1', 'n2', 'n3', 'n1']) {
        await stop(name);
        await start(name);
        assert.equal(statusOf(name).isRestoring, true);
        await restored(name);
      }
      const client = await connect('n1', '255');
      assert.equal(await client('LINDEX list 999'), 'element 999');
      assert.equal(await client('KAHUNA.LOCK ACQUIRE l you PX 1000 EPHEMERAL'), null);
      assert.equal(statusOf('n1').generation, 1);
    });

    for (const restarted of [
      ['n1', 'n2'],
      ['n2', 'n3'],
      ['n1', 'n2', 'n3'],
    ]) {
      it(`loses everything with ${restarted.join(', ')}, and goes on with greater tokens`, async () => {
        await begin(3);
        const first = await connect('n1', '255');
        await first('SET k 1');
        const token = await first('KAHUNA.LOCK ACQUIRE l me PX 600000 EPHEMERAL');
        await first('KAHUNA.LOCK ACQUIRE l me PX 600000');
        for (const name of restarted) await stop(name);
        for (const name of restarted) await start(name);
        await world.ready(...nodes.values());
        const client = await connect('n3', '255');
        assert.equal(await patiently(client.raw, 'GET k'), null);
        assert.ok((await client('KAHUNA.LOCK ACQUIRE l you PX 1000 EPHEMERAL')) > token);
        assert.equal(await client('KAHUNA.LOCK ACQUIRE l you PX 1000'), null);
        assert.equal(
          world.events.filter((line) => line.includes('warn the ephemeral keys and locks are lost')).length,
          1,
        );
      });
    }

    it('is not ready before a slow copy has arrived', async () => {
      await begin(3, { 'snapshot-rate': 10_000 });
      await (await connect('n1', '255'))(`SET k ${'x'.repeat(1_000_000)}`);
      await world.time.pass(1_000);
      await stop('n3');
      await start('n3');
      await world.time.pass(70_000);
      assert.deepEqual([statusOf('n3').isRestoring, statusOf('n3').usedBytes < 10_000], [true, true]);
    });

    it('waits a while for a voter that is cut off, and goes on empty if it stays away', async () => {
      await begin(3);
      await (await connect('n1', '255'))('SET k 1');
      for (const [awayMs, left] of [
        [3_000, '1'],
        [30_000, null],
      ] as const) {
        await world.time.until(() => [...nodes.keys()].every((name) => !statusOf(name).isRestoring));
        for (const name of ['n1', 'n2']) {
          world.network.cut(name, 'n3');
          world.network.cut('n3', name);
        }
        await stop('n2');
        await start('n2');
        await world.time.pass(awayMs);
        world.network.healAll();
        await world.ready(...nodes.values());
        for (const name of ['n3', 'n1']) assert.equal(await patiently((await connect(name, '255')).raw, 'GET k'), left);
      }
    });
  });

  describe('in a cluster that changes', () => {
    it('goes from one node to three, and leaves the first before that is removed', async () => {
      await begin(1, { 'cluster-port': CLUSTER_PORT, 'cluster-host': 'n1', 'initial-cluster': [] });
      const first = await connect('n1', '255');
      await first('SET k 1');
      for (const name of ['n2', 'n3', 'n4'])
        await start(name, { 'cluster-host': name, join: [{ host: 'n1', port: CLUSTER_PORT }] });
      await world.time.until(() => statusOf('n4').voters.length === 3);
      assert.equal(await first('KAHUNA.CLUSTER DRAIN n1'), 'OK');
      await world.time.until(() => nodes.get('n2').cluster.nodes()[0].state === 'drained');
      assert.deepEqual(statusOf('n2').voters.toSorted(), [2, 3, 4]);
      await world.time.until(() => statusOf('n1').usedBytes === 0);
      await stop('n1');
      await stop('n2');
      await start('n2', { 'cluster-host': 'n2', join: [{ host: 'n3', port: CLUSTER_PORT }] });
      await restored('n2');
      assert.equal(await (await connect('n2', '255'))('GET k'), '1');
    });
  });
});
