/**
 * The rules by which two replies count as equal: byte for byte, except for the list below. Every exception gives its
 * reason.
 */
import { atOnce } from '../../../src/base/in-steps.ts';
import { readDump } from '../../../src/values/rdb/reader.ts';
import { itemsOf, type RespValue, textOf } from '../../harness/resp.ts';
import {
  anyOrder,
  type Comparison,
  errorText,
  exact,
  integersWithin,
  sameKind,
  sameLength,
  show,
  sorted,
} from './comparators.ts';
import { TIMED_SCRIPTS, sha1 } from './generators/scripts.ts';
import { comparableStreamInfo, withoutIdleTimes, withoutReadCounts } from './stream-replies.ts';

interface Allowance {
  readonly why: string;
  readonly applies: (name: string, args: readonly string[], oracle: string) => boolean;
  readonly compare: Comparison;
}

/** Two servers read their clocks at different moments; a busy machine may put seconds between them. */
const CLOCK_TOLERANCE_MS = 60_000;
const timedDigests = new Set([...TIMED_SCRIPTS].map(sha1));

/**
 * The first allowance that applies decides. `name` is the command in upper case, with its subcommand if it is a
 * container.
 */
const ALLOWANCES: readonly Allowance[] = [
  {
    why: 'Time goes on between the two servers; -1 and -2 are exact.',
    applies: (name) => ['TTL', 'EXPIRETIME', 'HTTL', 'HEXPIRETIME'].includes(name),
    compare: integersWithin(Math.ceil(CLOCK_TOLERANCE_MS / 1000)),
  },
  {
    why: 'As above, in milliseconds.',
    applies: (name) => ['PTTL', 'PEXPIRETIME', 'HPTTL', 'HPEXPIRETIME'].includes(name),
    compare: integersWithin(CLOCK_TOLERANCE_MS),
  },
  {
    why: 'Scripts that return a TTL.',
    applies: (name, args) =>
      (name.startsWith('EVAL') && TIMED_SCRIPTS.has(args[1] ?? '')) ||
      (name.startsWith('EVALSHA') && timedDigests.has((args[1] ?? '').toLowerCase())),
    compare: integersWithin(Math.ceil(CLOCK_TOLERANCE_MS / 1000)),
  },
  {
    why: 'Scripts see `os` with its clock, as in Redis since 7.4; the oracle has no `os`.',
    applies: (name) => name.startsWith('EVAL'),
    compare: (redis, kahuna) => {
      const isNoOs = redis.type === 'error' && redis.text.includes("nonexistent global variable 'os'");
      const isNoIo = kahuna.type === 'error' && kahuna.text === errorText(redis).replace("'os'", "'io'");
      return isNoOs && isNoIo ? null : exact(redis, kahuna);
    },
  },
  {
    why: 'There are no snapshot files: everything that was acknowledged is on disk.',
    applies: (name) => name === 'SAVE',
    compare: (redis, kahuna) =>
      redis.type !== 'error' && kahuna.type === 'error' && kahuna.text.startsWith('ERR SAVE is refused')
        ? null
        : exact(redis, kahuna),
  },
  {
    why: 'Kahuna always counts accesses, and Redis only under an LFU policy.',
    applies: (name) => name === 'OBJECT|FREQ',
    compare: (redis, kahuna) =>
      errorText(redis).startsWith('ERR An LFU') && kahuna.type === 'integer' ? null : sameKind(redis, kahuna),
  },
  {
    why: 'If a slot has more keys than were asked for, each server chooses among them.',
    applies: (name, args) => name === 'CLUSTER|GETKEYSINSLOT' && args[3] === '1',
    compare: sameLength,
  },
  {
    why: 'The order of keys is nobody’s promise.',
    applies: (name) => name === 'KEYS' || name === 'CLUSTER|GETKEYSINSLOT',
    compare: anyOrder,
  },
  {
    why: 'The order of elements is nobody’s promise, beyond the few that lie in one record.',
    applies: (name) => ['HGETALL', 'HKEYS', 'HVALS', 'SMEMBERS', 'SINTER', 'SUNION', 'SDIFF'].includes(name),
    compare: anyOrder,
  },
  {
    why: 'Elements are drawn by chance; so many on both sides.',
    applies: (name) => ['HRANDFIELD', 'SRANDMEMBER', 'ZRANDMEMBER'].includes(name),
    compare: sameLength,
  },
  {
    why: 'Redis compresses, the oracle may write an earlier version, and the order of elements is nobody’s promise.',
    applies: (name) => name === 'DUMP',
    compare: (redis, kahuna) =>
      redis.type === 'bulk' && kahuna.type === 'bulk'
        ? exact(dumpedContent(redis.bytes), dumpedContent(kahuna.bytes))
        : exact(redis, kahuna),
  },
  {
    why: `After a number that no double holds Redis refuses others as well: it reads an old errno. Equal weights, and the
      collation of texts, leave the order open.`,
    applies: (name) => name === 'SORT' || name === 'SORT_RO',
    compare: (redis, kahuna) =>
      errorText(redis).startsWith('ERR One or more scores') && kahuna.type === 'array' ? null : anyOrder(redis, kahuna),
  },
  {
    why: 'A cursor that no server gave leads to any part of the iteration: in Redis by the seed of its hash.',
    applies: (name, args) => isScan(name) && args[name === 'SCAN' ? 1 : 2] !== '0',
    compare: sameKind,
  },
  {
    why: 'As for SCAN.',
    applies: (name) => (isScan(name) && name !== 'SCAN') || name === 'CLUSTERSCAN',
    compare: (redis, kahuna) => (isWholeScan(redis) && isWholeScan(kahuna) ? anyOrder : sameKind)(redis, kahuna),
  },
  {
    why: 'Cursors are opaque; a single call is comparable if it was the whole iteration on both sides.',
    applies: (name) => name === 'SCAN',
    compare: (redis, kahuna) => (isWholeScan(redis) && isWholeScan(kahuna) ? anyOrder : sameKind)(redis, kahuna),
  },
  {
    why: `What a command is like, without its tips (Kahuna has other ways of spreading a request), the mark of commands
      that work while Redis loads a replica’s copy, and its subcommands, some of which are newer than the oracle.`,
    applies: (name, args) => name === 'COMMAND|INFO' && args.length > 2,
    compare: (redis, kahuna) => exact(commandRows(redis), commandRows(kahuna)),
  },
  {
    why: 'Answers that depend on the moment, the process or the build: only their kind is compared, and errors exactly.',
    applies: (name) =>
      [
        ...['RANDOMKEY', 'TIME', 'INFO', 'ROLE', 'OBJECT|IDLETIME', 'OBJECT|REFCOUNT', 'MEMORY|USAGE', 'CLIENT|ID'],
        ...[
          'CLIENT|INFO',
          'CLIENT|LIST',
          'COMMAND',
          'COMMAND|COUNT',
          'COMMAND|LIST',
          'COMMAND|DOCS',
          'COMMAND|INFO',
          'COMMANDLOG|GET',
          'COMMANDLOG|LEN',
          'SLOWLOG|GET',
          'SLOWLOG|LEN',
          'LATENCY|LATEST',
          'LATENCY|HISTOGRAM',
          'LATENCY|DOCTOR',
          'MEMORY|DOCTOR',
          'MEMORY|STATS',
          'MEMORY|MALLOC-STATS',
          'ACL|CAT',
          'ACL|GENPASS',
          'ACL|LOG',
          'LOLWUT',
        ],
      ].includes(name),
    compare: sameKind,
  },
  {
    why: 'The ranges of settings are each server’s own.',
    applies: (name) => name === 'CONFIG|SET',
    compare: (redis, kahuna) => exact(withoutRange(redis), withoutRange(kahuna)),
  },
  {
    why: 'Redis 7.2 says of a user that what it restores is checked; 7.0 does not.',
    applies: (name) => ['ACL|LIST', 'ACL|GETUSER'].includes(name),
    compare: (redis, kahuna) => exact(withoutSanitizing(redis), withoutSanitizing(kahuna)),
  },
  {
    why: 'Redis lists libraries and their functions in the order of its hash tables.',
    applies: (name) => name === 'FUNCTION|LIST',
    compare: anyOrder,
  },
  {
    why: 'Redis compresses, and says its own version.',
    applies: (name) => name === 'FUNCTION|DUMP',
    compare: sameKind,
  },
  {
    why: 'HELP texts name the subcommands of their version.',
    applies: (name) => name.endsWith('|HELP'),
    compare: sameKind,
  },
  {
    why: 'How a string is kept in memory is not observable after a restart in Redis either, and Kahuna’s memory differs.',
    applies: (name) => name === 'OBJECT|ENCODING',
    compare: sameKind,
  },
  {
    why: `HELLO names the server, its version and its connection ids; Kahuna says 7.4 where the oracle is 7.0. Since 7.2
      (redis#11659) it reads all its arguments before it authenticates.`,
    applies: (name) => name === 'HELLO',
    compare: (redis, kahuna) =>
      errorText(redis).startsWith('WRONGPASS') && HELLO_ARGUMENT_ERROR.test(errorText(kahuna))
        ? null
        : sameHello(redis, kahuna),
  },
  {
    why: 'Since Redis 7.2 (timeout.c) a wait that would end beyond 64 bits is refused; the oracle’s clock overflows.',
    applies: (name, args) => ['WAIT', 'CLIENT|PAUSE'].includes(name) && isFarWait(args[2] ?? ''),
    compare: (redis, kahuna) => (errorText(kahuna) === 'ERR timeout is out of range' ? null : exact(redis, kahuna)),
  },
  {
    why: 'Since Redis 7.4 `+` names the last entry; an older oracle refuses it.',
    applies: (name, args) => (name === 'XREAD' || name === 'XREADGROUP') && args.includes('+'),
    compare: (redis, kahuna) =>
      errorText(redis).startsWith('ERR Invalid stream ID') || UNBALANCED_STREAMS.test(errorText(redis))
        ? null
        : exact(redis, kahuna),
  },
  {
    why: 'Since Redis 7.2 the error about ids that are missing names the command and the id that it takes.',
    applies: (name) => name === 'XREAD' || name === 'XREADGROUP',
    compare: (redis, kahuna) =>
      UNBALANCED_STREAMS.test(errorText(redis)) && UNBALANCED_STREAMS.test(errorText(kahuna))
        ? null
        : exact(withoutIdleTimes(redis), withoutIdleTimes(kahuna)),
  },
  {
    why: 'Idle times depend on the moment, here and in the replies of XREADGROUP with CLAIM.',
    applies: (name) => name === 'XPENDING',
    compare: (redis, kahuna) => exact(withoutIdleTimes(redis), withoutIdleTimes(kahuna)),
  },
  {
    why: 'Kahuna has no radix tree, and omits the fields of idempotent XADD until a stream uses it.',
    applies: (name, args) => name === 'XINFO' && args[1]?.toUpperCase() === 'STREAM',
    compare: (redis, kahuna) => exact(comparableStreamInfo(redis), comparableStreamInfo(kahuna)),
  },
  {
    why: 'Redis has corrected `entries-read` and `lag` several times. They are compared with Redis 8.8 only.',
    applies: (name, args, oracle) => name === 'XINFO' && args[1]?.toUpperCase() === 'GROUPS' && oracle !== 'redis-8',
    compare: (redis, kahuna) => exact(withoutReadCounts(redis), withoutReadCounts(kahuna)),
  },
  {
    why: 'WAIT counts voters that have the write; a single Redis has none.',
    applies: (name) => name === 'WAIT',
    compare: sameKind,
  },
  {
    why: 'A cluster-enabled node knows READONLY, READWRITE and ASKING; a standalone Redis refuses them.',
    applies: (name) => ['READONLY', 'READWRITE', 'ASKING'].includes(name),
    compare: (redis, kahuna) => (redis.type === 'error' && kahuna.type === 'simple' ? null : exact(redis, kahuna)),
  },
];

/** Milliseconds that exceed 64 bits when the present time is added. */
function isFarWait(text: string): boolean {
  return /^922337203685477[0-9]{4}$/.test(text);
}

const UNBALANCED_STREAMS = /^ERR Unbalanced (XREAD|'xread'|'xreadgroup') list of streams: /;
const HELLO_ARGUMENT_ERROR = /^ERR (Syntax error in HELLO option|Client names cannot contain)/;

const CONTAINERS: ReadonlySet<string> = new Set([
  'OBJECT',
  'MEMORY',
  'CLIENT',
  'CLUSTER',
  'COMMAND',
  'COMMANDLOG',
  'SLOWLOG',
  'LATENCY',
  'SCRIPT',
  'FUNCTION',
  'CONFIG',
  'DEBUG',
  'ACL',
  'MODULE',
]);

/** `oracle`: the name of the server that Kahuna is compared with. */
export function comparisonFor(args: readonly string[], oracle: string): Comparison {
  const command = (args[0] ?? '').toUpperCase();
  const name = CONTAINERS.has(command) && args.length > 1 ? `${command}|${(args[1] ?? '').toUpperCase()}` : command;
  const compare = ALLOWANCES.find((allowance) => allowance.applies(name, args, oracle))?.compare ?? exact;
  return TELLS_SCORES.test(name) ? (redis, kahuna) => compare(inFewDigits(redis), inFewDigits(kahuna)) : compare;
}

const TELLS_SCORES = /^(B?Z|GEO)/;

/** Since Redis 7.2 scores have the fewest digits that name them; the oracle may write seventeen. */
function inFewDigits(value: RespValue): RespValue {
  switch (value.type) {
    case 'double':
      return { ...value, text: shortened(value.text) };
    case 'bulk':
      return { ...value, bytes: Buffer.from(shortened(value.bytes.toString('latin1')), 'latin1') };
    case 'array':
      return { ...value, items: value.items.map(inFewDigits) };
    default:
      return value;
  }
}

function shortened(text: string): string {
  return /^-?\d+(\.\d+)?(e[-+]?\d+)?$/.test(text) && /[.e]/.test(text) ? String(Number(text)) : text;
}

function isScan(name: string): boolean {
  return ['SCAN', 'HSCAN', 'SSCAN', 'ZSCAN'].includes(name);
}

function isWholeScan(value: RespValue): boolean {
  const [cursor] = itemsOf(value);
  return cursor !== undefined && textOf(cursor) === '0';
}

function withoutRange(reply: RespValue): RespValue {
  if (reply.type !== 'error') return reply;
  return { type: 'error', text: reply.text.replace(/must be between .* inclusive$/, 'must be in range') };
}

function withoutSanitizing(reply: RespValue): RespValue {
  switch (reply.type) {
    case 'bulk':
      return {
        ...reply,
        bytes: Buffer.from(reply.bytes.toString('latin1').replace(' sanitize-payload', ''), 'latin1'),
      };
    case 'map':
      return { ...reply, entries: reply.entries.map(([name, value]) => [name, withoutSanitizing(value)]) };
    case 'array':
    case 'set':
      return {
        ...reply,
        items: reply.items.filter((item) => textOf(item) !== 'sanitize-payload').map((item) => withoutSanitizing(item)),
      };
    default:
      return reply;
  }
}

/**
 * Entries of COMMAND INFO without the fields that are not compared: 0 to 6 and 8 remain, with flags and categories in
 * any order.
 */
function commandRows(reply: RespValue): RespValue {
  if (reply.type !== 'array') return reply;
  const items = reply.items.map((row): RespValue => {
    if (row.type !== 'array') return row;
    const fields = row.items.map((field, index) =>
      index === 2 || index === 6 ? withoutLoading(sorted(field)) : field,
    );
    return { type: 'array', items: [...fields.slice(0, 7), ...fields.slice(8, 9)] };
  });
  return { type: 'array', items };
}

function withoutLoading(flags: RespValue): RespValue {
  if (flags.type !== 'set' && flags.type !== 'array') return flags;
  return { type: flags.type, items: flags.items.filter((flag) => textOf(flag) !== 'no_async_loading') };
}

/** The content of a dump, sorted unless it is a list. */
function dumpedContent(dump: Buffer): RespValue {
  const value = atOnce(readDump(dump));
  if (value.type === 'string') return { type: 'bulk', bytes: Buffer.from(value.bytes) };
  if (value.type === 'stream') {
    const { entries, idempotence } = value.stream;
    const producers = idempotence?.producers ?? [];
    return {
      type: 'simple',
      text: JSON.stringify([...entries, String(value.stream.lastId), value.stream.groups.length, producers]),
    };
  }
  const texts =
    value.type === 'hash'
      ? Array.from(value.fields, ([field, text, expiresAtMs = 0]) => JSON.stringify([field, text, expiresAtMs > 0]))
      : Array.from<unknown, string>(value.type === 'list' ? value.elements : value.members, (element) =>
          JSON.stringify(element),
        );
  return { type: 'simple', text: `${value.type} ${(value.type === 'list' ? texts : texts.sort()).join(' ')}` };
}

function sameHello(redis: RespValue, kahuna: RespValue): string | null {
  if (redis.type === 'error' || kahuna.type === 'error') return exact(redis, kahuna);
  if (redis.type !== kahuna.type) return sameKind(redis, kahuna);
  const names = (value: RespValue): string =>
    itemsOf(value)
      .filter((_, index) => index % 2 === 0)
      .map(textOf)
      .join(' ');
  const proto = (value: RespValue): string => {
    const items = itemsOf(value);
    const at = items.findIndex((item) => textOf(item) === 'proto');
    const found = items[at + 1];
    return found === undefined ? 'none' : show(found);
  };
  if (names(redis) !== names(kahuna)) return `HELLO has fields ${names(redis)} against ${names(kahuna)}`;
  return proto(redis) === proto(kahuna) ? null : `HELLO has proto ${proto(redis)} against ${proto(kahuna)}`;
}
