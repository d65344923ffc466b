/** Workloads on single keys: a rate limiter, sessions and a contended lock; and MULTI beside SET. */
import type { RespClient } from '../../harness/client.ts';
import { textOf } from '../../harness/resp.ts';
import { pause } from '../../harness/wait.ts';
import { COMPARE_AND_DELETE } from '../load.ts';
import { encoded } from '../load-client.ts';
import { measure } from '../operations.ts';
import { CLIENTS, mustEqual, PARTITIONS, PAYLOAD, type Run, type Workload } from './workload.ts';

const USERS = 1_000;
/** No window, session or lease ends within a run, so that all counts can be checked. */
const TTL_MS = 3_600_000;
const COUNT_REQUEST = `local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return count`;
const READS_PER_SESSION = 4;
const LOCK_RETRY_MS = 5;

async function load(client: RespClient, script: string): Promise<string> {
  return textOf(await client.must('SCRIPT', 'LOAD', script)) ?? '';
}

const rateLimiter: Workload = {
  name: 'rate limiter',
  async run(run) {
    const admin = await run.connect();
    const sha = await load(admin, COUNT_REQUEST);
    const { count, perSecond } = await run.repeat(await run.connectMany(CLIENTS), (client, number) =>
      client.must('EVALSHA', sha, 1, run.key(`user:${number % USERS}`), TTL_MS),
    );
    const counters = await admin.pipeline(Array.from({ length: USERS }, (_, user) => ['GET', run.key(`user:${user}`)]));
    const total = counters.reduce((sum, { value }) => sum + Number(textOf(value)), 0);
    mustEqual('requests counted', total, count);
    return perSecond;
  },
};

const sessions: Workload = {
  name: 'sessions with TTLs',
  async run(run) {
    const { perSecond } = await run.repeat(await run.connectMany(CLIENTS), async (client, number) => {
      const [key, value] = [run.key(`session:${number}`), `${number} ${PAYLOAD}`];
      await client.must('SET', key, value, 'PX', TTL_MS);
      for (let i = 0; i < READS_PER_SESSION; i++)
        mustEqual('a session', await client.must('GETEX', key, 'PX', TTL_MS), value);
      mustEqual('DEL', await client.must('DEL', key), 1);
    });
    return perSecond;
  },
};

interface Lock {
  acquire(client: RespClient, owner: string): Promise<unknown>;
  release(client: RespClient, owner: string): ReturnType<RespClient['must']>;
}

async function pollingLock(run: Run): Promise<Lock> {
  const key = run.key('lock');
  const sha = await load(await run.connect(), COMPARE_AND_DELETE);
  return {
    async acquire(client, owner) {
      while ((await client.must('SET', key, owner, 'NX', 'PX', TTL_MS)).type === 'null') await pause(LOCK_RETRY_MS);
    },
    release: (client, owner) => client.must('EVALSHA', sha, 1, key, owner),
  };
}

function queueingLock(run: Run): Lock {
  const key = run.key('lock');
  return {
    acquire: (client, owner) => client.must('KAHUNA.LOCK', 'ACQUIRE', key, owner, 'PX', TTL_MS, 'WAIT', TTL_MS),
    release: (client, owner) => client.must('KAHUNA.LOCK', 'RELEASE', key, owner),
  };
}

/** Each holder reads a counter and writes it back, so two holders at once would lose an increment. */
async function holdersPerSecond(run: Run, lock: Lock): Promise<number> {
  const counter = run.key('counter');
  const { count, perSecond } = await run.repeat(await run.connectMany(CLIENTS), async (client, number) => {
    await lock.acquire(client, `owner:${number}`);
    await client.must('SET', counter, Number(textOf(await client.must('GET', counter))) + 1);
    mustEqual('a release', await lock.release(client, `owner:${number}`), 1);
  });
  mustEqual('increments under the lock', await (await run.connect()).must('GET', counter), count);
  return perSecond;
}

export const KEY_WORKLOADS: readonly Workload[] = [
  rateLimiter,
  sessions,
  { name: 'contended lock: SET NX', run: async (run) => holdersPerSecond(run, await pollingLock(run)) },
  {
    name: 'contended lock: KAHUNA.LOCK',
    run: async (run) => holdersPerSecond(run, run.setup.isRedis ? await pollingLock(run) : queueingLock(run)),
  },
];

/** Each client writes keys of its own: `own(0)` and `own(1)` lie in different partitions. */
function uncontended(name: string, commands: (own: (i: number) => string) => readonly string[][]): Workload {
  return {
    name,
    async run(run) {
      const requests = Array.from({ length: CLIENTS }, (_, client) =>
        encoded(...commands((i) => run.keyIn((client + i) % PARTITIONS, `own:${client}`))),
      );
      const { endpoints, seconds } = run.setup;
      const { perSecond } = await measure(
        endpoints,
        async (client, i) => {
          const error = await client.call(requests[i] ?? encoded());
          if (error !== null) throw new Error(error);
          return true;
        },
        { clients: CLIENTS, seconds },
      );
      return perSecond;
    },
  };
}

export const PLAIN_SET = uncontended('SET', (own) => [['SET', own(0), PAYLOAD]]);

export const MULTI_OF_TWO = uncontended('MULTI over two partitions', (own) => [
  ['MULTI'],
  ['SET', own(0), PAYLOAD],
  ['SET', own(1), PAYLOAD],
  ['EXEC'],
]);
