/**
 * This folder runs the ephemeral class: keys and locks in a Raft group that keeps log and data in memory.
 * `EphemeralClass` is its entry point, for node/. It opens and drops this node's replica as the record of the
 * generation says (generation.ts).
 *
 * The group is an ordinary replica, so requests, waits and retries take the same path as those of a partition. A
 * node that restarts comes back like one that has lost its disk (raft/amnesia.ts). A cluster that never uses the class
 * has no such group, and sends no message about it.
 */
import type { Alarm } from '../../base/time/alarm.ts';
import type { NodeId } from '../../base/ids.ts';
import type { EphemeralView } from '../../commands/framework/view.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { fail, tryAgain } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import type { EphemeralStatus } from '../status.ts';
import type { SharedText } from '../metadata/shared-text.ts';
import { SingleBackgroundTask } from '../single-background-task.ts';
import { groupNowOf, takeStep } from '../rebalancing/replica-reconciler.ts';
import { EphemeralReplica, type EphemeralReplicaHost } from './ephemeral-replica.ts';
import { VoterProbe, type VoterProbeHost } from './voter-probe.ts';
import { decodeGeneration, type Generation, holdersOf, TOKEN_BLOCK } from './generation.ts';
import { GenerationChange, type GenerationChangeHost } from './generation-change.ts';
import { nextVoterStep } from './voter-steps.ts';
import { areSameNodes, ephemeralVoters } from '../topology.ts';

const EPHEMERAL_OFF = new ErrorReply("ERR ephemeral keys and locks are switched off: 'ephemeral-memory' is 0");

/** Time between two checks while something is to be done, in ms. */
const LOOK_MS = 50;
/**
 * While the class has no leader, a node that has started waits for its copy at most this long before it is ready, in
 * ms.
 */
const RESTORING_MS_MAX = 60_000;

export interface EphemeralHost extends GenerationChangeHost, VoterProbeHost, EphemeralReplicaHost {
  readonly settings: GenerationChangeHost['settings'];
  readonly text: SharedText;
  /** Runs `look`. */
  readonly alarm: Pick<Alarm, 'at'>;
}

export class EphemeralClass implements EphemeralView {
  readonly voterProbe: VoterProbe;
  readonly #host: EphemeralHost;
  readonly #generationChange: GenerationChange;
  readonly #startedMs: number;
  #generation = decodeGeneration('');
  #here: EphemeralReplica | null = null;
  /** The last generation in which this process has had a replica. */
  #openedNumber = 0;
  readonly #closing = new Set<Promise<void>>();
  readonly #examining = new SingleBackgroundTask();
  readonly #leading = new SingleBackgroundTask();
  readonly #reserving = new SingleBackgroundTask();
  #isClosed = false;

  constructor(host: EphemeralHost) {
    this.#host = host;
    this.#startedMs = host.clock.monotonicMs();
    this.voterProbe = new VoterProbe(host, () => ({
      hasMemory: this.#here?.hasMemory ?? false,
      // A replica without a vote does not stand for election, so it never forgets its last leader.
      hasLeader: this.replica !== undefined && this.replica.role !== 'learner' && this.replica.core.leader !== 0,
    }));
    this.#generationChange = new GenerationChange(host, this.voterProbe);
    host.text.onChange = () => {
      this.#generation = decodeGeneration(host.text.text);
      this.#place();
      host.alarm.at(0);
    };
  }

  get replica(): Replica | undefined {
    return this.#here?.replica;
  }

  get status(): EphemeralStatus {
    const { node, clock, text } = this.#host;
    const { number, isEnded, voters } = this.#generation;
    const isEmpty = !isEnded && (!text.isCurrent || (voters.includes(node) && this.#here?.hasMemory !== true));
    const leader = isEnded ? 0 : this.#host.route.leader;
    return {
      generation: number,
      voters: isEnded ? [] : voters,
      leader,
      usedBytes: this.#here?.usedBytes ?? 0,
      isRestoring: isEmpty && (leader !== 0 || clock.monotonicMs() - this.#startedMs < RESTORING_MS_MAX),
    };
  }

  /**
   * True if the class may lose a vote with this node. A node that is down is not waited for: it may never come back.
   */
  needs(node: NodeId): boolean {
    return !this.#generation.isEnded && holdersOf(this.#generation).includes(node) && this.#host.isUp(node);
  }

  /** Why the class takes no requests; undefined if it runs, or may begin. */
  refusal(): ErrorReply | undefined {
    const { route } = this.#host;
    if (route.leader !== 0 || !this.#generation.isEnded) return undefined;
    return this.#host.settings.values['ephemeral-memory'] === 0 ? EPHEMERAL_OFF : undefined;
  }

  /** Does the work that is due. Returns the time until the next check in ms, or Infinity. */
  look(): number {
    const host = this.#host;
    this.#place();
    const { replica } = this;
    if (replica?.isServing === true) return this.#lead(replica) ? LOOK_MS : Number.POSITIVE_INFINITY;
    const { isEnded } = this.#generation;
    const isAwaited = host.route.held.length > 0;
    if (!isEnded && !host.text.isCurrent) this.#examining.run(() => host.text.refresh());
    else if ((isEnded || host.route.leader === 0) && (isAwaited || this.needs(host.node)))
      this.#examining.run(() => this.#generationChange.examine());
    else return Number.POSITIVE_INFINITY;
    // Unless a request is waiting, this is not urgent.
    return isAwaited ? LOOK_MS : Number.POSITIVE_INFINITY;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#generationChange.close();
    this.voterProbe.close();
    this.#drop();
    await Promise.all(this.#closing);
  }

  // -------------------------------------------------------------------------------------------------------------
  // EphemeralView

  get isFull(): boolean {
    return (this.#here?.usedBytes ?? 0) > this.#host.settings.values['ephemeral-memory'];
  }

  tokenAfter(last: number): number {
    const { tokensAfter, tokensUpTo } = this.#generation;
    const token = Math.max(last, tokensAfter) + 1;
    if (token > tokensUpTo - TOKEN_BLOCK / 2) this.#reserving.run(() => this.#reserveTokens());
    return token > tokensUpTo ? fail(tryAgain('no fencing token is reserved yet; nothing was applied')) : token;
  }

  async #reserveTokens(): Promise<void> {
    await this.#store({ ...this.#generation, tokensUpTo: this.#generation.tokensUpTo + TOKEN_BLOCK });
  }

  // -------------------------------------------------------------------------------------------------------------
  // The replica here

  #place(): void {
    const { node, text, topology } = this.#host;
    const generation = this.#generation;
    const belongs = !generation.isEnded && [...holdersOf(generation), ...ephemeralVoters(topology)].includes(node);
    // A damaged replica is not rebuilt: an empty one takes its place.
    if (!belongs || generation.number !== this.#openedNumber || this.replica?.isQuarantined === true) this.#drop();
    if (!belongs || this.#here !== null || this.#isClosed) return;
    const bootEpoch = this.#host.bootEpochOf(node);
    const isInitialMember =
      generation.number !== this.#openedNumber &&
      generation.founders.some(([id, epoch]) => id === node && epoch === bootEpoch);
    // Before its restart, this node may have said that it knows of the generation's end.
    if (!isInitialMember && !text.isCurrent) return;
    this.open(generation, isInitialMember);
  }

  /** Opens this node's replica. Only an initial member may begin with the generation's first log. */
  open(generation: Generation, isInitialMember: boolean): void {
    this.#openedNumber = generation.number;
    this.#here = new EphemeralReplica(this.#host, generation, isInitialMember);
  }

  #drop(): void {
    const here = this.#here;
    this.#here = null;
    if (here === null) return;
    const closing = here.close().finally(() => this.#closing.delete(closing));
    this.#closing.add(closing);
  }

  // -------------------------------------------------------------------------------------------------------------
  // The leader

  /** False if the voters are as wanted. */
  #lead(replica: Replica): boolean {
    const { voters, learners } = replica.core.confState;
    const generation = this.#generation;
    const isStored = generation.nextVoters === undefined && areSameNodes(voters, generation.voters);
    if (isStored && learners.length === 0 && areSameNodes(voters, ephemeralVoters(this.#host.topology))) return false;
    if (!isStored || this.#stepOf(replica) !== null) this.#leading.run(() => this.#takeNextStep(replica));
    return true;
  }

  #stepOf(replica: Replica): ReturnType<typeof nextVoterStep> {
    if (!replica.isServing || replica.members.isChanging) return null;
    const wanted = ephemeralVoters(this.#host.topology);
    return nextVoterStep(this.#generation, groupNowOf(replica, wanted, this.#host), wanted);
  }

  async #takeNextStep(replica: Replica): Promise<void> {
    const { term } = replica;
    // An earlier leader may have stored changes that this node has not read yet.
    await this.#host.text.refresh();
    const step = replica === this.replica && replica.term === term ? this.#stepOf(replica) : null;
    if (step === null) return;
    if ('store' in step) await this.#store(step.store);
    else takeStep(replica, step);
  }

  /** Does nothing if the record has changed since this node has read it. */
  async #store(generation: Generation): Promise<void> {
    const { text } = this.#host;
    await text.replace(text.revision, JSON.stringify(generation));
  }
}
