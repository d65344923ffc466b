/**
 * KAHUNA.WATCH as clients of complete nodes see it: over several partitions, at any node, and after changes of leader.
 */
import assert from 'node:assert/strict';
import type { SettingValues } from '../../src/config/settings.ts';
import { ErrorReply, type Reply } from '../../src/resp/reply.ts';
import { SmallCluster, type TestClient } from './small-cluster.ts';

const KEPT: Partial<SettingValues> = { partitions: 4, 'version-retention': 3_600_000 };

interface Page {
  readonly upTo: number;
  /** `key type value` each. */
  readonly changes: readonly string[];
  readonly revisions: readonly number[];
}

function pageOf(reply: Reply): Page {
  assert.ok(Array.isArray(reply), reply instanceof ErrorReply ? reply.text : JSON.stringify(reply));
  const [upTo, changes] = reply as readonly [number, readonly (readonly Reply[])[]];
  return {
    upTo,
    changes: changes.map(([, ...told]) => told.map(String).join(' ')),
    revisions: changes.map(([revision]) => Number(revision)),
  };
}

/** The reply to KAHUNA.WATCH. */
async function watch(client: TestClient, from: number | '$', ...words: readonly string[]): Promise<Page> {
  return pageOf(await client.call('KAHUNA.WATCH', String(from), ...words));
}

async function errorOf(client: TestClient, ...argv: readonly string[]): Promise<string> {
  const reply = await client.call(argv[0] ?? '', ...argv.slice(1));
  assert.ok(reply instanceof ErrorReply, JSON.stringify(reply));
  return reply.text;
}

describe('a change feed', () => {
  let world: SmallCluster;
  let client: TestClient;
  let other: TestClient;
  let from = 0;

  before(async () => {
    world = new SmallCluster({ members: ['n1', 'n2', 'n3'], values: KEPT });
    const nodes = [];
    for (const name of world.members) nodes.push(await world.start(name));
    await world.ready(...nodes);
    client = await world.client('n1');
    other = await world.client('n2');
  });

  beforeEach(async () => {
    from = (await watch(client, '$', 'PREFIX', '')).upTo;
  });

  it('tells each change once and in order, with its type and value, at any node', async () => {
    const sets: Reply[] = [];
    for (const key of ['a', 'b', 'c', 'a']) sets.push(await client.call('KAHUNA.SET', key, `${key}${sets.length}`));
    await client.call('DEL', 'b');
    await client.call('RPUSH', 'list', 'x');
    const expected = ['a string a0', 'b string b1', 'c string c2', 'a string a3', 'b none null', 'list list null'];
    for (const one of [client, other]) {
      const { upTo, changes, revisions } = await watch(one, from, 'PREFIX', '', 'VALUES');
      assert.deepEqual(changes, expected);
      assert.deepEqual(revisions.slice(0, 4), sets);
      assert.deepEqual((await watch(one, upTo, 'PREFIX', '')).changes, []);
    }
    assert.deepEqual((await watch(other, from, 'PREFIX', 'l')).changes, ['list list']);
    assert.deepEqual((await watch(other, from, 'KEY', 'a')).changes, ['a string', 'a string']);
  });

  it('keeps the changes of a transaction over several partitions together', async () => {
    await client.call('MSET', 'a', '1', 'b', '1', 'c', '1', 'd', '1');
    await client.call('SET', 'e', '1');
    const { upTo, changes, revisions } = await watch(other, from, 'PREFIX', '', 'COUNT', '1');
    assert.deepEqual(changes, ['a string', 'b string', 'c string', 'd string']);
    assert.deepEqual([new Set(revisions).size, revisions[0]], [1, upTo]);
    assert.deepEqual((await watch(other, upTo, 'PREFIX', '', 'COUNT', '1')).changes, ['e string']);
  });

  it('keeps a flush together with the writes after it', async () => {
    await client.call('EVAL', "redis.call('FLUSHDB') redis.call('SET', 'a', 1)", '0');
    assert.deepEqual((await watch(other, from, 'PREFIX', '', 'COUNT', '1')).changes, ['null flushed', 'a string']);
  });

  it('says that a value is gone instead of leaving it out', async () => {
    await client.call('SET', 'a', '1');
    await client.call('KAHUNA.SET', 'a', '2', 'NOHISTORY');
    await client.call('KAHUNA.HISTORY', 'a');
    assert.match(await errorOf(client, 'KAHUNA.WATCH', String(from), 'KEY', 'a', 'VALUES'), /^HISTORYGONE a value/);
  });

  it('leaves out changes of the expiry alone with NOTTL, from memory and from the history', async () => {
    const run = async (script: string): Promise<void> => {
      for (const line of script.split('; '))
        assert.ok(!((await client.call(...line.split(' '))) instanceof ErrorReply));
    };
    await run(`SET ts v; HSET th f v; SET tp ${'x'.repeat(200_000)}; RPUSH tl${' e'.repeat(500)}`);
    const start = Number(await client.call('KAHUNA.TIME'));
    for (const key of ['ts', 'th', 'tp', 'tl']) await run(`EXPIRE ${key} 100; PERSIST ${key}`);
    await run('GETEX ts EX 100; MULTI; EXPIRE ts 200; EXPIRE th 200; EXPIRE tl 200; EXEC');
    await run('MULTI; SET ts w; EXPIRE ts 100; EXEC; MULTI; EXPIRE tl 100; LSET tl 0 f; EXEC; PEXPIRE th 1');
    await world.time.pass(500);
    // After a flush, leaders do not report earlier changes from their logs.
    await run('SELECT 5; FLUSHDB; SELECT 0; KAHUNA.HISTORY ts');
    await world.time.pass(2_000);
    for (const one of [client, await world.client('n3')]) {
      assert.deepEqual((await watch(one, start, 'PREFIX', 't', 'NOTTL')).changes, ['ts string', 'tl list', 'th none']);
      const { changes } = await watch(one, start, 'PREFIX', 't', 'VALUES');
      assert.deepEqual([changes.length, changes[0]], [16, 'ts string v']);
    }
  });

  it('waits for a change, for its time, or until it is unblocked', async () => {
    const wait = (...words: readonly string[]): void => {
      other.send('KAHUNA.WATCH', String(from), 'PREFIX', 'w', 'BLOCK', ...words);
    };
    const answered = async (): Promise<Reply> => {
      await world.time.until(() => other.replies.length > 0);
      return other.take()[0] ?? null;
    };
    wait('0');
    await client.call('SET', 'v', '1');
    await world.time.pass(3_000);
    assert.deepEqual(other.take(), []);
    await client.call('SET', 'w', '1');
    assert.deepEqual(pageOf(await answered()).changes, ['w string']);
    from = (await watch(other, '$', 'PREFIX', '')).upTo;
    wait('100');
    assert.deepEqual(pageOf(await answered()), { upTo: from, changes: [], revisions: [] });
    const id = String(await other.call('CLIENT', 'ID'));
    wait('0');
    await world.time.pass(100);
    assert.equal(await (await world.client('n2')).call('CLIENT', 'UNBLOCK', id, 'ERROR'), 1);
    assert.match(String(((await answered()) as ErrorReply).text), /^UNBLOCKED/);
  });

  it('tells a flush once, and ends with the database', async () => {
    await client.call('SET', 'a', '1');
    await client.call('FLUSHDB');
    await client.call('SET', 'b', '1');
    assert.deepEqual((await watch(other, from, 'PREFIX', '')).changes, ['a string', 'null flushed', 'b string']);
    await client.call('SWAPDB', '0', '1');
    assert.match(await errorOf(other, 'KAHUNA.WATCH', String(from), 'PREFIX', ''), /^HISTORYGONE database 0/);
    assert.deepEqual((await watch(other, '$', 'PREFIX', '')).changes, []);
  });

  for (const members of [undefined, ['n1', 'n2', 'n3']]) {
    it(`refuses a revision from before its ${members?.length ?? 1} nodes were created`, async () => {
      const fresh = new SmallCluster({ members, values: KEPT });
      const earlier = String((fresh.time.wallMs() - 100) * 4096);
      await fresh.ready(...(await Promise.all((members ?? ['n1']).map((name) => fresh.start(name)))));
      const watcher = await fresh.client('n1');
      assert.match(await errorOf(watcher, 'KAHUNA.WATCH', earlier, 'PREFIX', ''), /^HISTORYGONE/);
    });
  }

  it('shows a user only what it may read', async () => {
    await client.call('ACL', 'SETUSER', 'app', 'on', 'nopass', '~app:*', '+@read');
    const app = await world.client('n2');
    await app.call('AUTH', 'app', 'x');
    assert.deepEqual((await watch(app, from, 'PREFIX', 'app:')).changes, []);
    assert.deepEqual((await watch(app, from, 'KEY', 'app:1')).changes, []);
    for (const filter of [
      ['PREFIX', ''],
      ['PREFIX', 'ap'],
      ['KEY', 'b'],
    ]) {
      assert.match(await errorOf(app, 'KAHUNA.WATCH', String(from), ...filter), /^NOPERM/);
    }
  });

  it('refuses what makes no sense, and says when the past is gone', async () => {
    const refusals: readonly (readonly [RegExp, ...string[]])[] = [
      [/^ERR a timestamp or revision must be/, 'x', 'PREFIX', ''],
      [/^ERR a timestamp or revision must be/, '0', 'PREFIX', ''],
      [/^ERR syntax error/, '$', 'PATTERN', ''],
      [/^ERR syntax error/, '$', 'PREFIX', '', 'COUNT'],
      [/^ERR COUNT must be 1 to 10000/, '$', 'PREFIX', '', 'COUNT', '0'],
      [/^ERR timeout is negative/, '$', 'PREFIX', '', 'BLOCK', '-1'],
      [/^HISTORYGONE/, '1', 'PREFIX', ''],
      [/^ERR the timestamp is .* ahead/, '9000000000000000', 'PREFIX', ''],
    ];
    for (const [expected, ...words] of refusals)
      assert.match(await errorOf(client, 'KAHUNA.WATCH', ...words), expected);
    const alone = new SmallCluster();
    await alone.ready(await alone.start('n1'));
    assert.match(await errorOf(await alone.client('n1'), 'KAHUNA.WATCH', '$', 'PREFIX', ''), /^ERR no history is kept/);
  });
});
