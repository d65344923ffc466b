/** Admission control, over a cluster that answers a fixed number of requests in each millisecond of virtual time. */
import { strict as assert } from 'node:assert';
import { EncodedReply } from '../../src/resp/reply.ts';
import { LIMIT_MIN } from '../../src/server/admission/flight-limit.ts';
import { type Client, createWorld, encode, type World } from './harness.ts';

const PER_MS = 10;

describe('admission control', () => {
  let world: World;

  beforeEach(async () => {
    world = await createWorld();
    world.cluster.isHolding = true;
  });

  /** Answers in order of arrival, but no request before `baseMs`, and none for the key `stuck`. */
  async function serve(forMs: number, baseMs = 0): Promise<{ count: number; slowestMs: number }> {
    const { cluster, time } = world;
    const result = { count: 0, slowestMs: 0 };
    for (let ms = 0; ms < forMs; ms++) {
      await time.pass(1);
      for (let i = 0; i < PER_MS; i++) {
        const at = cluster.held.findIndex(({ work }) => work.argv[1].length !== 'stuck'.length);
        const ageMs = time.monotonicMs() - (cluster.held[at]?.work.startedMs ?? Number.POSITIVE_INFINITY);
        if (ageMs < baseMs) break;
        cluster.release([at]);
        result.count++;
        result.slowestMs = Math.max(result.slowestMs, ageMs);
      }
    }
    await time.settle();
    return result;
  }

  async function flood(connections: number, depth: number, key = 'n', login = ''): Promise<Client[]> {
    const clients: Client[] = [];
    for (let i = 0; i < connections; i++) clients.push(await world.connect());
    for (const client of clients) await client.raw(login + encode(['INCR', key]).repeat(depth));
    return clients;
  }

  const answersOf = (clients: readonly Client[]): number =>
    clients.reduce((sum, { received }) => sum + received.split(':').length - 1, 0);

  it('keeps the cluster busy and its queue short, and gives a flood no error', async () => {
    const clients = await flood(20, 300);
    const { slowestMs } = await serve(6_000 / PER_MS + 2);
    assert.equal(answersOf(clients), 6_000);
    assert.ok(slowestMs < 50, `${slowestMs} ms`);
  });

  it('leaves the rest of a pipeline in its socket', async () => {
    const client = await world.connect();
    for (let i = 0; i < 500; i++) await client.raw(encode(['SET', 'k', 'v'.repeat(8_000)]));
    assert.ok(world.server.context.clientMemory.heldBytes < 1_000_000);
    await serve(60);
    assert.equal(client.take(), '+OK\r\n'.repeat(500));
  });

  it('reads the rest of a request that was incomplete when its client had to wait', async () => {
    const client = await world.connect();
    const set = encode(['SET', 'k', 'v'.repeat(2_000_000)]);
    await client.raw(set);
    await serve(1);
    await client.raw(encode(['GET', 'k']) + set.slice(0, 100_000));
    const [{ work }] = world.cluster.held;
    world.cluster.release([0]);
    work.session.onData(Buffer.from(set.slice(100_000, 200_000)));
    await client.raw(set.slice(200_000));
    await serve(2);
    assert.equal(client.take(), '+OK\r\n');
  });

  it('makes large requests wait for the memory of earlier ones, while short ones pass', async () => {
    world.settings.set([['maxmemory-clients', '8mb']]);
    const clients = [await world.connect(), await world.connect(), await world.connect(), await world.connect()];
    for (const client of clients) await client.raw(encode(['SET', 'k', 'v'.repeat(1_100_000)]));
    assert.equal(world.cluster.submitted, 1);
    await flood(1, 1);
    assert.equal(world.cluster.submitted, 2);
    world.cluster.held[0].work.session.kill();
    await world.time.pass(999);
    assert.equal(world.cluster.submitted, 2);
    await world.time.pass(2);
    assert.equal(world.cluster.submitted, 3);
    await serve(10);
    for (const client of clients.slice(1)) assert.equal(client.take(), '+OK\r\n');
  });

  it('shares the memory for large requests by user', async () => {
    world.settings.set([['maxmemory-clients', '8mb']]);
    await (await world.connect()).send('ACL SETUSER other on >pw ~* +@all');
    const set = (key: string): string => encode(['SET', key, 'v'.repeat(1_100_000)]);
    for (let i = 0; i < 6; i++) await (await world.connect()).raw(set('bulk'));
    await (await world.connect()).raw(`AUTH other pw\r\n${set('quiet')}`);
    const order: string[] = [];
    while (order.length < 7) {
      order.push(String(world.cluster.held[0].work.call.argv[1]));
      world.cluster.release([0]);
      await world.time.pass(1);
    }
    assert.ok(order.indexOf('quiet') <= 2, order.join());
  });

  it('pauses large requests after a remote leader has refused one', async () => {
    world.settings.set([['maxmemory-clients', '8mb']]);
    const set = encode(['SET', 'k', 'v'.repeat(1_100_000)]);
    const client = await world.connect();
    await client.raw(set);
    const [{ work }] = world.cluster.held;
    work.session.completed(work, new EncodedReply(Buffer.from('-TRYAGAIN the log is full\r\n')));
    await client.raw(set);
    await world.time.pass(999);
    assert.equal(world.cluster.submitted, 1);
    await world.time.pass(2);
    assert.equal(world.cluster.submitted, 2);
  });

  for (const [what, bytes, earlierCount] of [
    ['memory', 1_100_000, 1],
    ['its turn', 1, 4 * LIMIT_MIN],
  ]) {
    it(`lets a request wait for ${what} while a leader reports progress`, async () => {
      world.settings.set([
        ['maxmemory-clients', '8mb'],
        ['command-timeout', '100'],
      ]);
      const set = encode(['SET', 'k', 'v'.repeat(bytes)]);
      for (let i = 0; i < earlierCount; i++) await (await world.connect()).raw(set);
      const client = await world.connect();
      await client.raw(set);
      for (let i = 0; i < 10; i++) {
        world.cluster.load.progressMs = world.time.monotonicMs();
        await world.time.pass(50);
      }
      await serve(100);
      assert.equal(client.take(), '+OK\r\n');
    });
  }

  it('refuses a large transaction that has waited for memory for the command timeout', async () => {
    world.settings.set([['maxmemory-clients', '8mb']]);
    const set = encode(['SET', 'k', 'v'.repeat(1_100_000)]);
    await (await world.connect()).raw(set);
    const client = await world.connect();
    assert.equal(await client.raw(`MULTI\r\n${set}EXEC\r\n`), '+OK\r\n+QUEUED\r\n');
    await world.time.pass(4_999);
    assert.equal(client.take(), '');
    await world.time.pass(2);
    assert.match(client.take(), /TRYAGAIN the cluster is overloaded/);
    assert.equal(world.cluster.submitted, 1);
  });

  for (const [memory, bytes, count] of [
    ['8mb', 1_100_000, 5],
    ['0', 70_000, 200],
  ] as const) {
    it(`refuses no request of ${bytes} bytes while the cluster serves others, however slowly`, async () => {
      world.settings.set([['maxmemory-clients', memory]]);
      const clients: Client[] = [];
      for (let i = 0; i < count; i++) clients.push(await world.connect());
      for (const client of clients) await client.raw(encode(['SET', 'k', 'v'.repeat(bytes)]));
      while (world.cluster.held.length > 0) {
        await world.time.pass(20_000 / count);
        world.cluster.release([0]);
        await world.time.pass(1);
      }
      for (const client of clients) assert.equal(client.take(), '+OK\r\n');
    });
  }

  it('starts the deadline of a request when it is admitted', async () => {
    await flood(1, 2_000);
    await serve(100);
    assert.equal(world.cluster.held.at(-1).work.deadlineMs, world.time.monotonicMs() + 5_000);
  });

  it('lets a quiet client pass the pipelines that wait', async () => {
    await flood(40, 500);
    await serve(300);
    const quiet = await world.connect();
    for (let i = 1; i <= 3; i++) {
      await quiet.send('INCR own');
      await serve(40);
      assert.equal(quiet.take(), `:${i}\r\n`);
    }
  });

  it('starts a single request at once while pipelines wait, but not the first of a pipeline', async () => {
    await flood(3, 500);
    assert.equal(world.cluster.submitted, LIMIT_MIN);
    await flood(1, 1);
    assert.equal(world.cluster.submitted, LIMIT_MIN + 1);
  });

  for (const [lockKeys, urgent, ordinary] of [
    ['', 'PEXPIRE job 3000', 'INCR job'],
    ['', 'KAHUNA.ONCE a PEXPIRE job 3000', 'KAHUNA.ONCE b INCR job'],
    ['lock:*', 'DEL lock:1', 'PEXPIRE cached 3000'],
  ]) {
    it(`starts ${urgent} at once while other requests wait`, async () => {
      world.settings.set([['lock-keys', lockKeys]]);
      await flood(2 * LIMIT_MIN, 1);
      const { submitted } = world.cluster;
      await (await world.connect()).send(ordinary);
      assert.equal(world.cluster.submitted, submitted);
      await (await world.connect()).send(urgent);
      assert.equal(world.cluster.submitted, submitted + 1);
    });
  }

  it('starts a write to many locks at once while other requests wait', async () => {
    world.settings.set([['lock-keys', 'lock:*']]);
    await flood(2 * LIMIT_MIN, 1);
    const { submitted } = world.cluster;
    await (await world.connect()).send(`DEL ${Array.from({ length: 100 }, (_, i) => `lock:${i}`).join(' ')}`);
    assert.equal(world.cluster.submitted, submitted + 1);
  });

  it('starts the renewals of thousands of connections while the leader answers nothing', async () => {
    await flood(1, 1_000);
    for (let i = 0; i < 2_000; i++) await (await world.connect()).send(`PEXPIRE job${i} 3000`);
    assert.equal(world.cluster.submitted, LIMIT_MIN + 2_000);
    await (await world.connect()).raw(encode(['PEXPIRE', 'cached', '3000']).repeat(1_000));
    assert.equal(world.cluster.submitted, LIMIT_MIN + 2_001);
  });

  it('bounds the renewals of clients that leave and reconnect', async () => {
    world.settings.set([['maxclients', '10']]);
    const admin = await world.connect();
    await flood(1, 1_000);
    for (let i = 0; i < 2 * LIMIT_MIN; i++) {
      const client = await world.connect();
      await client.send('PEXPIRE job 3000');
      await admin.send(`CLIENT KILL ${client.address}`);
    }
    assert.equal(world.cluster.submitted, 2 * LIMIT_MIN + 10);
  });

  it('shares the cluster by user, and then by connection', async () => {
    await (await world.connect()).send('ACL SETUSER other on >pw ~* +@all');
    const many = await flood(10, 1_000);
    const one = await flood(1, 5_000, 'n', 'AUTH other pw\r\n');
    await serve(600);
    assert.ok(Math.abs(answersOf(one) - 3_000) < 300, `${answersOf(one)}`);
    for (const client of many) assert.ok(Math.abs(answersOf([client]) - 300) < 150, `${answersOf([client])}`);
  });

  it('does not let a pipeline time out while many new clients catch up with its share', async () => {
    world.settings.set([['command-timeout', '1000']]);
    const [first] = await flood(1, 2_000);
    await serve(20);
    await flood(200, 100);
    await serve(1_300);
    assert.doesNotMatch(first.received, /TRYAGAIN/);
  });

  it('is not filled for good by requests that wait for something else', async () => {
    await flood(2, 5_000, 'stuck');
    const others = await flood(2, 2_000);
    await serve(1_500);
    assert.equal(answersOf(others), 4_000);
    const stuckCount = world.cluster.held.length;
    assert.ok(stuckCount < 4_000, `${stuckCount}`);
    await serve(1_000);
    assert.equal(world.cluster.held.length, stuckCount);
  });

  it('does not take the distance between nodes for a queue', async () => {
    world.cluster.load.baseLatencyMs = 30;
    await flood(1, 12_000);
    await serve(800, 60);
    assert.equal((await serve(120, 60)).count, 120 * PER_MS);
  });

  for (const [what, load, factor] of [
    ['many busy partitions', { batchCount: 9 }, 4],
    ['distant nodes', { baseLatencyMs: 30 }, 3],
  ]) {
    it(`admits a larger burst for ${what}`, async () => {
      Object.assign(world.cluster.load, load);
      await world.time.pass(1_000);
      await flood(1, 1_000);
      assert.equal(world.cluster.held.length, factor * LIMIT_MIN);
    });
  }

  it('answers the commands of the node itself at once', async () => {
    await flood(3 * LIMIT_MIN, 1);
    assert.equal(await (await world.connect()).send('PING'), '+PONG\r\n');
  });

  it('refuses a request that has waited for a command timeout, and does not apply it', async () => {
    world.settings.set([['command-timeout', '100']]);
    await flood(2 * LIMIT_MIN, 1);
    const client = await world.connect();
    await client.send('INCR own');
    await world.time.pass(250);
    assert.match(client.take(), /^-TRYAGAIN the cluster is overloaded/);
    await serve(30);
    world.cluster.isHolding = false;
    assert.equal(await client.send('INCR own'), ':1\r\n');
  });

  for (const requests of [
    ['MULTI', 'INCR own', 'EXEC'],
    ['KAHUNA.TX BEGIN', 'INCR own', 'KAHUNA.TX COMMIT'],
  ]) {
    it(`applies nothing of a pipelined transaction that it refuses (${requests[0]})`, async () => {
      world.settings.set([['command-timeout', '100']]);
      await flood(2 * LIMIT_MIN, 1);
      const client = await world.connect();
      await client.raw(`${requests.join('\r\n')}\r\n`);
      await world.time.pass(210);
      assert.match(client.take(), /^-TRYAGAIN the cluster is overloaded/m);
      await serve(30);
      client.take();
      world.cluster.isHolding = false;
      assert.equal(await client.send('INCR own'), ':1\r\n');
    });
  }

  it('keeps the room of a client that has left until its requests have ended or are overdue', async () => {
    const [gone] = await flood(1, 1_000);
    await (await world.connect()).send(`CLIENT KILL ${gone.address}`);
    await flood(1, 1_000);
    assert.equal(world.cluster.submitted, LIMIT_MIN);
    await serve(1);
    assert.equal(world.cluster.submitted, LIMIT_MIN + PER_MS);
    await world.time.pass(450);
    assert.ok(world.cluster.submitted >= 2 * LIMIT_MIN);
  });
});
