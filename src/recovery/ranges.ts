/**
 * Chooses for each slot the most advanced replica among the survivors.
 *
 * All groups that ever had a slot form one lineage of splits and merges, with rising numbers. So a later group is ahead
 * of an earlier one. Within a group, Raft's rule for elections decides: the later last term, then the longer log. If
 * the survivors include a majority of the group's voters, that replica has every committed entry.
 */
import type { Slot } from '../base/ids.ts';
import { hasSlot, type SlotSpan } from '../partition/records/slot-spans.ts';
import { METADATA_SLOT } from '../storage/data/keys.ts';
import type { Replayed } from './replay.ts';

export interface Range extends SlotSpan {
  /** Null if no survivor has these slots. */
  readonly replica: Replayed | null;
  /** True if no acknowledged write can be missing. */
  readonly isComplete: boolean;
}

/** The ranges cover all slots in order. The last one is that of the metadata group. */
export function chooseRanges(replicas: readonly Replayed[]): readonly Range[] {
  // A damaged replica is better than none.
  const ranked = replicas.toSorted((a, b) => Number(a.isQuarantined) - Number(b.isQuarantined) || compareLogs(a, b));
  const borders = new Set<Slot>([0, METADATA_SLOT, ...replicas.flatMap(({ slots }) => [slots.first, slots.last + 1])]);
  const starts = [...borders].filter((slot) => slot <= METADATA_SLOT).sort((a, b) => a - b);
  const ranges: Range[] = [];
  for (const [i, start] of starts.entries()) {
    const replica = ranked.find(({ slots }) => hasSlot(slots, start)) ?? null;
    const joined = ranges.at(-1)?.replica === replica && start !== METADATA_SLOT ? ranges.pop() : undefined;
    ranges.push({
      first: joined?.first ?? start,
      last: (starts[i + 1] ?? METADATA_SLOT + 1) - 1,
      replica,
      isComplete: replica !== null && isComplete(replica, replicas),
    });
  }
  return ranges;
}

/** The more advanced log comes first. */
function compareLogs({ last: a }: Replayed, { last: b }: Replayed): number {
  return b.group - a.group || b.term - a.term || b.index - a.index;
}

function isComplete(chosen: Replayed, replicas: readonly Replayed[]): boolean {
  const { group, voters, state, isQuarantined } = chosen;
  // A frozen partition may have been merged into a group that no survivor has.
  if (voters === null || state.frozen !== null || isQuarantined) return false;
  const ofGroup = replicas.filter((replica) => replica.group === group && replica.last.group === group);
  if (ofGroup.some((other) => compareLogs(other, chosen) < 0)) return false;
  const nodes = new Set(
    ofGroup.filter(({ isAmnesiac }) => !isAmnesiac).map(({ survivor }) => survivor.identity.nodeId),
  );
  return voters.filter((node) => nodes.has(node)).length * 2 > voters.length;
}
