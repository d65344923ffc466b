/**
 * The prompt of kahuna-cli, with typed input from a stream; the server is a socket with the answers of each test.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import type { CliOptions } from '../../src/bin/cli-options.ts';
import { converse } from '../../src/bin/cli-prompt.ts';

/** Answers per command name; a command without one is not answered. */
type Answers = Readonly<Record<string, string>>;

class Typist {
  readonly #input = new PassThrough();
  readonly #screen = new PassThrough();
  #seen = '';
  readonly code: Promise<number>;

  constructor(port: number) {
    this.#screen.on('data', (chunk: Buffer) => (this.#seen += chunk.toString('latin1')));
    const terminal = { input: this.#input, screen: this.#screen, out: this.#screen, err: this.#screen };
    this.code = converse({ ...OPTIONS, port }, terminal);
  }

  type(text: string): void {
    this.#input.write(text);
  }

  /** Waits until `text` is on the screen, behind the text of the previous wait. */
  async sees(text: string): Promise<void> {
    for (;;) {
      const at = this.#seen.indexOf(text);
      if (at !== -1) {
        this.#seen = this.#seen.slice(at + text.length);
        return;
      }
      await once(this.#screen, 'data');
    }
  }
}

const OPTIONS: CliOptions = {
  host: '127.0.0.1',
  port: 0,
  user: 'default',
  password: '',
  database: 0,
  protocol: 3,
  output: 'people',
  repeat: 1,
  intervalMs: 0,
  isLastFromInput: false,
  command: [],
};
const DOCS = '%1\r\n$3\r\nget\r\n%1\r\n$7\r\nsummary\r\n$5\r\nReads\r\n';
const CTRL_C = '\x03';
const CTRL_D = '\x04';

describe('the prompt of kahuna-cli', () => {
  let server: Server;
  let port: number;
  let answers: Answers;
  const sockets = new Set<Socket>();
  const historyFile = process.env['KAHUNACLI_HISTFILE'];
  const terminalKind = process.env['TERM'];

  beforeEach(async () => {
    process.env['TERM'] = 'xterm';
    process.env['KAHUNACLI_HISTFILE'] = '';
    answers = { HELLO: '+OK\r\n', MULTI: '+OK\r\n', PING: '+PONG\r\n', COMMAND: DOCS, 'KAHUNA.CLUSTER': '*0\r\n' };
    server = createServer((socket) => {
      sockets.add(socket);
      socket.on('data', (data) => {
        const name = data.toString('latin1').split('\r\n')[2] ?? '';
        socket.write(answers[name.toUpperCase()] ?? '');
      });
    });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    ({ port } = server.address() as AddressInfo);
  });

  afterEach(() => {
    for (const socket of sockets) socket.destroy();
    sockets.clear();
    server.close();
    if (terminalKind === undefined) delete process.env['TERM'];
    else process.env['TERM'] = terminalKind;
    if (historyFile === undefined) delete process.env['KAHUNACLI_HISTFILE'];
    else process.env['KAHUNACLI_HISTFILE'] = historyFile;
  });

  it('ends with the exit code of a refused password', async () => {
    answers = { HELLO: '-WRONGPASS no\r\n' };
    assert.equal(await new Typist(port).code, 3);
  });

  it('Ctrl-C ends a command that waits, and the next one has a new connection', async () => {
    const typist = new Typist(port);
    await typist.sees(`127.0.0.1:${port}> `);
    typist.type('WAITS\r');
    await once([...sockets][0]!, 'data');
    typist.type(CTRL_C);
    await typist.sees('kahuna-cli: interrupted; the command may have been carried out');
    await typist.sees(`127.0.0.1:${port}> `);
    typist.type('PING\r');
    await typist.sees('PONG');
    typist.type(CTRL_D);
    assert.equal(await typist.code, 0);
  });

  it('logs the next connection in as the user of this one did', async () => {
    answers = { ...answers, AUTH: '+OK\r\n' };
    const typist = new Typist(port);
    typist.type('AUTH ann secret\r');
    await typist.sees('OK');
    await typist.sees('> ');
    for (const socket of sockets) socket.destroy();
    sockets.clear();
    await typist.sees('not connected> ');
    const greeted = once(server, 'connection').then(([socket]) => once(socket as Socket, 'data'));
    typist.type('PING\r');
    assert.match(String((await greeted)[0]), /HELLO.*AUTH\r\n\$3\r\nann\r\n\$6\r\nsecret\r\n$/s);
    await typist.sees('PONG');
    typist.type(CTRL_D);
    assert.equal(await typist.code, 0);
  });

  it('says at once that the connection and its transaction are gone', async () => {
    const typist = new Typist(port);
    typist.type('MULTI\r');
    await typist.sees('(TX)> ');
    for (const socket of sockets) socket.destroy();
    await typist.sees('kahuna-cli: the server closed the connection; the transaction is lost');
    await typist.sees('not connected(TX lost)> ');
    typist.type('exit\r');
    assert.equal(await typist.code, 0);
  });

  it('completes a sub-command, hints at its arguments, and erases the hint at the next key', async () => {
    const typist = new Typist(port);
    await typist.sees('> ');
    typist.type('locks ext\t');
    await typist.sees('extend ');
    typist.type('r');
    await typist.sees('\x1b[2m --ttl <duration> [--json]');
    typist.type('\r');
    await typist.sees('\x1b[0K');
    await typist.sees("required option '--ttl <duration>'");
    await typist.sees('> ');
    typist.type(CTRL_D);
    assert.equal(await typist.code, 0);
  });

  it('Ctrl-C ends watch, and the prompt goes on', async () => {
    const typist = new Typist(port);
    await typist.sees('> ');
    typist.type('watch --key k\r');
    await once([...sockets][0]!, 'data');
    typist.type(CTRL_C);
    await typist.sees(`127.0.0.1:${port}> `);
    typist.type('PING\r');
    await typist.sees('PONG');
    typist.type(CTRL_D);
    assert.equal(await typist.code, 0);
  });

  it('TAB completes what the server has, inside MULTI too', async () => {
    const typist = new Typist(port);
    typist.type('MULTI\r');
    await typist.sees('(TX)> ');
    typist.type('ge\t');
    await typist.sees('get ');
    typist.type(CTRL_C);
    await typist.sees('^C');
    typist.type(CTRL_D);
    assert.equal(await typist.code, 0);
  });

  it('Ctrl-C warns of an open transaction, and the second one says that it is discarded', async () => {
    const typist = new Typist(port);
    typist.type('MULTI\r');
    await typist.sees('(TX)> ');
    typist.type(CTRL_C);
    await typist.sees('a transaction is open; end it with EXEC or DISCARD');
    typist.type('PING\r');
    await typist.sees('PONG');
    await typist.sees('(TX)> ');
    typist.type(CTRL_C);
    await typist.sees('a transaction is open');
    typist.type(CTRL_C);
    await typist.sees('the open transaction is discarded');
    assert.equal(await typist.code, 0);
  });

  it('q ends top, even if the server does not answer, and is not part of the next line', async () => {
    const typist = new Typist(port);
    await typist.sees('> ');
    const { isTTY } = process.stdout;
    process.stdout.isTTY = true;
    try {
      typist.type('top\r');
      await once(server, 'connection');
      typist.type('q');
      await typist.sees(`${port}> \x1b[`);
    } finally {
      process.stdout.isTTY = isTTY;
    }
    typist.type('PING\r');
    await typist.sees('PONG');
    typist.type(CTRL_D);
    assert.equal(await typist.code, 0);
  });
});
