/**
 * A consumer whose events take effect once. Its position is a key. One transaction checks that the position is the one
 * after which the events were read, makes the handler's writes, and moves the position. So neither a crash, an unknown
 * outcome nor a second consumer can repeat or skip an event: each round begins with the stored position.
 */
import type { Redis } from 'ioredis';
import { isOutcomeUnknown, isRefusedForNow, replyCode } from './errors.ts';
import { BLOCK_MS, type Change, Reader } from './feed.ts';
import { mustBeInteger, mustBeText } from './limits.ts';
import type { Route } from './route.ts';
import { runTransaction } from './transaction.ts';
import { backOff } from './waiting.ts';

/** The server's own limit for KAHUNA.WATCH. */
const COUNT_MAX = 10_000;

export interface ConsumerOptions {
  /** The key that holds the position. */
  readonly positionKey: string;
  /** The entry id or revision after which a new consumer begins. Default: the start of a stream, or the present. */
  readonly after?: string | number | undefined;
  /** The events in one transaction. Default 100. */
  readonly count?: number | undefined;
  /** Ends the consumer, without an error. */
  readonly signal?: AbortSignal | undefined;
}

export interface StreamEntry {
  readonly id: string;
  readonly fields: Readonly<Record<string, string>>;
}

/** Sends its commands through `tx`. It may run several times for an event, of which one commits. */
export type EventHandler<Event, Tx = Redis> = (event: Event, tx: Tx) => unknown;

interface Batch<Event> {
  readonly events: readonly Event[];
  readonly position: string;
}

/** Waits for events after a position, which is null for a new consumer. */
type Source<Event> = (reader: Reader, position: string | null, count: number) => Promise<Batch<Event>>;

export function streamSource(stream: string): Source<StreamEntry> {
  mustBeText('stream', stream);
  return (reader, position, count) =>
    reader.read(async (redis) => {
      const id = position ?? '0-0';
      // The form of XREAD's reply depends on the options of the connection, so it only waits.
      await redis.xread('COUNT', 1, 'BLOCK', BLOCK_MS, 'STREAMS', stream, id);
      const events = (await redis.xrange(stream, `(${id}`, '+', 'COUNT', count)).map(entryOf);
      return { events, position: events.at(-1)?.id ?? id };
    });
}

function entryOf([id, words]: readonly [string, readonly string[]]): StreamEntry {
  const pairs = words.flatMap((word, i): [string, string][] => (i % 2 === 0 ? [[word, words[i + 1] ?? '']] : []));
  return { id, fields: Object.fromEntries(pairs) };
}

export function feedSource(prefix: string, { positionKey }: ConsumerOptions): Source<Change> {
  if (mustBeText('positionKey', positionKey).startsWith(mustBeText('prefix', prefix)))
    throw new RangeError('positionKey must not begin with the prefix, or each commit would be a new event');
  return (reader, position, count) =>
    position === null
      ? reader.watch(prefix, '$')
      : reader.watch(prefix, position, ['COUNT', count, 'BLOCK', BLOCK_MS, 'NOTTL']);
}

export async function consume<Event>(
  route: Route,
  source: Source<Event>,
  handle: EventHandler<Event>,
  options: ConsumerOptions,
): Promise<void> {
  const { positionKey, after, count = 100, signal } = options;
  mustBeText('positionKey', positionKey);
  mustBeInteger('count', count, { min: 1, max: COUNT_MAX });
  const reader = new Reader(route, signal);
  try {
    for (let failureCount = 0, hasBegun = false, size = count; ;) {
      const stored = await reader.read((redis) => redis.get(positionKey));
      if (stored === null && hasBegun) throw new Error(`The position in ${positionKey} was deleted`);
      const batch = await source(reader, stored ?? after?.toString() ?? null, size);
      const isDone = batch.position === stored || (await commit(route, { ...batch, stored, size }, handle, options));
      hasBegun = stored !== null || isDone;
      // A batch may be too long for the timeout of a transaction, or for a contended key.
      size = isDone ? Math.min(count, size + 1) : Math.ceil(size / 2);
      failureCount = isDone ? 0 : failureCount + 1;
      if (!isDone) await backOff(failureCount, { signal });
    }
  } catch (error) {
    if (signal?.aborted !== true) throw error;
  } finally {
    reader.close();
  }
}

/** False after a failure that may pass. */
async function commit<Event>(
  route: Route,
  { events, position, stored, size }: Batch<Event> & { readonly stored: string | null; readonly size: number },
  handle: EventHandler<Event>,
  { positionKey, signal }: ConsumerOptions,
): Promise<boolean> {
  // An error of the handler's own looks like that of a lost connection.
  const ownErrors = new Set<unknown>();
  const work = async (tx: Redis): Promise<void> => {
    if ((await tx.get(positionKey)) !== stored) return;
    try {
      for (const event of events) await handle(event, tx);
    } catch (error) {
      if (tx.status === 'ready' && replyCode(error) === null) ownErrors.add(error);
      throw error;
    }
    await tx.set(positionKey, position);
  };
  try {
    await runTransaction(route, work, { signal, attemptsMax: size > 1 ? 1 : undefined });
    return true;
  } catch (error) {
    if (size > 1 && replyCode(error) === 'CONFLICT') return false;
    if (ownErrors.has(error) || !(isOutcomeUnknown(error) || isRefusedForNow(error))) throw error;
    return false;
  }
}
