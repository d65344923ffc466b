/** Moves the keys of a real Redis into Kahuna, in each way that `kahuna-cli import` has, and back by `export`. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { Redis } from 'ioredis';

import { pressCtrlC, runTool, type Trap, withTrap } from '../../../test/migrate/tool.ts';
import { startKahuna } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { removeFolder, temporaryFolder } from '../../harness/process.ts';
import { startRedis } from '../../harness/redis.ts';
import { seconds, stepLine } from '../../harness/report.ts';
import { requireTool } from '../../harness/tools.ts';
import { pause, waitFor, within } from '../../harness/wait.ts';
import { clusterSteps } from './cluster.ts';
import { assertEqual, change, fill, send } from './keys.ts';
import { newerSteps } from './newer.ts';

const OPTIONS = {
  keys: { default: 1100, doc: 'strings in Redis, besides some keys of each type' },
  only: {
    default: '',
    doc: 'steps to run, separated by commas: rdb, aof, live, lag, gap, stranger, expiring, replica, cluster, resharding, failover, redis-8, valkey-9, refusals',
  },
  partitions: { default: 2, doc: 'partitions of Kahuna' },
  verbose: { default: false, doc: 'show what import and export print' },
} as const;
const PASSWORD = 'pass-of-the-test';
/** As docs/reference/import.md lists them. */
const RIGHTS = '+psync +replconf +ping +info';

const options = readOptions('node compat/comparisons/migrate/run.ts', OPTIONS, process.argv.slice(2));
const binary = requireTool('redis-server');
const timeoutMs = 120_000 + 2 * options.keys;
const folder = temporaryFolder('migrate');
const source = await startRedis({ binary, durable: false, args: ['--dir', folder, '--repl-diskless-sync-delay', '0'] });
const target = await startKahuna({ nodes: 1, partitions: options.partitions });
const redisPort = source.endpoints[0]!.port;
const kahunaPort = target.endpoints[0]!.port;
const clientOf = (port: number): Redis => new Redis(port, '127.0.0.1', { protocol: 2 });
const redis = clientOf(redisPort);
const kahuna = clientOf(kahunaPort);
let printed = '';

function tool(...args: string[]): Promise<string> {
  printed = '';
  return runTool(kahunaPort, args, (text) => {
    printed += text;
    if (options.verbose) process.stdout.write(text);
  });
}

const urlOf = (port: number): string => `redis://mover:${PASSWORD}@127.0.0.1:${port}`;
const untilPrinted = (what: string): Promise<boolean> => waitFor({ what, timeoutMs }, () => printed.includes(what));
const emptyKahuna = (): Promise<void> => send(kahuna, ['FLUSHALL', 'FUNCTION FLUSH']);

/** A live import that gets Ctrl-C after `meanwhile`. */
async function follow(port: number, meanwhile: () => Promise<unknown>): Promise<void> {
  const others = process.listeners('SIGINT');
  const importing = tool('import', '--from', urlOf(port));
  await Promise.race([importing, meanwhile()]);
  pressCtrlC(others);
  assert.match(await importing, /Kahuna is equal to Redis/);
}

/** Cuts the stream in the middle of a transaction, after `action`. */
function followWithCut(action: Trap['action']): Promise<void> {
  return withTrap(redisPort, { side: 'reply', text: 'cut-here', action }, (port) =>
    follow(port, async () => {
      await untilPrinted('Copied');
      await send(redis, ['SELECT 3', 'MULTI', 'SET brief 1 PX 300', 'INCR brief', 'EXEC']);
      await send(redis, ['MULTI', 'INCR brief', 'PERSIST brief', 'SET mark cut-here', 'DEL mark', 'EXEC', 'SELECT 0']);
      await untilPrinted('Connecting again');
    }),
  );
}

/** Each returns its summary. */
const STEPS: Readonly<Record<string, () => Promise<string>>> = {
  async rdb() {
    await redis.save();
    await tool('import', join(folder, 'dump.rdb'));
    await assertEqual(kahuna, redis);
    await tool('export', join(folder, 'back.rdb'));
    const back = await startRedis({
      binary,
      durable: false,
      args: ['--dir', folder, '--dbfilename', 'back.rdb', '--sanitize-dump-payload', 'yes'],
    });
    const client = clientOf(back.endpoints[0]!.port);
    try {
      await assertEqual(client, redis);
    } finally {
      client.disconnect();
      await back.stop();
    }
    return 'into Kahuna, and out again into another Redis';
  },

  async aof() {
    for (const preamble of ['yes', 'no']) {
      await emptyKahuna();
      await send(redis, [
        `CONFIG SET aof-use-rdb-preamble ${preamble} aof-timestamp-enabled yes`,
        'CONFIG SET appendonly yes',
      ]);
      await waitFor(
        { what: 'the rewrite', timeoutMs },
        async () => !/aof_rewrite_(in_progress|scheduled):1/.test(await redis.info()),
      );
      for (let round = 0; round < 10; round++) await change(redis, round);
      await redis.config('SET', 'appendonly', 'no');
      await tool('import', join(folder, 'appendonlydir'));
      await assertEqual(kahuna, redis);
    }
    return 'with a base of either kind';
  },

  async live() {
    const startMs = performance.now();
    let round = 0;
    await follow(redisPort, async () => {
      for (let afterCopy = 0; afterCopy < 30; afterCopy += printed.includes('Copied') ? 1 : 0) {
        await change(redis, round++);
        await pause(20);
      }
      await send(redis, ['CLIENT PAUSE 600000 WRITE']);
      await untilPrinted('Caught up');
    });
    const tookMs = performance.now() - startMs;
    await send(redis, ['CLIENT UNPAUSE']);
    await assertEqual(kahuna, redis);
    return `${options.keys} keys in ${seconds(tookMs)}, with ${round} rounds of changes meanwhile`;
  },

  async lag() {
    await redis.config('SET', 'repl-diskless-sync', 'no');
    await followWithCut(() => pause(500).then(() => 'cut'));
    await assertEqual(kahuna, redis);
    return 'the stream stalls beyond an expiry, and breaks within a transaction';
  },

  async gap() {
    const writer = clientOf(redisPort);
    const loseBacklog = async (): Promise<'cut'> => {
      await writer.client('KILL', 'TYPE', 'replica');
      for (let i = 0; i < 30; i++) await writer.set('filler', Buffer.alloc(100_000));
      writer.disconnect();
      return 'cut';
    };
    await assert.rejects(followWithCut(loseBacklog), /no longer has the changes.*incomplete/);
    return 'lost changes are an error';
  },

  async stranger() {
    // The number of keys stays the same.
    const writes = ['SET stranger 1', 'DEL key:1', 'HSET hash:600 f7 x', 'PERSIST key:10', 'LSET list:600 300 x'];
    const writeToKahuna = () => untilPrinted('Copied').then(() => send(kahuna, writes));
    await assert.rejects(follow(redisPort, writeToKahuna), /another client.*found 5 differences/);
    await emptyKahuna();
    assert.match(await tool('import', '--from', urlOf(redisPort), '--until-quiet', '0.1'), /is equal/);
    return 'equal only with the same keys, values and expiries';
  },

  async expiring() {
    await redis.config('SET', 'repl-diskless-sync', 'yes', 'repl-diskless-sync-delay', '2');
    await follow(redisPort, async () => {
      await untilPrinted('Copied');
      await send(redis, ['SET soon:1 1 PX 1500', 'SET soon:2 1 PX 86400000']);
    });
    await redis.config('SET', 'repl-diskless-sync-delay', '0');
    await assertEqual(kahuna, redis);
    return 'a key expires while the comparison waits for its snapshot';
  },

  async replica() {
    const args = ['--replicaof', '127.0.0.1', String(redisPort), '--repl-diskless-sync-delay', '0'];
    const replica = await startRedis({ binary, durable: false, args });
    const { port } = replica.endpoints[0]!;
    const client = clientOf(port);
    try {
      await send(client, [`ACL SETUSER mover on >${PASSWORD} ${RIGHTS}`]);
      await waitFor({ what: 'the replica', timeoutMs }, async () => /link_status:up/.test(await client.info()));
      await follow(port, () =>
        untilPrinted('Copied')
          .then(() => change(redis, 1))
          .then(() => untilPrinted('Caught up')),
      );
      await assertEqual(kahuna, redis);
      await emptyKahuna();
      const cutOff = async (): Promise<void> => {
        await untilPrinted('Copied');
        await send(client, ['CONFIG SET masteruser nobody masterauth wrong', 'CLIENT KILL TYPE master']);
        await change(redis, 2);
      };
      await assert.rejects(follow(port, cutOff), /could not check/);
    } finally {
      client.disconnect();
      await replica.stop();
    }
    return 'equal only while the replica has all changes of its primary';
  },

  ...clusterSteps({
    binary,
    kahuna,
    userRule: `ACL SETUSER mover on >${PASSWORD} ${RIGHTS} +cluster|nodes +cluster|slots`,
    tool,
    follow,
    untilPrinted,
    emptyKahuna,
  }),

  ...newerSteps({
    kahuna,
    userRule: `ACL SETUSER mover on >${PASSWORD} ${RIGHTS}`,
    urlOf,
    tool,
    follow,
    untilPrinted,
    emptyKahuna,
  }),

  async refusals() {
    await assert.rejects(tool('import', '--from', urlOf(redisPort).replace(PASSWORD, 'other')), /WRONGPASS/);
    await assert.rejects(runTool(redisPort, ['import', '--from', urlOf(redisPort)]), /not a Kahuna/);
    await send(redis, ['ACL SETUSER mover -psync']);
    await assert.rejects(tool('import', '--from', urlOf(redisPort)), /refused PSYNC.*No key was imported/);
    return 'a wrong password, a wrong target, no right to PSYNC';
  },
};

let hasFailed = false;
await send(redis, [`ACL SETUSER mover on >${PASSWORD} ${RIGHTS}`]);
await fill(redis, options.keys);
for (const name of options.only === '' ? Object.keys(STEPS) : options.only.split(',')) {
  const startMs = performance.now();
  await emptyKahuna();
  const summary = await within(name, timeoutMs, STEPS[name]?.() ?? Promise.reject('no such step')).catch((error) => {
    hasFailed = true;
    return `${String(error)}\n${printed}`;
  });
  console.log(
    stepLine({ name, verdict: hasFailed ? 'failed' : 'passed', tookMs: performance.now() - startMs, summary }),
  );
  if (hasFailed) break;
}
redis.disconnect();
kahuna.disconnect();
await Promise.all([source.stop(), target.stop()]);
removeFolder(folder);
process.exit(hasFailed ? 1 : 0);
