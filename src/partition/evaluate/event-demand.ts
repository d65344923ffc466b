/**
 * Which keyspace events the nodes want, according to their `notify-keyspace-events`. One instance per node. (Hot path:
 * each evaluation reads `classes`.)
 */
import type { NodeId } from '../../base/ids.ts';
import { heardClasses, KEY_EVENTS } from '../../commands/framework/key-events.ts';

export class EventDemand {
  /** Classes that some node wants (commands/framework/key-events.ts); 0: commands need not emit any events. */
  classes = 0;
  readonly #bits = new Map<NodeId, number>();

  /**
   * A node has reported its setting. It stays in force while the node is not connected: events may reach it through
   * others.
   */
  told(node: NodeId, bits: number): void {
    this.#bits.set(node, bits);
    this.#combine();
  }

  /** Forgets the nodes that have been removed from the cluster. */
  forget(isRemoved: (node: NodeId) => boolean): void {
    for (const node of this.#bits.keys()) if (isRemoved(node)) this.#bits.delete(node);
    this.#combine();
  }

  #combine(): void {
    this.classes = 0;
    for (const wanted of this.#bits.values()) this.classes |= heardClasses(wanted);
  }

  /** True if some node wants events for new keys. Then keys that are only written must be looked up, too. */
  get hasNew(): boolean {
    return (this.classes & KEY_EVENTS.new) !== 0;
  }

  bitsOf(node: NodeId): number {
    return this.#bits.get(node) ?? 0;
  }

  /** True if subscribers of the node may receive events of this class. */
  isWantedBy(node: NodeId, eventClass: number): boolean {
    return (heardClasses(this.bitsOf(node)) & eventClass) !== 0;
  }
}
