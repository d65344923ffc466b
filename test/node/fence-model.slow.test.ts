/**
 * Tokens and fences against a model, with sequences of all commands that write. Complete nodes in virtual time.
 *
 * The model knows no command. A sequence first runs one command at a time, and the owners of each key are read after
 * each step. A token must be valid at the end if and only if its owner has been in its key after every step. The same
 * sequence must then give the same result as one transaction or script.
 */
import { strict as assert } from 'node:assert';
import { dataCommandsByName } from '../../src/commands/index.ts';
import { ErrorReply, type Reply } from '../../src/resp/reply.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { TEST_SEED } from '../support/seed.ts';
import { drawRequest, pick } from './drawn-commands.ts';
import { LOCK_SCRIPTS } from './lock-scripts.ts';
import { LEFT, RIGHT, Scene } from './scene.ts';

type Request = readonly string[];

const LOCK = `${LEFT}lock`;
const OTHER = `${RIGHT}lock`;
const OWNERS = ['ann', '17', '{"id": 1}'];
const LEASE_MS = '800000';
const WRITES = [...dataCommandsByName.values()].filter(
  ({ flags, namespace, origin }) => flags.includes('write') && namespace === null && origin === 'client',
);
const FILLER = 'x'.repeat(2_000);

const byNx = (key: string, owner: string): Request[] => [['SET', key, owner, 'NX', 'PX', LEASE_MS]];
const asField = (key: string, owner: string): Request[] => [
  ['EVAL', LOCK_SCRIPTS.hash, '1', key, owner, LEASE_MS],
  ['HSET', key, OWNERS[0], '1'],
];
/** The ways to take a lock, by the group of the commands that work on it. A filler makes a collection large. */
const KINDS = {
  string: { take: byNx, enter: (owner) => ['MSET', LOCK, owner] },
  hash: { take: asField, enter: (owner) => ['HSET', LOCK, owner, '1'] },
  set: { take: (key, owner) => [['SADD', key, owner, OWNERS[0]]], enter: (owner) => ['SADD', LOCK, owner] },
  'sorted-set': {
    take: (key, owner) => [['ZADD', key, '1', owner, '0', OWNERS[0]]],
    enter: (owner) => ['ZADD', LOCK, '1', owner],
  },
};

/** Returns the database, key, type, name and token of each owner. */
const OBSERVE = `local found = {}
  local reads = { hash = 'HEXISTS', set = 'SISMEMBER', zset = 'ZSCORE' }
  for database = 0, 1 do
    redis.call('SELECT', database)
    local kind = redis.call('TYPE', KEYS[1]).ok
    for _, owner in ipairs(ARGV) do
      local reply = reads[kind] and redis.call(reads[kind], KEYS[1], owner)
      local holds = (reply and reply ~= 0) or (kind == 'string' and redis.call('GET', KEYS[1]) == owner)
      local token = redis.call('KAHUNA.LOCK', 'TOKEN', KEYS[1], 'OWNER', owner)
      assert(holds or not token, 'a stranger has a token')
      if holds then found[#found + 1] = { database, KEYS[1], kind == 'string' and 1 or 0, owner, token } end
    end
  end
  return found`;
const RUN_ALL = `local at = 1
  while ARGV[at] do redis.pcall(unpack(ARGV, at + 1, at + ARGV[at])) at = at + ARGV[at] + 1 end`;

const MODES: Record<string, (requests: readonly Request[]) => readonly Request[]> = {
  MULTI: (requests) => [['MULTI'], ...requests, ['SET', RIGHT, 'v'], ['EXEC']],
  script: (requests) => [['EVAL', RUN_ALL, '2', LEFT, RIGHT, ...requests.flatMap((one) => [`${one.length}`, ...one])]],
  'KAHUNA.TX': (requests) => [['KAHUNA.TX', 'BEGIN'], ...requests, ['KAHUNA.TX', 'COMMIT']],
};

interface Holder {
  readonly database: number;
  readonly key: string;
  readonly owner: string;
  readonly token: number | null;
  /** All but the token. A swap gives a database another number, so it is described by its original one. */
  readonly id: string;
}

describe('tokens and fences, under all commands that write', () => {
  let scene: Scene;
  afterEach(() => scene.close());

  async function send(requests: readonly Request[]): Promise<readonly Reply[]> {
    const { client, cluster } = scene;
    for (const request of requests) client.send(...request);
    await cluster.time.until(() => client.replies.length === requests.length);
    return client.take();
  }

  async function observe(isSwapped = false): Promise<Holder[]> {
    const replies = await send([LOCK, OTHER].map((key) => ['EVAL', OBSERVE, '1', key, ...OWNERS]));
    assert.ok(replies.every(Array.isArray), JSON.stringify(replies));
    return replies.flat().map(([database, key, isString, owner, token]) => {
      const id = `${isSwapped ? 1 - database : database} ${key} ${isString} ${owner}`;
      return { database, key, owner, token, id };
    });
  }

  async function passes(database: number, key: string, ...proof: string[]): Promise<boolean> {
    const fence = ['KAHUNA.FENCE', key, ...proof];
    return !((await send([['SELECT', `${database}`], fence, ['SELECT', '0']]))[1] instanceof ErrorReply);
  }

  async function check(before: Holder[], after: Holder[], { kept, isSwapped }: Outcome): Promise<void> {
    for (const { database, key, token, id } of before.filter((holder) => holder.token !== null)) {
      assert.equal(await passes(isSwapped ? 1 - database : database, key, `${token}`), kept.has(id), `fence of ${id}`);
      if (kept.has(id)) assert.equal(after.find((holder) => holder.id === id).token, token, id);
    }
    for (const holder of after.filter(({ id }) => !kept.has(id))) {
      const { database, key, owner, token, id } = holder;
      assert.ok(await passes(database, key, 'OWNER', owner), id);
      if (token === null) continue;
      assert.ok(await passes(database, key, `${token}`), id);
      assert.ok(!before.some((other) => other.key === key && other.token >= token), `${id} has no new token`);
      assert.ok(!after.some((other) => other !== holder && other.key === key && other.token === token), id);
    }
  }

  interface Outcome {
    /** The holders that were there after every step. */
    kept: Set<string>;
    isSwapped: boolean;
    /** The requests that got no error. */
    valid: Request[];
    last: Holder[];
  }

  async function runPlainly(requests: readonly Request[]): Promise<Outcome> {
    const before = await observe();
    assert.ok(before.every(({ token }) => token !== null));
    const outcome: Outcome = { kept: new Set(before.map(({ id }) => id)), isSwapped: false, valid: [], last: before };
    for (const request of requests) {
      // Within MULTI, a command does not block.
      const mayBlock = dataCommandsByName.get(request[0])?.flags.includes('blocking');
      const replies = await send(mayBlock ? [['MULTI'], request, ['EXEC']] : [request]);
      if (replies.flat().some((reply) => reply instanceof ErrorReply)) continue;
      // KEEPALIVE is refused in transactions and scripts, and makes no difference to tokens.
      outcome.valid.push(request.filter((word) => word !== 'KEEPALIVE'));
      if (request[0] === 'SWAPDB' && request[1] !== request[2]) outcome.isSwapped = !outcome.isSwapped;
      outcome.last = await observe(outcome.isSwapped);
      outcome.kept = new Set(outcome.last.map(({ id }) => id).filter((id) => outcome.kept.has(id)));
    }
    await check(before, outcome.last, outcome);
    return outcome;
  }

  async function runAtOnce(mode: string, outcome: Outcome, badFence: Request): Promise<void> {
    const before = await observe();
    await send(MODES[mode]([...outcome.valid, badFence]));
    assert.deepEqual(await observe(), before, 'it had an effect although its fence failed');
    const replies = await send(MODES[mode](outcome.valid));
    // KAHUNA.TX takes no command about all keys, and SPOP may choose other members this time.
    if (replies.some((reply) => reply instanceof ErrorReply)) return assert.equal(mode, 'KAHUNA.TX');
    if (outcome.valid.some(([name]) => name === 'SPOP')) return;
    await check(before, await observe(outcome.isSwapped), outcome);
  }

  for (const partitions of [1, 2]) {
    for (const lockKeys of ['', '*lock']) {
      it(`follow the model (${partitions} partitions, lock-keys '${lockKeys}', SEED=${TEST_SEED})`, async () => {
        scene = await Scene.start({ values: { partitions, 'lock-keys': lockKeys } });
        const random = new SeededRandom(TEST_SEED).fork(`${partitions} ${lockKeys}`);
        const kinds = lockKeys === '' ? ['string', 'hash'] : Object.keys(KINDS);
        for (const command of WRITES) {
          const group = kinds.includes(command.group) ? command.group : pick(random, kinds);
          const { take, enter } = KINDS[group];
          const [first, second, third] = [1, 2, 3].map(() => pick(random, OWNERS));
          const grow = group !== 'string' && random.u32() % 3 === 0 ? [enter(FILLER)] : [];
          const inOther = [['SELECT', '1'], ...take(LOCK, third), ['SELECT', '0']];
          const setUp = [['FLUSHALL'], ...take(LOCK, first), ...grow, ...take(OTHER, second), ...inOther];
          const dump = (await send([...setUp, ['DUMP', OTHER]])).at(-1) as string;
          const named = { 'serialized-value': [dump], min: ['-inf', '-'], max: ['0', '+'] };
          const vocabulary = { keys: [LOCK, LOCK, OTHER], texts: OWNERS, named };
          const related = WRITES.filter((other) => other.group === group || other.group === 'generic');
          const requests = [command, command, pick(random, related)].map((one) => drawRequest(random, one, vocabulary));
          // An owner that returns must not get its token back.
          if (random.u32() % 2 === 0) requests.push(enter(first));
          let mode = 'plainly';
          try {
            const outcome = await runPlainly(requests);
            for (mode of Object.keys(MODES)) {
              await send(setUp);
              const proof = pick(random, [['1'], [''], ['0'], ['OWNER', ''], ['OWNER', 'eve'], []]);
              await runAtOnce(mode, outcome, ['KAHUNA.FENCE', LOCK, ...proof]);
            }
          } catch (error) {
            const locks = JSON.stringify({ group, first, second, third, isLarge: grow.length > 0 });
            error.message = `${mode}: ${locks} ${JSON.stringify(requests)}: ${error.message}`;
            throw error;
          }
        }
      });
    }
  }
});
