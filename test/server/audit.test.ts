/** What the audit log records, and what it never does. */
import assert from 'node:assert/strict';
import type { LogFields } from '../../src/base/log.ts';
import { defineCommand } from '../../src/commands/framework/define.ts';
import { dataCommands } from '../../src/commands/index.ts';
import { OK } from '../../src/resp/reply.ts';
import { type Client, createWorld, memoryCommands, type World } from './harness.ts';

const flushAll = {
  ...defineCommand({
    name: 'FLUSHALL',
    group: 'server',
    since: '1.0.0',
    summary: 'A command of the double.',
    complexity: 'O(1)',
    flags: ['write'],
    args: [],
    isAudited: true,
    run: () => OK,
  }),
  onMap: () => OK,
};

describe('the audit log', () => {
  let world: World;
  let client: Client;
  let records: LogFields[];
  const taken = (): string[] =>
    records.splice(0).map(({ client, address, ...rest }) => Object.values(rest).flat().join(' '));

  beforeEach(async () => {
    records = [];
    world = await createWorld({
      options: { auditOutput: (record) => records.push(record), dataCommands: [...memoryCommands, flushAll] },
    });
    client = await world.connect();
  });

  it('has administrative commands with their origin and failure, and no others', async () => {
    await client.send('SET k v', 'FAIL x', 'CONFIG GET port', 'CONFIG SET timeout x', 'FLUSHALL', 'SHUTDOWN');
    assert.equal(records[0]?.['address'], client.address);
    assert.deepEqual(taken(), [
      'command default config|set timeout x',
      'failed config|set ERR',
      'command default flushall',
      'command default shutdown',
    ]);
  });

  it('has the commands of a transaction at EXEC, under the user that runs them', async () => {
    await client.send('ACL SETUSER ops on >pw +@all', 'MULTI', 'FLUSHALL', 'DISCARD');
    assert.deepEqual(taken(), ['command default acl|setuser ops on (redacted) +@all']);
    await client.send('MULTI', 'AUTH ops pw', 'FLUSHALL', 'CONFIG SET timeout x', 'EXEC');
    assert.deepEqual(taken(), ['command ops flushall', 'command ops config|set timeout x', 'failed config|set ERR']);
  });

  it('has an administrative command that KAHUNA.ONCE wraps', async () => {
    world.cluster.submit = (work) => work.complete(OK);
    await client.send('KAHUNA.ONCE a SET k v', 'KAHUNA.ONCE b FLUSHALL');
    assert.deepEqual(taken(), ['command default flushall']);
  });

  it('has the locks that were broken, also inside MULTI', async () => {
    world = await createWorld({ options: { auditOutput: (record) => records.push(record), dataCommands } });
    world.cluster.submit = (work) => work.complete(work.call === null ? [1] : 1);
    client = await world.connect();
    await client.send('KAHUNA.LOCK RELEASE r a', 'KAHUNA.LOCK BREAK r OWNER a');
    await client.send('MULTI', 'KAHUNA.SEMAPHORE BREAK s', 'EXEC');
    assert.deepEqual(taken(), [
      'command default kahuna.lock|break r OWNER a',
      'command default kahuna.semaphore|break s',
    ]);
  });

  it('has refused logins and denied commands', async () => {
    await client.send('ACL SETUSER app on >pw', 'CONFIG SET user-limits "app 1 0 0"');
    taken();
    await client.send('AUTH app x', 'HELLO 3 AUTH nobody x', 'AUTH app pw', 'GET k', 'FLUSHALL');
    await (await world.connect()).send('AUTH app pw');
    assert.deepEqual(taken(), [
      'login-refused app password',
      'login-refused (redacted) password',
      'denied app flushall',
      'login-refused app connections',
    ]);
  });

  it('has no secret, not even a misplaced one', async () => {
    const requests = [
      'AUTH sesame default',
      'ACL SETUSER u >sesame <sesame #sesame sesame "(+get >sesame)"',
      'ACL SETUSER >sesame',
      'ACL DRYRUN default AUTH sesame',
      'CONFIG SET requirpas sesame',
      'CONFIG SET timeout requirepass sesame',
      'CONFIG SET tls-key-file-pass sesame cluster-secret sesame',
      'FUNCTION LOAD sesame',
      'REPLICAOF redis://u:sesame@127.0.0.1 x',
      'CONFIG SET requirepass sesame',
    ];
    await client.send(...requests);
    assert.equal(records.filter(({ event }) => event !== 'failed').length, requests.length);
    assert.doesNotMatch(JSON.stringify([records, world.log]), /sesame/);
  });

  it('cuts long requests', async () => {
    await client.call('ACL', 'DELUSER', ...new Array<string>(200).fill('u'.repeat(1000)));
    assert.match(taken()[0]!, /^command default acl\|deluser (u{256}… ){126}\(74 more\)$/);
  });

  it('counts a flood of refusals, and still has every command', async () => {
    await client.send(...new Array<string>(130).fill('AUTH u x'), 'FLUSHALL');
    await world.time.pass(10_000);
    await client.send('AUTH u x');
    assert.deepEqual(taken().slice(100), [
      'command default flushall',
      'refusals-omitted 30',
      'login-refused (redacted) password',
    ]);
  });
});

describe('the specs of data commands', () => {
  it('ask for the audit log exactly if they change whole databases', () => {
    const audited = dataCommands.filter(({ isAudited, origin }) => isAudited && origin === 'client');
    assert.deepEqual(audited.map(({ name }) => name).sort(), ['FLUSHALL', 'FLUSHDB', 'SWAPDB']);
  });
});
