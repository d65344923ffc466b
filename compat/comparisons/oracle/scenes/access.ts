/** What users with generated rights may do: every command by ACL DRYRUN, and the harmless ones also in earnest. */
import type { SeededRandom } from '../../../harness/random.ts';
import { isPlainData } from './samples.ts';
import { CALL, type Sample, type SceneKind, step, type Step, TAGS, times } from './scene.ts';

const KEY_RULES = [`~${TAGS[0]}*`, `%R~${TAGS[0]}*`, `%W~${TAGS[0]}*`, '~other', '%R~*', '~1'];
const CHANNEL_RULES = ['&1', `&${TAGS[0]}*`, '&other', 'allchannels'];
const CATEGORIES = ['read', 'write', 'fast', 'slow', 'keyspace', 'pubsub', 'string', 'hash', 'dangerous', 'blocking'];
const ABOUT_CHANNELS = ['PUBLISH', 'SPUBLISH'].map((name) => [name, '1', 'x']);
const SUBSCRIPTIONS = ['', 'P', 'S'].flatMap((prefix) => [`${prefix}SUBSCRIBE`, `${prefix}UNSUBSCRIBE`]);

function rules(random: SeededRandom): readonly string[] {
  const limits = times(random.integer(0, 2), () => [`${random.pick(['+', '-'])}@${random.pick(CATEGORIES)}`]);
  return [random.pick(KEY_RULES), random.pick(CHANNEL_RULES), '+@all', ...limits];
}

function inEarnest(random: SeededRandom, argv: readonly string[]): readonly Step[] {
  const request: Step = { who: 'a', argv };
  return random.pick([
    [request],
    [step('a', 'MULTI'), request, step('a', 'EXEC')],
    [step('a', 'EVAL', CALL, '0', ...argv)],
  ]);
}

function dryRuns(samples: readonly Sample[]): readonly Step[] {
  return samples.map(({ argv }) => step('b', 'ACL DRYRUN scenes', ...argv));
}

export const ACCESS: SceneKind = {
  name: 'acl',
  count: 4,
  generate: (random, samples) => {
    const selector = random.pick([[], [`(${rules(random).join(' ')})`]]);
    const data = samples.filter(isPlainData).map(({ argv }) => argv);
    return [
      // This user may use no key and no channel, which shows the arguments that count as such.
      step('b', 'ACL SETUSER scenes reset on nopass +@all'),
      ...dryRuns(samples),
      step('b', 'ACL SETUSER scenes reset on nopass', ...rules(random), '+multi', '+exec', '+eval', ...selector),
      ...dryRuns(samples),
      step('a', 'AUTH scenes any'),
      ...[...data, ...ABOUT_CHANNELS].flatMap((argv) => inEarnest(random, argv)),
      ...SUBSCRIPTIONS.map((name) => step('a', name, random.pick(['1', `${TAGS[0]}x`]))),
      step('a', 'RESET'),
      step('b', 'ACL DELUSER scenes'),
    ];
  },
};
