/** Which requests CLIENT PAUSE WRITE holds back: alone, at the end of MULTI, and in scripts. */
import { isPlainData } from './samples.ts';
import { CALL, mayWait, type SceneKind, type Step, step, TAGS } from './scene.ts';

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

export const PAUSES: SceneKind = {
  name: 'pauses',
  count: 4,
  generate: (random, samples) => {
    const data = samples.filter(isPlainData).map(({ argv }) => argv);
    return [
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
