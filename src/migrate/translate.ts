/** Turns a command that Redis has logged into the requests that have the same effect at the target, with expiries suspended. */
import { malformed } from '../values/rdb/malformed.ts';
import type { LoggedCommand } from './change-reader.ts';
import type { Argument, Request } from './connection.ts';
import type { Suspension } from './expiries.ts';
import { mustKnowVersionOf } from './snapshot-reader.ts';
import { translateXadd, translateXtrim } from './translate-streams.ts';
import { wordOf } from './words.ts';

const UNITS: readonly string[] = ['EX', 'PX', 'EXAT', 'PXAT'];
const UNIT_OF = {
  EXPIRE: 'EX',
  PEXPIRE: 'PX',
  EXPIREAT: 'EXAT',
  PEXPIREAT: 'PXAT',
  SETEX: 'EX',
  PSETEX: 'PX',
} as const;

/** Throws 'BYTES_MALFORMED' for what cannot be replayed. */
export function translate(command: LoggedCommand, suspension: Suspension): Request[] {
  const { name, args } = command;
  if (name === 'XADD') return translateXadd(argumentOf(command, 0), args.slice(1));
  if (name === 'XTRIM') return translateXtrim(argumentOf(command, 0), args.slice(1));
  return [requestOf(command, suspension)];
}

/** The key that a command overwrites with a value of any type from elsewhere; null if there is none. */
export function replacedKeyOf(command: LoggedCommand, database: number): { database: number; key: Buffer } | null {
  const { name, args } = command;
  if (name === 'RESTORE' || name === 'RESTORE-ASKING') return { database, key: argumentOf(command, 0) };
  if (name !== 'RENAME' && name !== 'COPY') return null;
  const key = argumentOf(command, 1);
  const at = args.findLastIndex((word, i) => i >= 2 && wordOf(word) === 'DB');
  const target = at === -1 ? database : Number(wordOf(args[at + 1]));
  return target === database && key.equals(argumentOf(command, 0)) ? null : { database: target, key };
}

function argumentOf({ name, args }: LoggedCommand, at: number): Buffer {
  const found = args[at];
  if (found === undefined) throw malformed(`${name} lacks an argument`);
  return found;
}

function requestOf(command: LoggedCommand, suspension: Suspension): Request {
  const { name, args } = command;
  const argument = (at: number): Buffer => argumentOf(command, at);
  switch (name) {
    case 'EXPIRE':
    case 'PEXPIRE':
    case 'EXPIREAT':
    case 'PEXPIREAT':
      // Without NX, GT and the like: the command is only logged if its condition held.
      return ['PEXPIREAT', argument(0), suspension.ofKey(timeOf(UNIT_OF[name], argument(1)))];
    case 'SETEX':
    case 'PSETEX':
      return ['SET', argument(0), argument(2), 'PXAT', suspension.ofKey(timeOf(UNIT_OF[name], argument(1)))];
    case 'SET':
      return [name, argument(0), argument(1), ...withExpiry(args.slice(2), (atMs) => suspension.ofKey(atMs))];
    case 'MSETEX': {
      const end = 1 + 2 * Number(wordOf(argument(0)));
      return [name, ...args.slice(0, end), ...withExpiry(args.slice(end), (atMs) => suspension.ofKey(atMs))];
    }
    case 'HSETEX':
      return [name, argument(0), ...withExpiry(withFieldsLast(args.slice(1), 2), (atMs) => suspension.ofField(atMs))];
    case 'HPEXPIREAT':
      // Redis logs HEXPIRE and its kin, and HGETEX, in this form.
      return [name, argument(0), suspension.ofField(timeOf('PXAT', argument(1))), ...withFieldsLast(args.slice(2), 1)];
    case 'RESTORE':
    case 'RESTORE-ASKING': {
      mustKnowVersionOf(argument(2));
      const unit = args.slice(3).map(wordOf).includes('ABSTTL') ? 'PXAT' : 'PX';
      const atMs = wordOf(argument(1)) === '0' ? 0 : suspension.ofKey(timeOf(unit, argument(1)));
      return ['RESTORE', argument(0), atMs, suspension.ofDump(argument(2)), 'REPLACE', 'ABSTTL'];
    }
    case 'MIGRATE':
      // Redis logs its effect, a DEL. A file must not make Kahuna connect to anything.
      throw malformed('it has the command MIGRATE, which no Redis logs');
    case 'EVAL':
    case 'EVALSHA':
      throw malformed(
        'it has a script in place of its effects; set lua-replicate-commands to yes in Redis, or use an RDB file',
      );
    default:
      return [name, ...args];
  }
}

/** Leaves out XX. It held at the source, where the key may be one that the import has skipped. */
function withExpiry(options: readonly Buffer[], suspend: (atMs: bigint) => string): Argument[] {
  const changed: Argument[] = [];
  for (let at = 0; at < options.length; at++) {
    const word = wordOf(options[at]);
    // Values may look like options.
    if (word === 'FIELDS') return [...changed, ...options.slice(at)];
    if (UNITS.includes(word)) changed.push('PXAT', suspend(timeOf(word, options[++at])));
    else if (word.startsWith('IF')) changed.push(...options.slice(at, ++at + 1));
    else if (word !== 'XX') changed.push(...options.slice(at, at + 1));
  }
  return changed;
}

/** Redis 8 accepts options after the fields, and logs them there. */
function withFieldsLast(options: readonly Buffer[], wordsPerField: number): readonly Buffer[] {
  const start = options.findIndex((word) => wordOf(word) === 'FIELDS');
  const end = start + 2 + wordsPerField * Number(wordOf(options[start + 1]));
  if (start === -1 || !(end < options.length)) return options;
  return [...options.slice(0, start), ...options.slice(end), ...options.slice(start, end)];
}

/** In ms since 1970. Before version 7, Redis sends relative times, which its replicas also count from their arrival. */
function timeOf(unit: string, amount: Buffer | undefined): bigint {
  const digits = wordOf(amount);
  if (!/^-?\d{1,19}$/.test(digits)) throw malformed('a time of expiry is no number');
  const ms = BigInt(digits) * (unit.startsWith('EX') ? 1000n : 1n);
  return unit.endsWith('AT') ? ms : BigInt(Date.now()) + ms;
}
