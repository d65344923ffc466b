/** Turns a command that Redis has logged into the request that has the same effect at the target, with expiries suspended. */
import { malformed } from '../values/rdb/malformed.ts';
import type { LoggedCommand } from './change-reader.ts';
import type { Argument, Request } from './connection.ts';
import type { Suspension } from './expiries.ts';

const UNITS: readonly string[] = ['EX', 'PX', 'EXAT', 'PXAT'];
const UNIT_OF = {
  EXPIRE: 'EX',
  PEXPIRE: 'PX',
  EXPIREAT: 'EXAT',
  PEXPIREAT: 'PXAT',
  SETEX: 'EX',
  PSETEX: 'PX',
} as const;
/** Longer than any option and any number. */
const WORD_BYTES_MAX = 32;

/** Throws 'BYTES_MALFORMED' for what cannot be replayed. */
export function translate({ name, args }: LoggedCommand, suspension: Suspension): Request {
  const argument = (at: number): Buffer => {
    const found = args[at];
    if (found === undefined) throw malformed(`${name} lacks an argument`);
    return found;
  };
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
      return [name, argument(0), ...withExpiry(args.slice(1), (atMs) => suspension.ofField(atMs))];
    case 'HPEXPIREAT':
      // Redis logs HEXPIRE and its kin, and HGETEX, in this form.
      return [name, argument(0), suspension.ofField(timeOf('PXAT', argument(1))), ...args.slice(2)];
    case 'RESTORE':
    case 'RESTORE-ASKING': {
      const unit = args.slice(3).map(wordOf).includes('ABSTTL') ? 'PXAT' : 'PX';
      const atMs = wordOf(argument(1)) === '0' ? 0 : suspension.ofKey(timeOf(unit, argument(1)));
      return ['RESTORE', argument(0), atMs, suspension.ofDump(argument(2)), 'REPLACE', 'ABSTTL'];
    }
    case 'XADD':
    case 'XTRIM':
      return [name, ...withoutLimit(args)];
    case 'EVAL':
    case 'EVALSHA':
      throw malformed(
        'it has a script in place of its effects; set lua-replicate-commands to yes in Redis, or use an RDB file',
      );
    default:
      return [name, ...args];
  }
}

function withExpiry(options: readonly Buffer[], suspend: (atMs: bigint) => string): Argument[] {
  const changed: Argument[] = [...options];
  for (let at = 0; at < options.length; at++) {
    const word = wordOf(options[at]);
    // Values may look like options.
    if (word === 'FIELDS') at += 1 + 2 * Math.abs(Number(wordOf(options[at + 1])));
    else if (word.startsWith('IF')) at++;
    else if (UNITS.includes(word)) changed.splice(at, 2, 'PXAT', suspend(timeOf(word, options[at + 1])));
  }
  return changed;
}

/** Redis logs `MAXLEN ~ n LIMIT m` as an exact trim but keeps the LIMIT, which only a replica accepts then. */
function withoutLimit(args: readonly Buffer[]): readonly Buffer[] {
  for (let at = 1; ; at++) {
    const word = wordOf(args[at]);
    if (word === 'LIMIT') return [...args.slice(0, at), ...args.slice(at + 2)];
    if (word === 'MAXLEN' || word === 'MINID') at += wordOf(args[at + 1]) === '=' ? 2 : 1;
    else if (word !== 'NOMKSTREAM') return args;
  }
}

/** In ms since 1970. Before version 7, Redis sends relative times, which its replicas also count from their arrival. */
function timeOf(unit: string, amount: Buffer | undefined): bigint {
  const digits = wordOf(amount);
  if (!/^-?\d{1,19}$/.test(digits)) throw malformed('a time of expiry is no number');
  const ms = BigInt(digits) * (unit.startsWith('EX') ? 1000n : 1n);
  return unit.endsWith('AT') ? ms : BigInt(Date.now()) + ms;
}

function wordOf(argument: Buffer | undefined): string {
  return argument?.toString('latin1', 0, WORD_BYTES_MAX).toUpperCase() ?? '';
}
