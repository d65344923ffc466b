/** Kinds of values that only settings of Redis have; error texts are those of Redis 7.2 (src/config.c). */
import { InvalidValue, integer, memory, text, type ValueKind } from './kinds.ts';

const wordsOf = (text: string): string[] => text.split(/\s+/).filter((word) => word !== '');

/** Pairs of seconds and changes. Lines of one file are joined; an empty one removes those before it. */
export const saveRules: ValueKind<string> = {
  isList: true,
  addsUp: true,
  description: 'pairs of seconds and changes',
  read: (text) => {
    const words = wordsOf(text);
    const isRule = (word: string, i: number): boolean =>
      /^[0-9]{1,10}$/.test(word) && (i % 2 === 1 || Number(word) > 0);
    if (words.length % 2 !== 0 || !words.every(isRule)) throw new InvalidValue('Invalid save parameters');
    return words.map(Number).join(' ');
  },
  write: String,
};

/** In the order in which Redis writes them. */
const EVENT_CLASSES = 'g$lshzxetdnKEm';
/** The classes included in `A` (notify.c keyspaceEventsFlagsToString): all except K, E, m and n. */
const ALL_EVENTS = 'g$lshzxetd';

/** The value has a letter for each class, without `A`. */
export const eventClasses: ValueKind<string> = {
  description: 'letters of event classes',
  read: (text) => {
    const given = new Set(text.replaceAll('A', ALL_EVENTS));
    for (const letter of given) {
      if (!EVENT_CLASSES.includes(letter)) {
        throw new InvalidValue("Invalid event class character. Use 'Ag$lshzxeKEtmdn'.");
      }
    }
    return Array.from(EVENT_CLASSES)
      .filter((letter) => given.has(letter))
      .join('');
  },
  write: (letters) => letters.replace(ALL_EVENTS, 'A'),
  // As in Redis, `A` hides the `n` that is in force with it.
  show: (letters) => eventClasses.write(letters).replace('An', 'A'),
};

const PERCENTILES = 'latency-tracking-info-percentiles';

export const percentiles: ValueKind<readonly number[]> = {
  isList: true,
  description: 'percentages',
  read: (text) =>
    wordsOf(text).map((word) => {
      const value = Number(word);
      if (!Number.isFinite(value)) throw new InvalidValue(`Invalid ${PERCENTILES} parameters`);
      if (value < 0 || value > 100) {
        throw new InvalidValue(`${PERCENTILES} parameters should sit between [0.0,100.0]`);
      }
      return value;
    }),
  write: (value) => value.join(' '),
};

/** Bytes, or a percentage, stored as a negative number. */
export const memoryOrPercent: ValueKind<number> = {
  description: 'size, or a percentage of maxmemory',
  read: (text) => {
    const percent = /^([0-9]{1,9})%$/.exec(text);
    if (percent !== null) {
      if (Number(percent[1]) > 100) throw new InvalidValue('percentage argument must be less or equal to 100');
      return 0 - Number(percent[1]);
    }
    try {
      return SIZE.read(text, 0);
    } catch (cause) {
      if (cause instanceof InvalidValue)
        throw new InvalidValue('argument must be a memory or percent value', cause.hint);
      throw cause;
    }
  },
  write: (value) => (value < 0 ? `${-value}%` : String(value)),
};
const SIZE = memory({ min: 0, max: Number.MAX_SAFE_INTEGER });

export const oomScores: ValueKind<string> = {
  isList: true,
  description: 'three integers',
  read: (text) => {
    const words = wordsOf(text);
    if (words.length !== 3) throw new InvalidValue('wrong number of arguments');
    if (!words.every((word) => /^-?[0-9]{1,4}$/.test(word) && Math.abs(Number(word)) <= 2000)) {
      throw new InvalidValue('Invalid oom-score-adj-values, elements must be between -2000 and 2000.');
    }
    return words.map(Number).join(' ');
  },
  write: String,
};

/** File modes are octal. */
export const fileMode: ValueKind<string> = {
  description: 'octal digits',
  read: (text) => {
    if (!/^[0-7]{1,4}$/.test(text)) throw new InvalidValue("argument couldn't be parsed into an integer");
    return Number.parseInt(text, 8).toString(8);
  },
  write: String,
};

const SHUTDOWN_WAYS = ['default', 'save', 'nosave', 'now', 'force'];

export const shutdownWays: ValueKind<string> = {
  isList: true,
  description: SHUTDOWN_WAYS.join(', '),
  read: (given) => {
    const words = wordsOf(given.toLowerCase());
    if (words.length === 0 || !words.every((word) => SHUTDOWN_WAYS.includes(word))) {
      throw new InvalidValue(`argument(s) must be one of the following: ${SHUTDOWN_WAYS.join(', ')}`);
    }
    return SHUTDOWN_WAYS.filter((way) => words.includes(way)).join(' ');
  },
  write: String,
};

export const locale: ValueKind<string> = text({
  description: 'name of a locale',
  pattern: /^([A-Za-z][A-Za-z_.@0-9-]*)?$/,
  reason: 'Invalid locale name',
});

const TITLE_WORDS = ['title', 'listen-addr', 'server-mode', 'port', 'tls-port', 'unixsocket', 'config-file'];

export const titleTemplate: ValueKind<string> = {
  description: 'text',
  read: (text) => {
    const isKnown = [...text.matchAll(/\{([^}]*)\}?/g)].every(([, name = '']) => TITLE_WORDS.includes(name));
    if (!isKnown) throw new InvalidValue('template format is invalid or contains unknown variables');
    return text;
  },
  write: String,
};

/** Kahuna has 16 databases: a smaller number is harmless, a larger one could not be provided. */
export const databaseCount: ValueKind<number> = integer({ min: 1, max: 16 });
