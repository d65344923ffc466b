/** The commands that concern all keys of a database, as far as these keys lie in the leader's partition. */
import type { Databases, ExpiringKeys, Keyspace, ScanPage, ScanRequest } from '../../commands/framework/view.ts';
import type { Namespace } from '../../values/value.ts';
import { hasAllSlots } from '../records/slot-spans.ts';
import type { EvaluationContext } from './evaluation-context.ts';
import { WrongPartition } from './evaluation-interrupts.ts';
import type { KeyChanges } from './key-changes.ts';
import type { KeyReads } from './key-reads.ts';
import type { LocalParticipants } from './local-participants.ts';
import type { Namespaces } from './namespaces.ts';

interface KeyspaceParts {
  readonly namespaces: Namespaces;
  readonly reads: KeyReads;
  readonly changes: KeyChanges;
  readonly participants: LocalParticipants;
  /** The time of the present evaluation. */
  readonly nowMs: () => number;
}

export class PartitionKeyspace implements Keyspace, Databases {
  readonly #context: EvaluationContext;
  readonly #parts: KeyspaceParts;

  constructor(context: EvaluationContext, parts: KeyspaceParts) {
    this.#context = context;
    this.#parts = parts;
  }

  keyCount(namespace: Namespace): number {
    if (this.#parts.namespaces.expiringCount(namespace) > 0) this.#context.expiries.mustHaveCaughtUp();
    this.#parts.reads.observeAll();
    return this.#parts.namespaces.keyCount(namespace);
  }

  expiring(database: Namespace): ExpiringKeys {
    this.#parts.reads.observeAll();
    const count = this.#parts.namespaces.expiringCount(database);
    const { heap } = this.#context.expiries;
    const averageTtlMs = count === 0 ? 0 : heap.averageTtlMs(database, this.#parts.nowMs());
    return {
      count,
      averageTtlMs,
      hashes: this.#parts.namespaces.keyCount(database) === 0 ? 0 : heap.hashCount(database),
    };
  }

  /** See View.beforeAllKeys. */
  mustHaveAllSlots(): void {
    if (!hasAllSlots(this.#context.host.slots)) throw new WrongPartition();
    this.#parts.reads.related.noteAll();
  }

  scan(request: ScanRequest): ScanPage {
    const page = this.#context.scans.page(request, this.#parts.nowMs());
    this.#parts.reads.observeAll();
    return page;
  }

  randomKey(namespace: Namespace): string | undefined {
    return this.keyCount(namespace) === 0 ? undefined : this.#context.scans.randomKey(namespace);
  }

  /**
   * After a split, other partitions must change, too: only a step of a transaction that spans all of them may proceed.
   */
  #beforeChangeOfAll(): void {
    const { participants } = this.#parts;
    const { slots } = this.#context.host.appliedState;
    if (participants.own === null && slots !== null && !hasAllSlots(slots)) throw new WrongPartition();
    participants.passAll();
    participants.closeOthers();
  }

  flush(namespace: Namespace | 'all'): void {
    this.#beforeChangeOfAll();
    this.#parts.changes.flush(namespace);
  }

  swap(first: number, second: number): void {
    this.#beforeChangeOfAll();
    this.#parts.changes.swap({ first, second });
  }
}
