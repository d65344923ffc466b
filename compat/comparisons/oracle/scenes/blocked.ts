/** Clients that wait for elements, while others push, delete, flush, unblock them or look at them. */
import type { SeededRandom } from '../../../harness/random.ts';
import { CALL, EVERYBODY, infoStep, mayWait, type SceneKind, type Step, step, TAGS, times } from './scene.ts';

const COUNTED = ['blocked_clients', 'clients_in_timeout_table', 'total_blocking_keys', 'total_blocking_keys_on_nokey'];
/** In seconds. They end by themselves at once, or are refused. */
const SHORT_TIMEOUTS = ['5e-324', '1e-310', '1e-4000', '0.0001', '.001', '1e-3', '0x1p-20', '-1', '1e400', 'nan', 'x'];

function blocking(random: SeededRandom, [key, other]: readonly string[], timeout: string): string {
  return random.pick([
    `BLPOP ${key} ${timeout}`,
    `BRPOP ${key} ${other} ${timeout}`,
    `BLMOVE ${key} ${other}:to LEFT RIGHT ${timeout}`,
    `BRPOPLPUSH ${key} ${other}:to ${timeout}`,
    `BLMPOP ${timeout} 2 ${key} ${other} LEFT COUNT 2`,
    `BZPOPMIN ${key} ${timeout}`,
    `BZPOPMAX ${key} ${other} ${timeout}`,
    `BZMPOP ${timeout} 1 ${key} MIN`,
  ]);
}

function change(random: SeededRandom, [key, other]: readonly string[]): string {
  return random.pick([
    `RPUSH ${key} x`,
    `LPUSH ${key} x y z`,
    `ZADD ${key} 1 x 2 y`,
    `XADD ${key} ${random.integer(1, 9)}-* f v`,
    `XGROUP CREATE ${key} g $ MKSTREAM`,
    `XGROUP DESTROY ${key} g`,
    `SET ${key} text`,
    `DEL ${key}`,
    `UNLINK ${key} ${other}`,
    `RENAME ${key} ${other}`,
    `COPY ${key} ${other} REPLACE`,
    `PEXPIRE ${key} -1`,
    random.pick(['FLUSHALL', 'FLUSHDB', 'SWAPDB 0 1']),
  ]);
}

function anyStep(random: SeededRandom): readonly Step[] {
  const keys = random.pick([
    [`${TAGS[0]}1`, `${TAGS[0]}2`],
    [`${TAGS[0]}2`, `${TAGS[0]}1`],
  ]);
  const [key] = keys;
  // `b` never waits, so that it can always ask about `a`, which is on its node.
  const waiter = random.pick(['a', 'c', 'd'] as const);
  const never = random.pick(['0', '1000']);
  return random.pick<() => readonly Step[]>([
    () => [mayWait(step(waiter, blocking(random, keys, never)))],
    () => [mayWait(step(waiter, blocking(random, keys, never)))],
    () => [mayWait(step(waiter, `XREAD BLOCK 0 STREAMS ${key} $`))],
    () => [
      step('b', `XGROUP CREATE ${key} g $ MKSTREAM`),
      mayWait(step(waiter, `XREADGROUP GROUP g ${waiter} BLOCK 0 STREAMS ${key} >`)),
    ],
    () => [step('b', blocking(random, keys, random.pick(SHORT_TIMEOUTS)))],
    () => [step(random.pick(EVERYBODY), change(random, keys))],
    () => [step(random.pick(EVERYBODY), change(random, keys))],
    () => ['MULTI', change(random, keys), blocking(random, keys, '0'), 'EXEC'].map((words) => step('b', words)),
    () => [step('b', 'EVAL', CALL, '0', ...blocking(random, keys, '0').split(' '))],
    () => [step('b', `CLIENT UNBLOCK <a> ${random.pick(['TIMEOUT', 'ERROR'])}`)],
  ])();
}

/** INFO and SLOWLOG describe one node, so they are compared while only `a` and `b` act. */
function observed(random: SeededRandom): readonly Step[] {
  const keys = [`${TAGS[0]}1`, `${TAGS[0]}2`];
  const request = random.pick([blocking(random, keys, '0'), blocking(random, keys, '1000')]);
  const [name = ''] = request.split(' ');
  const push = name.startsWith('BZ') ? `ZADD ${keys[0]} 1 x` : `RPUSH ${keys[0]} x`;
  const waking = random.pick([[push], ['MULTI', push, 'EXEC'], ['MULTI', push, 'SLOWLOG RESET', 'EXEC']]);
  return [
    step('b', 'FLUSHALL'),
    step('b', 'SLOWLOG RESET'),
    mayWait(step('a', request)),
    infoStep('b', 'clients', COUNTED),
    ...waking.map((words) => step('b', words)),
    infoStep('b', 'clients', COUNTED),
    { ...step('b', 'SLOWLOG GET -1'), compared: (reply) => `${reply.split(name).length - 1} of ${name}` },
  ];
}

export const BLOCKED: SceneKind = {
  name: 'blocked',
  settings: { 'slowlog-log-slower-than': '0' },
  count: 8,
  generate: (random) => [...times(3, () => observed(random)), ...times(30, () => anyStep(random))],
};
