import assert from 'node:assert/strict';
import { CommandDocs } from '../../src/bin/cli-docs.ts';
import { formatForPeople, formatJson, formatRaw } from '../../src/bin/cli-format.ts';
import { readCliOptions } from '../../src/bin/cli-options.ts';
import { ConnectionState } from '../../src/bin/cli-state.ts';
import {
  DoubleReply,
  ErrorReply,
  MapReply,
  NULL_ARRAY,
  OK,
  QUEUED,
  type Reply,
  SetReply,
  Status,
  VerbatimReply,
} from '../../src/resp/reply.ts';

describe('kahuna-cli', () => {
  it('shows replies to people as redis-cli does', () => {
    const cases: readonly (readonly [Reply, string])[] = [
      [OK, 'OK\n'],
      [Buffer.from('a"\n\x00\xffé', 'latin1'), '"a\\"\\n\\x00\\xff\\xe9"\n'],
      [5, '(integer) 5\n'],
      [null, '(nil)\n'],
      [NULL_ARRAY, '(nil)\n'],
      [true, '(true)\n'],
      [new DoubleReply(1.5), '(double) 1.5\n'],
      [new ErrorReply('ERR x'), '(error) ERR x\n'],
      [new VerbatimReply('txt', 'a\nb'), 'a\nb\n'],
      [[], '(empty array)\n'],
      [['a', [1, []], 'b'], '1) "a"\n2) 1) (integer) 1\n   2) (empty array)\n3) "b"\n'],
      [
        new MapReply([
          ['k', 'v'],
          ['l', [1]],
        ]),
        '1# "k" => "v"\n2# "l" => 1) (integer) 1\n',
      ],
      [new SetReply(['x']), '1~ "x"\n'],
    ];
    for (const [reply, shown] of cases) assert.equal(formatForPeople(reply), shown);
  });

  it('shows reports as text, in either protocol', () => {
    assert.equal(formatForPeople('a:1\r\nb:2\r\n', ['info']), 'a:1\r\nb:2\r\n');
    assert.equal(formatForPeople('id=1', ['Client', 'list']), 'id=1\n');
    assert.equal(formatForPeople(new VerbatimReply('txt', 'a\n')), 'a\n');
    assert.equal(formatForPeople('a\n', ['GET', 'info']), '"a\\n"\n');
    assert.equal(formatForPeople(new ErrorReply('ERR x'), ['INFO']), '(error) ERR x\n');
  });

  it('shows programs the bytes alone', () => {
    assert.equal(
      formatRaw(['a', Buffer.from('\xff', 'latin1'), null, [1, new MapReply([['k', 'v']])]]),
      'a\n\xff\n\n1\nk\nv\n',
    );
  });

  it('shows each reply as one line of JSON', () => {
    const text = Buffer.from('"é→\n', 'utf8').toString('latin1');
    const cases: readonly (readonly [Reply, string])[] = [
      [OK, '"OK"'],
      [text, JSON.stringify('"é→\n')],
      ['\xff', '"ÿ"'],
      [9223372036854775807n, '9223372036854775807'],
      [null, 'null'],
      [NULL_ARRAY, 'null'],
      [new DoubleReply(Number.POSITIVE_INFINITY), '"Infinity"'],
      [new ErrorReply('ERR x'), '{"error":"ERR x"}'],
      [['a', [1, true], new MapReply([['k', ['v']]])], '["a",[1,true],{"k":["v"]}]'],
    ];
    for (const [reply, shown] of cases) {
      assert.equal(Buffer.from(formatJson(reply), 'latin1').toString('utf8'), `${shown}\n`);
    }
  });

  it('reads options up to the command, and the command as it stands', () => {
    const request = readCliOptions(['-p', '7000', '-n', '3', '-2', '--raw', 'SET', '-p', 'x'], {
      KAHUNA_CLI_PASSWORD: 'secret',
    });
    assert.deepEqual(request, {
      kind: 'run',
      options: {
        host: '127.0.0.1',
        port: 7000,
        user: 'default',
        password: 'secret',
        database: 3,
        protocol: 2,
        output: 'raw',
        repeat: 1,
        intervalMs: 0,
        isLastFromInput: false,
        command: ['SET', '-p', 'x'],
      },
    });
    for (const wrong of [
      ['-p'],
      ['-p', 'x'],
      ['-p', '70000'],
      ['--nope'],
      ['-n', '16'],
      ['-p', '0.5'],
      ['-n', '1.5'],
      ['-r', '2.5'],
    ])
      assert.throws(() => readCliOptions(wrong, {}), Error);
    assert.equal(readCliOptions(['--help'], {}).kind, 'help');
  });

  it('takes a flag only by its whole name, and the next word as its value', () => {
    for (const word of ['-help', '-auth', '-p7000', '--user=ann', '-2x', '--', '-', '-h host'])
      assert.throws(() => readCliOptions([word, 'PING'], {}), new RegExp(`^Error: unknown option ${word}(;|$)`));
    assert.throws(() => readCliOptions(['--user'], {}), { message: '--user needs a value' });
    const request = readCliOptions(['-c', '-e', '--no-auth-warning', '--pass', '--help', '--json', '--no-raw'], {});
    assert.equal(request.kind, 'run');
    assert.deepEqual([request.options.password, request.options.output], ['--help', 'people']);
  });

  it('accepts the database of ephemeral keys', () => {
    for (const line of ['-n 255', '-u redis://h/255']) {
      const request = readCliOptions(line.split(' '), {});
      assert.equal(request.kind === 'run' && request.options.database, 255);
    }
    assert.throws(() => readCliOptions(['-n', '254'], {}), /at most 15, or 255/);
  });

  it('repeats a command without end for -r -1', () => {
    const request = readCliOptions(['-r', '-1', '-i', '1', 'PING'], {});
    assert.equal(request.kind, 'run');
    assert.deepEqual([request.options.repeat, request.options.command], [1e9, ['PING']]);
  });

  it('reads an address with user, password and database', () => {
    const read = (url: string): readonly unknown[] => {
      const request = readCliOptions(['-u', url, 'PING'], {});
      assert.equal(request.kind, 'run');
      const { host, port, user, password, database } = request.options;
      return [host, port, user, password, database];
    };
    assert.deepEqual(read('redis://ann:p%40ss@example.test:7000/3'), ['example.test', 7000, 'ann', 'p@ss', 3]);
    assert.deepEqual(read('redis://secret@[::1]'), ['::1', 6379, 'default', 'secret', 0]);
    assert.deepEqual(read('redis://:secret@localhost'), ['localhost', 6379, 'default', 'secret', 0]);
    for (const wrong of ['localhost:1', 'redis://h:70000', 'redis://h/16', 'redis://%zz@h', 'http://h']) {
      assert.throws(() => read(wrong), /^Error: -u: the address /);
    }
  });

  it('encrypts for --tls and rediss://, and refuses TLS flags that would have no effect', () => {
    const read = (line: string): unknown => {
      const request = readCliOptions(line.split(' '), {});
      assert.equal(request.kind, 'run');
      return request.options.tls;
    };
    assert.deepEqual(read('-u rediss://h PING'), {});
    assert.deepEqual(read('--sni db --tls -u redis://h'), { sni: 'db' });
    assert.throws(() => read('--cacert ca.pem PING'), /--cacert needs --tls/);
    assert.throws(() => read('--tls --cert c.pem'), /need each other/);
  });

  it('tells usage and summary of a command, from maps and from flat arrays', () => {
    const flat = [
      'set',
      [
        'summary',
        'Sets it',
        'group',
        'string',
        'arguments',
        [
          ['name', 'key', 'type', 'key', 'flags', ['multiple']],
          [
            'name',
            'condition',
            'type',
            'oneof',
            'flags',
            [new Status('optional')],
            'arguments',
            [
              ['name', 'nx', 'type', 'pure-token', 'token', 'NX'],
              ['name', 'seconds', 'type', 'integer', 'token', 'EX'],
            ],
          ],
        ],
      ],
      'config',
      ['summary', 'A container', 'subcommands', new MapReply([['config|get', new MapReply([['summary', 'Reads']])]])],
    ];
    const docs = new CommandDocs(flat);
    assert.equal(
      docs.help(['set']),
      '\n  SET key [key ...] [NX | EX seconds]\n  summary: Sets it\n  group: string\n\n',
    );
    assert.equal(docs.help(['Config']), '\n  CONFIG: A container\n\n  CONFIG GET\n      Reads\n\n');
    assert.equal(docs.help(['config', 'get']), docs.help(['config|get']));
    assert.equal(docs.help(['@String']), '\n  SET key [key ...] [NX | EX seconds]\n      Sets it\n\n');
    assert.equal(docs.hint(['set']), 'key [key ...] [NX | EX seconds]');
    assert.equal(docs.hint(['set', 'k']), '[key ...] [NX | EX seconds]');
    for (const unknown of ['nosuch', '@nosuch']) assert.equal(docs.help([unknown]), null);
  });

  it('completes commands and subcommands in the case in which they are typed', () => {
    const docs = new CommandDocs(['set', [], 'select', [], 'config', ['subcommands', ['config|get', []]]]);
    const complete = (line: string): unknown => docs.complete(line, ['STATUS']);
    assert.deepEqual(complete('s'), [['select ', 'set ', 'status '], 's']);
    assert.deepEqual(complete('SE'), [['SELECT ', 'SET '], 'SE']);
    assert.deepEqual(complete('help s'), [['select ', 'set '], 's']);
    assert.deepEqual(complete('config  g'), [['get '], 'g']);
    assert.deepEqual(complete('CONFIG '), [['GET '], '']);
    assert.deepEqual(complete('set k'), [[], 'k']);
  });

  it('shows in the prompt which database commands go to, and whether a transaction is open', () => {
    const state = new ConnectionState(0);
    const refused = new ErrorReply('ERR no');
    const steps: readonly (readonly [command: string, reply: Reply, prompt: string])[] = [
      ['select 3', OK, 'a[3]> '],
      ['SELECT 99', refused, 'a[3]> '],
      ['MULTI', OK, 'a[3](TX)> '],
      ['KAHUNA.TX COMMIT', refused, 'a[3](TX)> '],
      ['SELECT 4', QUEUED, 'a[4](TX)> '],
      ['EXEC', new ErrorReply('EXECABORT x'), 'a[3]> '],
      ['KAHUNA.TX BEGIN', 'id', 'a[3](TX)> '],
      ['EXEC', refused, 'a[3](TX)> '],
      ['kahuna.tx commit', new ErrorReply('CONFLICT x'), 'a[3]> '],
      ['MULTI', OK, 'a[3](TX)> '],
      ['RESET', new Status('RESET'), 'a> '],
    ];
    for (const [command, reply, prompt] of steps) {
      state.answered(command.split(' '), reply);
      assert.equal(state.prompt('a'), prompt, command);
    }
    state.answered(['MULTI'], OK);
    state.disconnected();
    assert.equal(state.prompt('a'), 'a(TX lost)> ');
    state.unanswered(['discard']);
    assert.equal(state.prompt('a'), 'a> ');
  });
});
