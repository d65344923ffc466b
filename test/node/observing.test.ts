/** INFO, MEMORY STATS and the counters of commands, as monitoring reads them from a whole node. */
import assert from 'node:assert/strict';
import { Status } from '../../src/resp/reply.ts';
import { SmallCluster, type TestClient } from './small-cluster.ts';

async function infoOf(client: TestClient, section: string): Promise<ReadonlyMap<string, string>> {
  const text = await client.call('INFO', section);
  assert.ok(typeof text === 'string');
  const lines = text.split('\r\n').filter((line) => line.includes(':'));
  return new Map(lines.map((line) => [line.slice(0, line.indexOf(':')), line.slice(line.indexOf(':') + 1)]));
}

function partsOf(line: string | undefined): ReadonlyMap<string, number> {
  return new Map((line ?? '').split(',').map((part) => [part.split('=')[0] ?? '', Number(part.split('=')[1])]));
}

describe('monitoring of a node', () => {
  let world: SmallCluster;
  let client: TestClient;

  const begin = async (values = {}): Promise<void> => {
    world = new SmallCluster({ values });
    const node = await world.start('n1');
    await world.ready(node);
    client = await world.client('n1');
  };

  afterEach(() => {
    assert.deepEqual(world.failures, []);
  });

  it('counts the commands that scripts call, once where a script is evaluated again', async () => {
    await begin();
    await client.call('SET', 'text', 'x');
    // KEYS is read in the background, and then the script runs again.
    const script = `
      redis.call('INCR', 'a')
      redis.call('KEYS', '*')
      redis.pcall('INCR', 'text')
      redis.pcall('GET')
      return redis.call('INCR', 'a')`;
    assert.equal(await client.call('EVAL', script, '0'), 2);
    const stats = await infoOf(client, 'commandstats');
    const incr = partsOf(stats.get('cmdstat_incr'));
    assert.deepEqual([incr.get('calls'), incr.get('failed_calls')], [3, 1]);
    assert.equal(partsOf(stats.get('cmdstat_keys')).get('calls'), 1);
    assert.equal(partsOf(stats.get('cmdstat_get')).get('rejected_calls'), 1);
    assert.equal(partsOf(stats.get('cmdstat_eval')).get('calls'), 1);
  });

  it('shows to MONITOR the commands of a script after it, and only once if it is evaluated again', async () => {
    await begin();
    const monitor = await world.client('n1');
    await monitor.call('MONITOR');
    const script = "redis.call('SELECT', '2') redis.call('SET', 'a', ARGV[1]) redis.call('KEYS', '*') return 1";
    assert.equal(await client.call('EVAL', script, '0', 'v'), 1);
    // More than MONITOR's buffer holds before a script ends or pauses.
    const long = 'x'.repeat(15_000);
    assert.equal(await client.call('EVAL', "for i = 1, 100 do redis.call('PING', ARGV[1]) end", '0', long), null);
    await world.time.until(() => monitor.replies.length > 70);
    const lines = monitor.replies.map((reply) => {
      assert.ok(reply instanceof Status);
      return reply.text.replace(/^\d+\.\d{6} /, '');
    });
    assert.match(lines[0] ?? '', /^\[0 .*:\d+\] "EVAL" "redis.*" "0" "v"$/);
    assert.deepEqual(lines.slice(1, 4), ['[2 lua] "SELECT" "2"', '[2 lua] "SET" "a" "v"', '[2 lua] "KEYS" "*"']);
    assert.match(lines[4] ?? '', /"EVAL" "for/);
    assert.equal(lines[5], `[0 lua] "PING" "${long}"`);
    assert.match(lines.at(-1) ?? '', /^\[0 lua\] "\.\.\. \(\d+ more calls\)"$/);
  });

  it('shows to MONITOR the commands of EXEC in their order, what their scripts call behind each script', async () => {
    await begin();
    const monitor = await world.client('n1');
    await monitor.call('MONITOR');
    await client.call('MULTI');
    await client.call('SET', 'a', '1');
    await client.call('SELECT', '1');
    await client.call('EVAL', "return redis.call('GET', 'a')", '0');
    await client.call('EXEC');
    await world.time.until(() => monitor.replies.length === 6);
    const lines = monitor.replies.map((reply) => (reply instanceof Status ? reply.text : '').replace(/^\S+ /, ''));
    assert.deepEqual(
      lines.map((line) => line.replace(/ \S+:\d+\]/, ']')),
      [
        '[0] "MULTI"',
        '[0] "SET" "a" "1"',
        '[1] "SELECT" "1"',
        `[1] "EVAL" "return redis.call('GET', 'a')" "0"`,
        '[1 lua] "GET" "a"',
        '[1] "EXEC"',
      ],
    );
  });

  it('counts what an open transaction has read and will write as memory of its client', async () => {
    await begin();
    const other = await world.client('n1');
    const held = async (): Promise<number> => Number((await infoOf(other, 'memory')).get('mem_clients_normal'));
    const value = 'x'.repeat(1_000_000);
    await other.call('SET', 'read', value);
    const before = await held();
    await client.call('KAHUNA.TX', 'BEGIN');
    await client.call('GET', 'read');
    await client.call('SET', 'written', value);
    assert.ok((await held()) - before > 2_000_000);
    await client.call('KAHUNA.TX', 'ROLLBACK');
    assert.ok((await held()) - before < 100_000);
  });

  it('counts the scripts that are stored', async () => {
    await begin();
    await client.call('SCRIPT', 'LOAD', 'return 1');
    await client.call('SCRIPT', 'LOAD', 'return 2');
    assert.equal((await infoOf(client, 'memory')).get('number_of_cached_scripts'), '2');
    await client.call('SCRIPT', 'FLUSH');
    assert.equal((await infoOf(client, 'memory')).get('number_of_cached_scripts'), '0');
  });

  it('stays below nine tenths of maxmemory while the data is larger', async () => {
    await begin({ maxmemory: 8 * 2 ** 20 });
    const value = 'x'.repeat(100_000);
    for (let i = 0; i < 120; i++) assert.ok((await client.call('SET', `key:${i}`, value)) instanceof Status);
    const memory = await infoOf(client, 'memory');
    const share = Number(memory.get('used_memory')) / Number(memory.get('maxmemory'));
    assert.ok(share > 0.8 && share < 0.9, `${share} of maxmemory is used`);
  });

  it('counts the log entries that a follower holds as used memory', async () => {
    world = new SmallCluster({ members: ['n1', 'n2'] });
    await world.ready(await world.start('n1'), await world.start('n2'));
    const clients = [await world.client('n1'), await world.client('n2')];
    await clients[0]?.call('SET', 'k', 'x'.repeat(50_000));
    const cached: boolean[] = [];
    for (const one of clients) {
      const memory = await infoOf(one, 'memory');
      assert.ok(Number(memory.get('used_memory')) > 50_000 + Number(memory.get('resident_bytes')));
      cached.push(Number(memory.get('resident_bytes')) > 50_000);
    }
    assert.deepEqual(cached.sort(), [false, true]);
  });

  it('has the fields of MEMORY STATS that Redis 7.2 has, in its order', async () => {
    await begin();
    await client.call('SET', 'a', '1');
    const stats = await client.call('MEMORY', 'STATS');
    assert.ok(Array.isArray(stats));
    const names = stats.filter((_, i) => i % 2 === 0).join(' ');
    assert.equal(
      names,
      'peak.allocated total.allocated startup.allocated replication.backlog clients.slaves clients.normal cluster.links ' +
        'aof.buffer lua.caches functions.caches db.0 overhead.total keys.count keys.bytes-per-key dataset.bytes dataset.percentage ' +
        'peak.percentage allocator.allocated allocator.active allocator.resident allocator-fragmentation.ratio ' +
        'allocator-fragmentation.bytes allocator-rss.ratio allocator-rss.bytes rss-overhead.ratio rss-overhead.bytes ' +
        'fragmentation fragmentation.bytes',
    );
    const memory = await infoOf(client, 'memory');
    const [used = 0, overhead = 0, dataset = 0] = ['', '_overhead', '_dataset'].map((part) =>
      Number(memory.get(`used_memory${part}`)),
    );
    assert.ok(overhead > 0 && dataset > 0 && overhead + dataset === used, `${used} = ${overhead} + ${dataset}`);
  });
});
