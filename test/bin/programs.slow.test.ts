/**
 * The programs as processes: their output and their ends. They are bundled first, as `npm run build` does it: each starts in a
 * fraction of the time. One server is started once.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { freePorts } from '../../compat/harness/ports.ts';
import { formatForPeople } from '../../src/bin/cli-format.ts';
import { CommandClient } from '../../src/node/command-client.ts';
import { bundlePrograms } from '../support/programs.ts';

interface Ended {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

let bundles = '';

function start(program: string, args: readonly string[]): ChildProcess {
  return spawn(process.execPath, [join(bundles, `dist/bin/${program}.js`), ...args], {
    env: { ...process.env, KAHUNACLI_HISTFILE: '' },
  });
}

async function run(program: string, args: readonly string[], input = ''): Promise<Ended> {
  const child = start(program, args);
  let out = '';
  let err = '';
  child.stdout?.on('data', (chunk: Buffer) => (out += chunk.toString()));
  child.stderr?.on('data', (chunk: Buffer) => (err += chunk.toString()));
  child.stdin?.end(input);
  const [code] = (await once(child, 'close')) as [number | null];
  return { code, out, err };
}

async function freePort(): Promise<number> {
  const [port = 0] = await freePorts(1);
  return port;
}

/** Waits until the server has logged the message so many times. */
async function readyPort(server: ChildProcess, message = 'ready', times = 1): Promise<number> {
  let left = times;
  for await (const line of createInterface({ input: server.stdout! })) {
    const event = JSON.parse(line) as { readonly msg: string; readonly port: number };
    if (event.msg === message && --left === 0) return event.port;
  }
  return 0;
}

const COUNT_GAP_MS = 10;

/** Counts in steps of one until `isOver`. Returns the last number. */
async function count(port: number, key: string, isOver: () => boolean): Promise<number> {
  const client = await CommandClient.connect({ host: '127.0.0.1', port, connectTimeoutMs: 60_000 });
  let last = 0;
  for (; !isOver(); last++) {
    assert.equal(await client.call(['INCR', key]), last + 1);
    await pause(COUNT_GAP_MS);
  }
  client.close();
  return last;
}

describe('the programs', function () {
  this.timeout(120_000);
  const directory = mkdtempSync(join(tmpdir(), 'kahuna-programs-'));
  const data = join(directory, 'data');
  let server: ChildProcess;
  let port = 0;
  let clusterPort = 0;

  before(async () => {
    bundles = await bundlePrograms();
    clusterPort = await freePort();
    const args = ['--port', '0', '--bind', '127.0.0.1', '--dir', data, '--cluster-port', String(clusterPort)];
    server = start('kahuna-server', [...args, '--command-timeout', '60s']);
    port = await readyPort(server);
    assert.ok(port > 0, 'the server said that it is ready, and on which port');
  });

  after(() => {
    server.kill('SIGKILL');
    for (const made of [directory, bundles]) rmSync(made, { recursive: true, force: true });
  });

  it('kahuna-cli runs one command, and its exit code tells an error', async () => {
    const well = await run('kahuna-cli', ['-p', String(port), '--json', 'SET', 'k', 'é']);
    assert.deepEqual(well, { code: 0, out: '"OK"\n', err: '' });
    const badly = await run('kahuna-cli', ['-p', String(port), 'INCR', 'k']);
    assert.deepEqual(badly, { code: 1, out: 'ERR value is not an integer or out of range\n', err: '' });
  });

  it('kahuna-cli runs the commands of a pipe in order, all of them', async () => {
    const input = 'SET p "a b"\nGET p\nNOSUCH "\nINCR p\nMGET p k none\n';
    const { code, out, err } = await run('kahuna-cli', ['-p', String(port), '--no-raw'], input);
    assert.equal(code, 1);
    assert.equal(
      out,
      'OK\n"a b"\n(error) ERR value is not an integer or out of range\n1) "a b"\n2) "\\xc3\\xa9"\n3) (nil)\n',
    );
    assert.equal(err, 'kahuna-cli: unbalanced quotes\n');
    const [help, told] = await Promise.all([
      run('kahuna-cli', ['--help']),
      run('kahuna-cli', ['-p', String(port)], 'help\n'),
    ]);
    assert.equal(told.out, help.out);
  });

  it('each program prints its version, and starts nothing, wherever --version stands', async () => {
    const unused = join(directory, 'unused');
    for (const [program, ...args] of [
      ['kahuna-server', '--dir', unused],
      ['kahuna-cluster', '--dir', unused],
      ['kahuna-cli', '--raw'],
    ] as const) {
      const { code, out } = await run(program, [...args, '--version']);
      assert.match(`${code} ${out}`, new RegExp(`^0 ${program} \\d\\S+\n$`));
    }
    assert.equal(existsSync(unused), false);
  });

  it('kahuna-cli skips the byte-order mark of a pipe', async () => {
    assert.equal((await run('kahuna-cli', ['-p', String(port)], '\ufeffPING\r\n')).out, 'PONG\n');
  });

  it('kahuna-cli reports that no server answers', async () => {
    const nobody = await freePort();
    const { code, err } = await run('kahuna-cli', ['-p', String(nobody), 'PING']);
    assert.equal(code, 2);
    assert.match(err, /^kahuna-cli: cannot connect to 127\.0\.0\.1:[0-9]+: .*ECONNREFUSED/);
  });

  it('kahuna-cli ends at once with a code of its own if the password is refused', async () => {
    const options = ['-p', String(port), '--user', 'nobody', '-a', 'wrong'];
    const [once, piped] = await Promise.all([
      run('kahuna-cli', [...options, 'PING']),
      run('kahuna-cli', options, 'PING\n'),
    ]);
    const refused = {
      code: 3,
      out: '',
      err: 'kahuna-cli: WRONGPASS invalid username-password pair or user is disabled.\n',
    };
    assert.deepEqual(once, refused);
    assert.deepEqual(piped, refused);
  });

  it('kahuna-cli counts NOAUTH in a pipe as an error reply if a later line logs in', async () => {
    const options = ['-p', String(port)];
    await run('kahuna-cli', [...options, 'CONFIG', 'SET', 'requirepass', 'pw']);
    try {
      const inputs = ['PING\nAUTH pw\nPING\n', 'PING\nHELLO 3 AUTH default pw\n', 'PING\nAUTH wrong\n'];
      const ends = await Promise.all(inputs.map((input) => run('kahuna-cli', options, input)));
      assert.deepEqual(
        ends.map(({ code }) => code),
        [1, 1, 3],
      );
    } finally {
      await run('kahuna-cli', [...options, '-a', 'pw', 'CONFIG', 'SET', 'requirepass', '']);
    }
  });

  it('kahuna-cli tells the state of the cluster as JSON, and the usage of a command', async () => {
    const [status, late, help] = await Promise.all([
      run('kahuna-cli', ['-p', String(port), '--json', 'status']),
      run('kahuna-cli', ['-p', String(port), 'status', '--json']),
      run('kahuna-cli', ['-p', String(port), 'help', 'incrby']),
    ]);
    const { nodes, partitions } = JSON.parse(status.out) as Readonly<
      Record<'nodes' | 'partitions', { leader?: string }[]>
    >;
    assert.equal(nodes.length, 1);
    assert.equal(partitions[0]?.leader, 'n1');
    assert.deepEqual([late.code, late.err], [0, '']);
    assert.deepEqual((JSON.parse(late.out) as { nodes: unknown }).nodes, nodes);
    assert.match(help.out, /^\n {2}INCRBY key increment\n {2}summary: /);
  });

  it('kahuna-cli status ends with 1 while a partition has no leader, and names it', async () => {
    assert.equal((await run('kahuna-cli', ['-p', String(port), 'status'])).code, 0);
    const members = `n1=127.0.0.1:${await freePort()},n2=127.0.0.1:${await freePort()}`;
    const args = ['--port', '0', '--bind', '127.0.0.1', '--dir', join(directory, 'half'), '--initial-cluster', members];
    const half = start('kahuna-server', args);
    try {
      const halfPort = await readyPort(half, 'clients are accepted');
      const { code, out, err } = await run('kahuna-cli', ['-p', String(halfPort), 'status']);
      assert.deepEqual([code, err], [1, 'kahuna-cli: no leader: partition 1\n']);
      assert.match(out, /^1 +0-16383 +none /m);
    } finally {
      half.kill('SIGKILL');
    }
  });

  it('kahuna-cli hands on bytes that are no UTF-8, from a pipe and as an argument', async () => {
    const child = start('kahuna-cli', ['-p', String(port), '-x', 'SET', 'bytes']);
    child.stdin?.end(Buffer.from('\xff\r\n\0', 'latin1'));
    await once(child, 'close');
    const { out } = await run('kahuna-cli', ['-p', String(port), '--no-raw', 'GET', 'bytes']);
    assert.equal(out, '"\\xff\\r\\n\\x00"\n');
  });

  it('kahuna-cli does not go on with a pipe when the server has ended the connection', async () => {
    const input = 'MULTI\nCLIENT KILL SKIPME no\nEXEC\nCLIENT KILL SKIPME no\nSET late 1\n';
    const { code, err } = await run('kahuna-cli', ['-p', String(port)], input);
    assert.deepEqual([code, err], [2, 'kahuna-cli: the server closed the connection\n']);
    assert.equal((await run('kahuna-cli', ['-p', String(port), 'EXISTS', 'late'])).out, '0\n');
  });

  it('a second server on a directory is refused by name', async () => {
    const { code, err } = await run('kahuna-server', ['--port', '0', '--dir', data]);
    assert.equal(code, 74);
    assert.match(err, new RegExp(`^kahuna-server: .*lock is held by process ${server.pid ?? 0} .*\n$`));
  });

  it('a port that is taken, and a directory that is none, are named in one line', async () => {
    const file = join(directory, 'file');
    writeFileSync(file, '');
    const [taken, none] = await Promise.all([
      run('kahuna-server', [
        '--port',
        String(port),
        '--bind',
        '127.0.0.1',
        '--initial-cluster',
        `n1=127.0.0.1:${port},n2=127.0.0.1:1`,
        '--dir',
        join(directory, 'd2'),
      ]),
      run('kahuna-server', ['--port', '0', '--dir', file]),
    ]);
    assert.equal(taken.code, 76);
    assert.match(
      taken.err,
      /^kahuna-server: cannot accept other nodes \(cluster-port, cluster-host\): .*EADDRINUSE.*\n$/,
    );
    assert.equal(none.code, 64);
    assert.match(none.err, /^kahuna-server: dir: .*file cannot be used as data directory: .*\n$/);
  });

  it('kahuna-cluster starts nothing if a port is taken or a flag is for one node', async () => {
    const [taken, own] = await Promise.all([
      run('kahuna-cluster', ['--ports', String(port), '--dir', join(directory, 'cluster')]),
      run('kahuna-cluster', ['--port', '7000']),
    ]);
    assert.equal(taken.code, 1);
    assert.match(taken.err, new RegExp(`^kahuna-cluster: port ${port} cannot be used: .*EADDRINUSE`));
    assert.equal(own.code, 64);
    assert.equal(own.err, 'kahuna-cluster: --port: each node has its own; use --ports\n');
  });

  it('a node becomes a cluster of three, and is alone again, while clients count', async () => {
    let isOver = false;
    const counted = Promise.all(['a', 'b', 'c'].map((key) => count(port, `count:${key}`, () => isOver)));
    const others = await Promise.all(
      ['n2', 'n3'].map(async (name) => {
        const at = ['--port', '0', '--bind', '127.0.0.1', '--cluster-port', String(await freePort())];
        const joins = ['--node-id', name, '--join', `127.0.0.1:${clusterPort}`, '--dir', join(directory, name)];
        return start('kahuna-server', [...at, ...joins]);
      }),
    );
    const ended = Promise.all(others.map((other) => once(other, 'exit')));
    const client = await CommandClient.connect({ host: '127.0.0.1', port, connectTimeoutMs: 60_000 });
    const isMember = async (name: string): Promise<boolean> =>
      formatForPeople(await client.call(['KAHUNA.CLUSTER', 'NODES'])).includes(`"${name}"`);
    try {
      // The metadata and one partition.
      await Promise.all(others.map((other) => readyPort(other, 'this replica votes from now on', 2)));
      for (const name of ['n2', 'n3']) {
        assert.ok(await isMember(name));
        assert.equal(formatForPeople(await client.call(['KAHUNA.CLUSTER', 'REMOVE', name])), 'OK\n');
        while (await isMember(name)) await pause(COUNT_GAP_MS);
      }
      assert.deepEqual(await ended, [
        [77, null],
        [77, null],
      ]);
    } finally {
      isOver = true;
      for (const other of others) other.kill('SIGKILL');
    }
    for (const last of await counted) assert.ok(last > 0, `${last} were counted`);
    client.close();
  });

  it('SIGTERM ends the server with exit code 0', async () => {
    server.kill('SIGTERM');
    const [code] = (await once(server, 'exit')) as [number | null];
    assert.equal(code, 0);
  });

  it('kahuna-cli SHUTDOWN has done what it should when the connection ends', async () => {
    const other = start('kahuna-server', ['--port', '0', '--bind', '127.0.0.1', '--dir', data]);
    const ended = once(other, 'exit');
    const otherPort = await readyPort(other);
    assert.deepEqual(await run('kahuna-cli', ['-p', String(otherPort), 'SHUTDOWN']), { code: 0, out: '', err: '' });
    assert.deepEqual(await ended, [0, null]);
  });
});
