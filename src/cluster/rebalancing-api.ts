/** The part of the cluster's interface (api.ts) that changes its topology. */
import type { GroupId, Slot } from '../base/ids.ts';

/** Each change resolves when it is decided, and continues in the background. A refused one rejects with ReplyError. */
export interface RebalancingApi {
  /** Makes a node give up its replicas and leave. */
  remove(node: string): Promise<void>;
  /** Makes a node give up its replicas but stay a member. */
  drain(node: string): Promise<void>;
  /** Lets the next node that joins under this name replace a lost one. */
  replace(node: string): Promise<void>;
  /** Reverts `drain` or `replace`. */
  activate(node: string): Promise<void>;
  move(partition: GroupId, nodes: { readonly from: string; readonly to: string }): Promise<void>;
  /** Sets the number of replicas of one partition, or of all (null). */
  replicate(factor: number, partition: GroupId | null): Promise<void>;
  /** Splits a partition before a slot, or in the middle (null). */
  split(partition: GroupId, at: Slot | null): Promise<void>;
  /** Merges two neighbours into one new partition, on the nodes of the first. */
  merge(partition: GroupId, other: GroupId): Promise<void>;
  /** Makes a node lead a partition from now on. Resolves when it does. */
  transfer(partition: GroupId, node: string, timeoutMs: number): Promise<void>;
  placementOf(partition: GroupId): Placement;
  /** Requests per second in the last seconds, of the partitions that this node leads. */
  readonly requestRates: ReadonlyMap<GroupId, number>;
  balancePlan(): BalancePlan;
  pauseBalancer(isPaused: boolean): Promise<void>;
  /** Gives the partitions that `move` and `transfer` have placed back to the balancer. */
  unpin(): Promise<void>;
}

export interface Placement {
  readonly state: 'steady' | 'moving' | 'splitting' | 'merging';
  readonly factor: number;
  readonly isPinned: boolean;
  /** Undefined until it was measured. */
  readonly load: PartitionLoad | undefined;
}

export interface BalancePlan {
  /** Human-readable: whether the balancer works, or what it waits for. */
  readonly state: string;
  /** The next steps, in order. `action`: in the syntax of KAHUNA.CLUSTER. */
  readonly steps: readonly { readonly action: string; readonly reason: string }[];
  readonly postponed: readonly PostponedSplit[];
}

/** An automatic split that is due, but would separate keys that requests use together. */
export interface PostponedSplit {
  readonly partition: GroupId;
  /** The setting that the partition exceeds. */
  readonly setting: string;
  readonly bytes: number;
  /** The size above which the partition is split nevertheless; 0 = none. */
  readonly bytesMax: number;
  /** Some prefixes of those keys, with one character per byte. An empty one stands for any key. */
  readonly prefixes: readonly string[];
}

const IMMINENT_SHARE = 0.75;

export function isSplitImminent({ bytes, bytesMax }: PostponedSplit): boolean {
  return bytesMax > 0 && bytes > IMMINENT_SHARE * bytesMax;
}

/** The size and the work of a partition, as its leader has reported them. */
export interface PartitionLoad {
  /** On the leader's disk; an estimate. */
  readonly bytes: number;
  /** A moving average over the balancer's rounds. */
  readonly requestsPerSecond: number;
}
