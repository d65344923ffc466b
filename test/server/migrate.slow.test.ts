/** MIGRATE between two server processes, and to targets that misbehave. compat/comparisons/migrate runs it against Redis. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { Redis } from 'ioredis';
import { type KahunaCluster, startKahuna, PATIENT_SETTINGS } from '../../compat/harness/kahuna.ts';
import { withTrap } from '../migrate/tool.ts';

const HOST = '127.0.0.1';
const LONG_MS = 60_000;

describe('MIGRATE', () => {
  let servers: KahunaCluster[] = [];
  let source: Redis;
  let other: Redis;
  let target: Redis;
  let port = 0;

  const migrate = (to: number, ...args: (string | number)[]): Promise<unknown> =>
    source.call('MIGRATE', HOST, to, ...args);

  /** A target that calls `answer` for each chunk that it receives. */
  async function withTarget(answer: (socket: Socket, text: string) => void, use: (port: number) => Promise<unknown>) {
    const sockets: Socket[] = [];
    const server = createServer((socket) => {
      sockets.push(socket);
      socket.on('error', () => socket.destroy()).on('data', (chunk) => answer(socket, chunk.toString('latin1')));
    });
    await once(server.listen(0, HOST), 'listening');
    try {
      await use((server.address() as AddressInfo).port);
    } finally {
      for (const socket of sockets) socket.destroy();
      server.close();
    }
  }

  before(async () => {
    servers = await Promise.all([
      startKahuna({ nodes: 3, partitions: 4, args: PATIENT_SETTINGS }),
      startKahuna({ nodes: 1, args: PATIENT_SETTINGS }),
    ]);
    source = new Redis(servers[0]!.endpoints[0]!.port, HOST);
    other = new Redis(servers[0]!.endpoints[1]!.port, HOST);
    port = servers[1]!.endpoints[0]!.port;
    target = new Redis(port, HOST);
  });

  beforeEach(() => Promise.all([source.flushall(), target.flushall()]));

  after(async () => {
    for (const client of [source, other, target]) client.disconnect();
    await Promise.all(servers.map((server) => server.stop()));
  });

  it('moves keys of all partitions with their expiries, after the earlier writes of its pipeline', async () => {
    const keys = Array.from({ length: 100 }, (_, i) => `key${i}`);
    const long = Buffer.alloc(3_000_000, 200);
    const writes = [...keys.map((key) => source.rpush(key, key)), source.set('long', long, 'EX', 1000)];
    assert.equal(await migrate(port, '', 0, LONG_MS, 'KEYS', 'absent', 'long', ...keys), 'OK');
    await Promise.all(writes);
    assert.deepEqual([await source.dbsize(), await target.dbsize()], [0, 101]);
    assert.deepEqual([await target.lrange('key7', 0, -1), await target.ttl('key7')], [['key7'], -1]);
    assert.ok(long.equals((await target.getBuffer('long'))!) && (await target.ttl('long')) > 900);
    assert.equal(await migrate(port, 'absent', 0, LONG_MS), 'NOKEY');
  });

  it('keeps a key with COPY, and one that the target refuses', async () => {
    await source.mset('a', 1, 'b', 2);
    assert.equal(await migrate(port, 'a', 0, LONG_MS, 'copy'), 'OK');
    await assert.rejects(migrate(port, '', 0, LONG_MS, 'KEYS', 'a', 'b'), /replied with error: BUSYKEY/);
    assert.deepEqual(await source.mget('a', 'b'), ['1', null]);
    await assert.rejects(
      migrate(port, 'a', 99, LONG_MS, 'REPLACE'),
      /replied with error: ERR DB index is out of range/,
    );
    assert.equal(await migrate(port, '', 0, LONG_MS, 'REPLACE', 'KEYS', 'a', 'a'), 'OK');
    assert.equal(await source.dbsize(), 0);
  });

  it('never deletes a key that has changed in transit', async () => {
    const changes = [
      () => other.set('k', 'later'),
      () => other.hset('k', 'field', 'later'),
      () => other.expire('k', 1000),
      () => other.multi().del('k').hset('k', 'field', 'first').exec(),
    ];
    for (const change of changes) {
      await source.multi().del('k').hset('k', 'field', 'first').set('calm', 1).exec();
      const action = () => change().then(() => 'pass' as const);
      await withTrap(port, { side: 'request', text: 'RESTORE', action }, (proxy) =>
        assert.rejects(migrate(proxy, '', 0, LONG_MS, 'REPLACE', 'KEYS', 'k', 'calm'), /key 'k' changed in transit/),
      );
      assert.deepEqual(await source.keys('*'), ['k']);
    }
  });

  it('keeps keys that are sent to their own cluster, whichever node leads their partition', async () => {
    await source.set('k', 1);
    for (const { port: own } of servers[0]!.endpoints) {
      const client = new Redis(own, HOST);
      const sent = client.call('MIGRATE', HOST, own, 'k', 0, LONG_MS, 'REPLACE').finally(() => client.disconnect());
      await assert.rejects(sent, /changed in transit/);
    }
    assert.equal(await source.get('k'), '1');
  });

  it('deletes only what a target has acknowledged before it fell silent or spoke another protocol', async () => {
    await source.mset('a', 1, 'b', 2);
    const reading = /^ReplyError: IOERR error or timeout reading to target instance$/;
    for (const reply of ['', 'HTTP/1.1 400 Bad Request\r\n', '+QUEUED\r\n', '+OK\r\n+OK\r\n', 'x'.repeat(5000)]) {
      await withTarget(
        (socket) => socket.write(reply),
        (to) => assert.rejects(migrate(to, 'a', 0, reply === '' ? 50 : LONG_MS), /^ReplyError: IOERR/),
      );
    }
    assert.equal(await source.dbsize(), 2);
    const acceptOne = (socket: Socket, text: string): void => {
      if (text.includes('SELECT')) socket.write('+OK\r\n');
      if (text.includes('\r\nb\r\n')) socket.end('+OK\r\n');
    };
    await withTarget(acceptOne, (to) => assert.rejects(migrate(to, '', 0, LONG_MS, 'KEYS', 'a', 'b'), reading));
    assert.deepEqual(await source.keys('*'), ['b']);
    await assert.rejects(migrate(99_999, 'b', 0, LONG_MS), /IOERR error or timeout connecting to the client/);
  });

  it('closes its connection when that of its client is closed', async () => {
    await source.set('a', 1);
    const leaving = source.duplicate({ retryStrategy: () => null });
    const id = await leaving.client('ID');
    let closed: Promise<unknown> | undefined;
    const leave = (socket: Socket): void => {
      closed = once(socket, 'close');
      void source.client('KILL', 'ID', id);
    };
    await withTarget(leave, (to) =>
      assert.rejects(leaving.call('MIGRATE', HOST, to, 'a', 0, 86_400_000)).then(() => closed),
    );
  });

  it('logs in at the target, and shows the password to nobody', async () => {
    await target.call('ACL', 'SETUSER', 'mover', 'on', '>hunter2', '~*', '+select', '+restore');
    await source.config('SET', 'slowlog-log-slower-than', 0);
    await source.set('KEYS', 1);
    const monitor = await source.monitor();
    const shown = once(monitor, 'monitor');
    await assert.rejects(migrate(port, 'KEYS', 0, LONG_MS, 'TYPO', 'AUTH', 'hunter2'), /syntax error/);
    assert.deepEqual((await shown)[1].slice(6), ['TYPO', 'AUTH', '(redacted)']);
    monitor.disconnect();
    await assert.rejects(migrate(port, 'KEYS', 0, LONG_MS, 'AUTH2', 'mover', 'KEYS'), /error: WRONGPASS/);
    assert.equal(await target.dbsize(), 0);
    assert.equal(await migrate(port, 'KEYS', 0, LONG_MS, 'AUTH2', 'mover', 'hunter2'), 'OK');
    const slowLog = JSON.stringify(await source.slowlog('GET', 100));
    assert.ok(slowLog.includes('"AUTH2","(redacted)","(redacted)"') && !slowLog.includes('hunter2'));
  });

  it('needs the right to each of its keys, and counts as dangerous', async () => {
    await source.mset('mine', 1, 'theirs', 2);
    await source.call('ACL', 'SETUSER', 'limited', 'on', '>pw', '~mine', '+@all');
    const limited = source.duplicate({ username: 'limited', password: 'pw' });
    const send = (...args: string[]): Promise<unknown> => limited.call('MIGRATE', HOST, port, ...args);
    try {
      await assert.rejects(send('theirs', '0', '0'), /NOPERM/);
      await assert.rejects(send('', '0', '0', 'KEYS', 'mine', 'theirs'), /NOPERM/);
      await assert.rejects(send('theirs', '0', '0', 'AUTH', 'KEYS', 'COPY'), /NOPERM/);
      await assert.rejects(send('theirs', '0', '0', 'KEYS', 'mine'), /must be set to the empty string/);
      await source.call('ACL', 'SETUSER', 'limited', '-@dangerous');
      await assert.rejects(send('mine', '0', '0'), /NOPERM/);
    } finally {
      limited.disconnect();
    }
    assert.equal(await target.dbsize(), 0);
  });

  it('is refused in transactions and scripts', async () => {
    const args = [HOST, port, 'a', 0, LONG_MS];
    await source.set('a', 1);
    await assert.rejects(
      source
        .multi()
        .call('MIGRATE', ...args)
        .exec(),
      /EXECABORT/,
    );
    await assert.rejects(
      source.eval("return redis.call('MIGRATE', unpack(ARGV))", 0, ...args),
      /not allowed from script/,
    );
    await assert.rejects(source.call('KAHUNA.ONCE', 'id', 'MIGRATE', ...args), /KAHUNA.ONCE/);
    await source.call('KAHUNA.TX', 'BEGIN');
    await assert.rejects(source.call('MIGRATE', ...args), /cannot be part of a transaction/);
    await source.call('KAHUNA.TX', 'ROLLBACK');
    assert.equal(await target.dbsize(), 0);
  });
});
