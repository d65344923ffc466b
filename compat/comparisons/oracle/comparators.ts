/** Ways to compare two replies. comparison.ts chooses one for each command. */
import { isDeepStrictEqual } from 'node:util';
import { type Frame, itemsOf, printable, type RespValue } from '../../harness/resp.ts';

/** Null if the replies agree, else the difference. */
export type Comparison = (redis: RespValue, kahuna: RespValue) => string | null;

/** Slightly less than 2^53 ms, in seconds, so that the present time can be added. */
const FAR_FUTURE = 9_000_000_000_000;

/** Whole replies: equal bytes need no comparison. */
export function compareFrames(redis: Frame, kahuna: Frame, compare: Comparison): string | null {
  return redis.raw.equals(kahuna.raw) ? null : compare(redis.value, kahuna.value);
}

/** Two errors agree if their first words do. */
export function byErrorCode(compare: Comparison): Comparison {
  return (redis, kahuna) => {
    const [expected, actual] = [redis, kahuna].map((reply) => errorText(reply).split(' ')[0]);
    return expected !== '' && expected === actual ? null : compare(redis, kahuna);
  };
}

/** EXEC: each reply by the rule of its command. */
export function inTransaction(comparisons: readonly Comparison[]): Comparison {
  return (redis, kahuna) => {
    if (redis.type !== 'array' || kahuna.type !== 'array') return exact(redis, kahuna);
    if (redis.items.length !== kahuna.items.length)
      return `${redis.items.length} replies against ${kahuna.items.length}`;
    for (const [index, expected] of redis.items.entries()) {
      const actual = kahuna.items[index];
      const problem = actual === undefined ? 'missing' : (comparisons[index] ?? exact)(expected, actual);
      if (problem !== null) return `reply ${index + 1} of EXEC: ${problem}`;
    }
    return null;
  };
}

export function exact(redis: RespValue, kahuna: RespValue): string | null {
  return isDeepStrictEqual(redis, kahuna) ? null : `${cut(show(redis))} against ${cut(show(kahuna))}`;
}

function cut(text: string): string {
  return text.length > 300 ? `${text.slice(0, 300)}…` : text;
}

export function integersWithin(tolerance: number): Comparison {
  const compare: Comparison = (redis, kahuna) => {
    if (redis.type === 'array' && kahuna.type === 'array' && redis.items.length === kahuna.items.length) {
      const problems = redis.items.map((item, index) => {
        const other = kahuna.items[index];
        return other === undefined ? 'missing' : compare(item, other);
      });
      return problems.find((problem) => problem !== null) ?? null;
    }
    if (redis.type !== 'integer' || kahuna.type !== 'integer') return exact(redis, kahuna);
    const [expected, actual] = [Number(redis.text), Number(kahuna.text)];
    if (expected < 0 || actual < 0) return exact(redis, kahuna);
    // Redis keeps times of 64 bits, Kahuna exact ones of 53: both lie beyond the year 280,000.
    if (expected >= FAR_FUTURE && actual >= FAR_FUTURE) return null;
    return Math.abs(expected - actual) <= tolerance
      ? null
      : `${redis.text} against ${kahuna.text}, more than ${tolerance} apart`;
  };
  return compare;
}

export function anyOrder(redis: RespValue, kahuna: RespValue): string | null {
  return exact(sorted(redis), sorted(kahuna));
}

export function sameLength(redis: RespValue, kahuna: RespValue): string | null {
  const [expected, actual] = [itemsOf(redis).length, itemsOf(kahuna).length];
  return expected === actual ? sameKind(redis, kahuna) : `${expected} items against ${actual}`;
}

export function sorted(value: RespValue): RespValue {
  if (value.type === 'map') {
    return { ...value, entries: [...value.entries].sort(([a], [b]) => (show(a) < show(b) ? -1 : 1)) };
  }
  if (value.type !== 'array' && value.type !== 'set') return value;
  const items = value.items.map(sorted);
  return { type: value.type, items: items.sort((a, b) => (show(a) < show(b) ? -1 : 1)) };
}

/** Compares errors exactly, and other replies by their type only. */
export function sameKind(redis: RespValue, kahuna: RespValue): string | null {
  if (redis.type === 'error' || kahuna.type === 'error') return exact(redis, kahuna);
  return redis.type === kahuna.type ? null : `${cut(show(redis))} against ${cut(show(kahuna))}: not the same kind`;
}

export function errorText(value: RespValue): string {
  return value.type === 'error' ? value.text : '';
}

/** A reply in one line, with its type. */
export function show(value: RespValue): string {
  switch (value.type) {
    case 'simple':
      return `+${value.text}`;
    case 'error':
      return `-${value.text}`;
    case 'integer':
      return `:${value.text}`;
    case 'double':
      return `,${value.text}`;
    case 'big-number':
      return `(${value.text}`;
    case 'boolean':
      return value.value ? '#t' : '#f';
    case 'null':
      return value.notation;
    case 'bulk':
    case 'blob-error':
    case 'verbatim':
      return `${value.type === 'bulk' ? '' : `${value.type} `}"${printable(value.bytes)}"`;
    case 'array':
    case 'set':
    case 'push':
      return `${value.type === 'array' ? '' : value.type}[${value.items.map(show).join(', ')}]`;
    case 'map':
    case 'attribute':
      return `${value.type}{${value.entries.map(([key, item]) => `${show(key)}: ${show(item)}`).join(', ')}}`;
  }
}
