/** Scripts of the shapes that lock libraries and rate limiters use. Each takes a key, an owner and a TTL in ms. */
const call = (...words: readonly string[]): string => `redis.call(${words.join(', ')})`;
const EXISTS = call("'EXISTS'", 'KEYS[1]');
const GET = call("'GET'", 'KEYS[1]');
const SET = call("'SET'", 'KEYS[1]', 'ARGV[1]', "'PX'", 'ARGV[2]');
const EXPIRE = call("'PEXPIRE'", 'KEYS[1]', 'ARGV[2]');
const unlessPresent = (body: string): string => `if ${EXISTS} == 1 then return 0 end ${body} return 1`;

/** Recognized without a setting. */
export const LOCK_SCRIPTS = {
  /** node-redlock. */
  string: unlessPresent(SET),
  /** redlock-rb and Spring's RedisLockRegistry, which renew with the same script. */
  reentrantString: `local owner = ${GET} if owner and owner ~= ARGV[1] then return 0 end ${SET} return 1`,
  /** Redisson's RLock. */
  hash: `if ${EXISTS} == 1 and redis.call('HEXISTS', KEYS[1], ARGV[1]) == 0 then return 0 end
    redis.call('HINCRBY', KEYS[1], ARGV[1], 1) ${EXPIRE} return 1`,
  /** bsm/redislock. */
  multiple: `if redis.call('MSETNX', KEYS[1], ARGV[1]) == 0 then return 0 end ${EXPIRE} return 1`,
};

/** Locks only if `lock-keys` says so. */
export const UNCLEAR_LOCK_SCRIPTS = {
  /** Redisson's RReadWriteLock. */
  hashWithMode: unlessPresent(`redis.call('HSET', KEYS[1], 'mode', 'write', ARGV[1], 1) ${EXPIRE}`),
  /** Symfony, and the semaphore of redis-semaphore. */
  sortedSet: unlessPresent(`redis.call('ZADD', KEYS[1], 1, ARGV[1]) ${EXPIRE}`),
  /** sidekiq-unique-jobs. */
  hashWithoutTtl: unlessPresent("redis.call('HSET', KEYS[1], ARGV[1], 1)"),
};

export const OTHER_SCRIPTS = {
  counter: unlessPresent(`redis.call('INCR', KEYS[1]) ${EXPIRE}`),
  counterFromArgument: unlessPresent(call("'SET'", 'KEYS[1]', 'ARGV[2]', "'PX'", 'ARGV[2]')),
  tokenBucket: unlessPresent(`redis.call('HSET', KEYS[1], 'tokens', 5, 'at', 17) ${EXPIRE}`),
  namedCounter: unlessPresent(`redis.call('HINCRBY', KEYS[1], 'count', 1) ${EXPIRE}`),
  cachedDocument: unlessPresent(call("'SET'", 'KEYS[1]', `'{"id":"' .. ARGV[1] .. '"}'`, "'PX'", 'ARGV[2]')),
  counterByPath: unlessPresent(`redis.call('HINCRBY', KEYS[1], ARGV[1], 1) ${EXPIRE}`),
  counterByField: `if tonumber(redis.call('HGET', KEYS[1], ARGV[1]) or 0) >= 10 then return 0 end
    redis.call('HINCRBY', KEYS[1], ARGV[1], 1) ${EXPIRE} return 1`,
  blindWrite: `${SET} return 1`,
};
