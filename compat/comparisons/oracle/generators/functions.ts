/** Libraries of functions: most functions are the scripts, with keys and arguments as parameters. */
import * as fc from 'fast-check';

import { integerText, key, list, maybe, value, weighted, type Words, words } from './arguments.ts';
import { SCRIPTS } from './scripts.ts';
import type { CommandGenerator } from './table.ts';

/**
 * Scripts that do as well in a function, and whose answers compare byte for byte. (The others: for time, all keys, flags, what only
 * scripts have, and the metatable of strings, which functions of Redis 7.2 can spoil for all others.)
 */
const BODIES = SCRIPTS.filter(
  (script) =>
    !/ttl|dbsize|FAIL|scan|'keys'|randomkey|flush|#!|\b(os|io)\b|_G|getmetatable|replicate_commands|breakpoint|debug/.test(
      script,
    ),
);
const FLAGS = ['', `'no-writes'`, `'allow-oom', 'allow-stale'`, `'no-writes', 'allow-cross-slot-keys'`];
/** Few, so that calls find their functions. */
const PLACES = 6;

const code = (name: string, rest: string): string => `#!lua name=${name}\n${rest}`;

const library = fc
  .record({
    place: fc.nat(PLACES - 1),
    body: fc.constantFrom(...BODIES),
    flags: fc.constantFrom(...FLAGS),
    isNamed: fc.boolean(),
  })
  .map(({ place, body, flags, isNamed }) => {
    const callback = `function(KEYS, ARGV) ${body}\nend`;
    const registration = isNamed
      ? `{function_name='f${place}', callback=${callback}, flags={${flags}}, description='of ${place}'}`
      : `('f${place}', ${callback})`;
    return code(`lib${place}`, `redis.register_function${registration}`);
  });

const broken = fc.constantFrom(
  '',
  'return 1',
  '#!lua',
  '#!lua\nreturn 1',
  code('a-b', 'return 1'),
  code('a name=b', 'return 1'),
  '#!foo name=a\nreturn 1',
  code('lib0', 'syntax error here'),
  code('lib0', 'local a = 1'),
  code('lib0', `redis.register_function('f0')`),
  code('lib0', `redis.register_function('f 0', function() end)`),
  code('lib7', `redis.register_function('F1', function() end)`),
  code('lib0', `redis.register_function{function_name='f0', callback=function() end, flags={'what'}}`),
);

const libraryName = fc.nat(PLACES).map((place) => `lib${place}`);

export function functionCommands(): readonly CommandGenerator[] {
  const name = fc.tuple(fc.nat(PLACES), fc.boolean()).map(([place, isUpper]) => `${isUpper ? 'F' : 'f'}${place}`);
  const call: Words = weighted([
    [4, words('1', key, list(value, 0, 2))],
    [2, words('2', key, key, list(value, 0, 2))],
    [1, words(integerText, list(key, 0, 3))],
  ]);
  return [
    { name: 'FCALL', weight: 6, args: words(name, call) },
    { name: 'FCALL_RO', weight: 2, args: words(name, call) },
    {
      name: 'FUNCTION',
      weight: 6,
      args: weighted([
        [12, words('LOAD', 'REPLACE', library)],
        [2, words('LOAD', library)],
        [3, words('LOAD', maybe(fc.constantFrom('REPLACE', 'replace', 'NOW')), broken)],
        [2, words('DELETE', libraryName)],
        [
          2,
          words('LIST', maybe('WITHCODE'), maybe(words('LIBRARYNAME', fc.constantFrom('*', 'lib1', 'lib[0-2]', 'x')))),
        ],
        [1, words('FLUSH', maybe(fc.constantFrom('SYNC', 'ASYNC', 'NOW')))],
        [1, words('RESTORE', fc.constantFrom('', 'x', 'x'.repeat(20)), maybe(fc.constantFrom('FLUSH', 'APPEND', 'x')))],
        [1, words(fc.constantFrom('STATS', 'DUMP', 'KILL', 'HELP', 'LOAD', 'DELETE', 'FOO', 'LIST'), maybe('x'))],
      ]),
    },
  ];
}
