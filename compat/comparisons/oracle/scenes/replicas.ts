/** Which commands, scripts and functions `min-replicas-to-write` refuses. */
import type { SeededRandom } from '../../../harness/random.ts';
import { isPlainData } from './samples.ts';
import { CALL, configured, EVERYBODY, type SceneKind, type Step, step, TAGS, times } from './scene.ts';

const FLAGS = ['', 'no-writes', 'allow-oom', 'allow-stale'];
const LIBRARY = [
  '#!lua name=scenes',
  'local function call(_, argv) return redis.pcall(unpack(argv)) end',
  ...FLAGS.map(
    (flag, at) => `redis.register_function{function_name='call${at}', callback=call, flags={${flag && `'${flag}'`}}}`,
  ),
].join('\n');

function script(random: SeededRandom): readonly Step[] {
  const key = `${random.pick(TAGS)}1`;
  const at = random.integer(0, FLAGS.length - 1);
  const head = random.pick(['', '#!lua\n', `#!lua flags=${FLAGS[at]}\n`]);
  const suffix = random.pick(['', '', '_RO']);
  const name = random.pick([
    [`EVAL${suffix}`, head + CALL],
    [`FCALL${suffix}`, `call${at}`],
  ]);
  const call = random.pick([['PING'], ['GET', key], ['DEL', key]]);
  return [{ who: random.pick(EVERYBODY), argv: [...name, '1', key, ...call] }];
}

export const REPLICAS: SceneKind = {
  name: 'replicas',
  settings: { 'min-replicas-to-write': '0' },
  count: 2,
  generate: (random, samples) => [
    step('b', 'FUNCTION LOAD REPLACE', LIBRARY),
    ...configured('min-replicas-to-write', '9'),
    // A count of keys makes a sample span partitions, and then it is refused only if it changes something.
    ...samples
      .filter((one) => isPlainData(one) && !one.traits.has('movablekeys'))
      .map(({ argv }): Step => ({ who: 'a', argv })),
    ...times(40, () => script(random)),
    ...configured('min-replicas-to-write', '0'),
    step('b', 'FUNCTION FLUSH'),
  ],
};
