/** Requests while a script or function has run for too long, and the end of that script. */
import { isPlainData } from './samples.ts';
import { ONE_PER_NODE, type SceneKind, type Step, step, TAGS, times } from './scene.ts';

const KEY = `${TAGS[0]}busy`;
const ELSEWHERE = `${TAGS[1]}other`;
const LOOP = 'while true do end';
const LIBRARY = `#!lua name=scenes
redis.register_function('loop', function() ${LOOP} end)
redis.register_function('count', function(keys) return redis.call('exists', unpack(keys)) end)`;

const CALLS = ['FCALL loop', 'fcall LOOP', 'fCall Loop'];

/** Only the node that runs a function shows it. The last step answers for all. */
const STATS = ONE_PER_NODE.map((who): Step => {
  const compared = (reply: string, notes: string[]): string => {
    notes.push(...(/running_script.*name.*(?=duration_ms)/s.exec(reply) ?? []));
    return who === ONE_PER_NODE.at(-1) ? (notes[0] ?? 'no function') : '';
  };
  return { ...step(who, 'FUNCTION STATS'), compared };
});

/** Each of them needs the partition of the script. By design, Kahuna serves the others, and most commands without keys. */
const REQUESTS = [
  'PING',
  'FLUSHALL',
  'FLUSHDB',
  'SWAPDB 0 1',
  'DBSIZE',
  'KEYS *',
  'RANDOMKEY',
  `MGET ${KEY} ${ELSEWHERE}`,
  `MSET ${KEY} 1 ${ELSEWHERE} 1`,
  `MSET ${ELSEWHERE} 1 ${KEY} 1`,
  `DEL ${KEY} ${ELSEWHERE}`,
  `RENAME ${ELSEWHERE} ${KEY}`,
  `BLPOP ${KEY} 0`,
  `BLPOP ${ELSEWHERE} ${KEY} 0`,
  `BLMOVE ${ELSEWHERE} ${KEY} LEFT LEFT 0`,
  `FCALL count 1 ${KEY}`,
  `FCALL count 2 ${KEY} ${ELSEWHERE}`,
  `EVAL return 1 ${KEY}`,
];

export const BUSY: SceneKind = {
  name: 'busy',
  settings: { 'busy-reply-threshold': '10' },
  count: 2,
  generate: (random, samples, index) => {
    const [kind, otherKind] = index % 2 === 0 ? ['FUNCTION', 'SCRIPT'] : ['SCRIPT', 'FUNCTION'];
    const script = kind === 'SCRIPT' ? step('a', 'EVAL', LOOP, '1', KEY) : step('a', `${random.pick(CALLS)} 1 ${KEY}`);
    const queued = random.pick([[`INCR ${KEY}`], [`GET ${KEY}`, 'PING'], [`INCR ${KEY}`, `INCR ${ELSEWHERE}`]]);
    const data = samples.filter(isPlainData);
    const asked = REQUESTS.map((words) => step(words === 'PING' ? 'b' : random.pick(['b', 'c'] as const), words));
    return [
      step('b', 'FUNCTION LOAD REPLACE', LIBRARY),
      step('b', 'ACL SETUSER scenes reset on nopass ~{* +@all'),
      step('c', 'AUTH scenes any'),
      ...['MULTI', ...queued].map((words) => step('d', words)),
      { ...script, timing: 'runs long' },
      ...asked,
      // Each reply waits for the end of a slice of the script, so a scene has time for only a few more.
      ...times(4, (): Step[] => [{ who: random.pick(['b', 'c'] as const), argv: random.pick(data).argv }]),
      step('d', 'EXEC'),
      ...STATS,
      step('b', `${otherKind} KILL`),
      step('b', `${kind} KILL`),
      step('a', 'PING'),
      step('d', 'EXEC'),
      step('d', `MGET ${KEY} ${ELSEWHERE}`),
      step('b', 'ACL DELUSER scenes'),
      step('b', 'FUNCTION FLUSH'),
    ];
  },
};
