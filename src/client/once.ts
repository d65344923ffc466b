/** Writes that take effect once however often they are sent, by KAHUNA.ONCE. */
import { randomUUID } from 'node:crypto';
import type { Redis } from 'ioredis';
import { isOutcomeUnknown, KahunaError, replyCode } from './errors.ts';
import { startStopwatch } from './lease.ts';
import { ANSWER_TIMEOUT_MS, mustBeInteger, mustBeText, ONCE_TTL_MS_MAX, ONCE_TTL_MS_MIN } from './limits.ts';
import { recordWrite, type Word } from './recorded-write.ts';
import { ask, persist, type Request, type Route } from './route.ts';

/** Leaves room for the rest of an id, which has at most 256 bytes. */
const TAG_BYTES_MAX = 200;
/** Errors of a request that did not get as far as the record of its id, and so say nothing about earlier attempts. */
const UNRECORDED = /^(MISCONF|BUSY|NOREPLICAS|NOSCRIPT|NOPERM|NOAUTH|WRONGPASS|ERR max number of clients)/;

export interface OnceOptions {
  /** Calls with the same id write once, and get the same reply. By default, each call has an id of its own. */
  readonly id?: string | undefined;
  /** How long the server remembers the id. Default 600,000. */
  readonly ttlMs?: number | undefined;
}

/** Sends one command, or one `multi()…exec()`, through `redis` before its first `await`. It runs once. */
export type OnceWrite<T, Connection = Redis> = (redis: Connection) => Promise<T>;

export async function runOnce<T>(route: Route, write: OnceWrite<T>, { id, ttlMs = 600_000 }: OnceOptions): Promise<T> {
  mustBeInteger('ttlMs', ttlMs, { min: ONCE_TTL_MS_MIN, max: ONCE_TTL_MS_MAX });
  const givenId = id === undefined ? undefined : route.keyPrefix + mustBeText('id', id);
  const recorded = recordWrite(await ask(route, (redis) => Promise.resolve(redis)), write);
  const terms = [givenId ?? newId(recorded.firstKey), 'PX', ttlMs];
  await repeatOnce(route, (redis) => recorded.send(redis, terms), { ttlMs }).then(recorded.resolve, recorded.reject);
  return recorded.result;
}

/**
 * Sends a command inside KAHUNA.ONCE, or as it is if the server cannot record it. So its repetition must do little
 * harm.
 */
export async function askOnce(route: Route, words: readonly [string, ...Word[]], key: string): Promise<unknown> {
  const id = newId(key);
  return ask(route, (redis) =>
    redis.call('KAHUNA.ONCE', id, 'PX', ONCE_TTL_MS_MIN, ...words).catch((error: unknown) => {
      if (!cannotRecord(error)) throw error;
      return redis.call(...words);
    }),
  );
}

/**
 * Repeats a request with KAHUNA.ONCE until its outcome is known, or rejects with UNCERTAIN. `doubt` is the error of an
 * earlier attempt, and `ageMs` the time since that was sent.
 */
export async function repeatOnce<T>(
  route: Route,
  request: Request<T>,
  {
    ttlMs,
    ageMs = startStopwatch(),
    doubt,
  }: { readonly ttlMs: number; readonly ageMs?: () => number; readonly doubt?: unknown },
): Promise<T> {
  let isInDoubt = doubt !== undefined;
  /** The last request has no answer yet. */
  let isPending = false;
  let isOver = false;
  const send = async (redis: Redis): Promise<T> => {
    // A connection that opens late must not apply what was reported as failed.
    if (isOver) throw new KahunaError('UNCERTAIN', 'The call has ended');
    // After a long pause of this process the record may have expired, and a repetition would count as new.
    if (ageMs() > ttlMs - ANSWER_TIMEOUT_MS) throw new KahunaError('UNCERTAIN', 'The id may have expired');
    isPending = true;
    const answer = request(redis);
    // ioredis replaces this whenever it reconnects, and then repeats the request without reporting an error.
    const { condition } = redis;
    try {
      return await answer;
    } catch (error) {
      isInDoubt ||= isOutcomeUnknown(error) || redis.condition !== condition;
      throw error;
    } finally {
      isPending = false;
    }
  };
  const isUnsettledBy = (error: unknown): boolean => (isInDoubt || isPending) && !isRecordedReply(error);
  try {
    return await persist(route, () => route.attempt(send));
  } catch (error) {
    if (!isUnsettledBy(error)) throw error;
    throw new KahunaError('UNCERTAIN', 'The write may have been applied; check its effect before you repeat it', error);
  } finally {
    isOver = true;
  }
}

/** Nothing was applied, because the server is older, is being upgraded, has no room, or does not allow KAHUNA.ONCE. */
export function cannotRecord(error: unknown): boolean {
  const refusal = /^(ERR unknown command|ERR KAHUNA\.ONCE |ONCEFULL|OOM|NOPERM .*kahuna\.once)/;
  return replyCode(error) !== null && refusal.test((error as Error).message);
}

/** With the hash tag of the key, the record is in the key's partition, and the write needs no two-phase commit. */
export function newId(key: unknown): string {
  const tag = typeof key === 'string' ? (/^[^{]*\{([^}]+)\}/.exec(key)?.[1] ?? key) : '';
  return tag.includes('}') || Buffer.byteLength(tag) > TAG_BYTES_MAX ? randomUUID() : `{${tag}}${randomUUID()}`;
}

function isRecordedReply(error: unknown): boolean {
  return !isOutcomeUnknown(error) && !cannotRecord(error) && !UNRECORDED.test((error as Error).message);
}
