/** Proves the settings table, reading from all sources, CONFIG GET/SET semantics, and that rewriting reads back. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { rewriteConfigFile } from '../../src/config/file.ts';
import { helpText } from '../../src/config/describe.ts';
import {
  defaultValues,
  findSetting,
  specOf,
  SECRET_STARS,
  SettingError,
  Settings,
  SETTING_NAMES,
  textOf,
  withText,
} from '../../src/config/live.ts';
import { readStartRequest } from '../../src/config/parse.ts';
import { residentBytesMax, scriptTimeMsMax, scriptUnpausedMsMax } from '../../src/config/effective-limits.ts';
import { listenAddresses } from '../../src/config/network-settings.ts';
import type { SettingValues } from '../../src/config/settings.ts';

type Files = Readonly<Record<string, string | Uint8Array>>;

interface Given {
  readonly args?: readonly string[];
  readonly environment?: Record<string, string>;
  readonly files?: Files;
}

const readFile =
  (files: Files) =>
  (path: string): Buffer => {
    const content = Object.hasOwn(files, path) ? files[path] : undefined;
    if (content === undefined) throw new Error('no such file');
    return Buffer.from(content);
  };

function start({ args = [], environment = {}, files = {} }: Given): SettingValues {
  const request = readStartRequest({ arguments: args, environment, readFile: readFile(files) });
  return request.kind === 'start' ? request.values : assert.fail(request.kind);
}

function refusal(given: Given): string {
  try {
    start(given);
  } catch (error) {
    if (error instanceof SettingError) return error.message;
    throw error;
  }
  return assert.fail('was accepted');
}

describe('config: the table', () => {
  for (const name of SETTING_NAMES) {
    it(`${name} reads its own default back`, () => {
      const values = defaultValues();
      const text = textOf(values, name);
      assert.deepEqual(withText(values, name, text)[name], values[name]);
      assert.match(specOf(name).doc, /^[A-Z0-9].*\.$/);
      assert.match(name, /^[a-z0-9]+([-_][a-z0-9]+)*$/);
    });
  }

  it('no name or alias is given twice', () => {
    const names = SETTING_NAMES.flatMap((name) => [name, ...specOf(name).aliases]);
    assert.equal(new Set(names).size, names.length);
  });

  it('defaults fit together', () => {
    assert.doesNotThrow(() => new Settings());
  });

  it('sizes, durations, switches and choices are read as people write them', () => {
    const cases: readonly (readonly [string, string, unknown])[] = [
      ['maxmemory', '1gb', 2 ** 30],
      ['maxmemory', '100MB', 100 * 2 ** 20],
      ['maxmemory', '100m', 100_000_000],
      ['maxmemory', '1k', 1000],
      ['maxmemory', '12345678', 12_345_678],
      ['command-timeout', '2s', 2000],
      ['command-timeout', '250', 250],
      ['version-retention', '7d', 604_800_000],
      ['protected-mode', 'NO', false],
      ['loglevel', 'INFO', 'notice'],
      ['log-level', 'warn', 'warning'],
      ['read-consistency', 'Lease', 'lease'],
      ['bind', '127.0.0.1  -::1', ['127.0.0.1', '-::1']],
      [
        'join',
        '10.0.0.1:7101, [::1]:7102',
        [
          { host: '10.0.0.1', port: 7101 },
          { host: '::1', port: 7102 },
        ],
      ],
      [
        'initial-cluster',
        'n1=h:1,n2=[fe80::1]:2',
        [
          { name: 'n1', host: 'h', port: 1 },
          { name: 'n2', host: 'fe80::1', port: 2 },
        ],
      ],
      ['slowlog-log-slower-than', '-1', -1],
    ];
    for (const [given, text, value] of cases) {
      const name = findSetting(given) ?? assert.fail();
      const values = withText(defaultValues(), name, text);
      assert.deepEqual(values[name], value, `${name} ${text}`);
      assert.deepEqual(withText(defaultValues(), name, textOf(values, name))[name], value, 'and reads back');
    }
  });

  it('output limits keep the classes that are not named', () => {
    const values = withText(defaultValues(), 'client-output-buffer-limit', 'normal 1mb 512kb 10');
    assert.equal(
      textOf(values, 'client-output-buffer-limit'),
      'normal 1048576 524288 10 slave 268435456 67108864 60 pubsub 33554432 8388608 60',
    );
  });

  it('a size or a duration with a fraction is refused with the value to write instead', () => {
    for (const [name, text, meant] of [
      ['max-data-size', '1.5gb', '1536mb'],
      ['maxmemory', '.5GB', '512mb'],
      ['maxmemory-clients', '1.1m', '1100000'],
      ['client-output-buffer-limit', 'normal 1mb 0.5mb 1', '512kb'],
      ['user-limits', 'ann 0 2.5mb 0', '2560kb'],
      ['command-timeout', '1.1s', '1100ms'],
      ['version-retention', '1.5h', '90m'],
    ] as const) {
      assert.match(
        refusal({ args: [`--${name}`, text] }),
        new RegExp(`fractions are not accepted, so write ${meant}$`),
      );
    }
    for (const text of ['0.1b', '1.5', '1,5gb', '2GiB', '1tb'])
      assert.match(refusal({ args: ['--max-data-size', text] }), /write a whole number of bytes, kb, mb or gb/);
  });

  it('CONFIG SET adds a hint only for settings that Redis lacks', () => {
    assert.throws(() => new Settings().set([['max-data-size', '1.5gb']]), { reason: /write 1536mb$/ });
    assert.throws(() => new Settings().set([['maxmemory', '1.5gb']]), { reason: 'argument must be a memory value' });
  });

  it('wrong values are refused in the words of Redis', () => {
    const cases: readonly (readonly [string, string, string])[] = [
      ['timeout', 'x', "argument couldn't be parsed into an integer"],
      ['timeout', '-1', 'argument must be between 0 and 2147483647 inclusive'],
      ['timeout', '1.5', "argument couldn't be parsed into an integer"],
      ['maxmemory', '1zb', 'argument must be a memory value'],
      ['maxmemory', '-1', 'argument must be a memory value'],
      ['maxmemory', '', 'argument must be a memory value'],
      ['protected-mode', 'maybe', "argument must be 'yes' or 'no'"],
      ['read-consistency', 'x', 'argument(s) must be one of the following: quorum, lease'],
      ['client-output-buffer-limit', 'foo', 'Wrong number of arguments in buffer limit configuration.'],
      ['read-consistency', 'constructor', 'argument(s) must be one of the following: quorum, lease'],
      [
        'client-output-buffer-limit',
        'constructor 1 1 1',
        'Invalid client class specified in buffer limit configuration.',
      ],
      ['client-output-buffer-limit', 'foo 1 1 1', 'Invalid client class specified in buffer limit configuration.'],
      [
        'client-output-buffer-limit',
        'normal x 1 1',
        'Error in hard, soft or soft_seconds setting in buffer limit configuration.',
      ],
      ['requirepass', 'a\nb', 'argument must not contain control characters'],
      ['node-id', '../x', 'argument must be 1 to 64 letters, digits, points, dashes or underscores'],
      [
        'replicaof',
        'h 1',
        'a node does not follow another server; nodes that start with the same initial-cluster replicate',
      ],
      ['initial-cluster', 'n1=h:1,n1=h:2', '"n1" is given twice'],
      ['initial-cluster', 'n1=h:1,n2=h:1', '"h:1" is given twice'],
      ['initial-cluster', 'h:1', '"h:1" is not name=host:port'],
      ['join', 'h:99999', '"h:99999" is not host:port (an IPv6 address goes in brackets)'],
      ['join', '::1:99', '"::1:99" is not host:port (an IPv6 address goes in brackets)'],
    ];
    for (const [name, text, reason] of cases) {
      assert.throws(
        () => withText(defaultValues(), findSetting(name) ?? assert.fail(), text),
        (error) => error instanceof SettingError && error.code === 'invalid' && error.reason === reason,
        `${name} ${text}`,
      );
    }
  });
});

describe('config: sources', () => {
  it('the command line wins over the environment, and that over the file, and that over the default', () => {
    const files = {
      'k.conf': '# comment\n\n port 1\nTIMEOUT 1\r\nmaxclients 1\ninclude "other file"\n',
      'other file': "requirepass 'a b'\n",
    };
    const values = start({
      args: ['k.conf', '--port', '3', '--bind', '::1', '127.0.0.1', '--node-id=x=y'.replace('=y', '')],
      environment: { KAHUNA_PORT: '2', KAHUNA_TIMEOUT: '2', HOME: '/' },
      files,
    });
    assert.deepEqual(
      [values.port, values.timeout, values.maxclients, values.requirepass, values.bind, values['node-id'], values.hz],
      [3, 2, 1, 'a b', ['::1', '127.0.0.1'], 'x', 10],
    );
  });

  it('quoting is that of Redis, in UTF-8', () => {
    const files = { f: 'requirepass "p\\"\\x41 é"\n' };
    assert.equal(start({ args: ['f'], files }).requirepass, 'p"A é');
  });

  it('an unknown or invalid setting stops the start, with its name and location', () => {
    assert.equal(refusal({ args: ['--prot', '1'] }), 'prot: no such setting (see --help); did you mean --port?');
    assert.match(refusal({ args: ['-port', '1'] }), /did you mean --port\?$/);
    assert.match(refusal({ args: ['f'], files: { f: 'maxmemroy 1' } }), /did you mean maxmemory\?$/);
    assert.equal(refusal({ args: ['--port'] }), 'port: a value is missing');
    assert.equal(refusal({ args: ['--port', '--timeout', '1'] }), 'port: a value is missing');
    assert.equal(
      refusal({ args: ['f', 'g'], files: { f: '' } }),
      'unexpected argument "g": settings are given as --name value',
    );
    assert.equal(refusal({ args: ['-x'] }), 'unexpected argument "-x": settings are given as --name value');
    assert.equal(
      refusal({ args: ['--port', '70000'] }),
      'port: argument must be between 0 and 65535 inclusive (command line)',
    );
    assert.equal(
      refusal({ environment: { KAHUNA_PORT: 'x' } }),
      "port: argument couldn't be parsed into an integer (environment variable KAHUNA_PORT)",
    );
    assert.equal(refusal({ args: ['f'] }), 'cannot read the configuration file f: no such file');
    assert.equal(refusal({ args: ['f'], files: { f: 'a b' } }), 'a: no such setting (f:1)');
    assert.equal(refusal({ args: ['f'], files: { f: '\nport' } }), 'port: a value is missing (f:2)');
    assert.equal(refusal({ args: ['f'], files: { f: 'port "1' } }), 'f:1: unbalanced quotes');
    assert.match(
      refusal({ args: ['f'], files: { f: 'unixsocket /x' } }),
      /^unixsocket: there is no socket file; .* \(f:1\)$/,
    );
    assert.equal(
      refusal({ args: ['--dir', 'data', 'my.conf'] }),
      'dir: takes one value, quoted if it has blanks (command line)',
    );
    assert.equal(
      refusal({ args: ['f'], files: { f: 'dir data # mine' } }),
      'dir: takes one value, quoted if it has blanks (f:1)',
    );
    assert.equal(refusal({ args: ['f'], files: { f: 'include f' } }), 'include: f is included more than 8 levels deep');
    const thrice = { args: ['f'], files: { f: 'include f\n'.repeat(3) } };
    assert.equal(refusal(thrice), 'include: f is included more than 8 levels deep');
  });

  it('all problems are told in one go', () => {
    const files = {
      f: 'port x\nfoo 1\n\\x1b[31m 1\nrename-command CONFIG ""\nuser a on\nsave 900\ndir "x\ntimeout 1\n',
    };
    assert.equal(
      refusal({ args: ['f', '--prot', '1', '--timeout', '-1'], files }),
      [
        '9 settings cannot be used:',
        'foo: no such setting (f:2)',
        '\\x1b[31m: no such setting (f:3)',
        'rename-command: commands cannot be renamed; set requirepass, and do not expose the port to untrusted clients (f:4)',
        'user: users are stored in the cluster; create them with ACL SETUSER (f:5)',
        'f:7: unbalanced quotes',
        'prot: no such setting (see --help); did you mean --port?',
        "port: argument couldn't be parsed into an integer (f:1)",
        'save: Invalid save parameters (f:6)',
        'timeout: argument must be between 0 and 2147483647 inclusive (command line)',
      ].join('\n  '),
    );
    const many = refusal({ args: ['f'], files: { f: 'x 1\n'.repeat(60) } });
    assert.equal(many.split('\n').length, 52);
    assert.match(many, /\n {2}and 10 more$/);
  });

  it('contradictions between settings, and missing files, are reported with all other problems', () => {
    const files = {
      f: 'foo 1\ncluster-secret-file gone\nheartbeat-interval 500ms\ninitial-cluster n2=h:1\nrejoin-token a\n',
    };
    assert.equal(
      refusal({ args: ['f'], files }),
      [
        '5 settings cannot be used:',
        'foo: no such setting (f:1)',
        'cluster-secret-file: cannot read gone: no such file',
        'heartbeat-interval: must be at most a third of election-timeout',
        'initial-cluster: does not name this node (node-id n1)',
        'rejoin-token: needs join',
      ].join('\n  '),
    );
    // Errors that only follow from an unreadable value are not reported.
    const follows = { f: 'node-id "a b"\ninitial-cluster n2=h:1\n' };
    assert.match(refusal({ args: ['f'], files: follows }), /^node-id: argument must be .* \(f:1\)$/);
  });

  it('a value that a later source overrides is not looked at', () => {
    const files = { f: 'timeout x\nclient-output-buffer-limit normal 1mb 0 0\n' };
    const environment = { KAHUNA_PORT: 'x' };
    const args = ['f', '--port', '7', '--timeout', '8', '--client-output-buffer-limit', 'pubsub', '0', '0', '0'];
    const values = start({ args, environment, files });
    assert.deepEqual([values.port, values.timeout], [7, 8]);
    // Except for a text that contains only a part of the value.
    assert.match(textOf(values, 'client-output-buffer-limit'), /^normal 1048576 0 0 .* pubsub 0 0 0$/);
  });

  it('variables that Kubernetes, Docker and kahuna-cli use are not for the server', () => {
    const environment = {
      KAHUNA_SERVICE_HOST: '10.0.0.1',
      KAHUNA_SERVICE_PORT: '6379',
      KAHUNA_SERVICE_PORT_REDIS: '6379',
      KAHUNA_PORT: 'tcp://10.0.0.1:6379',
      KAHUNA_PORT_6379_TCP: 'tcp://10.0.0.1:6379',
      KAHUNA_PORT_6379_TCP_PROTO: 'tcp',
      KAHUNA_PORT_6379_TCP_PORT: '6379',
      KAHUNA_PORT_6379_TCP_ADDR: '10.0.0.1',
      // A service named kahuna-cluster.
      KAHUNA_CLUSTER_SERVICE_HOST: '10.0.0.2',
      KAHUNA_CLUSTER_PORT: 'tcp://10.0.0.2:7000',
      KAHUNA_NAME: '/web/kahuna',
      KAHUNA_ENV_NODE_VERSION: '20',
      KAHUNA_CLI_PASSWORD: 'geheim',
    };
    assert.deepEqual(start({ environment }), defaultValues());
    assert.equal(start({ environment: { ...environment, KAHUNA_CLUSTER_PORT: '7' } })['cluster-port'], 7);
  });

  it('an unknown variable does not stop the start, and is reported with the one that it resembles', () => {
    const environment = { KAHUNA_URL: 'redis://db', KAHUNA_REQUIREPAS: 'x', KAHUNA_SERVICE_HOST: 'db' };
    const request = readStartRequest({ arguments: [], environment, readFile: readFile({}) });
    assert.equal(request.kind, 'start');
    assert.deepEqual(request.values, defaultValues());
    assert.deepEqual(Object.fromEntries(request.unknownVariables), {
      KAHUNA_REQUIREPAS: 'KAHUNA_REQUIREPASS',
      KAHUNA_URL: undefined,
    });
  });

  it('files are read with a byte-order mark and any line ends; other encodings are named', () => {
    const text = '# ä comment\nport 7\nrequirepass "é à"\n';
    const read = (content: Uint8Array): SettingValues => start({ args: ['f'], files: { f: content } });
    const expected = read(Buffer.from(text));
    assert.deepEqual([expected.port, expected.requirepass], [7, 'é à']);
    for (const same of [
      `\ufeff${text}`,
      text.replaceAll('\n', '\r\n'),
      text.replaceAll('\n', '\r'),
      text.replace('\n', '\r'),
    ]) {
      assert.deepEqual(read(Buffer.from(same)), expected);
    }
    const refused = (content: Uint8Array): string => refusal({ args: ['f'], files: { f: content } });
    const wide = Buffer.from(`\ufeff${text}`, 'utf16le');
    assert.equal(refused(wide), 'f is in UTF-16: save it as UTF-8');
    assert.equal(refused(Buffer.from(wide).swap16()), 'f is in UTF-16: save it as UTF-8');
    assert.match(refused(wide.subarray(2)), /^f contains zero bytes, as UTF-16 does/);
    assert.equal(refused(Buffer.from(text, 'latin1')), 'f:3: not UTF-8; save the file as UTF-8');
    // A comment may be in any encoding.
    assert.equal(read(Buffer.from('# ä\nport 7\n', 'latin1')).port, 7);
  });

  it('save adds up over the lines of a file, and an empty one begins anew', () => {
    const save = (...args: readonly string[]): string =>
      start({ args, files: { f: 'save 900 1\nsave 300 10\n', g: 'save 1 1\nsave ""\nsave 2 2\n' } }).save;
    assert.deepEqual([save('f'), save('g'), save('f', '--save', '5', '6')], ['900 1 300 10', '2 2', '5 6']);
  });

  it('settings of other versions of Redis are passed over in files, and told', () => {
    const files = { f: 'List-Max-Ziplist-Entries 5\nhz 10\n' };
    const request = readStartRequest({ arguments: ['f'], environment: {}, readFile: readFile(files) });
    assert.ok(request.kind === 'start');
    assert.deepEqual([[...request.ignored], [...request.given.keys()]], [['list-max-ziplist-entries'], ['hz']]);
  });

  it('the stock lines of Redis 8 and Valkey are ignored, but not a module or a user that an operator has added', () => {
    const lines = [
      'array-slice-size 4096',
      'primaryauth x',
      'loadmodule /usr/lib/redis/modules/rejson.so',
      'user default on nopass sanitize-payload ~* &* alldbs +@all',
    ];
    const files = { f: lines.join('\n') };
    const request = readStartRequest({ arguments: ['f'], environment: {}, readFile: readFile(files) });
    assert.ok(request.kind === 'start');
    assert.deepEqual([...request.ignored], ['array-slice-size', 'primaryauth', 'loadmodule', 'user']);
    assert.match(refusal({ args: ['f'], files: { f: 'loadmodule /opt/myrejson.so' } }), /modules are not supported/);
    assert.match(refusal({ args: ['f'], files: { f: 'user default on >secret ~* &* +@all' } }), /ACL SETUSER/);
  });

  it('settings that contradict each other are refused', () => {
    assert.match(refusal({ args: ['--heartbeat-interval', '500'] }), /^heartbeat-interval: .*election-timeout/);
    assert.match(refusal({ args: ['--initial-cluster', 'n2=h:1'] }), /^initial-cluster: does not name this node/);
    assert.match(refusal({ args: ['--rejoin-token', 'a'] }), /^rejoin-token: needs join/);
  });

  it('the secret may come from a file, and from one source only', () => {
    const files = { s: ' hidden \nrest' };
    assert.equal(start({ args: ['--cluster-secret-file', 's'], files })['cluster-secret'], 'hidden');
    assert.match(
      refusal({ args: ['--cluster-secret-file', 's', '--cluster-secret', 'x'], files }),
      /cannot be given with/,
    );
    assert.match(refusal({ args: ['--cluster-secret-file', 'x'], files }), /cannot read x/);
    assert.match(refusal({ args: ['--cluster-secret-file', 's'], files: { s: '\n' } }), /empty first line/);
  });

  it('--help and --version are requests of their own', () => {
    const read = (...args: string[]): string =>
      readStartRequest({ arguments: args, environment: {}, readFile: readFile({}) }).kind;
    assert.equal(read('--help'), 'help');
    assert.equal(read('--port', '1', '-h'), 'help');
    assert.equal(read('--version'), 'version');
    for (const name of SETTING_NAMES) {
      if (!['fixed', 'inert'].includes(specOf(name).topic)) assert.ok(helpText().includes(`--${name} `), name);
    }
  });

  it('start settings never throw anything but SettingError', async () => {
    const word = fc.oneof(
      fc.string({ maxLength: 12 }),
      fc.constantFrom(...SETTING_NAMES.map((name) => `--${name}`), '--', 'f', '1gb'),
    );
    await fc.assert(
      fc.property(fc.array(word, { maxLength: 6 }), fc.string(), (args, content) => {
        try {
          readStartRequest({ arguments: args, environment: {}, readFile: readFile({ f: content }) });
        } catch (error) {
          assert.ok(error instanceof SettingError);
        }
      }),
      { numRuns: 2000 },
    );
  });
});

describe('config: live changes', () => {
  const fails = (settings: Settings, code: string, ...changes: (readonly [string, string])[]): void => {
    const before = settings.values;
    assert.throws(
      () => {
        settings.set(changes);
      },
      (error) => error instanceof SettingError && error.code === code,
    );
    assert.equal(settings.values, before);
  };

  it('changes all or nothing', () => {
    const settings = new Settings();
    fails(settings, 'invalid', ['timeout', '5'], ['maxclients', '0']);
    fails(settings, 'unknown', ['timeout', '5'], ['foo', '1']);
    fails(settings, 'immutable', ['timeout', '5'], ['node-id', 'x']);
    fails(settings, 'duplicate', ['timeout', '5'], ['TIMEOUT', '6']);
    fails(settings, 'duplicate', ['loglevel', 'debug'], ['log-level', 'debug']);
    fails(settings, 'invalid', ['tls-port', '65536']);
    fails(settings, 'immutable', ['databases', '16']);
    // Names are checked before values.
    fails(settings, 'unknown', ['timeout', 'x'], ['foo', '1']);
    settings.set([
      ['TimeOut', '5'],
      ['appendfsync', 'always'],
      ['maxmemory', '10mb'],
    ]);
    assert.equal(settings.values.timeout, 5);
    assert.equal(settings.values.maxmemory, 10_485_760);
  });

  it('tells the listeners of what changed, once, after the change', () => {
    const settings = new Settings();
    const heard: string[] = [];
    settings.onChange('timeout', (values) => heard.push(`timeout ${values.timeout} ${settings.values.maxclients}`));
    settings.onChange('maxclients', (values) => heard.push(`maxclients ${values.maxclients}`));
    settings.set([
      ['timeout', '7'],
      ['maxclients', '9'],
    ]);
    settings.set([['timeout', '7']]);
    assert.deepEqual(heard, ['timeout 7 9', 'maxclients 9']);
  });

  it('shows what is asked for, aliases too, and never a secret', () => {
    const settings = new Settings();
    const show = (pattern: RegExp): Record<string, string> =>
      Object.fromEntries(settings.shown((name) => pattern.test(name)));
    assert.deepEqual(show(/^requirepass$/), { requirepass: '' });
    settings.set([['requirepass', 'geheim']]);
    assert.deepEqual(show(/^requirepass$/), { requirepass: SECRET_STARS });
    assert.equal(JSON.stringify(settings.shown(() => true)).includes('geheim'), false);
    assert.deepEqual(show(/^(lua-time-limit|busy-reply-threshold)$/), {
      'lua-time-limit': '5000',
      'busy-reply-threshold': '5000',
    });
    assert.deepEqual(show(/^(save|appendonly|databases)$/), { databases: '16', save: '', appendonly: 'yes' });
  });

  it('a script may take lua-time-max, and in a cluster a third of election-timeout where it cannot pause', () => {
    const { values } = new Settings();
    assert.equal(scriptTimeMsMax(values), 60_000);
    assert.equal(scriptTimeMsMax({ ...values, 'lua-time-max': 0 }), Number.POSITIVE_INFINITY);
    const limits = [true, false].map((isAlone) => scriptUnpausedMsMax(values, isAlone));
    assert.deepEqual(limits, [Number.POSITIVE_INFINITY, 333]);
  });

  it('maxmemory 0 and bind are made into what the node uses', () => {
    const settings = new Settings();
    settings.set([['maxmemory', '0']]);
    assert.equal(residentBytesMax(settings.values), 256 * 2 ** 20);
    settings.set([['maxmemory', '1']]);
    assert.equal(residentBytesMax(settings.values), 8 * 2 ** 20);
    assert.deepEqual(listenAddresses(settings.values.bind), [
      { host: '0.0.0.0', isOptional: false },
      { host: '::', isOptional: true },
    ]);
  });
});

describe('config: rewriting the file', () => {
  const reread = (content: string): SettingValues => start({ args: ['f'], files: { f: content, other: '' } });
  const rewrite = (content: string, values: SettingValues): string =>
    rewriteConfigFile(Buffer.from(content), values).toString();

  it('keeps comments and what is in force, replaces what changed, adds what is new', () => {
    const settings = new Settings(start({ args: ['f'], files: { f: 'port 7000\n' } }));
    settings.set([
      ['timeout', '5'],
      ['requirepass', 'a "b" c'],
      ['maxmemory', '100mb'],
    ]);
    const content = '# mine\nport 7000\n\ninclude other\nTimeout  4\ntimeout 3\nmaxmemory 100mb\n';
    assert.equal(
      rewrite(content, settings.values),
      '# mine\nport 7000\n\ninclude other\ntimeout 5\nmaxmemory 100mb\n# Generated by CONFIG REWRITE\nrequirepass "a \\"b\\" c"\n',
    );
  });

  it('a value that several lines gave together is kept whole', () => {
    const content =
      'client-output-buffer-limit pubsub 64mb 0 0\nclient-output-buffer-limit normal 1gb 0 0\ntimeout 5\n';
    const values = start({ args: ['f'], files: { f: content } });
    assert.deepEqual(reread(rewrite(content, values)), values);
  });

  it('comments in another encoding, and files with old line ends, survive', () => {
    const values = start({ args: ['--timeout', '5'] });
    const latin1 = Buffer.from('# ä\ntimeout 4\n', 'latin1');
    assert.deepEqual(rewriteConfigFile(latin1, values), Buffer.from('# ä\ntimeout 5\n', 'latin1'));
    assert.equal(rewrite('\ufeff# x\rtimeout 4\r', values), '# x\ntimeout 5\n');
  });

  it('rewriting twice changes nothing more', () => {
    const settings = new Settings();
    settings.set([['timeout', '5']]);
    const once = rewrite('', settings.values);
    assert.equal(once, '# Generated by CONFIG REWRITE\ntimeout 5\n');
    assert.equal(rewrite(once, settings.values), once);
    settings.set([['maxclients', '7']]);
    const more = rewrite(once, settings.values);
    assert.equal(more, `${once}maxclients 7\n`);
  });

  it('any password is one line, and reads back as itself', async () => {
    await fc.assert(
      fc.property(fc.string({ unit: 'grapheme', maxLength: 20 }), (password) => {
        const settings = new Settings();
        try {
          settings.set([['requirepass', password]]);
        } catch (error) {
          assert.ok(error instanceof SettingError);
          return;
        }
        const content = rewrite('', settings.values);
        assert.ok(content.split('\n').length <= 3);
        assert.equal(reread(content).requirepass, password);
      }),
      { numRuns: 500 },
    );
  });
});
