/** `kahuna-cli recover` with real processes, files and LevelDB. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Redis } from 'ioredis';
import { type KahunaCluster, kahunaServer, startKahuna } from '../../compat/harness/kahuna.ts';
import { freePorts } from '../../compat/harness/ports.ts';
import { ServerProcess } from '../../compat/harness/process.ts';
import { waitFor } from '../../compat/harness/wait.ts';
import { unpack } from '../node/stored-directory.ts';
import { type Call, contentOf, fill } from './disaster.ts';

const WRITERS = [0, 1, 2, 3];
const cli = (): string => join(dirname(kahunaServer()), 'kahuna-cli.js');

function run(...args: string[]): Promise<{ code: unknown; out: string; err: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, args, (error, out, err) => resolve({ code: error?.code ?? 0, out, err }));
  });
}

function hashesOf(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .map((entry) => {
      const path = join(entry.parentPath, entry.name);
      return `${path} ${entry.isFile() ? createHash('sha256').update(readFileSync(path)).digest('hex') : ''}`;
    })
    .sort();
}

function connect(port: number): { redis: Redis; call: Call } {
  const redis = new Redis({ host: '127.0.0.1', port, retryStrategy: () => null }).on('error', () => undefined);
  return { redis, call: (name, ...args) => redis.call(String(name), args.map(String)) };
}

async function withServer(directory: string, use: (call: Call) => Promise<void>, args: string[] = []) {
  const server = await startKahuna({ nodes: 1, args, ofNode: () => ({ dataFolder: directory }) });
  const { redis, call } = connect(server.endpoints[0].port);
  try {
    await use(call);
  } finally {
    redis.disconnect();
    await server.stop();
  }
}

describe('kahuna-cli recover', () => {
  let cluster: KahunaCluster;
  let directories: string[];
  let content: Record<string, unknown>;
  let hashes: string[][];
  let refusedWhileRunning: Awaited<ReturnType<typeof run>>;
  const acknowledged = WRITERS.map(() => 0);
  const pathOf = (name: string): string => join(cluster.folder, name);
  const recover = (...args: string[]) => run(cli(), 'recover', ...args);
  const withoutCounters = (all: object) =>
    Object.fromEntries(Object.entries(all).filter(([name]) => !name.includes('counter')));
  const countersOf = async (call: Call, writer: number): Promise<number[]> =>
    (await call('MGET', ...['a', 'b', 'c'].map((tag) => `{${tag}}counter${writer}`))).map(Number);

  before(async () => {
    const args = ['--bind', '127.0.0.1', '--command-timeout', '60s', '--checkpoint-interval', '1s'];
    cluster = await startKahuna({ nodes: 3, partitions: 3, args });
    directories = cluster.nodes.map(({ dataFolder }) => dataFolder);
    const clients = WRITERS.map((writer) => connect(cluster.endpoints[writer % 3].port));
    await fill(clients[0].call, '');
    content = await contentOf(clients[0].call);
    // The tags a, b and c lie in three partitions.
    const load = clients.map(async ({ redis }, writer) => {
      while (redis.status !== 'end') {
        const steps = ['a', 'b', 'c'].map((tag) => ['incr', `{${tag}}counter${writer}`]);
        const [outcome] = await Promise.allSettled([redis.multi(steps).exec()]);
        if (outcome.status === 'fulfilled') acknowledged[writer] = Number(outcome.value[0][1]);
      }
    });
    refusedWhileRunning = await recover(directories[0], pathOf('too-early'));
    await waitFor({ what: 'transactions', timeoutMs: 60_000 }, async () => acknowledged.every((count) => count > 50));
    await Promise.all(cluster.nodes.map((node) => node.kill()));
    await Promise.all(load);
    hashes = directories.map(hashesOf);
  });

  afterEach(() => assert.deepEqual(directories.map(hashesOf), hashes, 'no byte of a source has changed'));
  after(() => cluster?.stop());

  it('refuses a running node, a used target and what is no data directory, and leaves nothing behind', async () => {
    assert.equal(refusedWhileRunning.code, 1);
    assert.match(refusedWhileRunning.err, /n1 is in use: stop its node first/);
    assert.deepEqual(readdirSync(pathOf('too-early')), []);
    mkdirSync(pathOf('used'));
    writeFileSync(pathOf('used/file'), 'mine');
    const [n1, n2] = directories;
    for (const [args, code, message] of [
      [[n1, pathOf('used')], 1, /used is not empty/],
      [[n1, n2], 1, /n2 is not empty/],
      [[n1, join(n1, 'new')], 1, /must lie outside/],
      [[n1, `${n1}/.`, pathOf('never')], 1, /are the same directory/],
      [[pathOf('used'), pathOf('never')], 1, /is not the data directory of a node/],
      [[pathOf('absent'), pathOf('never')], 1, /does not exist/],
      [[n1, pathOf('used/file')], 1, /file is not a directory/],
      [[n1], 64, /and then the new directory/],
    ] as const) {
      const { code: ended, err } = await recover(...args);
      assert.match(err, message);
      assert.equal(ended, code);
    }
    assert.deepEqual([readdirSync(pathOf('used')), existsSync(pathOf('never'))], [['file'], false]);
  });

  it('has every acknowledged transaction, complete, from two of three nodes', async () => {
    const { code, out, err } = await recover(directories[0], directories[2], pathOf('from-two'));
    assert.equal(code, 0, err);
    assert.match(out, /No acknowledged write is missing/);
    await withServer(pathOf('from-two'), async (call) => {
      assert.deepEqual(withoutCounters(await contentOf(call)), content);
      for (const writer of WRITERS) {
        const [a, b, c] = await countersOf(call, writer);
        assert.deepEqual([b, c], [a, a]);
        assert.ok(a >= acknowledged[writer], `${a} of ${acknowledged[writer]} acknowledged`);
      }
    });
  });

  it('makes a node from one survivor, reports torn transactions, and lets others join', async () => {
    const { code, out, err } = await recover(directories[1], pathOf('from-one'), '--json');
    assert.equal(code, 0, err);
    const { ranges, transactions } = JSON.parse(out);
    assert.deepEqual(new Set(ranges.map(({ state }) => state)), new Set(['uncertain']));
    const [clusterPort, port, otherClusterPort] = await freePorts(3);
    const grown = async (call: Call): Promise<void> => {
      const recovered = await contentOf(call);
      assert.deepEqual(withoutCounters(recovered), content);
      for (const writer of WRITERS)
        assert.ok(new Set(await countersOf(call, writer)).size === 1 || transactions.partial.count > 0);
      const flags = `--node-id n2 --port ${port} --cluster-port ${otherClusterPort} --join 127.0.0.1:${clusterPort}`;
      const args = [kahunaServer(), '--dir', pathOf('joined'), ...flags.split(' ')];
      const joined = ServerProcess.start({
        name: 'n2',
        command: process.execPath,
        args,
        logFile: pathOf('joined.log'),
      });
      try {
        const hasReplica = async () => /steady/.test(String(await call('KAHUNA.CLUSTER', 'PARTITIONS').then(withN2)));
        await waitFor({ what: 'a second replica', timeoutMs: 60_000, everyMs: 100 }, hasReplica);
        const other = connect(port);
        assert.deepEqual(await contentOf(other.call).finally(() => other.redis.disconnect()), recovered);
      } finally {
        await joined.kill();
      }
    };
    const withN2 = (partitions: unknown) => (String(partitions).includes('n2') ? partitions : '');
    await withServer(pathOf('from-one'), grown, ['--cluster-port', String(clusterPort)]);
  });

  it('leaves no directory on which a server starts when it is killed', async () => {
    for (const step of ['Reading', 'Writing']) {
      const target = pathOf(`killed-${step}`);
      const child = spawn(process.execPath, [cli(), 'recover', directories[0], target]);
      child.stdout.on('data', (text) => String(text).includes(step) && child.kill('SIGKILL'));
      const [, signal] = await once(child, 'exit');
      assert.equal(signal, 'SIGKILL');
      const { code, out, err } = await run(kahunaServer(), '--dir', target, '--port', '0');
      assert.match(out + err, /A recovery into this directory has not finished/);
      assert.equal(code, 64);
    }
  });

  for (const format of [1, 2, 3, 4, 5]) {
    it(`reads a directory of format ${format} as a server does`, async () => {
      const [stored, target] = [pathOf(`format-${format}`), pathOf(`from-format-${format}`)];
      await unpack(new URL(`../node/format-${format}/`, import.meta.url), stored);
      const { code, err } = await recover(stored, target);
      assert.equal(code, 0, err);
      let expected: object;
      await withServer(stored, async (call) => void (expected = await contentOf(call)), ['--partitions', '2']);
      assert.notDeepEqual(expected, {});
      await withServer(target, async (call) => assert.deepEqual(await contentOf(call), expected));
    });
  }
});
