/** Which keys are invalidated for `a`, after it has read them directly, in transactions, scripts and functions. */
import type { SeededRandom } from '../../../harness/random.ts';
import { isPlainData } from './samples.ts';
import { CALL, infoStep, type SceneKind, type Step, step, TAGS, times } from './scene.ts';

const KEYS = TAGS.flatMap((tag) => [`${tag}1`, `${tag}2`]);
const LIBRARY = `#!lua name=scenes
redis.register_function('call', function(_, argv) return redis.pcall(unpack(argv)) end)`;
const READS_TWO = "return {redis.call('get', ARGV[1]), redis.call('exists', ARGV[2])}";
const READS_AND_WRITES = "redis.call('get', ARGV[1]) return redis.call('incr', ARGV[2])";

/** The request in one of the ways in which a client can make it. Scripts declare a key that they may not use. */
function somehow(random: SeededRandom, argv: readonly string[]): readonly Step[] {
  const declared = random.pick([['0'], ['1', random.pick(KEYS)]]);
  const made = random.pick([
    argv,
    ['EVAL', CALL, ...declared, ...argv],
    ['EVAL_RO', CALL, ...declared, ...argv],
    ['FCALL', 'call', ...declared, ...argv],
  ]);
  const mayWrite = made[0] === 'EVAL' || made[0] === 'FCALL';
  const request: Step = { who: 'a', argv: made, ...(mayWrite && random.integer(0, 1) === 0 && { isOnce: true }) };
  return random.integer(0, 3) > 0 ? [request] : [step('a', 'MULTI'), request, step('a', 'EXEC')];
}

function anyStep(random: SeededRandom, caching: readonly Step[]): readonly Step[] {
  const [key, other] = [random.pick(KEYS), random.pick(KEYS)];
  const before = random.pick([[], caching]);
  return random.pick<() => readonly Step[]>([
    () => [...before, ...somehow(random, ['MGET', key, other])],
    () => [...before, step('a', 'EVAL', READS_TWO, '0', key, other)],
    () => [...before, step('a', 'EVAL', READS_AND_WRITES, '0', key, other)],
    () => [step('c', `INCR ${key}`)],
    () => [step('d', `MSET ${key} 1 ${other} 2`)],
    () => [step('b', random.pick([`DEL ${key}`, `EXPIRE ${key} 1000`, `RENAME ${key} ${other}`, 'FLUSHDB']))],
  ])();
}

export const TRACKING: SceneKind = {
  name: 'caching',
  settings: { 'tracking-table-max-keys': '1000' },
  isTracking: true,
  count: 4,
  generate: (random, samples) => {
    const mode = random.pick(['OPTIN', 'OPTOUT']);
    const caching = [step('a', `CLIENT CACHING ${mode === 'OPTIN' ? 'YES' : 'NO'}`)];
    const reads = samples.filter((sample) => isPlainData(sample) && sample.traits.has('readonly'));
    return [
      step('b', 'FUNCTION LOAD REPLACE', LIBRARY),
      { ...step('a', 'HELLO 3'), compared: () => '' },
      step('a', 'CLIENT TRACKING ON'),
      ...reads.flatMap(({ argv }) => somehow(random, argv)),
      step('c', 'MSET', ...reads.flatMap(({ key }) => [key ?? '', '1']), ...KEYS.flatMap((key) => [key, '1'])),
      step('a', `CLIENT TRACKING ON ${mode}`),
      ...times(20, () => anyStep(random, caching)),
      step('a', 'CLIENT TRACKING OFF'),
      step('b', 'CLIENT TRACKING ON'),
      step('b', 'MGET', ...KEYS),
      // Redis chooses at random which keys it forgets, so only their number is compared.
      step('b', `CONFIG SET tracking-table-max-keys ${random.integer(1, KEYS.length)}`),
      infoStep('b', 'stats', ['tracking_total_keys']),
      step('b', 'FUNCTION FLUSH'),
    ];
  },
};
