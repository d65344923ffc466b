/** The console's server side, over HTTP against whole nodes. compat/packaging/console tries its page in a browser. */
import assert from 'node:assert/strict';
import { readConsoleFiles } from '../../src/node/console-files.ts';
import { shown } from '../../src/server/console/cells.ts';
import { SAVED_LOGIN_MS, SAVED_LOGINS_MAX, SavedLogins } from '../../src/server/console/saved-logins.ts';
import type { ConsoleView } from '../../src/server/console/view.ts';
import { HTTP_CONNECTIONS_MAX, HTTP_CONSOLE_REQUESTS_MAX } from '../../src/server/limits.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';
import { type WatchedCluster, watchedCluster } from './watched-cluster.ts';

const VIEWS = ['health', 'overview', 'slow', 'keys', 'key', 'locks', 'semaphores', 'sequences', 'backups'];
const bytesOf = (text: string): string => Buffer.from(text).toString('latin1');
const login = (user = 'ada', password = 'secret') => ({ Authorization: `Kahuna ${btoa(user)}:${btoa(password)}` });

describe('the console', () => {
  let cluster: WatchedCluster;
  const run = (line: string) => cluster.must(...line.split(' '));

  async function start(...options: Parameters<typeof watchedCluster>): Promise<void> {
    cluster = await watchedCluster(...options);
    await run('ACL SETUSER ada on >secret ~* +@all');
  }

  async function view(path: string): Promise<ConsoleView> {
    const { status, body } = await cluster.get(`/api/${path}`, login());
    assert.equal(status, 200, body);
    return JSON.parse(body);
  }

  const address = async () => /\baddr=(\S+)/.exec(String(await run('CLIENT INFO')))[1];
  const rows = async (path: string) => (await view(path)).tables[0].rows;
  const names = async (path: string) => (await rows(path)).map(([name]) => name);

  afterEach(() => {
    assert.deepEqual(cluster.world.failures, []);
    assert.equal(cluster.server.clients.openCount, 1, 'no session outlives its request');
  });

  it('needs a password, even where other clients need none', async () => {
    await start();
    await run('ACL SETUSER former off >secret ~* +@all');
    const refused = [
      {},
      { Authorization: 'Kahuna ?' },
      login('ada', 'wrong'),
      login('default'),
      login('former'),
      login('', ''),
    ];
    for (const name of VIEWS) {
      for (const headers of refused) assert.equal((await cluster.get(`/api/${name}`, headers)).status, 401);
    }
    assert.match(JSON.stringify(await run('ACL LOG')), /addr=browser/);
    await run('CONFIG SET requirepass secret');
    assert.equal((await cluster.get('/api/keys', login('default'))).status, 200);
    assert.equal((await cluster.get('/api/keys', login('default', 'wrong'))).status, 401);
  });

  const statusWith = async (headers: Record<string, string>) => (await cluster.get('/api/keys', headers)).status;
  const savedLogin = async () => ({
    Authorization: `Bearer ${JSON.parse((await cluster.post('/api/login', login())).body).token}`,
  });

  it('gives a token only for a password, and ends only that token at its logout', async () => {
    await start();
    const [first, second] = [await savedLogin(), await savedLogin()];
    for (const headers of [{}, login('ada', 'wrong'), login('default'), first])
      assert.equal((await cluster.post('/api/login', headers)).status, 401);
    assert.equal((await cluster.post('/api/login', { ...login(), Host: 'other.example' })).status, 403);
    assert.equal((await cluster.get('/api/logout', first)).status, 405);
    assert.equal(await statusWith({ Authorization: first.Authorization.slice(0, -1) }), 401);
    assert.equal(await statusWith(first), 200);
    await cluster.post('/api/logout', first);
    assert.deepEqual([await statusWith(first), await statusWith(second)], [401, 200]);
  });

  it('applies changes of a user to its tokens, and never accepts a refused token again', async () => {
    await start();
    for (const change of ['SETUSER ada resetpass >other', 'SETUSER ada off', 'SETUSER ada nopass', 'DELUSER ada']) {
      const token = await savedLogin();
      await run('ACL SETUSER ada -scan');
      assert.match((await cluster.get('/api/keys', token)).body, /NOPERM/);
      await run(`ACL ${change}`);
      assert.equal(await statusWith(token), 401, change);
      await run('ACL SETUSER ada on >secret ~* +@all');
      assert.equal(await statusWith(token), 401, change);
    }
  });

  it('keeps a limited number of tokens for a limited time', async () => {
    await start();
    const clock = new VirtualTime();
    const logins = new SavedLogins({ clock, random: cluster.server.platform.random });
    const [oldest, next] = Array.from({ length: SAVED_LOGINS_MAX + 1 }, (_, i) => logins.save(`user ${i}`));
    await clock.pass(SAVED_LOGIN_MS - 1);
    assert.deepEqual([logins.credentialsOf(oldest), logins.credentialsOf(next)], [null, 'user 1']);
    await clock.pass(1);
    assert.equal(logins.credentialsOf(next), null);
  });

  it('tries no password under a foreign host name, and serves metrics under any', async () => {
    await start(['n1'], { 'cluster-announce-hostname': 'db.example' });
    for (const Host of ['other.example', '127.0.0.1.example', 'localhost.example:80', '', 'x\r\nHost: localhost']) {
      assert.equal((await cluster.get('/api/keys', { ...login('ada', 'wrong'), Host })).status, 403, Host);
      assert.equal((await cluster.get('/metrics', { Host })).status, 200);
    }
    assert.equal(cluster.server.stats.authFailures, 0);
    for (const Host of ['127.0.0.1:9100', '[::1]:9100', 'localhost', 'DB.example:443', 'n1']) {
      const { status, head } = await cluster.get('/', { Host });
      assert.equal(status, 200, Host);
      assert.match(head, /Content-Security-Policy: default-src 'none'; script-src 'self';/);
    }
  });

  it('serves each file of its page under one path, and nothing else', async () => {
    await start();
    const types = { html: 'text/html', svg: 'image/svg+xml', css: 'text/css', js: 'text/javascript' };
    const files = readConsoleFiles();
    assert.equal(files.size, 13);
    for (const [name, text] of files) {
      const { status, head, body } = await cluster.get(name === 'index.html' ? '/' : `/${name}`);
      assert.deepEqual([status, body], [200, text], name);
      assert.ok(head.includes(`Content-Type: ${types[name.split('.')[1] as keyof typeof types]};`), head);
    }
    for (const path of ['/index.html', '/routes.ts']) assert.equal((await cluster.get(path)).status, 404, path);
  });

  it('shows only what the rights allow, and leaves ACL LOG empty', async () => {
    await start(['n1'], { 'slowlog-log-slower-than': 0 });
    for (const name of ['own:1', 'other:1']) {
      await run(`SET ${name} v`);
      await run(`KAHUNA.LOCK ACQUIRE ${name} w PX 60000`);
      await run(`KAHUNA.SEQ CREATE ${name}`);
    }
    await run('ACL SETUSER ada resetkeys %R~own:*');
    for (const name of ['keys', 'locks', 'sequences']) assert.deepEqual(await names(name), ['own:1']);
    await run('ACL SETUSER ada -@all');
    for (const name of VIEWS) {
      const { tables, counters, totals } = await view(name);
      assert.equal(totals, undefined);
      assert.equal(counters, undefined);
      for (const table of tables) assert.deepEqual([table.rows, table.note.split(' ')[0]], [[], 'NOPERM']);
    }
    assert.deepEqual(await run('ACL LOG'), []);
  });

  it('describes keys, locks and sequences', async () => {
    await start();
    await run('SELECT 3');
    await run(`SET ${bytesOf('größe')} v EX 7200`);
    await run('RPUSH jobs a');
    await run('KAHUNA.SEQ CREATE ids START 9007199254740993');
    await run('KAHUNA.LOCK ACQUIRE printer w1 PX 600000');
    const waiter = await cluster.world.client('n1');
    waiter.send(...'KAHUNA.LOCK ACQUIRE printer w2 PX 1000 WAIT 60000'.split(' '));
    assert.deepEqual(await rows('locks'), [['printer', 'w1', '1', '1', '10 min', 'lock', await address()]]);
    waiter.connection.destroy();
    assert.deepEqual(await rows('sequences'), [['ids', '9007199254740993', '1', '–']]);
    assert.deepEqual(await rows('keys'), []);
    assert.match((await rows('keys?database=3')).join(';'), /^größe,string,\d+ B,2 h;jobs,list,\d+ B,never$/);
    assert.deepEqual(await names('keys?database=3&pattern=gr%C3%B6*'), ['größe']);
  });

  it('shows the lock of a library in its database', async () => {
    await start();
    await run('SELECT 3');
    await run('CLIENT SETNAME <i>billing');
    await run('SET job <b>ann NX PX 600000');
    const token = String(await run('KAHUNA.LOCK TOKEN job'));
    assert.deepEqual(await rows('locks?database=3'), [
      ['job', '<b>ann', token, '0', '10 min', 'key', `<i>billing at ${await address()}`],
    ]);
    assert.deepEqual(await rows('locks'), []);
  });

  it('pages through all keys, and finds a rare one at once', async () => {
    await start();
    const all = Array.from({ length: 300 }, (_, i) => `k${i}`);
    await cluster.must('MSET', ...all.flatMap((name) => [name, 'v']));
    const list = async (): Promise<unknown[]> => {
      const seen: unknown[] = [];
      for (let cursor = '0'; cursor !== undefined;) {
        const page = await view(`keys?cursor=${cursor}`);
        assert.ok(page.tables[0].rows.length < 200);
        seen.push(...page.tables[0].rows.map(([name]) => name));
        ({ cursor } = page);
      }
      return seen;
    };
    assert.deepEqual(await list(), all.sort());
    await run('ACL SETUSER ada -kahuna.range');
    assert.deepEqual((await list()).sort(), all);
    assert.deepEqual(await names('keys?pattern=*299'), ['k299']);
  });

  it('offers to match a prefix anywhere or exactly', async () => {
    await start();
    await run('SELECT 2');
    for (const name of ['session', 'session:1', 'web:session:2', 'other']) {
      await run(`SET ${name} v`);
      await run(`KAHUNA.SEQ CREATE ${name}`);
      await run(`KAHUNA.LOCK ACQUIRE ${name} w PX 60000`);
    }
    for (const listing of ['keys', 'locks', 'sequences']) {
      const link = `${listing}?database=2&pattern=session*`;
      assert.deepEqual(await names(link), ['session', 'session:1']);
      const [anywhere, exactly] = (await view(link)).tables[0].pages;
      assert.deepEqual(await names(anywhere.link), ['session', 'session:1', 'web:session:2']);
      assert.deepEqual(await names(exactly.link), ['session']);
    }
    assert.deepEqual(await names('keys?database=2&pattern=session'), ['session']);
    assert.deepEqual(await names('keys?database=2&pattern=*ion'), ['session']);
  });

  it('takes parameters as arguments, never as commands', async () => {
    await start();
    await run('SET k v');
    for (const name of ['cursor', 'database', 'pattern']) {
      assert.match((await view(`keys?${name}=0%0D%0AFLUSHALL%0D%0A%`)).tables[0].note, /^(ERR|Nothing)/);
    }
    assert.deepEqual(await names('keys'), ['k']);
  });

  it('escapes misleading names, cuts long ones, and refuses enormous ones @slow', async () => {
    await start();
    const odd = ['', 'a\n\xff', '\\x0a', bytesOf('é\u202e')];
    assert.deepEqual(odd.map(shown), ['""', 'a\\x0a\\xff', '\\x5cx0a', 'é\\xe2\\x80\\xae']);
    for (let i = 0; i < 300; i++) await run(`SET ${`{a}${i}:`.padEnd(60_000, 'x')} v`);
    assert.match(String(await names('keys?pattern={a}7:*')), /^\{a\}7:x{251}… \(60000 bytes\)$/);
    // The search passes over names that the user may not see, so it reads all of them.
    await run('ACL SETUSER ada resetkeys ~own:*');
    assert.match((await view('keys')).tables[0].note, /too long/);
  });

  it('shows slow commands, and no password among them', async () => {
    await start(['n1'], { 'slowlog-log-slower-than': 0 });
    await run('SET k v');
    const commands = await names('slow');
    assert.ok(commands.includes('SET k v'));
    assert.doesNotMatch(commands.join(), /secret/);
  });

  it('charts neither its own refreshes nor the waits of blocking commands', async () => {
    await start();
    const { counters: before } = await view('overview');
    await run('SET k v');
    await run('BLPOP jobs 1');
    const { counters: after } = await view('overview');
    assert.equal(after.commands - before.commands, 2);
    assert.equal(
      after.latencies.reduce((sum, count, i) => sum + count - before.latencies[i], 0),
      1,
    );
  });

  it('shows the health of the cluster, also without a majority', async () => {
    await start(['n1', 'n2', 'n3']);
    const health = async (): Promise<string> =>
      (await view('overview')).tables
        .slice(1)
        .flatMap((table) => table.rows.map(([, cell]: any) => cell.text))
        .join();
    assert.equal(await health(), 'active,active,active,steady,steady');
    assert.deepEqual(await rows('keys'), []);
    await cluster.stop('n3');
    assert.equal(await health(), 'active,active,not connected,lacks 1 replica,lacks 1 replica');
    await cluster.stop('n2');
    assert.equal(await health(), 'active,not connected,not connected,no leader,no leader');
    assert.match((await view('keys')).tables[0].note, /^CLUSTERDOWN/);
  });

  it('leaves connections for health checks while its requests wait', async () => {
    await start();
    await run('CLIENT PAUSE 600000 ALL');
    const requests = [];
    for (let i = 0; i < 2 * HTTP_CONNECTIONS_MAX; i++) requests.push(await cluster.send('/api/keys', login()));
    assert.equal((await cluster.get('/healthz')).status, 200);
    assert.equal(cluster.server.clients.openCount, 1 + HTTP_CONSOLE_REQUESTS_MAX);
    const answers = await cluster.world.finished(Promise.all(requests.map(({ answer }) => answer)));
    assert.ok(answers.every((answer) => answer.startsWith('HTTP/1.1 503 ')));
    await cluster.world.time.settle();
  });

  it('ends a request that takes too long, or whose browser has left', async () => {
    await start();
    await run('CLIENT PAUSE 600000 ALL');
    assert.equal((await cluster.get('/api/keys', login())).status, 503);
    const { connection } = await cluster.send('/api/keys', login());
    await cluster.world.time.until(() => cluster.server.clients.openCount === 2);
    connection.destroy();
    await cluster.world.time.settle();
  });
});
