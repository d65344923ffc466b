/** KAHUNA.BACKUP CREATE and its kin, with server processes. GOLDEN=rewrite renews the replies in golden.txt. */
import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Redis } from 'ioredis';
import { type KahunaCluster, kahunaServer, startKahuna } from '../../compat/harness/kahuna.ts';
import { freePorts } from '../../compat/harness/ports.ts';
import { removeFolder, temporaryFolder } from '../../compat/harness/process.ts';
import { waitFor } from '../../compat/harness/wait.ts';
import { CommandClient } from '../../src/node/command-client.ts';
import { showReply } from '../commands/client.ts';
import { linesOf, parseScenarios, preambleOf, replay, type Target } from '../commands/golden.ts';
import { CREDENTIALS, startS3 } from './s3-stand-in.ts';

const GOLDEN = new URL('golden.txt', import.meta.url);
/** At this rate the keys of these tests take hours. */
const SLOW = 'RATE 1';

describe('backups that a node stores', () => {
  const clients: Redis[] = [];
  let root = '';
  let s3: Awaited<ReturnType<typeof startS3>>;
  let cluster: KahunaCluster;
  let adminPort = 0;
  let admin: Redis;

  function connect(options = {}, { endpoints } = cluster): Redis {
    const port = endpoints[0]!.port;
    clients.push(
      new Redis({
        host: '127.0.0.1',
        port,
        protocol: 2,
        enableReadyCheck: false,
        retryStrategy: () => null,
        ...options,
      }),
    );
    return clients.at(-1)!;
  }

  const backup = async (line: string, client = admin): Promise<any> => client.call('KAHUNA.BACKUP', ...line.split(' '));
  const fields = (reply: any[]): any =>
    Object.fromEntries(reply.flatMap((name, i) => (i % 2 === 0 ? [[name, reply[i + 1]]] : [])));
  const status = async (which: 'running' | 'last', client = admin): Promise<any> =>
    fields(fields(await backup('STATUS', client))[which] ?? []);
  const until = (what: string, check: () => Promise<boolean>) => waitFor({ what, timeoutMs: 60_000 }, check);
  const untilReading = () => until('the first page', async () => (await status('running'))['bytes-read'] > 0);
  const metrics = async (): Promise<string> => (await fetch(`http://127.0.0.1:${adminPort}/metrics`)).text();

  before(async () => {
    root = temporaryFolder('places');
    s3 = await startS3();
    cpSync(new URL('format-1', import.meta.url), join(root, 'old'), { recursive: true });
    cpSync(new URL('archive-1', import.meta.url), join(root, 'past'), { recursive: true });
    [adminPort = 0] = await freePorts(1);
    cluster = await startKahuna({
      nodes: 1,
      partitions: 2,
      args: [
        ...['old', 'past', 'new'].flatMap((name) => ['--backup-place', name, join(root, name)]),
        ...['--backup-place', 'far', 's3://bucket/far', '--audit-log', join(root, 'audit')],
        ...['--admin-port', String(adminPort)],
      ],
      env: { ...CREDENTIALS, AWS_ENDPOINT_URL: s3.endpoint },
    });
    admin = connect();
    await admin.mset('a', 'x'.repeat(20_000), 'b', 'y'.repeat(20_000));
  });

  after(async () => {
    for (const client of clients) client.disconnect();
    await cluster.stop();
    s3.close();
    removeFolder(root);
  });

  it('answer as in golden.txt', async () => {
    const client = await CommandClient.connect({ ...cluster.endpoints[0]!, connectTimeoutMs: 10_000 });
    const run = async (words: readonly string[]) => showReply(await client.call(words)).replaceAll(root, 'ROOT');
    const text = readFileSync(GOLDEN, 'latin1');
    const scenarios = parseScenarios(text);
    const lines: string[] = [];
    for (const scenario of scenarios) lines.push(...(await replay(scenario, { reset: () => {}, run } as Target)));
    client.close();
    if (process.env['GOLDEN'] === 'rewrite') writeFileSync(GOLDEN, preambleOf(text) + lines.join('\n'), 'latin1');
    else assert.deepEqual(lines, scenarios.flatMap(linesOf));
  });

  for (const target of ['new', 'far']) {
    it(`are full or incremental, and kahuna-cli restores them (${target})`, async () => {
      await admin.set('changed', 'before');
      const full = fields(await backup(`CREATE ${target}`));
      await admin.set('changed', target);
      const later = fields(await backup(`CREATE ${target} incremental RATE 0`));
      assert.deepEqual([full.base, full.keys, later.base], [null, 3, full.id]);
      assert.equal(fields(await backup(`VERIFY ${target}`)).id, later.id);
      assert.deepEqual(await admin.call('KAHUNA.HOLD', 'LIST'), []);

      const dataFolder = join(root, `restored-${target}`);
      const cli = join(kahunaServer(), '../kahuna-cli.js');
      const location = target === 'far' ? 's3://bucket/far' : join(root, target);
      const env = { ...CREDENTIALS, AWS_ENDPOINT_URL: s3.endpoint };
      await promisify(execFile)(process.execPath, [cli, 'restore', location, dataFolder], { env });
      const restored = await startKahuna({ nodes: 1, ofNode: () => ({ dataFolder }) });
      try {
        const client = connect({}, restored);
        assert.deepEqual([await client.get('changed'), await client.strlen('a')], [target, 20_000]);
        await assert.rejects(backup('CREATE new', client), /start it with the setting backup-place/);
      } finally {
        await restored.stop();
      }

      for (const { id } of [later, full]) await backup(`DELETE ${target} ${id}`);
      assert.deepEqual(await backup(`LIST ${target}`), []);
      assert.match(await admin.info('persistence'), /backup_last_status:ok\r\nbackup_last_success_time:[1-9]/);
      assert.match(await metrics(), new RegExp(`backup_last_success_seconds\\{place="${target}"\\} [1-9]`));
    });
  }

  it('run one at a time beside other commands, and release their hold when they are cancelled', async () => {
    const failures = async () => Number(/^kahuna_backup_failures_total (\d+)/m.exec(await metrics())![1]);
    const before = await failures();
    const ending = assert.rejects(backup(`CREATE new ${SLOW}`, connect()), /it was cancelled/);
    await untilReading();
    assert.equal(await admin.incr('served'), 1);
    for (const line of ['CREATE far', 'VERIFY old', 'DELETE old x'])
      await assert.rejects(backup(line), /CREATE new is still running/);
    assert.equal((await backup('LIST past')).length, 2);
    assert.match(await admin.info('persistence'), /backup_in_progress:1/);
    assert.equal(await backup('CANCEL'), 1);
    assert.deepEqual(await admin.call('KAHUNA.HOLD', 'LIST'), []);
    await ending;
    assert.equal((await status('last')).error, 'it was cancelled');
    assert.match(await admin.info('persistence'), /backup_in_progress:0\r\nbackup_last_status:err/);
    assert.equal(await failures(), before + 1);
  });

  it('go on when their client has left, at the pace of backup-rate', async () => {
    await admin.config('SET', 'backup-rate', '20000');
    const client = connect();
    const id = await client.client('ID');
    const ending = assert.rejects(backup('CREATE new', client), /closed/);
    await untilReading();
    await admin.call('CLIENT', 'KILL', 'ID', id);
    await ending;
    await until('the end', async () => (await status('running')).action === undefined);
    const last = await status('last');
    assert.equal(last.error, null);
    assert.ok(last.milliseconds >= 1_900, `${last.milliseconds} ms`);
    await backup('VERIFY new');
    await admin.config('SET', 'backup-rate', '0');
  });

  it('have sub-commands in kahuna-cli', async () => {
    const program = [
      join(kahunaServer(), '../kahuna-cli.js'),
      '-p',
      String(cluster.endpoints[0]!.port),
      'backup',
      'on-node',
    ];
    const cli = async (line: string) =>
      (await promisify(execFile)(process.execPath, [...program, ...line.split(' ')])).stdout;
    await backup('CREATE new');
    const { id, base } = JSON.parse(await cli('create new --incremental --rate 1gb --json'));
    assert.match(await cli('list new'), new RegExp(`${id} +complete +${base}`));
    assert.equal(JSON.parse(await cli(`verify new ${base} --json`)).id, base);
    await cli(`delete new ${id}`);
    assert.equal(JSON.parse(await cli('status --json')).last.action, 'delete');
    await assert.rejects(cli('cancel'), { code: 4 });
  });

  it('need the right to read all keys, and to write them for DELETE; the audit log has both', async () => {
    const user = async (username: string, ...rules: string[]): Promise<Redis> => {
      await admin.call('ACL', 'SETUSER', username, 'on', '>password', ...rules);
      return connect({ username, password: 'password' });
    };
    await assert.rejects(backup('CREATE new', await user('app', '~*', '+@all', '-@admin')), /NOPERM/);
    await assert.rejects(backup('CREATE new', await user('some', '~a*', '+kahuna.backup')), /NOPERM.*read all keys/);
    const reader = await user('reader', '%R~*', '+kahuna.backup', '+kahuna.hold');
    const { id } = fields(await backup('CREATE new', reader));
    await assert.rejects(backup(`DELETE new ${id}`, reader), /NOPERM.*write all keys/);
    await backup(`DELETE new ${id}`, await user('cleaner', '(%W~* +kahuna.backup|delete)'));
    const audit = readFileSync(join(root, 'audit'), 'utf8');
    assert.ok(audit.includes('"user":"reader","command":"kahuna.backup|create","arguments":["new"]'));
    assert.ok(audit.includes(`"user":"cleaner","command":"kahuna.backup|delete","arguments":["new","${id}"]`));
    assert.ok(!audit.includes('kahuna.backup|status'));
  });

  it('push no command out of the slow log, nor do the pages that kahuna-cli reads', async () => {
    await admin.config('SET', 'slowlog-log-slower-than', '0');
    await admin.slowlog('RESET');
    await backup('LIST new');
    const { timestamp, id } = fields((await admin.call('KAHUNA.HOLD', 'ACQUIRE', 'me', 0, 'PX', 600_000)) as any[]);
    await backup(`PAGE ${timestamp} 0`);
    await admin.call('KAHUNA.HOLD', 'RELEASE', id);
    const slow = String(await admin.slowlog('GET', 100));
    assert.match(slow, /KAHUNA.HOLD/);
    assert.doesNotMatch(slow, /KAHUNA.BACKUP/);
    assert.match(await metrics(), /command_blocking\{command="kahuna.backup\|page"\} 1/);
  });

  it('name the refusal of a store, and no secret', async () => {
    s3.faults.push(403);
    await assert.rejects(backup('CREATE far'), /PUT s3:\/\/bucket\/far\/.* failed: 403 Fault$/);
    const shown = [
      await admin.info('everything'),
      await admin.config('GET', '*'),
      await backup('STATUS'),
      readFileSync(cluster.nodes[0]!.logFile),
    ].join();
    assert.match(shown, /a backup command has failed/);
    for (const secret of Object.values(CREDENTIALS)) assert.ok(!shown.includes(secret), secret);
  });

  it('keep a node from starting if a backup target is wrong', () => {
    for (const [target, reason] of [
      [['far', 's3://bucket'], /backup-place far: an S3 target needs AWS_ENDPOINT_URL/],
      [['far', 's3://id:hidden@bucket'], /far must be a directory, or s3:/],
      [['a', 'x', 'a', 'y'], /a is named twice/],
      [['/backups'], /pairs of: name/],
    ] as const) {
      const args = [kahunaServer(), '--dir', join(root, 'unused'), '--port', '0', '--backup-place', ...target];
      const { status: code, stderr } = spawnSync(process.execPath, args, {
        env: {},
        encoding: 'utf8',
        timeout: 60_000,
      });
      assert.equal(code, 64);
      assert.match(stderr, reason);
      assert.ok(!stderr.includes('hidden'));
    }
  });

  it('end with their node and release their hold, also while the store does not answer', async () => {
    const silent = createServer((socket) => socket.on('error', () => undefined).resume()).listen(0, '127.0.0.1');
    await once(silent, 'listening');
    const env = { ...CREDENTIALS, AWS_ENDPOINT_URL: `http://127.0.0.1:${(silent.address() as AddressInfo).port}` };
    const other = await startKahuna({ nodes: 1, args: ['--backup-place', 'far', 's3://bucket'], env });
    try {
      const [node] = other.nodes;
      const client = connect({}, other);
      await client.set('a', 1);
      const ending = assert.rejects(backup('CREATE far', client), /the node shuts down/);
      await once(silent, 'connection');
      const { code, wasForced } = await node!.terminate(60_000);
      assert.deepEqual([code, wasForced], [0, false]);
      await ending;
      await other.revive();
      assert.deepEqual(await connect({}, other).call('KAHUNA.HOLD', 'LIST'), []);
    } finally {
      await other.stop();
      silent.close();
    }
  });
});
