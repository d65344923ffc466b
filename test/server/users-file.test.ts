/** The setting `aclfile`. The errors are those of Redis 7.2.6 for the same files. */
import assert from 'node:assert/strict';
import { KahunaError } from '../../src/base/errors.ts';
import { createWorld, plain, type World } from './harness.ts';

const FILE = '/etc/users.acl';

describe('a file of users', () => {
  const open = (content: string): Promise<World> => {
    const files = new Map([[FILE, content]]);
    return createWorld({ files, values: { aclfile: FILE } });
  };
  const list = (world: World): readonly string[] =>
    world.server.context.users.all().map(({ name, rules }) => `${name} ${rules.isOn ? 'on' : 'off'}`);

  it('seeds the users of the cluster, which are in force before any client is served', async () => {
    const world = await open('user a on >secret ~* +@all\nuser default off\n');
    const client = await world.connect();
    assert.match(await client.error('GET', 'k'), /^NOAUTH /);
    assert.equal(plain(await client.call('AUTH', 'a', 'secret')), 'OK');
    assert.equal(world.cluster.users.revision, 1);
    assert.match(world.cluster.users.text, /^a \[.*\]\ndefault \[.*\]\n$/);
  });

  it('may begin with a byte-order mark, and is refused with the cause if it is in UTF-16', async () => {
    assert.deepEqual(list(await open('\ufeffuser a on\r\n')), ['a on', 'default on']);
    await assert.rejects(open('u\0s\0'), /users\.acl contains zero bytes, as UTF-16 does: save it as UTF-8/);
  });

  it('may have comment lines, as in Redis 8.8', async () => {
    assert.deepEqual(list(await open('# Users\n\t#user b on\nuser a on\n')), ['a on', 'default on']);
  });

  it('may have its rules aligned in columns', async () => {
    const client = await (await open('user a   on\t \t>secret  (~k   +get)\n')).connect();
    assert.equal(plain(await client.call('AUTH', 'a', 'secret')), 'OK');
    assert.equal(await client.call('GET', 'k'), null);
  });

  it('is refused with the cause if the layout of a line is wrong', async () => {
    const world = await open('user a on >with\ttab\n');
    const client = await world.connect();
    for (const [line, cause] of Object.entries({
      'user\ta on': /acl:2 contains a tab/,
      'user a\ton': /acl:2 contains a tab/,
      'user a on\t>secret': /acl:2 contains a tab/,
      'user  a on': /acl:2 has several spaces/,
      'user a on # the app': /acl:2 seems to end with a comment/,
    })) {
      await assert.rejects(open(`\n${line}`), cause);
      world.files.set(FILE, `\n${line}`);
      await client.error('ACL', 'LOAD');
      assert.match(JSON.stringify(world.log.splice(0)), cause);
    }
  });

  it('causes a warning if it leaves the server without a password, and does not say so', async () => {
    const isWarned = ({ log }: World): boolean =>
      log.some(({ level, event }) => level === 'warn' && event.startsWith('clients need no password'));
    for (const content of ['', '# user default off\n', 'user a on >secret\n']) assert.ok(isWarned(await open(content)));
    const values = { aclfile: FILE, requirepass: 'secret' };
    assert.ok(!isWarned(await createWorld({ files: new Map([[FILE, '']]), values })));
    const world = await open('user default on nopass +@all\n');
    assert.ok(!isWarned(world));
    world.files.set(FILE, '');
    await (await world.connect()).call('ACL', 'LOAD');
    assert.ok(isWarned(world));
  });

  it('may come from Redis 8 or Valkey 9, and name commands that Kahuna lacks', async () => {
    const world = await open('user a on nopass ~k* alldbs +@all -@array -vadd -json.set -set (~x alldbs +set)\n');
    const client = await world.connect();
    await client.call('AUTH', 'a', 'any');
    assert.match(await client.error('SET', 'k', 'v'), /^NOPERM /);
    assert.equal(plain(await client.call('SET', 'x', 'v')), 'OK');
  });

  it('is refused if it limits a user to databases, rather than giving that user all of them', async () => {
    for (const rules of ['db=0,1', 'resetdbs', '(db=2 +get)']) {
      await assert.rejects(open(`user a on ${rules}\n`), /users\.acl:1: Users cannot be limited to databases/);
    }
  });

  it('keeps a server from starting if it is wrong or missing', async () => {
    const refusal = (text: RegExp) => (error: unknown) =>
      error instanceof KahunaError && error.code === 'USERS' && text.test(error.message);
    await assert.rejects(
      open('user a on (~a +get) what'),
      refusal(/^\/etc\/users\.acl:1 has a mistake in rule 3 .*acl:1: Syntax error\. WARNING: ACL errors detected/),
    );
    const missing = createWorld({ values: { aclfile: '/etc/other.acl' } });
    await assert.rejects(missing, refusal(/^Error loading ACLs, opening file '\/etc\/other\.acl': No such file/));
  });

  it('is loaded completely or not at all; each problem has its line', async () => {
    const world = await open('');
    const client = await world.connect();
    const wrong: Record<string, string> = {
      'user a on\nuser a on\n': `WARNING: Duplicate user 'a' found on line 2.`,
      '# comment\n users a\n': `${FILE}:2 should start with user keyword followed by the username.`,
      'user b +nosuch +@bad >pw what <x\nuser c\ton\n':
        `${FILE}:1: Error in applying operation '+nosuch': Unknown command or category name in ACL. ` +
        `${FILE}:1: Error in applying operation '+@bad': Unknown command or category name in ACL. ` +
        `${FILE}:1: Syntax error. '${FILE}:2: username 'c\ton' contains invalid characters.`,
      'user a on (~a +get\n': `${FILE}:1: Unmatched parenthesis in selector definition.`,
    };
    for (const [content, problems] of Object.entries(wrong)) {
      world.files.set(FILE, content);
      const text = await client.error('ACL', 'LOAD');
      assert.equal(
        text,
        `ERR ${problems} WARNING: ACL errors detected, no change to the previously active ACL rules was performed`,
      );
      assert.deepEqual(list(world), ['default on']);
    }
    await client.call('ACL', 'SETUSER', 'gone');
    world.files.set(FILE, ' user a on nopass ~k* (%R~z +get)\r\n\nuser b');
    assert.equal(plain(await client.call('ACL', 'LOAD')), 'OK');
    assert.deepEqual(list(world), ['a on', 'b off', 'default on']);
  });

  it('is written by ACL SAVE, in a form that ACL LOAD reads back', async () => {
    const world = await open('');
    const client = await world.connect();
    await client.call('ACL', 'SETUSER', 'a', 'on', '>pw', '~k*', '%R~r', '+@read', '-get', '(&c +publish)');
    const before = await client.send('ACL LIST');
    assert.equal(plain(await client.call('ACL', 'SAVE')), 'OK');
    assert.match(
      world.files.get(FILE) ?? '',
      /^user a on sanitize-payload #[0-9a-f]{64} ~k\* %R~r resetchannels .*\nuser default /,
    );
    await client.call('ACL', 'DELUSER', 'a');
    await client.call('ACL', 'LOAD');
    assert.equal(await client.send('ACL LIST'), before);
  });

  it('is needed for both', async () => {
    const client = await (await createWorld()).connect();
    for (const name of ['LOAD', 'SAVE']) {
      assert.match(await client.error('ACL', name), /^ERR This Redis instance is not configured to use an ACL file\./);
    }
  });
});
