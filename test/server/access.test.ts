/** Users and their rights at one node, over the doubles. test/node/access.test.ts has whole nodes and all commands. */
import assert from 'node:assert/strict';
import { encodeUser } from '../../src/server/access/stored-users.ts';
import { newRules, USE } from '../../src/server/access/rules.ts';
import { type Client, createWorld, plain, type World } from './harness.ts';
import { RULE_CASES } from './rule-cases.ts';

/** A client that has logged in as a new user with these rules. */
async function userWith(world: World, admin: Client, ...rules: readonly string[]): Promise<Client> {
  assert.equal(plain(await admin.call('ACL', 'SETUSER', 'u', 'reset', 'on', '>pw', ...rules)), 'OK');
  const client = await world.connect();
  assert.equal(plain(await client.call('AUTH', 'u', 'pw')), 'OK');
  return client;
}

const NO_KEY = 'NOPERM No permissions to access a key';
const noCommand = (name: string): string => `NOPERM User u has no permissions to run the '${name}' command`;

describe('rules of users', () => {
  it('are read and shown as Redis does, and one that is wrong changes nothing', async () => {
    const world = await createWorld();
    const admin = await world.connect();
    for (const [rules, outcome] of RULE_CASES) {
      await admin.call('ACL', 'DELUSER', 'x');
      const reply = plain(await admin.call('ACL', 'SETUSER', 'x', ...rules));
      const lines = plain(await admin.call('ACL', 'LIST')) as string[];
      const line = lines.find((one) => one.startsWith('user x '));
      assert.equal(line?.slice('user x '.length) ?? reply, outcome, JSON.stringify(rules));
      assert.equal(reply === 'OK', line !== undefined);
    }
  });

  it('are bounded', async () => {
    const admin = await (await createWorld()).connect();
    const patterns = Array.from({ length: 1_001 }, (_, i) => `~${i}`);
    assert.match(await admin.error('ACL', 'SETUSER', 'x', ...patterns), /at most 1000 rules/);
    assert.match(await admin.error('ACL', 'SETUSER', 'x', `~${'a'.repeat(900_000)}`), /take at most 900000 bytes/);
    assert.deepEqual(plain(await admin.call('ACL', 'USERS')), ['default']);
  });

  it('have a stored form that later versions must read', () => {
    const [own] = newRules({ isAllChannels: true }).selectors;
    const selector = { ...own, keys: [{ glob: 'a"\xff', uses: USE.read }], commands: ['+get'] };
    const rules = {
      isOn: true,
      isOpen: false,
      isSanitized: true,
      passwords: ['0a'],
      selectors: [selector, own],
    } as const;
    assert.equal(
      encodeUser({ name: 'x', rules, isFromSetting: false }),
      'x [1,0,1,["0a"],[[0,[["a\\"\xff",1]],1,[],0,["+get"]],[0,[],1,[],0,[]]]]',
    );
    assert.match(encodeUser({ name: 'x', rules, isFromSetting: true }), /^x \[1,0,1,null,/);
  });
});

describe('the rights of a user', () => {
  it('hold on open connections as soon as they change, and a deleted user is disconnected', async () => {
    const world = await createWorld();
    const admin = await world.connect();
    const client = await userWith(world, admin, '~a*', '+get');
    assert.equal(await client.call('GET', 'a1'), null);
    assert.equal(await client.error('GET', 'b1'), NO_KEY);
    assert.equal(await client.error('SET', 'a1', '1'), noCommand('set'));
    await admin.call('ACL', 'SETUSER', 'u', '+set', '-get');
    assert.equal(plain(await client.call('SET', 'a1', '1')), 'OK');
    assert.equal(await client.error('GET', 'a1'), noCommand('get'));
    assert.equal(await client.error('ACL', 'WHOAMI'), noCommand('acl|whoami'));
    assert.equal(await admin.call('ACL', 'DELUSER', 'u', 'nobody'), 1);
    await world.time.settle();
    assert.equal(client.isClosed, true);
    assert.equal(admin.isClosed, false);
  });

  it('are those of one selector as a whole', async () => {
    const world = await createWorld();
    const admin = await world.connect();
    const client = await userWith(world, admin, '~a', '+get', '(~b +set)', '(%R~c +copy)', '(%W~d +copy)');
    assert.equal(await client.call('GET', 'a'), null);
    assert.equal(plain(await client.call('SET', 'b', '1')), 'OK');
    assert.equal(await client.error('GET', 'b'), NO_KEY);
    assert.equal(await client.error('SET', 'a', '1'), NO_KEY);
    assert.equal(await client.error('COPY', 'c', 'd'), NO_KEY);
    await admin.call('ACL', 'SETUSER', 'u', '(%R~c %W~d +copy)');
    assert.equal(await client.call('COPY', 'c', 'd'), 1);
    assert.equal(await client.error('COPY', 'd', 'c'), NO_KEY);
  });

  it('are checked when commands are queued, and again by EXEC', async () => {
    const world = await createWorld();
    const admin = await world.connect();
    const client = await userWith(world, admin, '~a', '+get', '+set', '+@transaction');
    await client.call('MULTI');
    assert.equal(await client.error('GET', 'b'), NO_KEY);
    assert.match(await client.error('EXEC'), /^EXECABORT/);
    await client.call('MULTI');
    await client.call('SET', 'a', '1');
    await client.call('GET', 'a');
    await admin.call('ACL', 'SETUSER', 'u', '-set');
    assert.deepEqual(plain(await client.call('EXEC')), [
      'NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. ' +
        'This command is no longer allowed for the following reason: no permission to execute the command or subcommand',
      null,
    ]);
    await client.call('MULTI');
    await admin.call('ACL', 'SETUSER', 'u', '-exec');
    assert.match(await client.error('EXEC'), /^EXECABORT Transaction discarded because of: NOPERM User u/);
  });

  it('are those of the user who logs in within a transaction, for the commands behind', async () => {
    const world = await createWorld();
    const admin = await world.connect();
    await userWith(world, admin, '~a', '+set');
    await admin.call('MULTI');
    await admin.pipeline([
      ['SET', 'b', '1'],
      ['AUTH', 'u', 'pw'],
      ['SET', 'b', '2'],
      ['SET', 'a', '2'],
    ]);
    const [first, login, second, third] = plain(await admin.call('EXEC')) as string[];
    assert.deepEqual([first, login, third], ['OK', 'OK', 'OK']);
    assert.match(second ?? '', /^NOPERM .* no permission to touch the specified keys$/);
    assert.equal(world.cluster.keyspace.get(0, 'b'), '1');
  });

  it('end a wait for keys, and a transaction of several steps, that they do not allow any more', async () => {
    const world = await createWorld();
    const admin = await world.connect();
    const client = await userWith(world, admin, '~a', '+@all');
    assert.equal(await client.send('BLPOP a 0'), '');
    await admin.call('ACL', 'SETUSER', 'u', '~b');
    assert.equal(client.take(), '', 'it may still wait');
    await admin.call('ACL', 'SETUSER', 'u', 'resetkeys');
    assert.equal(client.take(), `-${NO_KEY}\r\n`);
    await client.call('KAHUNA.TX', 'BEGIN');
    await admin.call('ACL', 'SETUSER', 'u', '~c');
    assert.equal(world.cluster.rolledBack, 1);
  });

  it('hold for channels, and end the subscriptions that they do not allow any more', async () => {
    const world = await createWorld();
    const admin = await world.connect();
    const open = async (...request: readonly string[]): Promise<Client> => {
      const client = await userWith(world, admin, '&a*', '&b', '+@all');
      assert.ok(Array.isArray(await client.call(...request)), request.join(' '));
      return client;
    };
    const denied = 'NOPERM No permissions to access a channel';
    const stranger = await userWith(world, admin, '&a*', '&b', '+@all');
    for (const name of ['PUBLISH', 'SPUBLISH']) assert.equal(await stranger.error(name, 'c', '1'), denied);
    for (const name of ['SUBSCRIBE', 'SSUBSCRIBE']) assert.equal(await stranger.error(name, 'a1', 'c'), denied);
    assert.equal(await stranger.error('PSUBSCRIBE', 'a1*'), denied, 'a pattern is allowed as it stands');
    const others = [await open('SUBSCRIBE', 'a1'), await open('SSUBSCRIBE', 'a1'), await open('PSUBSCRIBE', 'a*')];
    const kept = await open('SUBSCRIBE', 'b');
    await admin.call('ACL', 'SETUSER', 'u', 'resetchannels', '&b');
    await world.time.settle();
    assert.deepEqual(
      [...others, kept].map(({ isClosed }) => isClosed),
      [true, true, true, false],
    );
  });

  for (const [subscribe, publish] of [
    ['SUBSCRIBE ch', 'PUBLISH ch 1'],
    ['PSUBSCRIBE c*', 'PUBLISH ch 1'],
    ['SSUBSCRIBE ch', 'SPUBLISH ch 1'],
  ]) {
    it(`refuse ${subscribe} in an EXEC if the channel is lost during the commit`, async () => {
      const world = await createWorld();
      const admin = await world.connect();
      const client = await userWith(world, admin, '~*', '&*', '+@all');
      world.cluster.isHolding = true;
      await client.send('MULTI', 'SET k v', subscribe, 'EXEC');
      assert.equal(await admin.send('ACL SETUSER u resetchannels'), '+OK\r\n');
      world.cluster.release();
      await world.time.settle();
      assert.equal(await admin.send(publish), ':0\r\n');
      assert.match(client.take(), /^\*2\r\n\+OK\r\n-NOPERM .* one of the channels used as arguments\r\n$/);
    });
  }

  it('that an EXEC takes away from itself are missing for its later session commands', async () => {
    const world = await createWorld();
    const admin = await world.connect();
    const client = await userWith(world, admin, '&*', '+@all');
    const replies = await client.send('MULTI', 'ACL SETUSER u resetchannels', 'SUBSCRIBE ch', 'EXEC');
    assert.equal(await admin.send('PUBLISH ch 1'), ':0\r\n');
    assert.match(replies, /\*2\r\n\+OK\r\n-NOPERM /);
  });

  for (const wait of ['BLPOP q 0', 'WAIT 3 0']) {
    for (const change of ['ACL SETUSER u resetchannels', 'ACL DELUSER u']) {
      it(`close a subscriber that is blocked in ${wait} at ${change}`, async () => {
        const world = await createWorld();
        const admin = await world.connect();
        const client = await userWith(world, admin, '~*', '&*', '+@all');
        await client.send('HELLO 3', 'SUBSCRIBE ch', wait);
        await admin.send(change);
        assert.deepEqual([client.isClosed, client.take(), world.cluster.parked.length], [true, '', 0]);
      });
    }
  }

  it('travel with scripts', async () => {
    const world = await createWorld();
    const admin = await world.connect();
    const client = await userWith(world, admin, '~a', '+eval');
    assert.equal(await client.error('EVAL', 'return 1', '1', 'b'), NO_KEY);
    world.cluster.isHolding = true;
    client.connection.write(Buffer.from('EVAL "return 1" 1 a\r\n'));
    await world.time.settle();
    const { call } = world.cluster.held[0]?.work ?? {};
    assert.equal(call?.command.name, '%EVAL');
    assert.equal(call.argv[0]?.toString('latin1'), 'u [1,0,1,[],[[0,[["a",3]],0,[],0,["+eval"]]]]');
  });
});

describe('logging in', () => {
  it('needs a password of a user who is on', async () => {
    const world = await createWorld();
    const admin = await world.connect();
    const client = await userWith(world, admin, '>second', '+@all');
    const wrong = 'WRONGPASS invalid username-password pair or user is disabled.';
    assert.equal(plain(await client.call('AUTH', 'u', 'second')), 'OK');
    assert.equal(await client.error('AUTH', 'u', 'third'), wrong);
    assert.equal(await client.error('AUTH', 'nobody', ''), wrong);
    assert.equal(plain(await client.call('ACL', 'WHOAMI')), 'u', 'a failure changes nothing');
    assert.match(await client.send('CLIENT INFO'), / user=u /);
    await admin.call('ACL', 'SETUSER', 'u', 'off');
    assert.equal(await client.error('AUTH', 'u', 'second'), wrong);
    assert.equal(plain(await client.call('ACL', 'WHOAMI')), 'u', 'who is logged in stays so');
    await client.call('RESET');
    assert.equal(plain(await client.call('ACL', 'WHOAMI')), 'default');
    assert.ok(!JSON.stringify(world.log).includes('third'), 'no log line shows a password');
  });

  it('as default goes by requirepass until a rule gives it another password', async () => {
    const world = await createWorld({ settings: [['requirepass', 'x']] });
    const admin = await world.connect();
    assert.match(await admin.error('GET', 'a'), /^NOAUTH/);
    await admin.call('AUTH', 'x');
    await admin.call('ACL', 'SETUSER', 'default', '-debug');
    await admin.call('CONFIG', 'SET', 'requirepass', 'y');
    assert.match(await admin.error('AUTH', 'x'), /^WRONGPASS/);
    assert.equal(plain(await admin.call('AUTH', 'y')), 'OK');
    await admin.call('ACL', 'SETUSER', 'default', '>z');
    const client = await world.connect();
    assert.equal(plain(await client.call('AUTH', 'z')), 'OK');
    assert.equal(plain(await client.call('AUTH', 'default', 'y')), 'OK');
    assert.match(await client.error('DEBUG', 'SLEEP', '0'), /^NOPERM User default/);
    await admin.call('ACL', 'SETUSER', 'default', 'nopass');
    assert.equal(await (await world.connect()).call('GET', 'a'), null);
    assert.match(await client.error('AUTH', 'z'), /^ERR AUTH <password> called without any password/);
    await client.call('AUTH', 'default', '');
    await admin.call('CONFIG', 'SET', 'requirepass', 'w');
    assert.match(await (await world.connect()).error('GET', 'a'), /^NOAUTH/);
    assert.equal(plain(await client.call('AUTH', 'w')), 'OK');
  });
});

describe('ACL LOG', () => {
  it('tells what was refused to whom', async () => {
    const world = await createWorld();
    const admin = await world.connect();
    const client = await userWith(world, admin, '~a', '+get', '+multi');
    await client.send('SET a 1', 'GET b', 'GET b', 'MULTI', 'GET b');
    const entries = plain(await admin.call('ACL', 'LOG')) as [string, unknown][][];
    assert.deepEqual(
      entries.map((entry) => (entry.flat() as unknown[]).filter((_, i) => [1, 3, 5, 7, 9].includes(i))),
      [
        [1, 'key', 'multi', 'b', 'u'],
        [2, 'key', 'toplevel', 'b', 'u'],
        [1, 'command', 'toplevel', 'set', 'u'],
      ],
    );
    assert.match(await admin.send('INFO stats'), /acl_access_denied_cmd:1\r\nacl_access_denied_key:3\r\n/);
  });
});
