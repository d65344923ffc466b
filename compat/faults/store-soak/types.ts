/** For each type of value: random changes, their effect on a model, and the read that shows the whole value. */
import { randomBytes } from 'node:crypto';
import type { SeededRandom } from '../../harness/random.ts';

/** The model of one key: its elements by name, in the order of their insertion. Empty if the key is absent. */
export type Content = Map<string, string>;

export interface ValueType {
  readonly name: string;
  /** Share of the keys, relative to the other types. */
  readonly weight: number;
  /** False for locks and sequences, which SCAN does not show. */
  readonly isScanned: boolean;
  /** Changes `content`, and returns the command that does the same to the key. */
  change(key: string, content: Content, random: SeededRandom): string[];
  remove(key: string): string[];
  read(key: string): string[];
  /** The texts of the reply to `read`, in the form that `expected` has. */
  seen(texts: string[]): string[];
  expected(content: Content): string[];
}

/** Random text does not compress, so LevelDB's tables fill as fast as the values are written. */
function text(length: number): string {
  return randomBytes(length).toString('base64').slice(0, length);
}

function times<T>(count: number, make: () => T): T[] {
  return Array.from({ length: count }, make);
}

function pairs(texts: string[]): string[] {
  return texts.flatMap((first, i) => (i % 2 === 0 ? [`${first} ${texts[i + 1]}`] : [])).sort();
}

/** Removes up to three elements, and returns their names. */
function removeSome(content: Content, random: SeededRandom): string[] {
  const names = times(3, () => random.pick([...content.keys()]));
  for (const name of names) content.delete(name);
  return names;
}

const isShrinking = (content: Content, random: SeededRandom): boolean => content.size > 0 && random.float() < 0.35;

const KEY = {
  weight: 1,
  isScanned: true,
  remove: (key: string) => ['DEL', key],
  seen: (texts: string[]) => texts,
  expected: (content: Content) => [...content.values()],
};

function stringType(name: string, weight: number, [lengthMin, lengthMax]: [number, number]): ValueType {
  return {
    ...KEY,
    name,
    weight,
    change(key, content, random) {
      const old = content.get('');
      if (old !== undefined && random.float() < 0.1) {
        const [at, part] = [random.integer(0, old.length - 1), text(100)];
        content.set('', old.slice(0, at) + part + old.slice(at + part.length));
        return ['SETRANGE', key, String(at), part];
      }
      const value = text(random.integer(lengthMin, lengthMax));
      content.set('', value);
      return ['SET', key, value];
    },
    read: (key) => ['GET', key],
  };
}

let serial = 0;

export const VALUE_TYPES: readonly ValueType[] = [
  stringType('short', 2, [1, 200]),
  // The longest values that have one record: few overwrites of them fill a table.
  stringType('string', 24, [12_000, 16_000]),
  stringType('paged', 1, [20_000, 70_000]),
  {
    ...KEY,
    name: 'hash',
    change(key, content, random) {
      if (isShrinking(content, random)) return ['HDEL', key, ...removeSome(content, random)];
      const fields = times(4, () => [`field ${random.integer(1, 20)}`, text(random.integer(1, 3_000))]);
      for (const [field, value] of fields) content.set(field, value);
      return ['HSET', key, ...fields.flat()];
    },
    read: (key) => ['HGETALL', key],
    seen: pairs,
    expected: (content) => pairs([...content].flat()),
  },
  {
    ...KEY,
    name: 'set',
    change(key, content, random) {
      if (isShrinking(content, random)) return ['SREM', key, ...removeSome(content, random)];
      const members = times(4, () => `member ${random.integer(1, 40)}`.padEnd(200, '.'));
      for (const member of members) content.set(member, member);
      return ['SADD', key, ...members];
    },
    read: (key) => ['SMEMBERS', key],
    seen: (texts) => texts.sort(),
    expected: (content) => [...content.keys()].sort(),
  },
  {
    ...KEY,
    name: 'sorted-set',
    change(key, content, random) {
      if (isShrinking(content, random)) return ['ZREM', key, ...removeSome(content, random)];
      const members = times(4, () => [
        String(random.integer(0, 1e6)),
        `member ${random.integer(1, 40)}`.padEnd(200, '.'),
      ]);
      for (const [score, member] of members) content.set(member, score);
      return ['ZADD', key, ...members.flat()];
    },
    read: (key) => ['ZRANGE', key, '0', '-1', 'WITHSCORES'],
    seen: pairs,
    expected: (content) => pairs([...content].flat()),
  },
  {
    ...KEY,
    name: 'list',
    change(key, content, random) {
      const names = [...content.keys()];
      if (isShrinking(content, random)) {
        for (const name of names.slice(0, 3)) content.delete(name);
        return ['LPOP', key, '3'];
      }
      const [index, value] = [random.integer(0, 2 * names.length), text(2_000)];
      content.set(names[index] ?? String(++serial), value);
      return index < names.length ? ['LSET', key, String(index), value] : ['RPUSH', key, value];
    },
    read: (key) => ['LRANGE', key, '0', '-1'],
  },
  {
    ...KEY,
    name: 'stream',
    change(key, content, random) {
      // An empty stream would still exist, which the model cannot express.
      if (content.size > 3 && isShrinking(content, random)) return ['XDEL', key, ...removeSome(content, random)];
      const [id, value] = [`${++serial}-0`, text(2_000)];
      content.set(id, value);
      return ['XADD', key, id, 'field', value];
    },
    read: (key) => ['XRANGE', key, '-', '+'],
    expected: (content) => [...content].flatMap(([id, value]) => [id, 'field', value]),
  },
  {
    ...KEY,
    name: 'lock',
    isScanned: false,
    change(key, content) {
      content.set('', 'holder');
      return ['KAHUNA.LOCK', 'ACQUIRE', key, 'holder', 'PX', '86400000'];
    },
    remove: (key) => ['KAHUNA.LOCK', 'RELEASE', key, 'holder'],
    read: (key) => ['KAHUNA.LOCK', 'INFO', key],
    seen: (texts) => texts.slice(1, 2),
  },
  {
    ...KEY,
    name: 'sequence',
    isScanned: false,
    change(key, content) {
      const value = content.get('');
      content.set('', value === undefined ? '0' : String(Number(value) + 1));
      return ['KAHUNA.SEQ', value === undefined ? 'CREATE' : 'NEXT', key];
    },
    remove: (key) => ['KAHUNA.SEQ', 'DELETE', key],
    read: (key) => ['KAHUNA.SEQ', 'GET', key],
    seen: (texts) => texts.slice(1, 2),
  },
];
