/**
 * Splits a partition at its leader, while requests go on.
 *
 * The entry that splits it must say how many keys leave, because the counts of both halves must be exact. So the leader
 * counts them in LevelDB as of one entry, and notes what comes and goes since. Then it waits until no transaction is
 * prepared, whose keys could lie in both halves. The entry is the last one of the leader's term: requests wait, for a
 * few round trips, until the next term has begun. So whatever was sent to the partition before is sent again, to the
 * half that has its keys.
 *
 * A key that was renamed may have its elements or pages on the other side. The leader moves those first
 * (leader/relocations.ts), and does not split while it keeps an old version of such a key.
 */
import type { GroupId, Slot } from '../../base/ids.ts';
import { endOfTick } from '../../base/pause.ts';
import type { Timers } from '../../base/platform.ts';
import { untilOver } from '../../storage/data/timed-read.ts';
import { decodePartitionState } from '../records/partition-state.ts';
import { SCAN_CONCURRENCY, scanForSplit, type SplitScan } from '../records/split-scan.ts';
import { whileDraining } from './draining.ts';
import type { Replica } from './replica.ts';
import { type DataAtIndex, whenAppliedExactly } from './scrub-point.ts';

/** Why the split is not possible now. An *obstacle* may last for any time. */
export type SplitOutcome = 'split' | { readonly reason: string; readonly isObstacle?: true };

export interface SplittingHost {
  readonly timers: Timers;
  /** Resolves with true if the split is still wanted, and can no longer be given up by an earlier leader. */
  readonly adopt: () => Promise<boolean>;
}

const HISTORY_KEPT: SplitOutcome = {
  reason: 'a hold or version-retention keeps an old version of a value that was renamed from one half to the other',
  isObstacle: true,
};
const NO_SPACE: SplitOutcome = {
  reason: 'there is no disk space to copy a value that was renamed from one half to the other',
  isObstacle: true,
};
const VOTER_MISSING = { reason: 'a replica is unreachable, is being moved, or is catching up' };
const LEADER_CHANGED = { reason: 'its leader is changing' };
const RELOCATING = { reason: 'values that were renamed from one half to the other are being copied' };

/**
 * Resolves with 'split' when the split is in the log. Rejects if this node still leads, and the data cannot be read or
 * has other keys than it should.
 */
export async function splitPartition(
  replica: Replica,
  { at, group }: { readonly at: Slot; readonly group: GroupId },
  { timers, adopt }: SplittingHost,
): Promise<SplitOutcome> {
  while (isBrieflyBusy(replica)) await endOfTick(timers);
  if (!areVotersReady(replica)) return VOTER_MISSING;
  const leader = replica.leadership.activeLeaderState();
  if (leader === null) return LEADER_CHANGED;
  if (leader.relocations.isRunning) return RELOCATING;
  const isHistoryKept = (): boolean => leader.view.splitAt === at && leader.host.data.historyFloor < leader.splitFloor;
  if (isHistoryKept()) return HISTORY_KEPT;
  const leaving = leader.countLeaving(at);
  if (leaving === null) return { reason: 'a long command is running' };
  const { first, last } = replica.slots;
  const hasEnded = (): boolean => replica.leadership.leaderState !== leader;
  const found = await scanAsOf(replica, leaving.after, at, hasEnded).catch((error: unknown) => {
    // The count was abandoned, or the store has closed under it at a shutdown.
    if (hasEnded()) return null;
    throw error;
  });
  if (replica.leadership.activeLeaderState() !== leader) return LEADER_CHANGED;
  if (found === null) return { reason: 'a scrub or a long command has interrupted the count of its keys' };
  const { leaving: before, separated } = found;
  leader.splitFloor = found.separatedUntil;
  const { hasLackedSpace } = leader.relocations;
  if (separated.length > 0) {
    leader.relocations.start(separated);
    return hasLackedSpace ? NO_SPACE : RELOCATING;
  }
  if (isHistoryKept()) return HISTORY_KEPT;
  if (!(await adopt())) return { reason: 'the member list could not be changed' };
  const isSplit = await whileDraining([replica], timers, () => {
    // Only the leader state that began the count has kept it up to date.
    if (replica.leadership.activeLeaderState()?.view.namespaces.leaving !== leaving || !areVotersReady(replica))
      return false;
    return replica.leadership.split(() => ({ first, at, last, group, counts: leaving.since(before) })) || null;
  });
  if (isSplit !== false) return isSplit === true ? 'split' : { reason: 'cross-partition transactions are still open' };
  return areVotersReady(replica) ? LEADER_CHANGED : VOTER_MISSING;
}

/**
 * The new group begins with the same voters, and needs a majority of them for its first election. One that leaves the
 * partition has no vote there, and one that gets past the split by a snapshot can vote only after the installation.
 */
export function areVotersReady({ core, members }: Replica): boolean {
  const voters = core.followers().filter(({ id }) => core.confState.voters.includes(id));
  return (
    !members.isChanging && voters.every(({ isThere, hasMemory, state }) => isThere && hasMemory && state !== 'snapshot')
  );
}

/** True during an evaluation that spans ticks, unless it has exceeded `lua-time-limit`. */
function isBrieflyBusy({ leadership }: Replica): boolean {
  const leader = leadership.activeLeaderState();
  return leader?.isOpen === true && leader.view.script?.isSlow !== true;
}

/** Null if the state as of that entry is not available. */
async function scanAsOf(replica: Replica, index: number, at: Slot, hasEnded: () => boolean): Promise<SplitScan | null> {
  const { first, last } = replica.slots;
  const data = await new Promise<DataAtIndex | null>((resolve) => {
    whenAppliedExactly(replica, index, resolve, SCAN_CONCURRENCY);
  });
  if (data === null) return null;
  try {
    const source = untilOver(data.snapshot, hasEnded);
    return await scanForSplit(source, decodePartitionState(data.state), { first, last, at });
  } finally {
    data.snapshot.release();
  }
}
