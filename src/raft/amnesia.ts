/**
 * A voter that has lost its disk, and how it becomes a voter again.
 *
 * Problem. A node whose directory was emptied starts again under its old name with nothing: it has forgotten its votes
 * and the entries that it acknowledged. If it voted now, it could vote twice in a term, and elect a leader that lacks
 * entries committed with its help. By itself it cannot tell this situation from a first start.
 *
 * Idea. A node that starts with an empty disk is *amnesiac*: it gives no vote, does not campaign, and its
 * acknowledgements do not count, neither for commits nor for reads nor for CheckQuorum. On the disk this state is a
 * vote for FORGOTTEN, which every hard state keeps, so that a restart is not mistaken for a recovery. It ends in one of
 * two ways:
 *
 * - `bootstrap`: the driver knows that this is the first start. Every other voter has said, over a connection made after
 *   this start, that its own disk is empty too (`isBlank`). "Why `bootstrap` is safe" below shows why that is enough.
 * - `reinstate`: each response of an amnesiac carries a random start number, which identifies this start of the node
 *   (in `commit`). A leader that sees a new number discards its knowledge of that member, and notes X, the next entry
 *   of its own log. When X is committed without counting the amnesiac, and the amnesiac holds X durably, the leader
 *   tells it so. The amnesiac then notes that it voted for this leader in this term, and is a voter again once that
 *   note is durable.
 *
 * Why `reinstate` is safe. Let C be the amnesiac, L the leader that reinstates it in term T, Q the majority without C
 * that holds X. X was proposed after C's start.
 *
 * 1. C lacks no committed entry. An entry that was committed with the old C's help, in a term up to T, is in L's log
 *    (leader completeness) and lies before X. An entry committed in a later term t cannot exist: the majority that
 *    elected t's leader shares a member q ≠ C with Q. If q voted in t first, it would have refused X, which is of a
 *    lower term. If q held X first, it voted only for a log with X in it; but the candidate was in term t before X was
 *    proposed, so its log has no X.
 * 2. C does not elect two leaders in a term. In terms up to T it votes no more. If the old C voted for K in a term t >
 *    T, then K cannot win t, by the same argument: some q of Q would have to vote for it. So the second vote of C in t
 *    does no harm.
 * 3. Groups that were split off in an entry before X were created on this node without a vote
 *    (cluster/node/split-off.ts): C waits until it has applied X. So a split after X may give the node a vote at once,
 *    even if it has missed that split (cluster/node/missed-splits.ts).
 * 4. A leader that has not heard of C's loss may count acknowledgements of the old C. The old C did hold those entries,
 *    and no candidate gets C's vote before C holds X, which lies after them.
 *
 * Why `bootstrap` is safe. Had this node taken part before (voted for a candidate K, or acknowledged something of a leader
 * K), then K's disk was not empty from then on, and K would say so. And no node stays amnesiac for ever: a term above 0
 * on any disk means that a majority agreed to a prevote, so the votes of a majority counted before that; this majority
 * can elect a leader, which reinstates the others. If a majority has lost its disks, the state does not end by itself,
 * and no leader is elected: acknowledged entries may be lost, and only an operator can decide what to do.
 *
 * Rejected: removing the node and adding it again, by two changes of membership. That needs the same proof for the time
 * in between, and leaves a group of two voters, with a quorum of two, while the third rebuilds its state.
 */
import { FORGOTTEN } from '../base/ids.ts';
import { followSender } from './following.ts';
import type { Progress } from './progress.ts';
import type { RaftState } from './state.ts';
import { MESSAGE_TYPES } from './types.ts';
import type { Message } from './types.ts';

/**
 * Bootstrap: the driver reports that every other voter is blank too. Returns false and changes nothing if this node has
 * taken part in anything since.
 */
export function bootstrap(s: RaftState): boolean {
  if (s.vote !== FORGOTTEN || !s.isBlank) return false;
  s.vote = 0;
  s.beginFirstWait();
  return true;
}

/** Amnesiac: the leader reports that this node again holds everything that it may have forgotten. */
export function handleReinstate(s: RaftState, m: Message): void {
  followSender(s, m);
  if (s.vote !== FORGOTTEN || m.context !== s.amnesia || s.incoming !== null) return;
  const { log } = s;
  const isHeld = m.index <= log.unstable.durableIndex && (m.index <= log.commit || log.matches(m.index, m.logTerm));
  if (!isHeld) return;
  // The leader has committed it.
  log.commitTo(m.index);
  if (m.index <= log.applied) s.vote = m.from;
}

/**
 * Leader: checks a response before it is used. Notes whether its sender has lost its memory or has regained it, which
 * may change the entries that a quorum holds. False if the response dates from before the loss and must not be used.
 */
export function admitResponse(s: RaftState, peer: Progress, m: Message): boolean {
  const amnesia = m.commit;
  if (amnesia === peer.amnesia) return true;
  if (amnesia !== 0) {
    if (peer.amnesiasEnded.has(amnesia)) return false;
    peer.forget(amnesia, s.log.lastIndex + 1);
    s.isPumpDue = true;
    return true;
  }
  if (!peer.isReinstated) return false;
  peer.remember();
  return true;
}

/**
 * Leader, after handling a response of an amnesiac: reinstates it if it again holds everything that it may have
 * forgotten.
 */
export function maybeReinstate(s: RaftState, peer: Progress): void {
  const { reinstateAt } = peer;
  if (s.role !== 'leader' || peer.amnesia === 0 || peer.match < reinstateAt || s.log.commit < reinstateAt) return;
  peer.isReinstated = true;
  const message = s.draft(MESSAGE_TYPES.reinstate, peer.id);
  message.index = reinstateAt;
  // If the entry is compacted away, it was committed long ago: then the receiver compares with its own commit index.
  message.logTerm = s.log.termAt(reinstateAt);
  message.context = peer.amnesia;
  s.send(message);
}

/** Leader: an entry that must be appended so that an amnesiac can be reinstated; 0 = none. */
export function entryWanted(s: RaftState): number {
  if (s.role !== 'leader') return 0;
  let wanted = 0;
  for (const peer of s.tracker.peers) {
    if (peer.amnesia !== 0 && peer.reinstateAt > s.log.lastIndex) wanted = Math.max(wanted, peer.reinstateAt);
  }
  return wanted;
}
