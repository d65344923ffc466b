/**
 * Libraries and their functions. The errors are those that Redis 7.2.6 answered to the same libraries and calls.
 */
import assert from 'node:assert/strict';
import { Libraries } from '../../src/commands/framework/libraries.ts';
import { encodeSender } from '../../src/commands/scripts/sender.ts';
import { ErrorReply, ReplyError } from '../../src/resp/reply.ts';
import type { ScriptHost } from '../../src/scripting/host.ts';
import { createTestHost, encode, ScriptClient, SteppingClock } from './script-client.ts';

const silent = (): void => undefined;

describe('a library of functions', () => {
  let host: ScriptHost;

  before(async () => {
    host = await createTestHost();
  });

  const problemOf = (code: string): string => {
    const loaded = host.loadLibrary(code, silent);
    return loaded instanceof ErrorReply ? loaded.text : '';
  };

  it('begins with its engine and name', () => {
    const badName =
      'Library names can only contain letters, numbers, or underscores(_) and must be at least one character long';
    const heads: Record<string, string> = {
      '': 'Missing library metadata',
      'return 1': 'Missing library metadata',
      '#!lua': 'Invalid library metadata',
      "#!lua name='\nx": 'Invalid library metadata',
      '#!lua name=l\0b\nx': 'Invalid library metadata',
      '#!lua\nx': 'Library name was not given',
      '#!lua name=\nx': badName,
      '#!lua name=a-b\nx': badName,
      '#!lua name=a name=b\nx': 'Invalid metadata value, name argument was given multiple times',
      '#!lua name=a flags=no-writes\nx': 'Invalid metadata value given: flags=no-writes',
      '#!foo name=a\nx': "Engine 'foo' not found",
      '#! name=a\nx': "Engine '' not found",
    };
    for (const [code, text] of Object.entries(heads)) assert.equal(problemOf(code), `ERR ${text}`, code);
    assert.equal(problemOf('#!LUA  NAME="sp"\nredis.register_function(\'f\', function() end)'), '');
  });

  it('registers functions while it is loaded, and can do little else', () => {
    const absent = (name: string): string =>
      `ERR user_function:2: Script attempted to access nonexistent global variable '${name}'`;
    const bodies: Record<string, string> = {
      'a=1': 'ERR user_function:2: Attempt to modify a readonly table',
      'redis.x=1': 'ERR user_function:2: Attempt to modify a readonly table',
      'local x=math.random()': absent('math'),
      'local x=tostring(1)': absent('tostring'),
      'local x=_G': absent('_G'),
      "redis.call('ping')": absent('call'),
      'redis.setresp(3)': absent('setresp'),
      'redis.register_function()': 'ERR wrong number of arguments to redis.register_function',
      "redis.register_function('f', function() end, 3)": 'ERR wrong number of arguments to redis.register_function',
      "redis.register_function('f')":
        'ERR calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments).',
      "redis.register_function('f', 2)": 'ERR second argument to redis.register_function must be a function',
      'redis.register_function({}, function() end)': 'ERR first argument to redis.register_function must be a string',
      'redis.register_function{}': 'ERR redis.register_function must get a function name argument',
      'redis.register_function{1}': 'ERR unknown argument given to redis.register_function',
      "redis.register_function{function_name='f'}": 'ERR redis.register_function must get a callback argument',
      "redis.register_function{function_name='f', callback=1}":
        'ERR callback argument given to redis.register_function must be a function',
      "redis.register_function{function_name='f', callback=function() end, flags=1}":
        'ERR flags argument to redis.register_function must be a table representing function flags',
      "redis.register_function{function_name='f', callback=function() end, flags={'bad'}}": 'ERR unknown flag given',
      "redis.register_function('a b', function() end)":
        'ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long',
      "redis.register_function('f', function() end) redis.register_function('f', function() end)":
        'ERR Function already exists in the library',
    };
    for (const [body, text] of Object.entries(bodies)) {
      assert.equal(problemOf(`#!lua name=l\n${body}`), `ERR Error registering functions: ${text}`, body);
    }
    assert.equal(problemOf('#!lua name=l\nreturn 1'), 'ERR No functions registered');
    assert.equal(
      problemOf('#!lua name=l\nsyntax error here'),
      "ERR Error compiling function: user_function:2: '=' expected near 'error'",
    );
  });

  it('has half a second for that', async () => {
    const clock = new SteppingClock();
    const slow = await createTestHost({}, clock);
    clock.stepMs = 10;
    const loaded = slow.loadLibrary('#!lua name=l\nwhile true do end', silent);
    assert.ok(loaded instanceof ErrorReply);
    assert.equal(loaded.text, 'ERR Error registering functions: ERR FUNCTION LOAD timeout');
  });

  it('may register its functions through server', () => {
    assert.equal(problemOf("#!lua name=l\nserver.register_function('f', function() end)"), '');
  });

  it('tells names, descriptions and flags of its functions, and writes to the log', () => {
    const lines: string[] = [];
    const code = `#!lua name=l
      redis.log(redis.LOG_WARNING, 'version', redis.REDIS_VERSION)
      redis.register_function{FUNCTION_NAME='f', callback=function() end, flags={'allow-oom', 'NO-WRITES'}, description='what'}
      redis.register_function(12, redis.log)`;
    const loaded = host.loadLibrary(code, (level, message) => lines.push(`${level} ${message}`));
    assert.deepEqual(loaded, {
      name: 'l',
      code,
      functions: [
        { name: 'f', description: 'what', flags: ['no-writes', 'allow-oom'] },
        { name: '12', description: null, flags: [] },
      ],
    });
    assert.deepEqual(lines, ['3 version 7.2.5']);
  });
});

describe('a function', () => {
  let host: ScriptHost;
  let client: ScriptClient;
  let libraries: Libraries;
  const functions = {
    revision: 3,
    find: (name: string) => libraries.find(name),
  };

  before(async () => {
    host = await createTestHost({ instructionsPerCheck: 10 });
  });

  beforeEach(() => {
    libraries = Libraries.none;
    client = new ScriptClient(host, { functions });
  });

  const load = (code: string): void => {
    const library = host.loadLibrary(code, silent);
    assert.ok(!(library instanceof ErrorReply), library instanceof ErrorReply ? library.text : '');
    // As on a node that has read them from the catalogue.
    libraries = Libraries.fromText(libraries.with([library]).toText());
  };
  const call = (body: string, { flags = '', name = 'FCALL' } = {}, ...words: string[]): string => {
    load(
      `#!lua name=l\nredis.register_function{function_name='f', callback=function(keys, args) ${body} end, flags={${flags}}}`,
    );
    return encode(client.run(name, 'f', ...(words.length === 0 ? ['0'] : words)));
  };
  const on = ' script: f, on @user_function:2.\r\n';

  it('gets its keys and arguments, in no globals', () => {
    assert.equal(
      call('return {keys, args}', {}, '2', 'a', 'b', 'c'),
      '*2\r\n*2\r\n$1\r\na\r\n$1\r\nb\r\n*1\r\n$1\r\nc\r\n',
    );
    const absent = "-ERR user_function:2: Script attempted to access nonexistent global variable 'KEYS'";
    assert.equal(call('return KEYS'), `${absent}${on}`);
    assert.equal(call('return redis.register_function'), '$-1\r\n');
    assert.equal(call('a = 1'), `-ERR user_function:2: Attempt to modify a readonly table${on}`);
    assert.equal(call("return redis.call('fcall', 'f', 0)"), `-ERR This Redis command is not allowed from script${on}`);
    load(`#!lua name=m\nlocal r = redis.register_function\nr('g', function() r('h', function() end) end)`);
    const tooLate = '-ERR redis.register_function can only be called on FUNCTION LOAD command';
    assert.equal(encode(client.run('FCALL', 'g', '0')), `${tooLate} script: g, on @user_function:3.\r\n`);
  });

  it('is found in any case, before its arguments are looked at', () => {
    assert.equal(encode(client.run('FCALL', 'f', 'x')), '-ERR Function not found\r\n');
    assert.equal(call('return 1', {}, 'x'), '-ERR Bad number of keys provided\r\n');
    assert.equal(call('return 1', {}, '-1'), "-ERR Number of keys can't be negative\r\n");
    assert.equal(call('return 1', {}, '1'), "-ERR Number of keys can't be greater than number of args\r\n");
    assert.equal(encode(client.run('FCALL', 'F', '0')), ':1\r\n');
  });

  it('writes unless its flags or the command forbid it', () => {
    const set = "return redis.call('set', 'x', 1)";
    const refused = `-ERR Write commands are not allowed from read-only scripts.${on}`;
    const wrongCommand = '-ERR Can not execute a script with write flag using *_ro command.\r\n';
    assert.equal(call(set), '+OK\r\n');
    assert.equal(call(set, { flags: "'no-writes'" }), refused);
    assert.equal(call(set, { name: 'FCALL_RO' }), wrongCommand);
    assert.equal(call(set, { name: 'FCALL_RO', flags: "'no-writes'" }), refused);
    assert.equal(call("return redis.call('get', 'x')", { name: 'FCALL_RO', flags: "'no-writes'" }), '$1\r\n1\r\n');
  });

  it('belongs to one version of its library, also when that is replaced while it runs', () => {
    const code = (version: number): string =>
      `#!lua name=l\nlocal v = ${version}\nlocal function w() return ${version} end
       redis.register_function('f', function() local n = 0 for i = 1, 100 do n = n + 1 end return {v, n, w()} end)`;
    load(code(1));
    client.pauseOften();
    let isReplaced = false;
    const during: string[] = [];
    client.onPause = () => {
      if (isReplaced) return;
      isReplaced = true;
      load(code(2));
      during.push(encode(client.run('FCALL', 'f', '0')));
    };
    assert.equal(encode(client.run('FCALL', 'f', '0')), '*3\r\n:1\r\n:100\r\n:1\r\n');
    assert.deepEqual(during, ['*3\r\n:2\r\n:100\r\n:2\r\n']);
    assert.equal(encode(client.run('FCALL', 'f', '0')), '*3\r\n:2\r\n:100\r\n:2\r\n');
  });

  it('is ended by FUNCTION KILL, not by SCRIPT KILL', () => {
    client.pauseOften();
    const told: string[] = [];
    client.onPause = () => {
      const script = client.view.script;
      if (told.length > 0 || script === null) return;
      told.push(encode(script.kill('SCRIPT')), encode(script.kill('FUNCTION')), script.argv.join(' '));
    };
    const killed = `-ERR Script killed by user with SCRIPT KILL...${on}`;
    assert.equal(call('while true do end', {}, '1', 'k', 'a'), killed);
    const busy = '-BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.\r\n';
    assert.deepEqual(told, [busy, '+OK\r\n', 'FCALL f 1 k a']);
  });

  it('does not run at a node that lags behind the one which sent the call', () => {
    load("#!lua name=l\nredis.register_function('f', function() return 1 end)");
    const sent = (revision: number): string => {
      const sender = encodeSender(Buffer.from('FCALL'), { revision, rights: Buffer.alloc(0) });
      return encode(client.send('%FCALL', sender, Buffer.from('f'), Buffer.from('0')));
    };
    assert.equal(sent(3), ':1\r\n');
    assert.match(sent(4), /^-TRYAGAIN /);
  });
});

describe('all libraries', () => {
  const refusal =
    (text: string) =>
    (error: unknown): boolean =>
      error instanceof ReplyError && error.reply.text === text;
  const library = (name: string, ...functions: string[]): Parameters<Libraries['with']>[0][number] => ({
    name,
    code: `#!lua name=${name}\n\0\xff`,
    functions: functions.map((one) => ({ name: one, description: null, flags: ['no-writes'] })),
  });

  it('have each function once, in any case', () => {
    const libraries = Libraries.none.with([library('b', 'f', 'g'), library('a', 'h')]);
    assert.throws(() => libraries.with([library('c', 'G')]), refusal('ERR Function G already exists'));
    const replaced = libraries.with([library('b', 'G')]);
    assert.deepEqual(
      [replaced.find('f'), replaced.find('g')?.called.name, replaced.functionCount],
      [undefined, 'G', 2],
    );
    assert.deepEqual(Libraries.fromText(libraries.toText()).all(), [library('a', 'h'), library('b', 'f', 'g')]);
    assert.deepEqual(libraries.without('b').all(), [library('a', 'h')]);
  });

  it('are limited in number and size', () => {
    const many = Array.from({ length: 1_001 }, (_, i) => library(`l${i}`, `f${i}`));
    assert.throws(() => Libraries.none.with(many).toText(), refusal('ERR there are at most 1000 libraries'));
    assert.ok(Libraries.none.with(many.slice(1)).toText());
    const long = { ...library('a', 'f'), code: 'x'.repeat(900_000) };
    assert.throws(
      () => Libraries.none.with([long]).toText(),
      refusal('ERR all libraries together take at most 900000 bytes'),
    );
  });

  it('sends the case of the name as white space before the revision', () => {
    const sent = (name: string): Buffer => encodeSender(Buffer.from(name), { revision: 12, rights: Buffer.from('r') });
    assert.equal(String(sent('FCALL')), '12 r');
    assert.equal(String(sent('fcalL')), '\t\t\t\t\n12 r');
    assert.equal(Number(String(sent('fcalL')).split(' ')[0]), 12);
  });
});
