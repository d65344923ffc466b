/**
 * CLIENT TRACKING at one node. The bytes are those of redis-server 7.2.6 for the same requests, unless the test says
 * why not. `compat/comparisons/oracle` compares more of them.
 */
import assert from 'node:assert/strict';
import { TRACKED_PREFIXES_MAX } from '../../src/server/limits.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { CachingClient } from './caching-client.ts';
import { type Client, createWorld, type World, type WorldOptions } from './harness.ts';

/** A message about one key in RESP3. */
const outdated = (...keys: readonly string[]): string =>
  `>2\r\n$10\r\ninvalidate\r\n*${keys.length}\r\n${keys.map((key) => `$${key.length}\r\n${key}\r\n`).join('')}`;
const ALL = '>2\r\n$10\r\ninvalidate\r\n_\r\n';

async function reader(options: WorldOptions & { readonly track?: string } = {}): Promise<{
  readonly world: World;
  readonly client: Client;
  readonly other: Client;
}> {
  const world = await createWorld(options);
  const client = await world.connect();
  await client.send('HELLO 3');
  assert.equal(await client.send(`CLIENT TRACKING ON ${options.track ?? ''}`), '+OK\r\n');
  return { world, client, other: await world.connect() };
}

describe('CLIENT TRACKING', () => {
  it('tells once when a key changes that the client has read, whoever changes it', async () => {
    const { client, other } = await reader();
    assert.equal(await client.send('GET a'), '_\r\n');
    await other.send('SET b 1', 'SET a 1', 'SET a 2');
    assert.equal(client.take(), outdated('a'));
    assert.equal(await client.send('GET a', 'DEL a'), `$1\r\n2\r\n:1\r\n${outdated('a')}`);
    await other.send('SET a 3');
    assert.equal(client.take(), '');
  });

  it('tells after the reply to the read, although the change is known before it', async () => {
    const { world, client, other } = await reader();
    world.cluster.isHolding = true;
    await client.send('GET a', 'GET b');
    world.cluster.isHolding = false;
    await other.send('SET a 1');
    assert.equal(client.take(), '');
    world.cluster.release([1]);
    await world.time.settle();
    assert.equal(client.take(), '');
    world.cluster.release();
    await world.time.settle();
    assert.equal(client.take(), `_\r\n_\r\n${outdated('a')}`);
  });

  for (const track of ['', 'BCAST']) {
    it(`tells a blocked reader at once, and after the reply repeats only the keys of that read ${track}`, async () => {
      const { world, client, other } = await reader({ track });
      const answer = async (): Promise<string> => {
        world.cluster.unpark('entries');
        await world.time.settle();
        return client.take().replace('$7\r\nentries\r\n', 'reply ');
      };
      await client.send('GET a', 'XREAD stream 0', 'XREAD stream 0', 'XREAD stream 0');
      for (const key of ['a', 'stream']) {
        await other.send(`SET ${key} 1`);
        assert.equal(client.take(), outdated(key));
      }
      await other.send('SET stream 2');
      client.take();
      assert.equal(await answer(), `reply ${outdated('stream')}`);
      await other.send('SET a 2');
      client.take();
      assert.equal(await answer(), 'reply ');
      world.cluster.changes.flushed([1, 2]);
      await world.time.settle();
      assert.equal(client.take(), outdated('stream') + ALL);
      assert.equal(await answer(), `reply ${outdated('stream')}`);
    });
  }

  for (const wait of ['BLPOP list 0', 'WAIT 3 0', 'WAITAOF 1 3 0', 'KAHUNA.WATCH $ KEY w BLOCK 0']) {
    it(`does not hold invalidations or published messages behind ${wait}`, async () => {
      const { world, client, other } = await reader();
      Object.assign(world.cluster, { feed: { read: () => new Promise(() => undefined) } });
      await client.send('SUBSCRIBE c', 'GET a');
      assert.equal(await client.send(wait, 'PING'), '');
      await other.send('SET a 1');
      assert.equal(client.take(), outdated('a'));
      await other.send('PUBLISH c m');
      assert.equal(client.take(), '>3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nm\r\n');
      await other.send('CLIENT UNBLOCK 1 ERROR');
      assert.match(client.take(), /^-UNBLOCKED .*\r\n\+PONG\r\n$/);
    });
  }

  it('tells after the reply to an EXEC that has read the key, although a WAIT in it is not answered yet', async () => {
    const { world, client, other } = await reader();
    const waits: ((replicas: number) => void)[] = [];
    world.cluster.waitForReplicas = () => new Promise((resolve) => waits.push(resolve));
    await client.send('MULTI', 'GET a', 'WAIT 3 0', 'EXEC');
    await other.send('SET a 1');
    for (const resolve of waits) resolve(2);
    await world.time.settle();
    assert.equal(client.take(), `*2\r\n_\r\n:2\r\n${outdated('a')}`);
  });

  it('says that everything is outdated when a database is emptied, and what may be when changes may have been missed', async () => {
    const { world, client } = await reader();
    const { changes } = world.cluster;
    changes.flushed([1, 2]);
    await world.time.settle();
    assert.equal(client.take(), ALL);
    await client.send('GET a');
    changes.lose();
    await world.time.settle();
    assert.equal(client.take(), outdated('a'));
    // Nobody reports a change of this value, so the client must not keep it.
    assert.equal(await client.send('GET a'), `_\r\n${outdated('a')}`);
    changes.begin();
    assert.equal(await client.send('GET a'), '_\r\n');
    changes.key('a');
    await world.time.settle();
    assert.equal(client.take(), outdated('a'));
    // Nothing is remembered.
    changes.lose();
    changes.begin();
    await world.time.settle();
    assert.equal(client.take(), '');
  });

  it('does not list very many keys when changes may have been missed, but says first for which a reply is due', async () => {
    const { world, client } = await reader();
    const { cluster } = world;
    for (let i = 0; i <= 10; i++) await client.send(...Array.from({ length: 1_000 }, (_, j) => `GET k${i}.${j}`));
    cluster.isHolding = true;
    await client.send('GET a');
    cluster.changes.lose();
    cluster.release();
    await world.time.settle();
    assert.equal(client.take(), `_\r\n${outdated('a')}${ALL}`);
  });

  it('is switched on when all changes are reported, or after a second', async () => {
    const world = await createWorld();
    const { changes } = world.cluster;
    changes.lose();
    const client = await world.connect();
    await client.send('HELLO 3');
    assert.equal(await client.send('CLIENT TRACKING ON', 'PING'), '');
    changes.begin();
    await world.time.settle();
    assert.equal(client.take(), '+OK\r\n+PONG\r\n');
    changes.lose();
    assert.equal(await client.send('CLIENT TRACKING ON'), '');
    await world.time.pass(1_000);
    assert.equal(client.take(), '+OK\r\n');
    assert.equal(await client.send('GET a'), `_\r\n${outdated('a')}`);
    await world.time.pass(3_000);
    assert.ok(changes.isWanted);
  });

  it('outdates at once what KAHUNA.TX and KAHUNA.ASOF read', async () => {
    const { client } = await reader();
    assert.match(await client.send('KAHUNA.TX BEGIN', 'GET a'), /invalidate\r\n\*1\r\n\$1\r\na\r\n$/);
    await client.send('KAHUNA.TX ROLLBACK');
    assert.match(await client.send('KAHUNA.ASOF 5', 'GET a'), /invalidate\r\n\*1\r\n\$1\r\na\r\n$/);
  });

  it('counts what MULTI reads', async () => {
    const { client, other } = await reader();
    await client.send('MULTI', 'GET a', 'GET b', 'EXEC');
    await other.send('SET a 1', 'SET b 1', 'SET c 1');
    assert.equal(client.take(), outdated('a') + outdated('b'));
    // Redis begins in the middle of EXEC. Here the read came first, and was not remembered.
    await client.send('CLIENT TRACKING OFF');
    assert.ok((await client.send('MULTI', 'CLIENT TRACKING ON', 'GET a', 'EXEC')).endsWith(`$1\r\n1\r\n${ALL}`));
  });

  it('chooses reads by OPTIN, OPTOUT and CLIENT CACHING', async () => {
    const { client, other } = await reader({ track: 'OPTIN' });
    const change = async (): Promise<string> => {
      await other.send('SET a 1', 'SET b 1', 'SET c 1');
      return client.take();
    };
    await client.send('GET a', 'CLIENT CACHING YES', 'CLIENT ID', 'GET b', 'GET c');
    assert.equal(await change(), outdated('b'));
    await client.send('CLIENT CACHING YES', 'MULTI', 'GET a', 'GET b', 'EXEC', 'GET c');
    assert.equal(await change(), outdated('a') + outdated('b'));
    await client.send('MULTI', 'GET a', 'CLIENT CACHING YES', 'GET b', 'EXEC', 'GET c');
    assert.equal(await change(), outdated('b'));
    await client.send('CLIENT TRACKING OFF', 'CLIENT TRACKING ON OPTOUT');
    // The request that is refused is the next one.
    await client.send('GET a', 'CLIENT CACHING NO', 'GET b', 'CLIENT CACHING NO', 'NOPE', 'GET c');
    assert.equal(await change(), outdated('a') + outdated('c'));
    await client.send('CLIENT CACHING NO', 'MULTI', 'NOPE', 'EXEC', 'GET c');
    assert.equal(await change(), outdated('c'));
  });

  it('BCAST reports all keys with a prefix, batched per tick', async () => {
    const { world, client, other } = await reader({ track: 'BCAST PREFIX b PREFIX a' });
    await client.send('GET x');
    await other.send('SET x 1', 'SET b2 1', 'SET a 1', 'SET b1 1');
    assert.equal(client.take(), outdated('a') + outdated('b1', 'b2'));
    assert.equal(
      await client.send('CLIENT TRACKINGINFO'),
      '%3\r\n$5\r\nflags\r\n~2\r\n$2\r\non\r\n$5\r\nbcast\r\n$8\r\nredirect\r\n:0\r\n$8\r\nprefixes\r\n*2\r\n$1\r\na\r\n$1\r\nb\r\n',
    );
    // Other connections of the same cache may have read something meanwhile.
    world.cluster.changes.lose();
    await world.time.settle();
    assert.equal(client.take(), ALL);
    await world.time.pass(1_000);
    assert.equal(client.take(), ALL);
    world.cluster.changes.begin();
    await world.time.pass(3_000);
    assert.equal(client.take().replaceAll(ALL, ''), '');
    await world.time.pass(3_000);
    assert.equal(client.take(), '');
    await client.send('CLIENT TRACKING OFF');
    await other.send('SET a 1');
    assert.equal(client.take(), '');
  });

  it('NOLOOP leaves out what the client has changed itself', async () => {
    const { client, other } = await reader({ track: 'NOLOOP' });
    assert.equal(await client.send('GET a', 'SET a 1'), '_\r\n+OK\r\n');
    // Redis has forgotten the key now, although the client may have cached its own value.
    await other.send('SET a 2');
    assert.equal(client.take(), outdated('a'));
    await client.send('CLIENT TRACKING OFF', 'CLIENT TRACKING ON BCAST NOLOOP');
    assert.equal(await client.send('SET a 1'), '+OK\r\n');
    const [received] = await Promise.all([
      client.send('SET a 1', 'SET b 1', 'SET c 1'),
      other.send('SET b 2', 'SET d 1'),
    ]);
    assert.equal((received + client.take()).replaceAll('+OK\r\n', ''), outdated('b', 'd'));
  });

  it('REDIRECT sends the messages to another client, after the replies to this one', async () => {
    const { world, client, other } = await reader();
    const target = await world.connect();
    const message = '*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n*1\r\n$1\r\na\r\n';
    await client.send('CLIENT TRACKING ON REDIRECT 3', 'GET a');
    await other.send('SET a 1');
    // It has no subscription, so RESP2 has no form for the message.
    assert.equal(target.take(), '');
    await target.send('SUBSCRIBE __redis__:invalidate');
    world.cluster.isHolding = true;
    await client.send('GET a');
    world.cluster.isHolding = false;
    await other.send('SET a 2');
    assert.equal(target.take(), '');
    world.cluster.release();
    await world.time.settle();
    assert.equal(client.take(), '$1\r\n1\r\n');
    assert.equal(target.take(), message);
    await target.send('QUIT');
    await client.send('GET a');
    await other.send('SET a 3');
    assert.equal(client.take(), '>2\r\n$21\r\ntracking-redir-broken\r\n:3\r\n');
    assert.match(await client.send('CLIENT TRACKINGINFO'), /broken_redirect/);
    assert.match(await client.send('CLIENT LIST'), /flags=tR .* redir=3 /);
  });

  it('forgets keys as soon as tracking-table-max-keys is lowered', async () => {
    const { client, other } = await reader();
    await client.send('GET a', 'GET b', 'GET c');
    await other.send('CONFIG SET tracking-table-max-keys 1');
    assert.equal(client.take(), outdated('a') + outdated('b'));
  });

  it('forgets the oldest keys beyond tracking-table-max-keys, and says so', async () => {
    const { client, other } = await reader({ settings: [['tracking-table-max-keys', '2']] });
    assert.equal(await client.send('GET a', 'GET b', 'GET c'), `_\r\n_\r\n_\r\n${outdated('a')}`);
    assert.match(await other.send('INFO stats'), /tracking_total_keys:2\r\ntracking_total_items:2\r\n/);
    await other.send('SET a 1', 'SET c 1');
    assert.equal(client.take(), outdated('c'));
  });

  it('ends with the connection, RESET and OFF; the reports end with the last client', async () => {
    const { world, client, other } = await reader();
    assert.match(await other.send('INFO clients'), /tracking_clients:1\r\n/);
    await client.send('GET a', 'RESET', 'HELLO 3');
    await other.send('SET a 1');
    assert.equal(client.take(), '');
    assert.match(await other.send('INFO clients'), /tracking_clients:0\r\n/);
    await client.send('CLIENT TRACKING ON BCAST PREFIX a');
    client.connection.destroy();
    await world.time.settle();
    assert.match(await other.send('INFO'), /tracking_clients:0\r\n[^]*tracking_total_prefixes:0\r\n/);
    assert.ok(world.cluster.changes.isWanted);
    await world.time.pass(3_000);
    assert.ok(!world.cluster.changes.isWanted);
  });

  it('refuses options that do not fit each other, or those in force', async () => {
    const { client } = await reader({ track: 'OPTIN' });
    const error = (...options: readonly string[]): Promise<string> =>
      client.error('CLIENT', 'TRACKING', 'ON', ...options);
    const again = 'before disabling tracking for this client, and then re-enabling it with a different mode.';
    assert.equal(await error('OPTOUT'), `ERR You can't switch OPTIN/OPTOUT mode ${again}`);
    assert.equal(await error('BCAST'), `ERR You can't switch BCAST mode on/off ${again}`);
    await client.send('CLIENT TRACKING OFF', 'CLIENT TRACKING ON BCAST PREFIX ab');
    const alone = 'Prefixes for a single client must not overlap.';
    assert.equal(await error('BCAST', 'PREFIX', 'a'), `ERR Prefix 'a' overlaps with an existing prefix 'ab'. ${alone}`);
    assert.equal(
      await error('BCAST', 'PREFIX', 'x', 'PREFIX', 'x'),
      `ERR Prefix 'x' overlaps with another provided prefix 'x'. ${alone}`,
    );
    const many = Array.from({ length: TRACKED_PREFIXES_MAX }, (_, i) => ['PREFIX', `p${i}.`]).flat();
    assert.match(await error('BCAST', ...many), /^ERR too many or too long prefixes/);
    assert.match(await error('BCAST', 'PREFIX', 'p'.repeat(2_000)), /^ERR too many or too long prefixes/);
    assert.match(
      await client.error('CLIENT', 'CACHING', 'YES'),
      /only valid when tracking is enabled in OPTIN mode\.$/,
    );
    assert.match(
      await client.error('CLIENT', 'CACHING', 'NO'),
      /only valid when tracking is enabled in OPTOUT mode\.$/,
    );
    assert.equal(await client.error('CLIENT', 'CACHING', 'PERHAPS'), 'ERR syntax error');
  });

  it('leaves no client with an old value, in any order of replies, changes and losses', async () => {
    for (let seed = 1; seed <= 25; seed++) {
      const random = new SeededRandom(seed);
      const { world, client, other } = await reader({ seed, settings: [['tracking-table-max-keys', '3']] });
      const { cluster } = world;
      const cache = new CachingClient(client);
      const keys = ['a', 'b', 'c', 'd', 'e'];
      cluster.isHolding = true;
      let isComplete = true;
      for (let step = 0; step < 60; step++) {
        const dice = random.float();
        const key = random.pick(keys);
        if (dice < 0.4) await cache.read(key);
        else if (dice < 0.6) await other.send(`SET ${key} ${step}`);
        else if (dice < 0.7) await cache.write(key, String(step));
        else if (dice < 0.95 && cluster.held.length > 0) cluster.release([random.below(cluster.held.length)]);
        else if (dice > 0.97) {
          isComplete = !isComplete;
          if (isComplete) cluster.changes.begin();
          else cluster.changes.lose();
        }
        cache.take();
      }
      cluster.isHolding = false;
      cluster.release();
      await world.time.settle();
      cache.take();
      for (const [key, value] of cache.values) {
        assert.equal(value, cluster.keyspace.get(0, key) ?? null, `seed ${seed}: the cached value of ${key}`);
      }
    }
  });
});
