/**
 * Settles the transactions that are prepared in the chosen replicas. All participants of a transaction get the same
 * outcome: it commits if any chosen replica shows a commit, and is rolled back otherwise. The anchor makes its own
 * changes in the entry with its decision, so they are absent too, unless it has forgotten the decision and its log
 * no longer shows it.
 *
 * A committed transaction cannot be completed if a replica ends before that participant was prepared. Such a
 * transaction is reported. Undoing the other participants would lose acknowledged writes, and all later ones that
 * depend on them.
 */
import { msOfTimestamp } from '../base/hlc.ts';
import type { GroupId } from '../base/ids.ts';
import { mergeOf } from '../cluster/metadata/merge-list.ts';
import type { MemberList } from '../cluster/topology.ts';
import { isPartitionLock, transactionName } from '../partition/records/key-locks.ts';
import type { StoredTransactions } from '../partition/records/open-transactions.ts';
import type { Intent } from '../partition/records/transaction-messages.ts';
import type { KeyWrite } from '../partition/records/transaction-parts.ts';
import { type Commit, KEYS_SHOWN } from './outcomes.ts';
import type { Replayed } from './replay.ts';

export interface Participant {
  readonly replica: Replayed;
  readonly isComplete: boolean;
  readonly stored: StoredTransactions;
}

export interface DoubtfulTransaction {
  readonly name: string;
  /** The partitions whose replicas lack the decision, or their share of the changes. */
  readonly partitions: readonly GroupId[];
  /** Some of its keys, with one character per byte. */
  readonly keys: readonly string[];
}

export interface Settlement {
  /** The changes of committed transactions that each replica has not made yet. */
  readonly writes: ReadonlyMap<Replayed, readonly KeyWrite[]>;
  readonly committedCount: number;
  /** Transactions that certainly never committed. */
  readonly abortedCount: number;
  /** They are rolled back, but may have committed in other partitions. */
  readonly undecided: readonly DoubtfulTransaction[];
  readonly partial: readonly (DoubtfulTransaction & { readonly timeMs: number })[];
}

type Prepared = readonly { readonly participant: Participant; readonly intent: Intent }[];

export function settle(participants: readonly Participant[], members: MemberList): Settlement {
  const commits = commitsOf(participants);
  const aborts = new Set(participants.flatMap(({ stored }) => stored.aborts.map(transactionName)));
  const prepared = new Map<string, Prepared>();
  for (const participant of participants) {
    for (const intent of participant.stored.intents) {
      const name = transactionName(intent.id);
      prepared.set(name, [...(prepared.get(name) ?? []), { participant, intent }]);
    }
  }
  // Slots that a partition has given up may come from an older replica of it.
  const byAge = participants.toSorted((a, b) => a.replica.state.lastTimestamp - b.replica.state.lastTimestamp);
  const byGroup = new Map(byAge.map((participant) => [participant.replica.group, participant]));

  const writes = new Map<Replayed, readonly KeyWrite[]>();
  const undecided: DoubtfulTransaction[] = [];
  let committedCount = 0;
  for (const [name, parts] of prepared) {
    if (commits.has(name)) {
      committedCount++;
      for (const { participant, intent } of parts)
        writes.set(participant.replica, [...(writes.get(participant.replica) ?? []), ...intent.writes]);
    } else if (!aborts.has(name) && !isCertainlyUndecided(parts, byGroup)) {
      const anchors = new Set(parts.map(({ intent }) => intent.anchor));
      undecided.push({ name, partitions: [...anchors], keys: keysOf(parts) });
    }
  }

  const partial = [...commits].flatMap(([name, { timestamp, groups, keys }]) => {
    const parts = prepared.get(name) ?? [];
    const lacksPart = (group: GroupId): boolean => {
      const replica = byGroup.get(group)?.replica;
      // A partition is merged only when all its transactions are settled.
      if (replica === undefined) return mergeOf(members, group) === undefined;
      return (
        replica.state.lastTimestamp < timestamp && !parts.some(({ participant }) => participant.replica === replica)
      );
    };
    const partitions = groups.filter(lacksPart);
    if (partitions.length === 0) return [];
    return {
      name,
      partitions,
      keys: [...keys, ...keysOf(parts)].slice(0, KEYS_SHOWN),
      timeMs: msOfTimestamp(timestamp),
    };
  });
  const abortedCount = prepared.size - committedCount - undecided.length;
  return { writes, committedCount, abortedCount, undecided, partial };
}

function commitsOf(participants: readonly Participant[]): ReadonlyMap<string, Commit> {
  const commits = new Map<string, Commit>();
  const add = (name: string, { timestamp, groups, keys }: Commit): void => {
    const known = commits.get(name);
    commits.set(name, {
      timestamp,
      groups: [...new Set([...(known?.groups ?? []), ...groups])],
      keys: [...(known?.keys ?? []), ...keys].slice(0, KEYS_SHOWN),
    });
  };
  for (const { replica, stored } of participants) {
    for (const [name, commit] of replica.outcomes.commits) add(name, commit);
    for (const { id, timestamp, participants: others } of stored.decisions)
      add(transactionName(id), { timestamp, groups: [replica.group, ...others], keys: [] });
  }
  return commits;
}

/**
 * An anchor keeps a commit until every participant has applied it. So two complete replicas prove that there was none.
 */
function isCertainlyUndecided(parts: Prepared, byGroup: ReadonlyMap<GroupId, Participant>): boolean {
  return parts.some(({ participant, intent }) => participant.isComplete && byGroup.get(intent.anchor)?.isComplete);
}

function keysOf(parts: Prepared): readonly string[] {
  const writes = parts.flatMap(({ intent }) => intent.writes).filter((write) => !isPartitionLock(write));
  return writes.slice(0, KEYS_SHOWN).map(({ key }) => key);
}
