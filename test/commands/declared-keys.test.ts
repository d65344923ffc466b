/** The proof that a script uses only its declared keys. */
import { strict as assert } from 'node:assert';
import { dataCommands } from '../../src/commands/index.ts';
import { DeclaredKeys } from '../../src/commands/scripts/declared-keys.ts';
import { sha1Hex } from '../../src/scripting/sha1.ts';

const SPECS = new Map(dataCommands.flatMap((spec) => [spec, ...spec.subcommands]).map((spec) => [spec.name, spec]));
const GET_FIRST = "return redis.call('GET', KEYS[1])";
const GET_KEY = "redis.call('GET', key)";

const PROVEN = [
  'return 1',
  'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) else return 0 end',
  `local count = 0
   for i, key in ipairs(KEYS) do -- Only remove the entry for *this* lock, as redis.call('get', ...) shows it.
     if redis.call("get", key) == ARGV[1] then redis.pcall("del", key) count = count + 1 end
   end
   return #KEYS`,
  `#!lua
   local key = KEYS[1]
   local now = redis.call('TIME')[1]
   redis.call('ZREMRANGEBYSCORE', key, 0, now - tonumber(ARGV[1]))
   if redis.call('ZCARD', key) > 9 then return redis.error_reply('load') end
   server.call('ZADD', key, now, ARGV[2])`,
  "for i = 1, #KEYS do redis.call('PEXPIRE', KEYS[i], ARGV[1]) end redis.call('PUBLISH', ARGV[2], 1)",
  "return redis.call('DEL', unpack(KEYS))",
  "return redis.call('KAHUNA.LOCK', 'RELEASE', KEYS[1], ARGV[1])",
];

const UNPROVEN = [
  ...["'k'", 'ARGV[1]', "KEYS[1] .. 'x'", 'KEYS[1]:upper()', "KEYS[9] or 'k'", 't.KEYS[1]', 'unpack(ARGV)'].map(
    (key) => `redis.call('GET', ${key})`,
  ),
  ...[
    "'DBSIZE'",
    "'INFO'",
    "'SORT_RO', KEYS[1], 'GET', '*'",
    "'ZUNIONSTORE', KEYS[1], 1, 'k'",
    "'RENAME', KEYS[1], 'k'",
    "'DEL', KEYS[1], 'k'",
    "'MEMORY', 'USAGE', 'k'",
    "'OBJECT', ARGV[1], 'k'",
    "'BITOP', unpack(ARGV)",
    "'GET' .. ARGV[1], KEYS[1]",
    'ARGV[1], KEYS[1]',
  ].map((words) => `server.pcall(${words})`),
  ...[
    "KEYS[1] = 'k'",
    "KEYS[1], t[f(1)].x = 'k', 1",
    'local KEYS = ARGV',
    "table.insert(KEYS, 1, 'k')",
    "local _, t = ipairs(KEYS) t[1] = 'k'",
    "local function unpack(t) t[1] = 'k' end unpack(KEYS)",
    't.unpack(KEYS)',
    'local call = redis.call',
    "redis['call']('DBSIZE')",
    "redis.call 'DBSIZE'",
    "_G['redis'].call('DBSIZE')",
    'loadstring(ARGV[1])()',
    "local s = '--' redis.call('DBSIZE')",
    "local s = '\\\\' redis.call('DBSIZE') --'\n",
    "--[=[ ]] ' ]=] redis.call('DBSIZE')",
    "-- comment\rredis.call('DBSIZE')",
    "local s = 0x1..redis.call('DBSIZE')",
  ].map((statement) => `${statement} ${GET_FIRST}`),
  ...[
    `.. 'x' ${GET_KEY}`,
    `and 'k' ${GET_KEY}`,
    `key = 'k' ${GET_KEY}`,
    `key, x = 'k', 1 ${GET_KEY}`,
    `local function f(x, key) ${GET_KEY} end`,
    `for key = 1, 2 do ${GET_KEY} end`,
    `for key, x in ipairs(KEYS) do ${GET_KEY} end`,
    `for _, key in ipairs(ARGV) do ${GET_KEY} end`,
  ].map((rest) => `local key = KEYS[1] ${rest}`),
  "local self = KEYS[1] function t:f() redis.call('GET', self) end t.f('k')",
];

describe('the proof that a script uses only its declared keys', () => {
  const declaredKeys = new DeclaredKeys((name) => SPECS.get(name));
  const isProven = (source: string): boolean => declaredKeys.areAllOf(Buffer.from(source), sha1Hex);

  it('succeeds for the usual scripts of locks and rate limiters', () => {
    for (const source of [GET_FIRST, ...PROVEN]) assert.ok(isProven(source), source);
  });

  it('fails for each way to reach another key', () => {
    assert.deepEqual(UNPROVEN.filter(isProven), []);
  });
});
