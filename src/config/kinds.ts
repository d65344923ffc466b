/**
 * The kinds of values that a setting can have: reading from text, writing back, and a description. Error texts are
 * those of Redis 7.2 (src/config.c), because CONFIG SET returns them.
 */
import { KahunaError } from '../base/errors.ts';
import { withPort } from '../base/host-port.ts';

/** Reads and writes one kind of value. `read` throws InvalidValue. */
export interface ValueKind<T> {
  /** For the documentation: the type and its range. */
  readonly description: string;
  /** The value may consist of several words in a file and on the command line. */
  readonly isList?: true;
  /** Several lines of one source are joined into one value, as for `save`. */
  readonly addsUp?: true;
  /** A text may contain only a part of the value; the rest of `current` is kept. */
  readonly isPartial?: true;
  /** `current` is the value in force. */
  read(text: string, current: T): T;
  /** The form in a configuration file (before quoting), from which `read` gets the same value. */
  write(value: T): string;
  /** The form in CONFIG GET, if it is another one. */
  show?(value: T): string;
}

/** The reason why a text is not a valid value; the caller knows the setting. */
export class InvalidValue extends KahunaError<'invalid-value'> {
  /** What to write instead, as a clause to append. It is separate from the reason, which may be Redis's reply. */
  readonly hint: string;

  constructor(reason: string, hint = '') {
    super('invalid-value', reason);
    this.hint = hint;
  }
}

interface Range {
  readonly min: number;
  /** At most 2^53 - 1. */
  readonly max: number;
}

/** The largest integer of Redis. Numbers here are exact up to 2^53, and larger ones are treated as that. */
const LONG_MAX = 2n ** 63n - 1n;

function checkRange(value: number, { min, max }: Range): number {
  const isUnbounded = max === Number.MAX_SAFE_INTEGER;
  if (value < min || value > (isUnbounded ? Number(LONG_MAX) : max)) {
    throw new InvalidValue(`argument must be between ${min} and ${isUnbounded ? String(LONG_MAX) : max} inclusive`);
  }
  return Math.min(value, max);
}

function spanOf({ min, max }: Range, show: (value: number) => string): string {
  return max === Number.MAX_SAFE_INTEGER ? `at least ${show(min)}` : `${show(min)} to ${show(max)}`;
}

export function integer(range: Range, unit = ''): ValueKind<number> {
  return {
    description: `integer${unit === '' ? '' : ` (${unit})`}, ${spanOf(range, String)}`,
    read: (text) => {
      if (!/^-?[0-9]{1,20}$/.test(text)) throw new InvalidValue("argument couldn't be parsed into an integer");
      return checkRange(Number(text), range);
    },
    write: String,
  };
}

const MEMORY_UNITS: Readonly<Record<string, number>> = {
  '': 1,
  b: 1,
  k: 1000,
  kb: 1024,
  m: 1000 ** 2,
  mb: 1024 ** 2,
  g: 1000 ** 3,
  gb: 1024 ** 3,
};

/** The value of a text such as `1.5gb`. NaN for any other text, and below 1, because 0 often means no limit. */
function valueOfFraction(text: string, units: Readonly<Record<string, number>>): number {
  const [, amount, unit = ''] = /^([0-9]{0,6}\.[0-9]{1,9})([a-z]{1,2})$/.exec(text.toLowerCase()) ?? [];
  const value = Number(amount) * (units[unit] ?? Number.NaN);
  return value >= 1 ? Math.round(value) : Number.NaN;
}

function memoryHint(text: string): string {
  const bytes = valueOfFraction(text, MEMORY_UNITS);
  if (Number.isNaN(bytes)) return '; write a whole number of bytes, kb, mb or gb, such as 512mb';
  return `; fractions are not accepted, so write ${showMemory(bytes)}`;
}

function readMemory(text: string): number {
  const match = /^([0-9]{1,20})([a-z]{0,2})$/i.exec(text);
  const unit = MEMORY_UNITS[(match?.[2] ?? '').toLowerCase()];
  if (match === null || unit === undefined) throw new InvalidValue('argument must be a memory value', memoryHint(text));
  return Number(match[1]) * unit;
}

/** Bytes; `1kb` is 1024, `1k` is 1000, and so on, as in Redis. */
export function memory(range: Range): ValueKind<number> {
  return {
    description: `size, ${spanOf(range, showMemory)}`,
    read: (text) => checkRange(readMemory(text), range),
    write: String,
  };
}

/** The shortest exact form: 64mb, 1gb, 1000. */
export function showMemory(bytes: number): string {
  for (const unit of ['gb', 'mb', 'kb']) {
    const size = MEMORY_UNITS[unit] ?? 1;
    if (bytes >= size && bytes % size === 0) return `${bytes / size}${unit}`;
  }
  return `${bytes}`;
}

const DURATION_UNITS: Readonly<Record<string, number>> = {
  '': 1,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

/** Milliseconds; `5s`, `10m`, `1h`, `7d` are accepted too. */
export function duration(range: Range): ValueKind<number> {
  return {
    description: `duration, ${showDuration(range.min)} to ${showDuration(range.max)}`,
    read: (text) => {
      const match = /^([0-9]{1,15})(ms|s|m|h|d)?$/i.exec(text);
      if (match === null)
        throw new InvalidValue(
          'argument must be a duration, such as 500, 500ms, 5s, 10m, 1h or 7d',
          durationHint(text),
        );
      return checkRange(Number(match[1]) * (DURATION_UNITS[(match[2] ?? '').toLowerCase()] ?? 1), range);
    },
    write: String,
  };
}

/** A clause to append to the refusal of a duration; empty unless it has a fraction. */
export function durationHint(text: string): string {
  const ms = valueOfFraction(text, DURATION_UNITS);
  return Number.isNaN(ms) ? '' : `; fractions are not accepted, so write ${showDuration(ms)}`;
}

export function showDuration(ms: number): string {
  for (const unit of ['d', 'h', 'm', 's']) {
    const size = DURATION_UNITS[unit] ?? 1;
    if (ms >= size && ms % size === 0) return `${ms / size}${unit}`;
  }
  return `${ms}ms`;
}

export const yesNo: ValueKind<boolean> = {
  description: 'yes or no',
  read: (text) => {
    const lower = text.toLowerCase();
    if (lower !== 'yes' && lower !== 'no') throw new InvalidValue("argument must be 'yes' or 'no'");
    return lower === 'yes';
  },
  write: (value) => (value ? 'yes' : 'no'),
};

/** One of a fixed set of words, in any letter case; `synonyms` are read, never written. */
export function oneOf<const T extends string>(
  choices: readonly T[],
  synonyms: Readonly<Record<string, T>> = {},
): ValueKind<T> {
  return {
    description: choices.join(', '),
    read: (text) => {
      const lower = text.toLowerCase();
      const choice =
        choices.find((candidate) => candidate === lower) ??
        (Object.hasOwn(synonyms, lower) ? synonyms[lower] : undefined);
      if (choice === undefined) {
        throw new InvalidValue(`argument(s) must be one of the following: ${choices.join(', ')}`);
      }
      return choice;
    },
    write: (value) => value,
  };
}

interface TextOptions {
  readonly description?: string;
  readonly pattern?: RegExp;
  /** The error text if `pattern` does not match. */
  readonly reason?: string;
  /** Maximum number of characters. */
  readonly max?: number;
}

/** Those of ASCII: below the space, and DEL. */
const CONTROL_CHARACTER = /[^ -~\x80-\uffff]/;

/** One line of text. Control characters are refused, so that no value can add a line to a file or a log. */
export function text(options: TextOptions = {}): ValueKind<string> {
  const max = options.max ?? 1024;
  return {
    description: options.description ?? 'text',
    read: (value) => {
      if (CONTROL_CHARACTER.test(value)) throw new InvalidValue('argument must not contain control characters');
      if (value.length > max) throw new InvalidValue(`argument must have at most ${max} characters`);
      if (options.pattern?.test(value) === false) throw new InvalidValue(options.reason ?? 'argument is malformed');
      return value;
    },
    write: (value) => value,
  };
}

const PATTERNS_MAX = 64;
const PATTERNS_TEXT = text({ max: 4096 });

/** Glob patterns, with one space between two. Each key may be compared with all of them, so they are few. */
export const patternList: ValueKind<string> = {
  isList: true,
  description: 'patterns, separated by spaces',
  read: (value, before) => {
    const patterns = PATTERNS_TEXT.read(value, before)
      .split(' ')
      .filter((word) => word !== '');
    if (patterns.length > PATTERNS_MAX) throw new InvalidValue(`argument must have at most ${PATTERNS_MAX} patterns`);
    return patterns.join(' ');
  },
  write: (value) => value,
};

/** Words separated by blanks. */
export const addressList: ValueKind<readonly string[]> = {
  isList: true,
  description: 'addresses, separated by spaces',
  read: (value) => {
    const words = value.split(/\s+/).filter((word) => word !== '');
    for (const word of words) {
      if (!/^-?(\*|::\*|[0-9A-Za-z.:%_-]+)$/.test(word)) throw new InvalidValue(`"${cut(word)}" is no address`);
    }
    if (words.length > 16) throw new InvalidValue('Too many bind addresses specified.');
    return words;
  },
  write: (value) => value.join(' '),
};

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

export interface NamedHostPort extends HostPort {
  readonly name: string;
}

/** Node names appear in addresses, file names and log lines. */
export const NODE_NAME = /^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$/;

function readHostPort(word: string): HostPort {
  const match = /^(?:\[([0-9A-Fa-f:.%]+)\]|([^:[\]=,\s]+)):([0-9]{1,5})$/.exec(word);
  const port = Number(match?.[3]);
  const host = match?.[1] ?? match?.[2];
  if (host === undefined || !(port >= 1 && port <= 65_535)) {
    throw new InvalidValue(`"${cut(word)}" is not host:port (an IPv6 address goes in brackets)`);
  }
  return { host, port };
}

const writeHostPort = ({ host, port }: HostPort): string => withPort(host, port);

const splitList = (value: string): string[] => value.split(/[\s,]+/).filter((word) => word !== '');

export const hostPortList: ValueKind<readonly HostPort[]> = {
  isList: true,
  description: 'host:port, separated by commas',
  read: (value) => splitList(value).map(readHostPort),
  write: (value) => value.map(writeHostPort).join(','),
};

export const memberList: ValueKind<readonly NamedHostPort[]> = {
  isList: true,
  description: 'name=host:port, separated by commas',
  read: (value) => {
    const members = splitList(value).map((word) => {
      const at = word.indexOf('=');
      const name = word.slice(0, Math.max(at, 0));
      if (!NODE_NAME.test(name)) throw new InvalidValue(`"${cut(word)}" is not name=host:port`);
      return { name, ...readHostPort(word.slice(at + 1)) };
    });
    mustDiffer(members.map((member) => member.name));
    mustDiffer(members.map(writeHostPort));
    return members;
  },
  write: (value) => value.map((member) => `${member.name}=${writeHostPort(member)}`).join(','),
};

function mustDiffer(words: readonly string[]): void {
  const twice = words.find((word, i) => words.indexOf(word) !== i);
  if (twice !== undefined) throw new InvalidValue(`"${cut(twice)}" is given twice`);
}

/** 0 = no limit. */
export interface OutputLimit {
  readonly hardBytes: number;
  readonly softBytes: number;
  readonly softSeconds: number;
}

export interface OutputLimits {
  readonly normal: OutputLimit;
  readonly replica: OutputLimit;
  readonly pubsub: OutputLimit;
}

const OUTPUT_CLASSES: ReadonlyMap<string, keyof OutputLimits> = new Map([
  ['normal', 'normal'],
  ['slave', 'replica'],
  ['replica', 'replica'],
  ['pubsub', 'pubsub'],
]);

/** Tuples of class, hard limit, soft limit, seconds; other classes keep their limits. */
export const outputLimits: ValueKind<OutputLimits> = {
  isList: true,
  isPartial: true,
  description: 'groups of: normal/replica/pubsub, hard limit, soft limit, seconds',
  read: (value, current) => {
    const words = value.split(/\s+/).filter((word) => word !== '');
    if (words.length === 0 || words.length % 4 !== 0) {
      throw new InvalidValue('Wrong number of arguments in buffer limit configuration.');
    }
    let limits = current;
    for (let i = 0; i < words.length; i += 4) {
      const [name = '', hard = '', soft = '', seconds = ''] = words.slice(i, i + 4);
      const kind = OUTPUT_CLASSES.get(name.toLowerCase());
      if (kind === undefined) throw new InvalidValue('Invalid client class specified in buffer limit configuration.');
      limits = { ...limits, [kind]: readOutputLimit(hard, soft, seconds) };
    }
    return limits;
  },
  write: ({ normal, replica, pubsub }) =>
    `normal ${writeOutputLimit(normal)} slave ${writeOutputLimit(replica)} pubsub ${writeOutputLimit(pubsub)}`,
};

function readOutputLimit(hard: string, soft: string, seconds: string): OutputLimit {
  if (!/^[0-9]{1,9}$/.test(seconds) || !/^[0-9]/.test(hard) || !/^[0-9]/.test(soft)) throw badOutputLimit();
  try {
    return { hardBytes: readMemory(hard), softBytes: readMemory(soft), softSeconds: Number(seconds) };
  } catch (cause) {
    if (cause instanceof InvalidValue) throw badOutputLimit(cause.hint);
    throw cause;
  }
}

const badOutputLimit = (hint = ''): InvalidValue =>
  new InvalidValue('Error in hard, soft or soft_seconds setting in buffer limit configuration.', hint);

function writeOutputLimit({ hardBytes, softBytes, softSeconds }: OutputLimit): string {
  return `${hardBytes} ${softBytes} ${softSeconds}`;
}

/** A port number, or one of these words. */
export function portOr<const T extends string>(words: readonly T[]): ValueKind<T | number> {
  const list = words.join(', ');
  return {
    description: `${list}, or a port`,
    read: (value) => {
      const word = words.find((one) => one === value.toLowerCase());
      if (word !== undefined) return word;
      const port = /^[0-9]{1,5}$/.test(value) ? Number(value) : 0;
      if (port < 1 || port > 65_535) throw new InvalidValue(`argument must be ${list} or a port (1 to 65535)`);
      return port;
    },
    write: String,
  };
}

/**
 * A setting with a single possible value; the value itself and its synonyms are accepted. `advice` is the error text
 * for any other value.
 */
export function fixed(value: string, advice: string, synonyms: readonly string[] = []): ValueKind<string> {
  return {
    description: `always "${value}"`,
    isList: true,
    read: (given) => {
      const lower = given.toLowerCase();
      if (lower !== value && !synonyms.includes(lower)) throw new InvalidValue(advice);
      return value;
    },
    write: () => value,
  };
}

function cut(word: string): string {
  return word.length > 64 ? `${word.slice(0, 64)}…` : word;
}
