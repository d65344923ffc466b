/**
 * Reconciles the members of each group with the placement in the member list (metadata/member-list.ts). The leader of a
 * group compares both and makes one change at a time, so a crash between two changes needs no repair: the next leader
 * continues.
 *
 * A node that is to have a replica becomes a learner first. It gets the data, and a vote only when it has caught up, so
 * the group never waits for it. A node that leaves gives up its leadership first. It loses its vote in the same change
 * that promotes its last replacement.
 *
 * When a group matches the list, its leader records that in the list. Then the nodes that have left it delete their
 * replicas, so no leader may bring them back by an older list:
 * - A leader reads the current list once in its term, before it changes anything.
 * - Before it calls the group settled, it confirms that it still leads. Each later leader then reads this list or a
 *   later one.
 */
import { type GroupId, METADATA_GROUP, type NodeId, type Term } from '../../base/ids.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { isJoint } from '../../raft/membership.ts';
import { type FollowerProgress, hasCaughtUp } from '../../raft/progress.ts';
import type { ConfChange, ConfState } from '../../raft/types.ts';
import type { Members } from '../members/members.ts';
import { withoutLeaving } from '../metadata/member-list.ts';
import { isHandingOver, type IsUp, type Settled, withSettled } from '../metadata/placement.ts';
import type { SharedText } from '../metadata/shared-text.ts';
import { isMajority, type LiveTopology, type MemberList } from '../topology.ts';
import { SingleBackgroundTask } from '../single-background-task.ts';

/** Time between two checks while a group does not match the list, in ms. */
const LOOK_MS = 50;
/** Time between two attempts to hand over the leadership of a group, in ms: during one, no node serves. */
const TRANSFER_AGAIN_MS = 3_000;

type Follower = Pick<FollowerProgress, 'id' | 'match' | 'state' | 'isThere' | 'hasMemory' | 'isKeepingUp'>;

export interface GroupNow {
  /** The leader. */
  readonly node: NodeId;
  readonly conf: ConfState;
  readonly commitIndex: number;
  readonly followers: readonly Follower[];
  /** No voter leaves before these nodes have caught up, even if they do not answer now. */
  readonly awaited?: readonly NodeId[];
  /** These nodes get the leadership only if no other can take it. */
  readonly unfit?: readonly NodeId[];
}

/** The leader's next step: a change of the members, or a transfer of leadership. */
export type Step = { readonly change: ConfChange } | { readonly successor: NodeId };

function fittest(followers: readonly Follower[], { unfit = [] }: GroupNow): readonly Follower[] {
  const fit = followers.filter(({ id }) => !unfit.includes(id));
  return fit.length > 0 ? fit : followers;
}

/** The next step towards `wanted`; null if none is possible or needed now. */
export function nextStep(now: GroupNow, wanted: readonly NodeId[]): Step | null {
  const { node, conf, commitIndex, followers, awaited = [] } = now;
  const { voters, learners } = conf;
  if (isJoint(conf)) return null;
  const unwanted = learners.find((id) => !wanted.includes(id));
  if (unwanted !== undefined) return changing([{ kind: 'remove', node: unwanted }]);
  const missing = wanted.find((id) => !voters.includes(id) && !learners.includes(id));
  if (missing !== undefined) return changing([{ kind: 'addLearner', node: missing }]);
  // A node that has reconnected stays in `probe` for as long as the group has no new entry.
  const isCurrent = (one: Follower): boolean =>
    one.state === 'replicate' ? hasCaughtUp(one, commitIndex) : one.state === 'probe' && one.match >= commitIndex;
  const sound = followers.filter(({ id, isThere, hasMemory }) => wanted.includes(id) && isThere && hasMemory);
  const ready = sound.filter((one) => learners.includes(one.id) && isCurrent(one)).map(({ id }) => id);
  const added = ready.map((id) => ({ kind: 'addVoter', node: id }) as const);
  const removed = voters.filter((id) => !wanted.includes(id)).map((id) => ({ kind: 'remove', node: id }) as const);
  // A node that is down may never return.
  const isAwaited = (id: NodeId): boolean =>
    awaited.includes(id) || followers.some((one) => one.id === id && one.isThere);
  const isComplete = wanted.every((id) => voters.includes(id) || ready.includes(id) || !isAwaited(id));
  if (removed.length === 0 || !isComplete || !voters.includes(node) || !wanted.includes(node)) {
    if (added.length > 0) return changing(added);
    const successors = fittest(sound, now).filter((one) => voters.includes(one.id) && isCurrent(one));
    // One transfer is enough if it goes to the preferred leader.
    const [preferred = 0] = wanted;
    const best =
      awaited.includes(preferred) && (!voters.includes(preferred) || successors.some(({ id }) => id === preferred))
        ? successors.find(({ id }) => id === preferred)
        : successors.sort((a, b) => b.match - a.match)[0];
    return wanted.includes(node) || best === undefined ? null : { successor: best.id };
  }
  // The voters that are left must be able to make progress.
  const left = wanted.filter((id) => voters.includes(id) || ready.includes(id));
  const isSound = (id: NodeId): boolean => id === node || sound.some((one) => one.id === id);
  return isMajority(left, isSound) ? changing([...added, ...removed]) : null;
}

export function changing(changes: ConfChange['changes']): Step {
  return { change: { changes, joint: changes.some(({ kind }) => kind !== 'addLearner'), context: NOTHING } };
}

const NOTHING = new Uint8Array(0);

/** A group as its leader here sees it. */
export function groupNowOf(
  { node, core }: Replica,
  wanted: readonly NodeId[],
  { topology, isUp }: { readonly topology: LiveTopology; readonly isUp: IsUp },
): GroupNow {
  const { confState: conf, commitIndex } = core;
  // Only the removal of a node may leave a group with fewer voters.
  const awaited = conf.voters.some((id) => !topology.metadata.replicas.includes(id)) ? wanted.filter(isUp) : wanted;
  return { node, conf, commitIndex, followers: core.followers(), awaited };
}

/** When each leader last tried to hand its group over (monotonic ms). */
const transferredMs = new WeakMap<Replica, number>();

export function takeStep(replica: Replica, step: Step): void {
  if ('change' in step) {
    replica.members.change(step.change);
    return;
  }
  const nowMs = replica.clock.monotonicMs();
  if (nowMs - (transferredMs.get(replica) ?? Number.NEGATIVE_INFINITY) < TRANSFER_AGAIN_MS) return;
  transferredMs.set(replica, nowMs);
  replica.leadership.transfer(step.successor);
}

export interface ReplicaReconcilerHost {
  readonly topology: LiveTopology;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly text: Pick<SharedText, 'refresh'>;
  readonly members: Pick<Members, 'change'>;
  readonly isUp: IsUp;
  /** See Leaderships.isFit. */
  readonly isFit: (node: NodeId) => boolean;
  /** True while the ephemeral class has a voter on this node. */
  readonly holdsEphemeral: (node: NodeId) => boolean;
  /** True if a change of the metadata group would stop all writes for now (order/cluster-order.ts). */
  readonly mustKeepMembers: () => boolean;
  /** The greatest term in which this node has heard of a serving leader; 0 = none. */
  readonly termOf: (group: GroupId) => Term;
  /** Reads at the leader of that term, or at a later one. Rejects with ReplyError. */
  readonly read: (group: GroupId) => Promise<void>;
}

export class ReplicaReconciler {
  readonly #host: ReplicaReconcilerHost;
  /** The term in which each leader here has read the list. */
  readonly #informed = new WeakMap<Replica, Term>();
  readonly #reading = new SingleBackgroundTask();
  readonly #settling = new SingleBackgroundTask();

  constructor(host: ReplicaReconcilerHost) {
    this.#host = host;
  }

  /**
   * Returns the time until the next check that is needed, in ms; Infinity if all groups led here match the list.
   */
  look(): number {
    const led = [...this.#host.replicas.values()].filter(({ isServing }) => isServing);
    const unsettled = led.filter((replica) => this.#settledOf(replica)?.isComplete !== true);
    for (const replica of unsettled) {
      if (this.#isInformed(replica)) this.#go(replica);
      else this.#reading.run(() => this.#inform(led));
    }
    const settled = led.filter((replica) => this.#hasNews(replica));
    if (settled.length > 0) this.#settling.run(() => this.#settle(settled));
    return unsettled.length + settled.length > 0 ? LOOK_MS : Number.POSITIVE_INFINITY;
  }

  #isInformed(replica: Replica): boolean {
    return this.#informed.get(replica) === replica.term;
  }

  async #inform(led: readonly Replica[]): Promise<void> {
    const terms = led.map((replica) => [replica, replica.term] as const);
    await this.#host.text.refresh();
    for (const [replica, term] of terms) this.#informed.set(replica, term);
  }

  /** Null while the group has other members than the wanted ones, or a change is under way. */
  #settledOf({ group, core, members }: Replica): Settled | null {
    const wanted = this.#host.topology.replicasOf(group);
    // Between changes a group has no other members than these.
    const { voters, learners } = core.confState;
    const isWanted = (node: NodeId): boolean => wanted.includes(node);
    if (members.isChanging || !voters.every(isWanted) || !learners.every(isWanted)) return null;
    return { partition: group, isComplete: voters.length === wanted.length };
  }

  /** True if the group has progressed further than the list records. */
  #hasNews(replica: Replica): boolean {
    const { list } = this.#host.topology;
    if (replica.group === METADATA_GROUP) return this.#mayDropLeaving(list) && this.#settledOf(replica) !== null;
    const outgoing = list.moves?.[replica.group];
    if (outgoing === undefined) return false;
    const settled = this.#settledOf(replica);
    return settled !== null && (settled.isComplete || outgoing.length > 0);
  }

  async #settle(replicas: readonly Replica[]): Promise<void> {
    const { topology, members, read, termOf } = this.#host;
    const { list } = topology;
    const terms = replicas.map(({ term }) => term);
    const settled = replicas.map((replica) => this.#settledOf(replica));
    const reads = await Promise.allSettled(replicas.map(({ group }) => read(group)));
    const confirmed = settled.flatMap((one, i) =>
      one !== null && reads[i]?.status === 'fulfilled' && termOf(one.partition) === terms[i] ? [one] : [],
    );
    if (confirmed.length === 0) return;
    const partitions = confirmed.filter(({ partition }) => partition !== METADATA_GROUP);
    const next = withSettled(partitions.length < confirmed.length ? withoutLeaving(list) : list, partitions);
    await members.change((present) => (present === list ? next : null));
  }

  #go(replica: Replica): void {
    const { topology, termOf } = this.#host;
    const { group } = replica;
    if (replica.members.isChanging || (group === METADATA_GROUP && this.#host.mustKeepMembers())) return;
    // A replica that leaves may not have begun the group that was split off, and that one may need it for its first
    // election.
    if (topology.list.splits?.some(({ from, to }) => from === group && termOf(to) === 0) === true) return;
    const wanted = topology.replicasOf(group);
    const unfit = wanted.filter((node) => !this.#host.isFit(node));
    const step = nextStep({ ...groupNowOf(replica, wanted, this.#host), unfit }, wanted);
    if (step !== null) takeStep(replica, step);
  }

  /** A node is leaving, and no group needs it any more. */
  #mayDropLeaving(list: MemberList): boolean {
    return list.nodes.some(({ id, state }) => state === 'leaving' && !this.isNeeded(id, list));
  }

  /** True while a group still needs the replica of a node that is drained or leaving. */
  isNeeded(node: NodeId, list: MemberList): boolean {
    return isHandingOver(list, node) || this.#host.holdsEphemeral(node);
  }
}
