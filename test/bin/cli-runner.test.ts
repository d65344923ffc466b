/** What the prompt of kahuna-cli sends, and to which node. The nodes are sockets that record their requests. */
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { mock } from 'node:test';
import { DEFAULT_OPTIONS } from '../../src/bin/cli-options.ts';
import { converse } from '../../src/bin/cli-prompt.ts';
import { CommandRunner } from '../../src/bin/cli-runner.ts';

class FakeNode {
  /** Without the requests for the members. */
  readonly lines: string[] = [];
  readonly #sockets: Socket[] = [];
  readonly #server = createServer();
  port = 0;
  id = '';
  announced = '';
  lookupError: string | undefined;
  lookupCount = 0;
  /** Undefined leaves the request unanswered. */
  answer = (_line: string): string | undefined => '+OK\r\n';

  async start(members: readonly FakeNode[]): Promise<void> {
    const row = (node: FakeNode): string =>
      `%3\r\n+client\r\n+${node.announced}\r\n+hex-id\r\n+${node.id}\r\n+self\r\n:${Number(node === this)}\r\n`;
    this.#server.on('connection', (socket) => {
      this.#sockets.push(socket.on('error', () => undefined));
      socket.on('data', (data) => {
        const line = String(data)
          .replace(/[*$]\d+\r\n/g, '')
          .trim()
          .replaceAll('\r\n', ' ');
        if (line === 'KAHUNA.CLUSTER NODES') {
          this.lookupCount++;
          return void socket.write(this.lookupError ?? `*${members.length}\r\n${members.map(row).join('')}`);
        }
        this.lines.push(line);
        socket.write(this.answer(line) ?? '');
      });
    });
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    this.port = (this.#server.address() as AddressInfo).port;
    this.id = `id-${this.port}`;
    this.announced = `127.0.0.1:${this.port}`;
  }

  disconnect(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  kill(): void {
    this.#server.close();
    this.disconnect();
  }

  diesAt(start: string): void {
    this.answer = (line) => (line.startsWith(start) ? void this.kill() : '+OK\r\n');
  }
}

describe('a session of kahuna-cli', () => {
  let [a, b, c]: FakeNode[] = [];
  let runner: CommandRunner;
  let said = '';
  const events = new EventEmitter();

  function open(options = {}, isInteractive = true): void {
    runner?.close();
    const say = (text: string): void => {
      said += `${text}\n`;
      events.emit('said');
    };
    runner = new CommandRunner(
      { ...DEFAULT_OPTIONS, port: a.port, ...options },
      { print: say, warn: say },
      { isInteractive },
    );
  }

  /** Resolves with the output. */
  async function type(...lines: readonly string[]): Promise<string> {
    said = '';
    for (const line of lines) await runner.run(line.split(' '));
    return said;
  }

  async function lose(node: FakeNode): Promise<void> {
    await runner.connect();
    node.kill();
    await once(events, 'said');
  }

  beforeEach(async () => {
    [a, b, c] = [new FakeNode(), new FakeNode(), new FakeNode()];
    for (const node of [a, b, c]) await node.start([a, b, c]);
    open();
  });

  afterEach(() => {
    mock.reset();
    runner.close();
    for (const node of [a, b, c]) node.kill();
  });

  it('continues on another node, with its login, database and timestamp', async () => {
    await type('HELLO 3 AUTH ann secret', 'SELECT 3', 'KAHUNA.ASOF 7');
    await lose(a);
    assert.match(await type('GET k'), new RegExp(`connected to ${b.announced}`));
    assert.deepEqual(b.lines, ['HELLO 3 AUTH ann secret', 'SELECT 3', 'KAHUNA.ASOF 7', 'GET k']);
    await lose(b);
    await type('slowlog --local');
    assert.equal(runner.prompt, `${c.announced}[3]> `);
    await lose(c);
    assert.match(await type('GET k'), /cannot connect/);
  });

  it('leaves a node that accepts connections but does not answer', async () => {
    await runner.connect();
    a.disconnect();
    await once(events, 'said');
    mock.timers.enable({ apis: ['setTimeout'] });
    a.answer = () => void mock.timers.tick(5_000);
    await type('GET k');
    assert.deepEqual(b.lines, ['HELLO 3', 'GET k']);
  });

  for (const lines of [
    ['INCR k'],
    ['MULTI', 'EXEC'],
    ['KAHUNA.TX BEGIN', 'KAHUNA.ONCE id PX 9000 KAHUNA.TX COMMIT'],
    ['PING', 'sequences next s'],
  ]) {
    it(`reports the unknown outcome of ${lines.at(-1)}, and does not repeat it`, async () => {
      await type(...lines.slice(0, -1), 'PING');
      a.diesAt('');
      assert.match(await type(...lines.slice(-1), 'GET k'), /may have been carried out/);
      assert.deepEqual(b.lines, ['HELLO 3', 'GET k']);
    });
  }

  for (const lines of [
    ['WATCH k', 'GET k', 'MULTI', 'UNWATCH', 'SELECT 2', 'INCR k', 'EXEC'],
    ['MULTI', 'INCR k', 'EXEC'],
    ['KAHUNA.TX BEGIN', 'INCR k', 'DECR l', 'KAHUNA.TX COMMIT'],
  ]) {
    for (const last of lines.slice(0, -1)) {
      it(`sends no more of a transaction that begins with ${lines[0]} and is lost at ${last}`, async () => {
        a.diesAt(last);
        assert.match(await type(...lines, 'PING'), /nothing was committed/);
        assert.deepEqual(b.lines, ['HELLO 3', 'PING']);
      });
    }
  }

  it('refuses commands until a transaction that was lost between two of them is discarded', async () => {
    await type('MULTI');
    await lose(a);
    assert.match(await type('INCR k', 'locks acquire r'), /^(not sent.*end it with DISCARD\n){2}$/);
    await type('discard', 'PING');
    assert.deepEqual(b.lines, ['HELLO 3', 'PING']);
  });

  it('does not shut down another node than the user expects', async () => {
    await lose(a);
    assert.match(await type('shutdown'), /SHUTDOWN was not sent/);
    assert.deepEqual(b.lines, ['HELLO 3']);
  });

  it('drops pasted lines after a lost reply, and after a change of nodes', async () => {
    const environment = process.env;
    process.env = { ...environment, KAHUNACLI_HISTFILE: '' };
    const [input, screen, err] = [new PassThrough(), new PassThrough().resume(), new PassThrough()];
    const ended = converse({ ...DEFAULT_OPTIONS, port: a.port }, { input, screen, out: screen, err });
    a.diesAt('SELECT');
    for (const paste of ['SELECT 3\rFLUSHDB\r', 'INFO\rSHUTDOWN\r']) {
      input.write(paste);
      await new Promise((resolve) => err.on('data', (text) => /dropped 1 line/.test(text) && resolve(text)));
    }
    input.write('PING\rexit\r');
    await ended;
    process.env = environment;
    assert.deepEqual(
      b.lines.filter((line) => !/^(HELLO|COMMAND)/.test(line)),
      ['INFO', 'PING'],
    );
  });

  for (const line of ['KAHUNA.BACKUP CANCEL', 'backup on-node cancel']) {
    it(`does not send ${line} to another node, nor connect for --help`, async () => {
      await lose(a);
      assert.match(await type('locks --help', line), /was not sent/);
    });
  }

  for (const end of ['KAHUNA.ASOF OFF', 'RESET']) {
    it(`fails until ${end} if the timestamp cannot be restored`, async () => {
      await type('KAHUNA.ASOF 7');
      await lose(a);
      b.answer = (line) => (line === 'KAHUNA.ASOF 7' ? '-ERR too old\r\n' : '+OK\r\n');
      await type('GET a', 'GET b', end, 'GET c');
      assert.deepEqual(
        b.lines.filter((line) => line.startsWith('GET')),
        ['GET c'],
      );
    });
  }

  for (const begin of ['WATCH k', 'KAHUNA.TX BEGIN']) {
    it(`keeps ${begin} if an inspection is interrupted, and otherwise reports its loss`, async () => {
      await type(begin);
      a.answer = () => void runner.interrupt();
      assert.doesNotMatch(await type('top', 'sequences get s'), /transaction/);
      assert.match(await type('GET k'), /refused until you enter/);
    });
  }

  it('keeps the members after an error, and repeats a denied lookup only after a login', async () => {
    await runner.connect();
    a.lookupError = '-NOPERM\r\n';
    await type('AUTH ann secret');
    runner.close();
    await runner.connect();
    assert.equal(a.lookupCount, 2);
    a.lookupError = '-LOADING\r\n';
    await type('AUTH bob secret');
    await lose(a);
    assert.match(await type('PING'), /connected to/);
  });

  it('skips an address at which another server answers', async () => {
    await lose(a);
    b.id = 'other';
    await type('INCR k');
    assert.deepEqual([b.lines, c.lines], [['HELLO 3'], ['HELLO 3', 'INCR k']]);
  });

  for (const where of ['behind a tunnel', 'in a script', 'with --no-failover']) {
    it(`does not change nodes ${where}`, async () => {
      if (where === 'in a script') open({}, false);
      else if (where === 'with --no-failover') open({ staysOnNode: true });
      else a.announced = c.announced;
      a.diesAt('PING');
      assert.match(await type('PING', 'INCR k'), /cannot connect/);
      assert.deepEqual([...b.lines, ...c.lines], []);
    });
  }

  it('selects the database of -n after a late login', async () => {
    open({ database: 255 });
    a.answer = () => (a.lines.includes('AUTH secret') ? '+OK\r\n' : '-NOAUTH\r\n');
    await type('AUTH secret', 'INCR k');
    assert.deepEqual(a.lines.slice(-3), ['AUTH secret', 'SELECT 255', 'INCR k']);
  });

  it('inspects on another connection inside a transaction, and refuses other sub-commands', async () => {
    await type('KAHUNA.TX BEGIN', 'locks token r');
    for (const line of ['locks acquire list', 'versions get k', 'transaction PING', 'nodes drain n1'])
      assert.match(await type(line), /cannot be part of a transaction/);
    assert.deepEqual(a.lines, ['HELLO 3', 'KAHUNA.TX BEGIN', 'HELLO 3', 'KAHUNA.LOCK TOKEN r']);
    assert.match(runner.prompt, /\(TX\)/);
  });

  it('takes a lock by its name, as an owner that no other session has', async () => {
    const acquire = async (): Promise<string> => /--owner (\S+) --ttl 30s/.exec(await type('locks acquire r'))![1];
    const owner = await acquire();
    await type('locks release r');
    assert.deepEqual(a.lines.slice(1), [`KAHUNA.LOCK ACQUIRE r ${owner} PX 30000`, `KAHUNA.LOCK RELEASE r ${owner}`]);
    open();
    assert.notEqual(await acquire(), owner);
  });

  it('lists the options of the program last, and not at all at the prompt', async () => {
    assert.doesNotMatch(await type('help'), /--cacert/);
    open({}, false);
    assert.match(await type('help'), /locks.*--cacert/s);
  });
});
