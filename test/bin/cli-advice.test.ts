/** What kahuna-cli says when something is wrong or slow. The server is a socket with the answers of each test. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { mock } from 'node:test';
import { DEFAULT_OPTIONS, readCliOptions } from '../../src/bin/cli-options.ts';
import { CommandRunner } from '../../src/bin/cli-runner.ts';

const DOCS = '%2\r\n+get\r\n%0\r\n+config\r\n%1\r\n+subcommands\r\n%1\r\n+config|get\r\n%0\r\n';

describe('the advice of kahuna-cli', () => {
  let server: Server;
  /** Null ends the connection, and undefined leaves the command unanswered. */
  let answer: (name: string) => string | null | undefined;
  let warnings: string[];
  const sockets: Socket[] = [];
  const runners: CommandRunner[] = [];

  function connect(options = {}): (line: string) => Promise<number> {
    const port = (server.address() as AddressInfo | null)?.port ?? 0;
    const runner = new CommandRunner(
      { ...DEFAULT_OPTIONS, port, ...options },
      { print: () => undefined, warn: (text) => warnings.push(text) },
    );
    runners.push(runner);
    return (line) => runner.run(line.split(' '));
  }

  beforeEach(async () => {
    warnings = [];
    server = createServer((socket) => {
      sockets.push(socket.on('error', () => undefined));
      socket.on('data', (data) => {
        const reply = answer(data.toString('latin1').split('\r\n')[2]?.toUpperCase() ?? '');
        if (reply === null) socket.destroy();
        else if (reply !== undefined) socket.write(reply);
      });
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
  });

  afterEach(() => {
    mock.reset();
    for (const runner of runners.splice(0)) runner.close();
    for (const socket of sockets.splice(0)) socket.destroy();
    server.close();
  });

  it('names the command or sub-command that a misspelt one resembles', async () => {
    const replies = { HELLO: '+OK\r\n', COMMAND: DOCS, CONFIG: "-ERR unknown subcommand 'gte'\r\n" };
    answer = (name) => replies[name] ?? '-ERR unknown command\r\n';
    const run = connect();
    for (const line of ['docter', 'DOCTOR', 'gte k', 'config gte x', 'nonsense', 'help docter']) {
      assert.equal(await run(line), 1, line);
    }
    assert.deepEqual(warnings, [
      'did you mean doctor?',
      'did you mean doctor?',
      'did you mean GET?',
      'did you mean CONFIG GET?',
      'the server has no command "docter"; did you mean doctor?',
    ]);
  });

  it('suggests a sub-command without a server, but not for a command of Redis', async () => {
    answer = () => null;
    const run = connect();
    for (const line of ['docter', 'expire k 1', 'WATCH k']) assert.equal(await run(line), 2);
    assert.deepEqual(
      warnings.filter((text) => text.includes('did you mean')),
      ['did you mean doctor?'],
    );
  });

  it('names the option that an unknown one resembles', () => {
    for (const [word, meant] of Object.entries({ '--jsno': '--json', '--prot': '-p port', '--ssl': '--tls' })) {
      assert.throws(() => readCliOptions([word], {}), { message: `unknown option ${word}; did you mean ${meant}?` });
    }
  });

  const COMMANDS = ['PING', 'status', 'doctor', 'top', 'locks', 'backup create x', 'export x', 'import x'];

  it('exits with the code of a refused password if it is missing', async () => {
    answer = () => '-NOAUTH Authentication required.\r\n';
    for (const line of COMMANDS) {
      assert.equal(await connect()(line), 3, line);
      assert.match(warnings.pop() ?? '', /set KAHUNA_CLI_PASSWORD/, line);
    }
  });

  it('mentions --tls if the server ends the connection at the first bytes', async () => {
    answer = () => null;
    for (const line of COMMANDS) {
      assert.equal(await connect()(line), 2, line);
      assert.match(warnings.pop() ?? '', /add --tls/, line);
    }
    answer = () => '-ERR Protocol error\r\n';
    assert.equal(await connect({ tls: {} })('PING'), 2);
    assert.match(warnings.pop() ?? '', /omit --tls/);
  });

  it('says what it waits for, and nothing about a command that has ended', async () => {
    mock.timers.enable({ apis: ['setTimeout'] });
    for (const [line, notice] of Object.entries({
      'BLPOP k 0': /^waiting for a reply from 127\.0\.0\.1:\d+$/,
      'backup on-node create x': /^backup on-node create is still running$/,
      'locks acquire r --owner o --ttl 1s --wait 1h': /^waiting for the lock$/,
    })) {
      await new Promise<void>((resolve) => {
        answer = (name) => (name === 'HELLO' ? '+OK\r\n' : void resolve());
        void connect()(line);
      });
      mock.timers.tick(60_000);
      assert.match(warnings.splice(0).join('\n'), notice);
    }
    answer = () => '+OK\r\n';
    await connect()('PING');
    mock.timers.tick(60_000);
    assert.deepEqual(warnings, []);
  });

  it('says that an open transaction is discarded, unless its commit was sent', async () => {
    for (const [last, expected] of [
      ['GET k', [/transaction is discarded/, /^interrupted$/]],
      ['EXEC', [/may have been carried out/]],
    ] as const) {
      answer = (name) => (['HELLO', 'MULTI'].includes(name) ? '+OK\r\n' : void runners.at(-1)?.close());
      const run = connect();
      await run('MULTI');
      await run(last);
      assert.equal(warnings.length, expected.length);
      for (const pattern of expected) assert.match(warnings.shift() ?? '', pattern);
    }
  });
});
