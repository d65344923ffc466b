/**
 * Publishing and subscribing at one node. The bytes are those of redis-server 7.2.6 for the same requests.
 */
import assert from 'node:assert/strict';
import { compileGlob } from '../../src/resp/glob.ts';
import { ErrorReply } from '../../src/resp/reply.ts';
import { PATTERNS_ALIKE_MAX } from '../../src/server/limits.ts';
import { PatternIndex } from '../../src/server/pubsub/pattern-index.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { type Client, createWorld, type World } from './harness.ts';

/** Bulk strings, integers and pushes in short form: `*3 message a hello`. */
function short(received: string): string {
  return received
    .replace(/\$\d+\r\n/g, '')
    .replaceAll('\r\n', ' ')
    .trimEnd();
}

async function pair(world?: World): Promise<{ world: World; subscriber: Client; publisher: Client }> {
  const made = world ?? (await createWorld());
  return { world: made, subscriber: await made.connect(), publisher: await made.connect() };
}

const ONLY = 'only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context';

describe('subscribers', () => {
  it('get messages in RESP2, and are told how many subscriptions they have', async () => {
    const { subscriber, publisher } = await pair();
    assert.equal(
      await subscriber.send('SUBSCRIBE a b a', 'PSUBSCRIBE a*', 'SSUBSCRIBE a'),
      '*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\nb\r\n:2\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:2\r\n' +
        '*3\r\n$10\r\npsubscribe\r\n$2\r\na*\r\n:3\r\n*3\r\n$10\r\nssubscribe\r\n$1\r\na\r\n:1\r\n',
    );
    assert.equal(await publisher.send('PUBLISH a hello', 'SPUBLISH a hi', 'PUBLISH c x'), ':2\r\n:1\r\n:0\r\n');
    assert.equal(
      subscriber.take(),
      '*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$5\r\nhello\r\n*4\r\n$8\r\npmessage\r\n$2\r\na*\r\n$1\r\na\r\n$5\r\nhello\r\n' +
        '*3\r\n$8\r\nsmessage\r\n$1\r\na\r\n$2\r\nhi\r\n',
    );
    assert.equal(
      short(await subscriber.send('UNSUBSCRIBE z', 'UNSUBSCRIBE', 'UNSUBSCRIBE', 'PUNSUBSCRIBE', 'SUNSUBSCRIBE a')),
      '*3 unsubscribe z :3 *3 unsubscribe a :2 *3 unsubscribe b :1 *3 unsubscribe $-1 :1 *3 punsubscribe a* :0 *3 sunsubscribe a :0',
    );
    assert.equal(await publisher.send('PUBLISH a hello', 'SPUBLISH a hi'), ':0\r\n:0\r\n');
    assert.equal(subscriber.take(), '');
  });

  it('may send few commands in RESP2, until their last subscription ends', async () => {
    const { subscriber } = await pair();
    await subscriber.send('SSUBSCRIBE s');
    assert.equal(
      await subscriber.send('PING', 'PING x'),
      '*2\r\n$4\r\npong\r\n$0\r\n\r\n*2\r\n$4\r\npong\r\n$1\r\nx\r\n',
    );
    for (const [request, name] of [
      ['GET a', 'get'],
      ['HELLO 3', 'hello'],
      ['client info', 'client|info'],
      ['MULTI', 'multi'],
      ['PUBLISH a b', 'publish'],
    ] as const) {
      assert.equal(await subscriber.send(request), `-ERR Can't execute '${name}': ${ONLY}\r\n`);
    }
    // Wrong requests are refused for what is wrong with them.
    assert.match(await subscriber.send('NOPE'), /^-ERR unknown command 'NOPE'/);
    assert.match(await subscriber.send('GET'), /^-ERR wrong number of arguments for 'get' command/);
    assert.equal(short(await subscriber.send('SUNSUBSCRIBE', 'GET a', 'PING')), '*3 sunsubscribe s :0 $-1 +PONG');
    await subscriber.send('SUBSCRIBE a');
    assert.equal(await subscriber.send('RESET', 'GET a'), '+RESET\r\n$-1\r\n');
    await subscriber.send('SUBSCRIBE a');
    assert.equal(await subscriber.send('QUIT'), '+OK\r\n');
    assert.ok(subscriber.isClosed);
  });

  it('are not registered by an EXEC that outlives its connection, whose other commands still run', async () => {
    const { world, subscriber, publisher: listener } = await pair();
    await listener.send('SUBSCRIBE news');
    world.cluster.isHolding = true;
    const registering = ['SUBSCRIBE a', 'PSUBSCRIBE p*', 'SSUBSCRIBE s', 'CLIENT TRACKING ON BCAST'];
    await subscriber.send('MULTI', 'SET k v', ...registering, 'PUBLISH news hello', 'EXEC');
    const admin = await world.connect();
    assert.equal(await admin.call('CLIENT', 'KILL', 'ADDR', subscriber.address), 1);
    world.cluster.release();
    await world.time.settle();
    assert.equal(short(listener.take()), '*3 message news hello');
    assert.equal(short(await admin.send('PUBLISH a 1', 'PUBLISH p 1', 'SPUBLISH s 1')), ':0 :0 :0');
    assert.match(await admin.send('INFO'), /tracking_clients:0\r\n/);
  });

  it('may send anything in RESP3, and get a message of their own after the reply', async () => {
    const { subscriber } = await pair();
    await subscriber.send('HELLO 3');
    assert.equal(short(await subscriber.send('SUBSCRIBE a b')), '>3 subscribe a :1 >3 subscribe b :2');
    assert.equal(
      short(await subscriber.send('GET k', 'PING', 'PUBLISH a x', 'PING')),
      '_ +PONG :1 >3 message a x +PONG',
    );
    await subscriber.send('HELLO 2');
    assert.equal(await subscriber.send('GET k'), `-ERR Can't execute 'get': ${ONLY}\r\n`);
  });

  it('begin and end subscriptions inside MULTI', async () => {
    const { subscriber } = await pair();
    await subscriber.send('MULTI', 'SUBSCRIBE a b', 'PUBLISH a x', 'PING', 'GET k');
    // Two confirmations replace one reply.
    assert.equal(
      short(await subscriber.send('EXEC')),
      '*4 *3 subscribe a :1 *3 subscribe b :2 :1 *2 pong  $-1 *3 message a x',
    );
  });

  it('are told also if they want no replies', async () => {
    const { subscriber, publisher } = await pair();
    assert.equal(short(await subscriber.send('CLIENT REPLY OFF', 'SUBSCRIBE a', 'PING')), '*3 subscribe a :1');
    await publisher.send('PUBLISH a x');
    assert.equal(short(subscriber.take()), '*3 message a x');
  });

  it('get messages in order, after the replies to earlier requests, but not after the end of a wait', async () => {
    const { world, subscriber, publisher } = await pair();
    await subscriber.send('HELLO 3', 'SUBSCRIBE a');
    world.cluster.isHolding = true;
    assert.equal(await subscriber.send('GET k'), '');
    await publisher.send('PUBLISH a 1');
    assert.equal(subscriber.take(), '');
    await subscriber.send('BLPOP q 0');
    await publisher.send('PUBLISH a 2');
    assert.equal(subscriber.take(), '');
    world.cluster.release();
    await world.time.settle();
    assert.equal(short(subscriber.take()), '_ >3 message a 1 >3 message a 2');
    await publisher.send('PUBLISH a 3');
    assert.equal(short(subscriber.take()), '>3 message a 3');
    world.cluster.unpark(null);
    await world.time.settle();
    assert.equal(short(subscriber.take()), '_');
  });

  it('are forgotten when they are gone', async () => {
    const { world, subscriber, publisher } = await pair();
    await subscriber.send('SUBSCRIBE a', 'PSUBSCRIBE *', 'SSUBSCRIBE s');
    subscriber.connection.destroy();
    await world.time.settle();
    assert.equal(await publisher.send('PUBLISH a x', 'SPUBLISH s x', 'PUBSUB NUMPAT'), ':0\r\n:0\r\n:0\r\n');
    assert.match(
      await publisher.send('INFO stats'),
      /pubsub_channels:0\r\npubsub_patterns:0\r\npubsubshard_channels:0/,
    );
  });

  it('are shown by PUBSUB, CLIENT and INFO', async () => {
    const { subscriber, publisher } = await pair();
    await subscriber.send('SUBSCRIBE a b', 'PSUBSCRIBE a*', 'SSUBSCRIBE s t u');
    assert.equal(short(await publisher.send('PUBSUB CHANNELS', 'PUBSUB CHANNELS a*')), '*2 a b *1 a');
    assert.equal(short(await publisher.send('PUBSUB SHARDCHANNELS', 'PUBSUB SHARDCHANNELS x')), '*3 s t u *0');
    assert.equal(short(await publisher.send('PUBSUB NUMSUB a z a', 'PUBSUB NUMSUB')), '*6 a :1 z :0 a :1 *0');
    assert.equal(short(await publisher.send('PUBSUB SHARDNUMSUB a s', 'PUBSUB NUMPAT')), '*4 a :0 s :1 :1');
    assert.equal(
      await publisher.send('PUBSUB CHANNELS a b'),
      "-ERR unknown subcommand or wrong number of arguments for 'CHANNELS'. Try PUBSUB HELP.\r\n",
    );
    assert.match(await publisher.send('PUBSUB HELP'), /^\*13\r\n\+PUBSUB/);
    assert.match(
      await publisher.send('INFO stats'),
      /pubsub_channels:2\r\npubsub_patterns:1\r\npubsubshard_channels:3/,
    );
    assert.match(
      await publisher.send('CLIENT LIST TYPE pubsub'),
      /^\$\d+\r\n[^\n]* flags=P db=0 sub=2 psub=1 ssub=3 [^\n]*\n\r\n$/,
    );
    assert.doesNotMatch(await publisher.send('CLIENT LIST TYPE normal'), /flags=P/);
    assert.equal(await publisher.send('CLIENT KILL TYPE pubsub'), ':1\r\n');
    assert.ok(subscriber.isClosed);
  });

  it('that do not read are closed at the limits for them, and others are served', async () => {
    const { world, subscriber, publisher } = await pair(
      await createWorld({ settings: [['client-output-buffer-limit', 'pubsub 1mb 100kb 10']] }),
    );
    const other = await world.connect();
    await other.send('SUBSCRIBE a');
    await subscriber.send('SUBSCRIBE a');
    subscriber.connection.pause();
    const message = 'x'.repeat(1000);
    for (let i = 0; i < 2; i++) await publisher.send(...Array.from({ length: 400 }, () => `PUBLISH a ${message}`));
    assert.match(await publisher.send('PUBSUB NUMSUB a'), /:2\r\n$/, 'below the hard limit');
    await world.time.pass(9_000);
    assert.match(await publisher.send('PUBSUB NUMSUB a'), /:2\r\n$/, 'the soft limit is not over');
    await world.time.pass(3_000);
    assert.match(await publisher.send('PUBSUB NUMSUB a'), /:1\r\n$/);
    other.connection.pause();
    for (let i = 0; i < 3; i++) await publisher.send(...Array.from({ length: 400 }, () => `PUBLISH a ${message}`));
    assert.match(await publisher.send('PUBSUB NUMSUB a'), /:0\r\n$/, 'the hard limit');
    assert.match(await publisher.send('INFO stats'), /client_output_buffer_limit_disconnections:2/);
  });

  it('are no idle clients', async () => {
    const { world, subscriber, publisher } = await pair(await createWorld({ settings: [['timeout', '5']] }));
    await subscriber.send('SUBSCRIBE a');
    await world.time.pass(20_000);
    assert.ok(publisher.isClosed && !subscriber.isClosed);
  });

  it('have limits, past which nothing changes @slow', async () => {
    const { subscriber, publisher } = await pair();
    const patterns = (from: number, count: number): string[] => Array.from({ length: count }, (_, i) => `*${from + i}`);
    for (let from = 0; from < PATTERNS_ALIKE_MAX; from += 5_000) {
      await subscriber.call('PSUBSCRIBE', ...patterns(from, 5_000));
    }
    assert.equal(
      await publisher.error('PSUBSCRIBE', 'other:*', '*x'),
      `ERR too many patterns begin alike (at most ${PATTERNS_ALIKE_MAX} on a node)`,
    );
    assert.equal(await publisher.call('PUBSUB', 'NUMPAT'), PATTERNS_ALIKE_MAX);
    // Known patterns and other prefixes are still accepted.
    assert.ok(!((await publisher.call('PSUBSCRIBE', '*7', 'other:*')) instanceof ErrorReply));
    const names = Array.from({ length: 10_000 }, (_, i) => `c${i}`);
    const many = await (await createWorld()).connect();
    for (let i = 0; i < 10; i++) await many.call('SUBSCRIBE', ...names.map((name) => `${i}${name}`));
    assert.match(await many.error('SUBSCRIBE', 'one-more'), /^ERR too many subscriptions \(at most 100000/);
  });
});

describe('PUBLISH', () => {
  it('leaves after the earlier changes of its connection, and does not wait for other PUBLISH', async () => {
    const { world, subscriber, publisher } = await pair();
    await subscriber.send('SUBSCRIBE a');
    world.cluster.isHolding = true;
    await publisher.send('SET k 1', 'PUBLISH a 1', 'PUBLISH a 2');
    assert.equal(subscriber.take(), '');
    world.cluster.release();
    await world.time.settle();
    assert.equal(publisher.take(), '+OK\r\n:1\r\n:1\r\n');
    assert.equal(short(subscriber.take()), '*3 message a 1 *3 message a 2');
    // The same for a transaction that only publishes.
    await publisher.send('SET k 1', 'MULTI', 'PUBLISH a 3', 'EXEC');
    assert.equal(subscriber.take(), '');
    world.cluster.release();
    await world.time.settle();
    assert.equal(short(subscriber.take()), '*3 message a 3');
  });

  it('in MULTI leaves after the commit, and never if there is none', async () => {
    const { world, subscriber, publisher } = await pair();
    await subscriber.send('SUBSCRIBE a');
    world.cluster.isHolding = true;
    await publisher.send('MULTI', 'PUBLISH a 1', 'SET k 1', 'EXEC');
    assert.equal(subscriber.take(), '');
    world.cluster.release();
    await world.time.settle();
    assert.equal(publisher.take(), '*2\r\n:1\r\n+OK\r\n');
    assert.equal(short(subscriber.take()), '*3 message a 1');
    world.cluster.isHolding = false;
    await publisher.send('WATCH k', 'SET k 2', 'MULTI', 'PUBLISH a 2', 'EXEC');
    await publisher.send('MULTI', 'PUBLISH a 3', 'GET', 'EXEC');
    await publisher.send('MULTI', 'PUBLISH a 4', 'DISCARD');
    world.cluster.failure = new ErrorReply('UNCERTAIN x');
    await publisher.send('MULTI', 'PUBLISH a 5', 'SET k 1', 'EXEC');
    assert.equal(subscriber.take(), '');
  });

  it('in MULTI is not refused because of a slow node', async () => {
    const { world, subscriber, publisher } = await pair();
    await subscriber.send('SUBSCRIBE a');
    const { pubsub } = world.cluster;
    const publish = pubsub.publish.bind(pubsub);
    pubsub.publish = (message, to, isCommitted) =>
      isCommitted ? publish(message, to) : to.complete(new ErrorReply('TRYAGAIN slow'));
    assert.match(await publisher.send('MULTI', 'DEL k', 'PUBLISH a 1', 'EXEC'), /\*2\r\n:0\r\n:1\r\n$/);
    assert.equal(short(subscriber.take()), '*3 message a 1');
  });

  it('waits for CLIENT PAUSE WRITE, as in Redis', async () => {
    const { world, subscriber, publisher } = await pair();
    await subscriber.send('SUBSCRIBE a');
    await publisher.send('CLIENT PAUSE 100 WRITE');
    assert.equal(await publisher.send('PUBLISH a 1'), '');
    await world.time.pass(150);
    assert.equal(publisher.take(), ':1\r\n');
  });
});

describe('the index of patterns', () => {
  it('finds what a comparison with each pattern finds', () => {
    const random = new SeededRandom(7);
    const word = (letters: readonly string[], most: number): string =>
      Array.from({ length: random.below(most) }, () => random.pick(letters)).join('');
    const index = new PatternIndex<number>();
    const patterns = new Map<string, Set<number>>();
    for (let i = 0; i < 4_000; i++) {
      const text = word(['a', 'b', 'a', 'b', '*', '?', '[ab]', '\\a'], random.chance(0.1) ? 60 : 6);
      const receiver = random.below(3);
      const known = patterns.get(text) ?? new Set();
      patterns.set(text, known);
      if (random.chance(0.5)) {
        index.add(text, receiver);
        known.add(receiver);
      } else {
        index.delete(text, receiver);
        known.delete(receiver);
      }
      if (i % 20 !== 0) continue;
      const channel = word(['a', 'b'], random.chance(0.1) ? 60 : 6);
      const expected = [...patterns].filter(([one, receivers]) => receivers.size > 0 && compileGlob(one)(channel));
      const found = [...index.matching(channel)].map(({ text: one }) => one);
      assert.deepEqual(found.sort(), expected.map(([one]) => one).sort(), channel);
    }
    assert.equal(index.size, [...patterns.values()].filter(({ size }) => size > 0).length);
  });
});
