/**
 * Imports from a running Redis, or from all primaries of a Redis Cluster:
 *
 *   survey -> copy -> follow until the user ends it -> compare -> resume expiries -> look for later changes
 *
 * It reports "equal" only after the last step. Any other outcome is an error.
 */
import { setMaxListeners } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf } from '../base/errors.ts';
import { findPrimaries, type SourceNode } from './cluster-map.ts';
import { Comparison } from './verify/comparison.ts';
import { Connection, sumOf } from './connection.ts';
import { resumeExpiries, Suspension } from './expiries.ts';
import { checkTarget, incomplete, type ImportJob } from './loader.ts';
import type { SourceAddress } from './replica-link.ts';
import { Shard } from './shard.ts';
import { type SourceState, stateOf } from './source-state.ts';
import { UnsupportedData } from './unsupported.ts';
import { counted, printable } from './words.ts';

interface LiveImport extends ImportJob {
  readonly shards: readonly Shard[];
  /** The states of the shards before the copy. */
  readonly states: readonly SourceState[];
  readonly suspension: Suspension;
  readonly unsupported: UnsupportedData;
  readonly quietMs: number;
  readonly startMs: number;
}

interface LiveOptions {
  readonly quietMs: number;
  readonly skipUnsupported: boolean;
}

const LOOK_INTERVAL_MS = 200;
const KEEPALIVE_INTERVAL_MS = 500;
/** A shorter pause between two writes is not worth a line. */
const CAUGHT_UP_AFTER_MS = 1000;
const STILL_CHANGING = 'Redis was still changing: Kahuna lacks the later changes.';

/** Finishes when the user asks for it, or when Redis has not changed for `quietMs`. Returns a summary for people. */
export async function importLive(job: ImportJob, address: SourceAddress, options: LiveOptions): Promise<string> {
  const unsupported = new UnsupportedData(job.progress, { isSkipped: options.skipUnsupported });
  const shared = { suspension: new Suspension(), unsupported };
  const shards = (await findSourceNodes(job, address)).map((node) => new Shard(job, node, shared));
  const keepalive = setInterval(() => {
    // Keeps Kahuna's `timeout` from closing idle connections. Their next use reports a failure.
    void Promise.allSettled([job, ...shards].map(({ kahuna }) => kahuna.call('PING')));
  }, KEEPALIVE_INTERVAL_MS);
  try {
    const states: SourceState[] = [];
    for (const shard of shards) states.push(await shard.open());
    const lastDatabase = Math.max(0, ...states.flatMap(({ sizes }) => [...sizes.keys()]));
    await checkTarget(job.kahuna, { lastDatabase, merge: false });
    const live = { ...job, ...shared, shards, states, quietMs: options.quietMs, startMs: performance.now() };
    const problem = await run(live).catch((error: unknown) => {
      throw keyCountOf(live) + changeCountOf(live) > 0
        ? incomplete(error)
        : new Error(`${messageOf(error)}. No key was imported.`);
    });
    const summary = `Imported ${counted(keyCountOf(live), 'key')} and ${counted(changeCountOf(live), 'change')}.`;
    const warnings = unsupported.warnings.map((warning) => `\nWarning: ${warning}`).join('');
    if (problem !== null) throw new Error(`${summary} ${problem}${warnings}`);
    return `${summary} Compared all keys, values and expiries. Kahuna is equal to Redis: switch the clients over.${warnings}`;
  } finally {
    clearInterval(keepalive);
    for (const shard of shards) shard.close();
  }
}

async function findSourceNodes({ progress }: ImportJob, address: SourceAddress): Promise<SourceNode[]> {
  const redis = new Connection('Redis', address);
  try {
    await redis.open();
    const { isClusterNode, primary } = await stateOf(redis);
    if (isClusterNode) {
      const nodes = await findPrimaries(redis, address);
      progress.say(`The source is a Redis Cluster. Importing from its ${counted(nodes.length, 'primary node')}.`);
      return nodes;
    }
    if (primary !== null) {
      const name = printable(`${primary.host}:${primary.port}`);
      progress.say(`The source is a replica. At the end, the import asks its primary, ${name}, for later changes.`);
    }
    return [{ name: 'Redis', address, membership: null }];
  } finally {
    redis.close();
  }
}

/** Returns why Kahuna is not known to be equal to Redis, or null if it is. Throws if the copy itself has failed. */
async function run(live: LiveImport): Promise<string | null> {
  const { shards, progress } = live;
  const ended = new AbortController();
  // Each shard listens, and Node.js takes more than ten listeners for a leak.
  setMaxListeners(0, live.signal, ended.signal);
  await survey(live);
  progress.say('Waiting for a snapshot from Redis.');
  const report = progress.step('Copying', 'key');
  const total = sumOf(live.states.flatMap(({ sizes }) => [...sizes.values()]));
  const copies = shards.map(({ follower }) => follower.copy(() => report(keyCountOf(live), keyCountOf(live) / total)));
  const following = shards.map(async ({ follower }, at) => {
    try {
      await copies[at];
      await follower.follow();
    } catch (error) {
      ended.abort(error);
    }
  });
  const stopFollowing = async (): Promise<void> => {
    for (const { follower } of shards) follower.close();
    await Promise.all(following);
  };
  try {
    await Promise.race([Promise.all(copies), ...following]);
    ended.signal.throwIfAborted();
    await watch(live, ended.signal);
    const problem = (await isChanging(live, ended.signal))
      ? `${STILL_CHANGING} Nothing was compared.`
      : await unlessUnchecked(compare(live, ended.signal), ended.signal);
    if (problem !== null) await stopFollowing();
    ended.signal.throwIfAborted();
    await resumeExpiries(live.kahuna, live.suspension, progress);
    return problem ?? (await unlessUnchecked(findLaterChanges(live, ended.signal), ended.signal));
  } catch (error) {
    // The failure of a follower also interrupts the other work.
    ended.abort(error);
    throw ended.signal.reason;
  } finally {
    // After the failure of one shard's check, the others may still be waiting.
    ended.abort();
    await stopFollowing();
  }
}

/**
 * Throws if the source has unsupported keys. That takes a snapshot of its own, because the copy writes each key as it
 * arrives. One source after the other is surveyed, so that a failure leaves no work behind.
 */
async function survey({ shards, states, unsupported, progress, signal }: LiveImport): Promise<void> {
  if (unsupported.isSkipped || !states.some(({ mayHaveOtherTypes }) => mayHaveOtherTypes)) return;
  progress.say('Looking for unsupported keys in a snapshot of Redis.');
  try {
    for (const shard of shards) await shard.survey(unsupported, signal);
  } finally {
    signal.throwIfAborted();
  }
  unsupported.mustBeAllowed();
}

/** Reports the replication lag until it is time to finish. */
async function watch(live: LiveImport, ended: AbortSignal): Promise<void> {
  const { progress, signal, quietMs } = live;
  progress.say(
    `Copied ${counted(keyCountOf(live), 'key')}; following changes. To finish, stop Redis's writers and press Ctrl-C.`,
  );
  let quiet = { sinceMs: performance.now(), changeCount: changeCountOf(live), isTold: false };
  while (!signal.aborted) {
    const states = await look(live, ended);
    const changeCount = changeCountOf(live);
    if (changeCount !== quiet.changeCount) {
      if (quiet.isTold) progress.say('Redis has changed again.');
      quiet = { sinceMs: performance.now(), changeCount, isTold: false };
    }
    const caughtUpMs = bytesBehind(live, states) === 0 ? performance.now() - quiet.sinceMs : -1;
    if (caughtUpMs >= quietMs) return;
    if (caughtUpMs >= CAUGHT_UP_AFTER_MS && !quiet.isTold) {
      quiet.isTold = true;
      progress.say('Caught up: Kahuna has every change of Redis.');
    }
    if (!quiet.isTold) showDistance(live, states);
  }
}

/** Catches up twice, and counts the changes between. Offsets would not do, since Redis's PINGs advance them, too. */
async function isChanging(live: LiveImport, ended: AbortSignal): Promise<boolean> {
  await catchUp(live, ended);
  const changeCount = changeCountOf(live);
  await catchUp(live, ended);
  return changeCountOf(live) !== changeCount;
}

async function catchUp(live: LiveImport, ended: AbortSignal): Promise<void> {
  const states = await look(live, ended);
  while (bytesBehind(live, states) > 0) {
    showDistance(live, states);
    await pause(LOOK_INTERVAL_MS, undefined, { signal: ended });
  }
}

/** Returns the differences, or null. */
async function compare(live: LiveImport, ended: AbortSignal): Promise<string | null> {
  const { shards, progress } = live;
  const states = await look(live, ended);
  progress.say('Waiting for another snapshot from Redis, to compare Kahuna with it.');
  const comparison = new Comparison(progress, {
    keyCount: sumOf(states.flatMap(({ sizes }) => [...sizes.values()])),
    isSuspended: true,
    lagMs: states.some(({ sendsRelativeTimes }) => sendsRelativeTimes) ? performance.now() - live.startMs : 0,
  });
  // One failure aborts the others, and none outlives this call.
  const failed = new AbortController();
  const stop = AbortSignal.any([ended, failed.signal]);
  setMaxListeners(0, stop);
  await Promise.all(
    shards.map((shard) => shard.compare(comparison, stop).catch((error: unknown) => failed.abort(error))),
  );
  stop.throwIfAborted();
  await comparison.finish(live.kahuna, { isExclusive: true });
  const { differences } = comparison;
  if (differences === null) return null;
  return `Kahuna differs from Redis: do not switch the clients over. Has another client written to Kahuna? ${differences}`;
}

async function findLaterChanges(live: LiveImport, ended: AbortSignal): Promise<string | null> {
  const changed = await Promise.all(live.shards.map((shard) => shard.hasChangedSinceComparison(ended)));
  return changed.includes(true) ? `${STILL_CHANGING} It matched Redis when the comparison began.` : null;
}

/** A check that cannot be made is a problem to report, but leaves a copy that the user may want to keep. */
async function unlessUnchecked(check: Promise<string | null>, ended: AbortSignal): Promise<string | null> {
  try {
    return await check;
  } catch (error) {
    ended.throwIfAborted();
    return `The import could not check that Kahuna has all of Redis's data. ${messageOf(error)}.`;
  }
}

/** The states of the shards, after a pause. */
async function look({ shards }: LiveImport, ended: AbortSignal): Promise<SourceState[]> {
  await pause(LOOK_INTERVAL_MS, undefined, { signal: ended });
  return Promise.all(shards.map((shard) => shard.look(ended)));
}

function showDistance(live: LiveImport, states: readonly SourceState[]): void {
  live.progress.show(
    () => `Following: ${counted(changeCountOf(live), 'change')}, ${counted(bytesBehind(live, states), 'byte')} behind`,
  );
}

function bytesBehind({ shards }: LiveImport, states: readonly SourceState[]): number {
  return sumOf(shards.map(({ follower }, at) => Math.max(0, (states[at]?.offset ?? 0) - follower.applied.offset)));
}

function keyCountOf({ shards }: LiveImport): number {
  return sumOf(shards.map(({ loader }) => loader.keyCount));
}

function changeCountOf({ shards }: LiveImport): number {
  return sumOf(shards.map(({ loader }) => loader.changeCount));
}
