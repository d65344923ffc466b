/** Commands about clients, sent to another node than that of the client. */
import assert from 'node:assert/strict';
import { ErrorReply, NULL_ARRAY, OK } from '../../src/resp/reply.ts';
import { Scene, THREE } from './scene.ts';
import type { TestClient } from './small-cluster.ts';

const CLUSTER_CLIENTS_PORT = 6381;

describe('the clients of a cluster', () => {
  let scene: Scene;

  async function open(node: string, name: string): Promise<{ client: TestClient; id: number }> {
    const client = await scene.cluster.client(node);
    await client.call('CLIENT', 'SETNAME', name);
    return { client, id: Number(await client.call('CLIENT', 'ID')) };
  }

  async function namesIn(filters: string, client = scene.client): Promise<string> {
    const lines = String(await scene.ask(`CLIENT LIST ${filters}`.trim(), client));
    return Array.from(lines.matchAll(/ name=(\w+)/g), ([, name]) => name).join(' ');
  }

  /** A reader on n1 that has cached `price`, and its subscriber on n3. */
  async function redirected(): Promise<{ reader: TestClient; subscriber: TestClient }> {
    const { client: subscriber, id } = await open('n3', 'subscriber');
    const { client: reader } = await open('n1', 'reader');
    await subscriber.call('SUBSCRIBE', '__redis__:invalidate');
    assert.deepEqual(await scene.ask(`CLIENT TRACKING ON REDIRECT ${id}`, reader), OK);
    await reader.call('GET', 'price');
    return { reader, subscriber };
  }

  /** Returns when n3 has handled the earlier messages of n1, and then the loss of their link. */
  async function loseLinksOfN1(): Promise<void> {
    // The first round trip lets n1 finish what waits for an answer of n3.
    for (let i = 0; i < 2; i++) await namesIn('NODE n3');
    const witness = await scene.cluster.client('n3');
    scene.isolate('n1');
    const { cluster } = scene.nodes.get('n3');
    await scene.cluster.time.until(() => cluster.peerClients.nodes.length === 1);
    await witness.call('PING');
  }

  beforeEach(async () => {
    const values = { 'cluster-clients': CLUSTER_CLIENTS_PORT, 'notify-keyspace-events': '$E', partitions: 6 };
    scene = await Scene.start({ members: THREE, values });
    await scene.cluster.time.until(() => [...scene.nodes.values()].every(({ cluster }) => !cluster.isVersionRising));
  });
  afterEach(() => scene.close());

  it('have different ids, and are listed by any node', async () => {
    const [a, b, c] = [await open('n1', 'a'), await open('n2', 'b'), await open('n3', 'c')];
    assert.equal(new Set([a.id, b.id, c.id]).size, 3);
    assert.equal(await namesIn(''), 'a b c');
    assert.equal(await namesIn(`ID ${c.id}`), 'c');
    assert.equal(await namesIn('NODE n2'), 'b');
    assert.equal(await namesIn('NOT-NODE n2 NOT-NAME a'), 'c');
    const ofCluster = await scene.cluster.client('n2', 'client', CLUSTER_CLIENTS_PORT);
    assert.equal(await namesIn('', ofCluster), 'b');
    assert.equal(await namesIn(`ID ${a.id}`, ofCluster), 'a');
    scene.isolate('n3');
    assert.equal(await namesIn(''), 'a b');
  });

  it('are closed from any node', async () => {
    const [a, b, c] = [await open('n2', 'a'), await open('n2', 'worker'), await open('n3', 'worker')];
    assert.equal(await scene.ask('CLIENT KILL NAME worker'), 2);
    await scene.cluster.time.until(() => b.client.isClosed && c.client.isClosed);
    const [, address] = / addr=(\S+)/.exec(String(await a.client.call('CLIENT', 'INFO')));
    assert.deepEqual(await scene.ask(`CLIENT KILL ${address}`), OK);
    assert.equal(await scene.ask(`CLIENT KILL ${address}`), 'ERR No such client');
    await open('n3', 'last');
    assert.equal(await scene.ask('CLIENT KILL TYPE normal SKIPME no'), 2);
  });

  it('are unblocked from any node', async () => {
    const { client, id } = await open('n2', 'waiter');
    assert.equal(await scene.ask(`CLIENT UNBLOCK ${id}`), 0);
    for (const how of ['TIMEOUT', 'ERROR']) {
      client.send('BLPOP', 'queue', '0');
      await scene.cluster.time.pass(10);
      assert.equal(await scene.ask(`CLIENT UNBLOCK ${id} ${how}`), 1);
      await scene.cluster.time.until(() => client.replies.length > 0);
      const [reply] = client.take();
      assert.ok(how === 'ERROR' ? reply instanceof ErrorReply : reply === NULL_ARRAY, how);
    }
  });

  it('are not reported as closed or unblocked if their node does not answer', async () => {
    const [near, far] = [await open('n2', 'worker'), await open('n3', 'worker')];
    const requests = ['CLIENT KILL NAME worker', `CLIENT UNBLOCK ${far.id}`, 'CLIENT KILL 192.0.2.1:1'];
    const operators = await Promise.all(requests.map(() => scene.cluster.client('n1')));
    scene.isolate('n3');
    for (const [i, operator] of operators.entries()) operator.send(...requests[i].split(' '));
    await scene.cluster.time.until(() => operators.every(({ replies }) => replies.length > 0));
    assert.deepEqual(
      operators.flatMap((operator) => operator.take()),
      [
        new ErrorReply('UNCERTAIN no answer from n3, whose clients may still be connected; clients closed so far: 1'),
        new ErrorReply('UNCERTAIN no answer from n3, whose client may still be blocked'),
        new ErrorReply('UNCERTAIN no answer from n3, whose clients may still be connected; clients closed so far: 0'),
      ],
    );
    assert.deepEqual([near.client.isClosed, far.client.isClosed], [true, false]);
  });

  it('are closed by their address although another node does not answer', async () => {
    const { client } = await open('n2', 'a');
    const [, address] = / addr=(\S+)/.exec(String(await client.call('CLIENT', 'INFO')));
    scene.isolate('n3');
    assert.deepEqual(await scene.ask(`CLIENT KILL ${address}`), OK);
  });

  it('get the invalidations that a client of another node redirects to them', async () => {
    const { reader, subscriber } = await redirected();
    await scene.ask('SET price 11');
    await scene.cluster.time.until(() => subscriber.replies.length > 0);
    assert.deepEqual(subscriber.take(), [['message', '__redis__:invalidate', ['price']]]);
    await scene.ask('CLIENT KILL NAME subscriber');
    await reader.call('GET', 'price');
    await scene.ask('SET price 12');
    await scene.cluster.time.pass(10);
    assert.match(String(await reader.call('CLIENT', 'TRACKINGINFO')), /broken_redirect/);
    const gone = await reader.call('CLIENT', 'GETREDIR');
    assert.match(
      String(await scene.ask(`CLIENT TRACKING ON REDIRECT ${gone}`)),
      /^ERR The client ID .* does not exist/,
    );
  });

  it('are closed if they may have missed a redirected invalidation', async () => {
    const { subscriber } = await redirected();
    const { client: other } = await open('n3', 'other');
    scene.isolate('n1');
    await scene.cluster.time.until(() => subscriber.isClosed);
    assert.equal(other.isClosed, false);
  });

  const ENDINGS: Readonly<Record<string, (reader: TestClient) => Promise<unknown>>> = {
    'has stopped tracking': (reader) => scene.ask('CLIENT TRACKING OFF', reader),
    'has been reset': (reader) => scene.ask('RESET', reader),
    'has chosen another target': (reader) => scene.ask('CLIENT TRACKING ON', reader),
    'has been closed': () => scene.ask('CLIENT KILL NAME reader'),
    'has been closed while it began to track': async (reader) => {
      const target = String(await reader.call('CLIENT', 'GETREDIR'));
      await scene.ask('CLIENT TRACKING OFF', reader);
      reader.send('CLIENT', 'TRACKING', 'ON', 'REDIRECT', target);
      await scene.ask('CLIENT KILL NAME reader');
    },
  };
  for (const [ending, end] of Object.entries(ENDINGS)) {
    it(`outlive the link to a source of invalidations that ${ending}`, async () => {
      const { reader, subscriber } = await redirected();
      await end(reader);
      await loseLinksOfN1();
      assert.equal(subscriber.isClosed, false);
    });
  }

  it('are closed with the link while one of their sources remains', async () => {
    const { reader, subscriber } = await redirected();
    const again = `CLIENT TRACKING ON REDIRECT ${await reader.call('CLIENT', 'GETREDIR')}`;
    assert.deepEqual([await scene.ask(again), await scene.ask(again, reader)], [OK, OK]);
    await scene.ask('CLIENT TRACKING OFF');
    await loseLinksOfN1();
    assert.equal(subscriber.isClosed, true);
  });

  it('follow the last CLIENT TRACKING of a pipeline or a transaction', async () => {
    const { reader, subscriber } = await redirected();
    const again = `CLIENT TRACKING ON REDIRECT ${await reader.call('CLIENT', 'GETREDIR')}`;
    const requests = [again, 'CLIENT TRACKING OFF', 'MULTI', again, 'CLIENT TRACKING OFF', 'EXEC'];
    for (const request of requests) reader.send(...request.split(' '));
    await scene.cluster.time.until(() => reader.replies.length === requests.length);
    reader.take();
    assert.equal(await scene.ask('CLIENT GETREDIR', reader), -1);
    await loseLinksOfN1();
    assert.equal(subscriber.isClosed, false);
  });

  it('get each keyspace event once if they subscribe at every master of the map', async () => {
    const subscribers = [await scene.cluster.client('n2')];
    for (const name of THREE) subscribers.push(await scene.cluster.client(name, 'client', CLUSTER_CLIENTS_PORT));
    for (const subscriber of subscribers) await subscriber.call('PSUBSCRIBE', '__keyevent@0__:*');
    const keys = Array.from({ length: 20 }, (_, i) => `key${i}`).sort();
    for (const key of keys) await scene.ask(`SET ${key} value`);
    await scene.cluster.time.pass(100);
    const [plain, ...atMasters] = subscribers.map((subscriber) => subscriber.take().map((message) => message[3]));
    assert.deepEqual(plain, keys);
    assert.deepEqual(atMasters.flat().sort(), keys);
  });
});
