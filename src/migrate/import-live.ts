/** Imports from a running Redis. A second connection asks how far Redis's stream is, to tell when the two are equal. */
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf } from '../base/errors.ts';
import { Connection, sumOf } from './connection.ts';
import { resumeExpiries } from './expiries.ts';
import { Follower } from './follower.ts';
import { checkTarget, incomplete, type Job, Loader } from './loader.ts';
import type { SourceAddress, StreamPlace } from './replica-link.ts';
import { retryOn } from './retry.ts';
import { counted } from './words.ts';

/** Of one moment. */
interface SourceState extends StreamPlace {
  /** The number of keys, by database. */
  readonly sizes: ReadonlyMap<number, number>;
}

interface LiveImport extends Job {
  readonly redis: Connection;
  readonly loader: Loader;
  readonly follower: Follower;
  readonly quietMs: number;
}

const LOOK_INTERVAL_MS = 200;
const FOREIGN_LOOKS_MAX = 600;
/** A shorter pause between two writes is not worth a line. */
const EQUAL_AFTER_MS = 1000;

/** Ends when the user asks for it, or when the two were equal for `quietMs`. Returns a summary for people. */
export async function importLive(job: Job, address: SourceAddress, quietMs: number): Promise<string> {
  const redis = new Connection('Redis', address);
  try {
    await redis.open();
    const { sizes } = await stateOf(redis);
    await checkTarget(job.kahuna, { lastDatabase: Math.max(0, ...sizes.keys()), merge: false });
    const loader = new Loader(job, { expectsChanges: true });
    const follower = new Follower(job, address, loader);
    try {
      await follower.copy(sumOf([...sizes.values()]));
      const isEqual = await followToEnd({ ...job, redis, loader, follower, quietMs });
      if (isEqual) return `${loader.summary} Kahuna is equal to Redis: switch the clients over.`;
    } catch (error) {
      throw loader.keyCount + loader.changeCount > 0
        ? incomplete(error)
        : new Error(`${messageOf(error)}. No key was imported.`);
    } finally {
      follower.close();
    }
    throw new Error(`${loader.summary} Redis was still changing: Kahuna has a whole copy, without the later changes.`);
  } finally {
    redis.close();
  }
}

/** True if the two were equal at the end. */
async function followToEnd(live: LiveImport): Promise<boolean> {
  const { kahuna, loader, follower, progress } = live;
  progress.say(
    `Copied ${counted(loader.keyCount, 'key')}; following changes. To finish, stop Redis's writers and press Ctrl-C.`,
  );
  const ended = new AbortController();
  const [following, watching] = await Promise.allSettled([
    follower.follow().finally(() => ended.abort()),
    watch(live, ended.signal)
      .then(() => lastLook(live, ended.signal))
      .finally(() => follower.close()),
  ]);
  if (following.status === 'rejected') throw following.reason;
  if (watching.status === 'rejected') throw watching.reason;
  // Not by offsets, which Redis's PINGs advance, too.
  const isEqual = watching.value.changeCount === loader.changeCount;
  if (isEqual) await compareSizes(kahuna, watching.value.state);
  await resumeExpiries(kahuna, loader.suspension, progress);
  return isEqual;
}

/** Reports the distance until it is time to end. */
async function watch(live: LiveImport, ended: AbortSignal): Promise<void> {
  const { loader, progress, signal, quietMs } = live;
  let quiet = { sinceMs: performance.now(), changeCount: loader.changeCount, isTold: false };
  while (!signal.aborted) {
    const state = await look(live, ended);
    const { changeCount } = loader;
    if (changeCount !== quiet.changeCount) {
      if (quiet.isTold) progress.say('Redis has changed again.');
      quiet = { sinceMs: performance.now(), changeCount, isTold: false };
    }
    const equalMs = live.follower.applied.offset >= state.offset ? performance.now() - quiet.sinceMs : -1;
    if (equalMs >= quietMs) return;
    if (equalMs >= EQUAL_AFTER_MS && !quiet.isTold) {
      quiet.isTold = true;
      progress.say('Equal: Kahuna has every change of Redis.');
    }
    if (!quiet.isTold) showDistance(live, state);
  }
}

/** Catches up twice. The two are equal if no change follows the first time, up to which `changeCount` counts. */
async function lastLook(live: LiveImport, ended: AbortSignal): Promise<{ changeCount: number; state: SourceState }> {
  await catchUp(live, ended);
  const { changeCount } = live.loader;
  return { changeCount, state: await catchUp(live, ended) };
}

async function catchUp(live: LiveImport, ended: AbortSignal): Promise<SourceState> {
  const state = await look(live, ended);
  while (live.follower.applied.offset < state.offset) {
    showDistance(live, state);
    await pause(LOOK_INTERVAL_MS, undefined, { signal: ended });
  }
  return state;
}

function showDistance({ progress, loader, follower }: LiveImport, { offset }: SourceState): void {
  const behind = Math.max(0, offset - follower.applied.offset);
  progress.show(() => `Following: ${counted(loader.changeCount, 'change')}, ${counted(behind, 'byte')} behind`);
}

/** Redis's state, after a pause. */
async function look({ kahuna, redis, follower }: LiveImport, ended: AbortSignal): Promise<SourceState> {
  for (let count = 0; count < FOREIGN_LOOKS_MAX; count++) {
    await pause(LOOK_INTERVAL_MS, undefined, { signal: ended });
    // Keeps the connection from Kahuna's `timeout`, and shows its loss while Redis is quiet.
    await kahuna.call('PING');
    const state = await retryOn(redis, () => stateOf(redis), ended);
    // Offsets of another stream say nothing. After a failover the follower soon gets the new id, or fails.
    if (state.id === follower.applied.id) return state;
  }
  throw new Error('The address of Redis leads to more than one server');
}

async function stateOf(redis: Connection): Promise<SourceState> {
  const text = String(await redis.call<Buffer>('INFO'));
  const id = /^master_replid:(\w+)/m.exec(text)?.[1];
  const offset = /^master_repl_offset:(\d+)/m.exec(text)?.[1];
  if (id === undefined || offset === undefined) throw new Error('The INFO of the source tells nothing of replication');
  const sizes = new Map(
    Array.from(text.matchAll(/^db(\d+):keys=(\d+)/gm), ([, database, size]) => [Number(database), Number(size)]),
  );
  return { id, offset: Number(offset), sizes };
}

/** Before expiries are resumed: Redis also counts keys that are over but not yet deleted. */
async function compareSizes(kahuna: Connection, { sizes }: SourceState): Promise<void> {
  for (const [database, size] of (await kahuna.databaseSizes()).entries()) {
    const expected = sizes.get(database) ?? 0;
    if (size === expected) continue;
    throw new Error(
      `Database ${database} has ${counted(size, 'key')} in Kahuna and ${counted(expected, 'key')} in Redis; another client may have written to Kahuna`,
    );
  }
}
