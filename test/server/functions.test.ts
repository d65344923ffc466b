/** FUNCTION and FCALL at the node of the client. What functions do is in test/scripting/functions.test.ts. */
import assert from 'node:assert/strict';
import { decodeSender } from '../../src/commands/scripts/sender.ts';
import type { ScriptHost } from '../../src/scripting/host.ts';
import { createTestHost } from '../scripting/script-client.ts';
import { type Client, createWorld, plain, type World } from './harness.ts';

const code = (name: string, ...functions: string[]): string =>
  `#!lua name=${name}\n${functions.map((one) => `redis.register_function('${one}', function() end)`).join('\n')}`;

describe('functions at the entry node', () => {
  let host: ScriptHost;
  let world: World;
  let client: Client;

  before(async () => {
    host = await createTestHost();
  });

  beforeEach(async () => {
    world = await createWorld({ options: { loadLibrary: (text) => host.loadLibrary(text, () => undefined) } });
    client = await world.connect();
  });

  const names = (): readonly string[] => world.cluster.functions.libraries.all().map(({ name }) => name);

  it('FUNCTION changes the libraries of the cluster, or nothing', async () => {
    assert.equal(plain(await client.call('FUNCTION', 'LOAD', code('a', 'f'))), 'a');
    assert.equal(await client.error('FUNCTION', 'LOAD', code('a', 'g')), "ERR Library 'a' already exists");
    assert.equal(await client.error('FUNCTION', 'LOAD', 'REPLACE', code('b', 'f')), 'ERR Function f already exists');
    assert.equal(await client.error('FUNCTION', 'LOAD', 'NOW', code('a', 'f')), 'ERR Unknown option given: NOW');
    assert.match(
      await client.error('FUNCTION', 'LOAD', '#!lua name=c\nsyntax error'),
      /^ERR Error compiling function: /,
    );
    assert.deepEqual([names(), world.cluster.functions.revision], [['a'], 1]);
    assert.equal(plain(await client.call('FUNCTION', 'LOAD', 'replace', code('a', 'g'))), 'a');
    assert.equal(await client.error('FUNCTION', 'DELETE', 'b'), 'ERR Library not found');
    assert.equal(plain(await client.call('FUNCTION', 'DELETE', 'a')), 'OK');
    assert.deepEqual(names(), []);
  });

  it('FUNCTION RESTORE adds, replaces or exchanges all libraries of a dump', async () => {
    await client.call('FUNCTION', 'LOAD', code('a', 'f'));
    const dump = String(plain(await client.call('FUNCTION', 'DUMP')));
    await client.call('FUNCTION', 'LOAD', code('b', 'g'));
    assert.equal(await client.error('FUNCTION', 'RESTORE', dump), 'ERR Library a already exists');
    assert.equal(
      await client.error('FUNCTION', 'RESTORE', dump, 'x').then((text) => text.slice(0, 32)),
      'ERR Wrong restore policy given, ',
    );
    const cut = dump.slice(1);
    assert.equal(await client.error('FUNCTION', 'RESTORE', cut), 'ERR DUMP payload version or checksum are wrong');
    await client.call('FUNCTION', 'RESTORE', dump, 'REPLACE');
    assert.deepEqual(names(), ['a', 'b']);
    await client.call('FUNCTION', 'RESTORE', dump, 'FLUSH');
    assert.deepEqual(names(), ['a']);
  });

  it('FCALL travels with the revision of the libraries, and with the rights of its user', async () => {
    await client.call('FUNCTION', 'LOAD', code('a', 'f'));
    await client.call('ACL', 'SETUSER', 'guest', 'on', 'nopass', '~*', '+fcall');
    world.cluster.isHolding = true;
    await client.send('FCALL f 1 k');
    const guest = await world.connect();
    await guest.call('AUTH', 'guest', '');
    await guest.send('FCALL f 1 k');
    const sent = world.cluster.held.map(({ work: { call } }) => {
      const { revision, rights } = decodeSender(call?.argv[0] ?? Buffer.alloc(0));
      return [call?.command.name, revision, Buffer.from(rights).toString('latin1').split(' ', 1)[0]];
    });
    assert.deepEqual(sent, [
      ['%FCALL', 1, ''],
      ['%FCALL', 1, 'guest'],
    ]);
  });

  it('asks for the present libraries before it calls a function that it does not know', async () => {
    await client.call('FCALL', 'f', '0');
    assert.equal(world.cluster.functionText.refreshes, 1);
    await client.pipeline([['MULTI'], ['FCALL', 'f', '0'], ['EXEC']]);
    assert.equal(world.cluster.functionText.refreshes, 2);
    await client.call('FUNCTION', 'LOAD', code('a', 'f'));
    await client.call('FCALL', 'f', '0');
    assert.equal(world.cluster.functionText.refreshes, 2);
    world.cluster.functionText.isCurrent = false;
    await client.call('FCALL', 'f', '0');
    assert.equal(world.cluster.functionText.refreshes, 3);
  });

  it('CLIENT PAUSE WRITE lets a function pass that writes nothing', async () => {
    const reads =
      "#!lua name=a\nredis.register_function{function_name='f', callback=function() end, flags={'no-writes'}}";
    await client.call('FUNCTION', 'LOAD', reads);
    await client.call('FUNCTION', 'LOAD', code('b', 'g'));
    await client.call('CLIENT', 'PAUSE', '1000', 'WRITE');
    assert.notEqual(await client.send('FCALL f 0'), '');
    assert.equal(await client.send('FCALL g 0'), '');
  });
});
