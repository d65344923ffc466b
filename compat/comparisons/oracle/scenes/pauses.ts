/** Which requests CLIENT PAUSE WRITE holds back: alone, at the end of MULTI, and in scripts. It also holds back expiry. */
import type { SeededRandom } from '../../../harness/random.ts';
import { isPlainData } from './samples.ts';
import { CALL, EVERYBODY, mayWait, ONE_PER_NODE, type SceneKind, type Step, step, TAGS } from './scene.ts';

const OTHERS = [
  ['PUBLISH', 'channel', 'x'],
  ['SPUBLISH', 'channel', 'x'],
  ['PING'],
  ['DBSIZE'],
  ['FLUSHDB'],
  ['SORT', `${TAGS[0]}none`],
  ['SORT_RO', `${TAGS[0]}none`],
  ['SCRIPT', 'LOAD', 'return 1'],
  ['SCRIPT', 'FLUSH'],
  ['FUNCTION', 'FLUSH'],
  ['EVAL', 'return 1', '0'],
  ['EVAL', '#!lua\nreturn 1', '0'],
  ['EVAL', '#!lua flags=no-writes\nreturn 1', '0'],
];

/** A pause holds on one node, so `b` begins and ends it for `a`. */
function paused(argv: readonly string[]): readonly Step[] {
  return [step('b', 'CLIENT PAUSE 100000 WRITE'), mayWait({ who: 'a', argv }), step('b', 'CLIENT UNPAUSE')];
}

/**
 * A key whose TTL ends during a pause of all nodes is hidden, but counted until the pause is over. On a slow machine it
 * may be gone before the pause begins, so each server's count is compared with its own earlier one.
 */
function expiring(random: SeededRandom): readonly Step[] {
  const key = `${random.pick(TAGS)}expiring`;
  const count: Step = {
    ...step('a', 'DBSIZE'),
    compared: (reply, notes) => {
      notes.push(reply);
      return reply === notes[0] ? 'as at the start of the pause' : reply;
    },
  };
  const reads = [`EXISTS ${key}`, `TTL ${key}`, `TYPE ${key}`, `XINFO STREAM ${key}`, `KEYS ${key}`];
  return [
    step('a', `SET ${key} x PX 100`),
    ...ONE_PER_NODE.map((who) => step(who, 'CLIENT PAUSE 100000 WRITE')),
    count,
    { ...step('a', `GET ${key}`), until: /^\$-1/ },
    ...reads.map((words) => step(random.pick(EVERYBODY), words)),
    step('a', 'EVAL_RO', CALL, '1', key, 'GET', key),
    count,
    ...ONE_PER_NODE.map((who) => step(who, 'CLIENT UNPAUSE')),
    { ...step('a', 'DBSIZE'), until: /^:0/ },
  ];
}

export const PAUSES: SceneKind = {
  name: 'pauses',
  count: 4,
  generate: (random, samples) => {
    const data = samples.filter(isPlainData).map(({ argv }) => argv);
    return [
      ...expiring(random),
      ...[...data, ...OTHERS].flatMap((argv) =>
        random.integer(0, 3) > 0
          ? paused(argv)
          : [step('a', 'MULTI'), { who: 'a' as const, argv }, ...paused(['EXEC'])],
      ),
      // Read-only scripts run during a pause, so they must refuse all that it holds back.
      step('b', 'CLIENT PAUSE 100000 WRITE'),
      ...data.map((argv) => step('a', 'EVAL_RO', CALL, '0', ...argv)),
    ];
  },
};
