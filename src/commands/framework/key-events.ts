/**
 * Keyspace events: what commands report about the keys that they change. A command names its events where it computes
 * its effect, in Redis's order, by `View.notify`. Names and classes are those of Redis 7.2 (notify.c, t_*.c).
 */
import type { Namespace } from '../../values/value.ts';

/** The letters of `notify-keyspace-events`, one bit each. They travel between nodes: append-only. */
const EVENT_LETTERS = 'KEg$lshzxetmdn';

const bitOf = (letter: string): number => 1 << EVENT_LETTERS.indexOf(letter);

/** Subscribers want channels that are named after the key, or after the event. */
export const KEYSPACE = bitOf('K');
export const KEYEVENT = bitOf('E');

const GENERIC = bitOf('g');
const STRING = bitOf('$');
const LIST = bitOf('l');
const SET = bitOf('s');
const HASH = bitOf('h');
const ZSET = bitOf('z');
const STREAM = bitOf('t');

export const KEY_EVENTS = {
  del: GENERIC,
  expire: GENERIC,
  persist: GENERIC,
  rename_from: GENERIC,
  rename_to: GENERIC,
  move_from: GENERIC,
  move_to: GENERIC,
  copy_to: GENERIC,
  restore: GENERIC,
  set: STRING,
  setrange: STRING,
  append: STRING,
  incrby: STRING,
  incrbyfloat: STRING,
  setbit: STRING,
  pfadd: STRING,
  lpush: LIST,
  rpush: LIST,
  lpop: LIST,
  rpop: LIST,
  linsert: LIST,
  lset: LIST,
  lrem: LIST,
  ltrim: LIST,
  sortstore: LIST,
  sadd: SET,
  srem: SET,
  spop: SET,
  sinterstore: SET,
  sunionstore: SET,
  sdiffstore: SET,
  hset: HASH,
  hdel: HASH,
  hincrby: HASH,
  hincrbyfloat: HASH,
  hexpire: HASH,
  hpersist: HASH,
  hexpired: HASH,
  zadd: ZSET,
  zincr: ZSET,
  zrem: ZSET,
  zremrangebyrank: ZSET,
  zremrangebyscore: ZSET,
  zremrangebylex: ZSET,
  zpopmin: ZSET,
  zpopmax: ZSET,
  zunionstore: ZSET,
  zinterstore: ZSET,
  zdiffstore: ZSET,
  zrangestore: ZSET,
  geosearchstore: ZSET,
  georadiusstore: ZSET,
  xadd: STREAM,
  xdel: STREAM,
  xtrim: STREAM,
  xsetid: STREAM,
  'xgroup-create': STREAM,
  'xgroup-setid': STREAM,
  'xgroup-destroy': STREAM,
  'xgroup-createconsumer': STREAM,
  'xgroup-delconsumer': STREAM,
  expired: bitOf('x'),
  /** Kahuna's own, for a lock or permits that were not released (partition/leader/locks/lock-observer.ts). */
  lease_expired: bitOf('x'),
  evicted: bitOf('e'),
  keymiss: bitOf('m'),
  new: bitOf('n'),
} as const satisfies Record<string, number>;

export type KeyEventName = keyof typeof KEY_EVENTS;

/** Something has happened to a key. */
export interface KeyEvent {
  /** The bit of its class. */
  readonly eventClass: number;
  readonly name: string;
  readonly database: Namespace;
  /** One character per byte. */
  readonly key: string;
}

/** The bits of a value of `notify-keyspace-events`. */
export function eventBitsOf(letters: string): number {
  let bits = 0;
  for (const letter of letters) bits |= bitOf(letter);
  return bits;
}

/** The classes among these bits whose events can reach a subscriber. */
export function heardClasses(bits: number): number {
  return (bits & (KEYSPACE | KEYEVENT)) === 0 ? 0 : bits & ~(KEYSPACE | KEYEVENT);
}
