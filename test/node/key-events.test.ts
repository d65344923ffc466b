/** Events of keys on complete nodes, as clients hear them: three nodes with eight partitions. */
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { EventDemand } from '../../src/partition/evaluate/event-demand.ts';
import { OK, type Reply } from '../../src/resp/reply.ts';
import { SmallCluster, type TestClient } from './small-cluster.ts';

const NAMES = ['n1', 'n2', 'n3'];

describe('events of keys in a cluster', () => {
  let world: SmallCluster;
  let listener: TestClient;
  let client: TestClient;

  before(async () => {
    world = new SmallCluster({ members: NAMES, values: { partitions: 8 } });
    const nodes = [];
    for (const name of NAMES) nodes.push(await world.start(name));
    await world.ready(...nodes);
    listener = await world.client('n1');
    client = await world.client('n2');
    assert.deepEqual(await listener.call('CONFIG', 'SET', 'notify-keyspace-events', 'KA'), OK);
    await listener.call('PSUBSCRIBE', '__key*__:*');
  });

  afterEach(() => {
    assert.deepEqual(world.failures, []);
  });

  /** Each as `event key`. */
  async function heard(): Promise<readonly string[]> {
    await world.time.pass(100);
    return listener.take().map((message) => {
      const [, , channel, event] = message as readonly Reply[];
      return `${String(event)} ${String(channel).replace('__keyspace@0__:', '')}`;
    });
  }

  it('reach subscribers of the node that was asked for them, in the order of the changes of a connection', async () => {
    const expected: string[] = [];
    for (let i = 0; i < 20; i++) {
      await client.call('SET', `k${i % 7}`, 'v');
      expected.push(`set k${i % 7}`);
    }
    assert.deepEqual(await heard(), expected);
  });

  it('tell of transactions over partitions after the commit, and nothing of those that fail', async () => {
    await client.call('MSET', 'a', '1', 'b', '2', 'c', '3');
    assert.deepEqual(await heard(), ['set a', 'set b', 'set c']);
    await client.call('MULTI');
    for (const argv of [
      ['RPUSH', 'from', 'x'],
      ['LMOVE', 'from', 'to', 'LEFT', 'RIGHT'],
      ['INCR', 'text'],
      ['DEL', 'a', 'b'],
    ]) {
      await client.call(...argv);
    }
    await client.call('EXEC');
    assert.deepEqual(await heard(), [
      'rpush from',
      'rpush to',
      'lpop from',
      'del from',
      'incrby text',
      'del a',
      'del b',
    ]);
    await client.call('WATCH', 'c');
    await client.call('SET', 'c', '4');
    await client.call('MULTI');
    await client.call('DEL', 'c', 'to');
    await client.call('EXEC');
    assert.deepEqual(await heard(), ['set c']);
  });

  it('tell of large collections that a transaction changes where they lie', async () => {
    const fields = Array.from({ length: 300 }, (_, i) => [`f${i}`, 'v']).flat();
    await client.call('HSET', 'large', ...fields);
    await heard();
    await client.call('MULTI');
    for (const argv of [
      ['HSET', 'large', 'f1', 'w'],
      ['HINCRBY', 'large', 'f2', '1'],
      ['HDEL', 'large', 'f1', 'f3'],
      ['SET', 'small', 'v'],
      ['HDEL', 'large', 'f4'],
    ]) {
      await client.call(...argv);
    }
    await client.call('EXEC');
    assert.deepEqual(await heard(), ['hset large', 'hdel large', 'set small', 'hdel large']);
  });

  it('tell of a client that was waiting behind the one that it waited for', async () => {
    const waiting = await world.client('n2');
    waiting.send('BLPOP', 'queue', '0');
    await world.time.pass(100);
    await client.call('RPUSH', 'queue', 'x');
    assert.deepEqual(await heard(), ['rpush queue', 'lpop queue', 'del queue']);
    assert.deepEqual(waiting.take(), [['queue', 'x']]);
  });

  it('tell of scripts and functions, also of users with limited rights', async () => {
    const code = "#!lua name=lib\nredis.register_function('f', function(keys) return redis.call('incr', keys[1]) end)";
    await client.call('FUNCTION', 'LOAD', code);
    await client.call('ACL', 'SETUSER', 'guest', 'on', 'nopass', '~*', '&*', '+@all', '-flushall');
    const guest = await world.client('n2');
    await guest.call('AUTH', 'guest', 'x');
    for (const each of [client, guest]) {
      await each.call('EVAL', "return redis.call('append', KEYS[1], 'x')", '1', 'script');
      await each.call('FCALL', 'f', '1', 'function');
      assert.deepEqual(await heard(), ['append script', 'incrby function']);
    }
  });

  it('tell when keys expire, without any access', async () => {
    await client.call('SET', 'brief', 'v', 'PX', '300');
    assert.deepEqual(await heard(), ['set brief', 'expire brief']);
    await world.time.pass(400);
    assert.deepEqual(await heard(), ['expired brief']);
  });

  it('tell of a key whose time is over when a transaction over partitions commits it', async () => {
    for (const argv of [['MULTI'], ['SET', 'brief', 'v', 'PX', '1'], ['SET', 'b', 'v'], ['EXEC']]) {
      await client.call(...argv);
    }
    assert.deepEqual(await heard(), ['set brief', 'expire brief', 'set b', 'expired brief']);
    // Redis tells `del` if the time was over before.
    for (const argv of [['MULTI'], ['EXPIREAT', 'b', '1'], ['INCR', 'text'], ['EXEC']]) await client.call(...argv);
    assert.deepEqual(await heard(), ['del b', 'incrby text']);
  });

  it('tell of a key whose time ends within a transaction that a client conducts', async () => {
    await client.call('KAHUNA.TX', 'BEGIN');
    for (const key of ['read', 'left']) await client.call('SET', key, 'v', 'PX', '50');
    await world.time.pass(100);
    assert.equal(await client.call('GET', 'read'), null);
    await client.call('KAHUNA.TX', 'COMMIT');
    const events = await heard();
    const expected = ['set read', 'expire read', 'set left', 'expire left', 'expired read', 'expired left'];
    assert.deepEqual(events, expected);
  });

  it('end with the setting', async () => {
    await (await world.client('n1')).call('CONFIG', 'SET', 'notify-keyspace-events', '');
    await client.call('SET', 'k', 'v');
    assert.deepEqual(await heard(), []);
  });
});

describe('the demand for events of keys', () => {
  afterEach(() => mock.restoreAll());

  it('ends when the last node that has wanted events is removed', () => {
    const demand = new EventDemand();
    demand.told(2, 0xffff);
    assert.notEqual(demand.classes, 0);
    demand.forget((node) => node === 2);
    assert.equal(demand.classes, 0);
  });

  it('does not include that of a removed node', async () => {
    const world = new SmallCluster({ members: [...NAMES, 'n4'], values: { partitions: 1 } });
    const nodes = [];
    for (const name of world.members) nodes.push(await world.start(name));
    await world.ready(...nodes);
    const client = await world.client('n1');
    assert.deepEqual(await client.call('CONFIG', 'SET', 'notify-keyspace-events', 'KA'), OK);
    await world.time.pass(1_000);
    assert.deepEqual(await client.call('KAHUNA.CLUSTER', 'REMOVE', 'n4'), OK);
    await world.time.until(() => world.failures.some((line) => line.startsWith('n4 ended: removed')));
    const told = mock.method(EventDemand.prototype, 'told');
    assert.deepEqual(await client.call('CONFIG', 'SET', 'notify-keyspace-events', ''), OK);
    await world.time.pass(1_000);
    const demands = [...new Set(told.mock.calls.map((call) => call.this))];
    assert.deepEqual(
      demands.map((demand) => demand instanceof EventDemand && demand.classes),
      [0, 0, 0],
    );
  });
});
