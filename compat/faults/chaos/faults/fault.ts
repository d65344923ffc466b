/**
 * The type of a fault: a spec with a plan. `index.ts` lists the faults; a new fault is a spec in the file of its kind.
 */
import type { FaultNetwork } from '../../../harness/fault-network.ts';
import type { KahunaCluster, KahunaNode } from '../../../harness/kahuna.ts';
import type { SeededRandom } from '../../../harness/random.ts';
import type { FakeClocks } from '../fake-clocks.ts';
import type { SmallDisk } from '../small-disk.ts';

export interface FaultContext {
  readonly cluster: KahunaCluster;
  readonly network: FaultNetwork;
  readonly random: SeededRandom;
  /** Null unless the scenario needs fake clocks. */
  readonly clocks: FakeClocks | null;
  readonly disk: SmallDisk | null;
  /** The leader of the partition that holds the data. */
  readonly leader: KahunaNode;
}

export interface FaultPlan {
  /** The planned fault, in words. */
  readonly text: string;
  /** Nodes whose own clients may see errors. */
  readonly nodes: readonly KahunaNode[];
  /** Nodes whose wall clock jumps. */
  readonly steppedNodes?: readonly KahunaNode[];
  /** A majority keeps running, and its nodes reach each other: clients of the other nodes must see no error. */
  readonly keepsQuorum: boolean;
  /**
   * Causes the fault and removes it; every process runs again afterwards. @returns its effect, in words; null if it had
   * none
   */
  act(): Promise<string | null>;
}

export interface FaultRow {
  readonly name: string;
  readonly doc: string;
  /** Several plans are carried out one after the other. */
  draw(context: FaultContext): FaultPlan | readonly FaultPlan[];
}

/** All nodes except the leader, in random order. */
export function followers({ cluster, leader, random }: FaultContext): readonly KahunaNode[] {
  return shuffled(
    cluster.nodes.filter((node) => node !== leader),
    random,
  );
}

export function shuffled<T>(items: readonly T[], random: SeededRandom): T[] {
  const keyed = items.map((item) => ({ item, key: random.float() }));
  return keyed.sort((a, b) => a.key - b.key).map(({ item }) => item);
}

/** The largest number of nodes that may be absent while the others are a majority. */
export function minorityOf({ cluster }: FaultContext): number {
  return Math.floor((cluster.nodes.length - 1) / 2);
}

export function namesOf(nodes: readonly KahunaNode[]): string {
  return nodes.map((node) => node.name).join(' ');
}
