/**
 * What the nodes tell each other for `max-data-size`: the sizes of the partitions that they lead, and how cold the key
 * is that they would evict next. A node without the setting sends nothing.
 */
import type { GroupId, NodeId } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import type { SlotSpan } from '../../partition/records/slot-spans.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';

const PARTITION_SIZE = s.struct({ group: s.groupId, term: s.term, first: s.slot, last: s.slot, bytes: s.u64 });
const REPORT = s.struct({
  /** The sender's `max-data-size`. A report with 0 is its last one. */
  limitBytes: s.u64,
  /** One of RANKS, or a result of `rankOf`. */
  rank: s.u16,
  partitions: s.list(PARTITION_SIZE),
});
const DATA_SIZES = defineMessage({ name: 'dataSizes', kind: 112, since: 4, schema: REPORT });

export type PartitionSize = s.Infer<typeof PARTITION_SIZE>;
export type SizeReport = s.Infer<typeof REPORT>;

export const RANKS = {
  /** The node has no key that may be evicted. */
  none: 0,
  /** It has found none so far. */
  perhaps: 1,
  /** It will know in a moment, so the others should wait. */
  unknown: 0xffff,
} as const;

/** Nodes whose victims are this close in rank, about a tenth in coldness, evict at the same time. */
export const RANK_TOLERANCE = 36;
/** The rank of a node is ignored if it has not repeated it for this long, in ms. */
const RANK_AGE_MS = 1_500;

/** Coldness on a logarithmic scale, with 256 steps for each doubling. */
export function rankOf(coldness: number): number {
  return Math.round((Math.log2(coldness) + 64) * 256);
}

export class SizeReports {
  readonly #messenger: Messenger;
  /** The last size of each partition. It outlasts its leader, until the next one has counted the keys. */
  readonly #sizes = new Map<GroupId, PartitionSize & { readonly from: NodeId }>();
  readonly #peers = new Map<NodeId, { readonly rank: number; readonly atMs: number }>();
  /** The last `max-data-size` of each node. It outlasts the link. */
  readonly #limits = new Map<NodeId, number>();

  constructor(messenger: Messenger, onChange: () => void) {
    this.#messenger = messenger;
    messenger.on(DATA_SIZES, (from, report) => {
      this.#take(from, report);
      onChange();
    });
    messenger.onLinkDown((node) => {
      if (this.#peers.delete(node)) onChange();
    });
  }

  #take(from: NodeId, { limitBytes, rank, partitions }: SizeReport): void {
    for (const size of partitions) this.note(from, size);
    this.#limits.set(from, limitBytes);
    this.#peers.set(from, { rank, atMs: this.#messenger.platform.clock.monotonicMs() });
    if (limitBytes !== 0) return;
    this.#peers.delete(from);
    for (const size of this.#sizes.values()) if (size.from === from) this.#sizes.delete(size.group);
  }

  note(from: NodeId, size: PartitionSize): void {
    if (size.term >= (this.#sizes.get(size.group)?.term ?? 0)) this.#sizes.set(size.group, { ...size, from });
  }

  /** Null if nobody has reported the partition since it got these slots. */
  bytesOf(group: GroupId, { first, last }: SlotSpan): number | null {
    const size = this.#sizes.get(group);
    return size?.first === first && size.last === last ? size.bytes : null;
  }

  /** The greatest `max-data-size` of the other nodes. */
  limitBytesOf(nodes: 'connected' | 'all'): number {
    let greatest = 0;
    for (const [node, bytes] of this.#limits)
      if (nodes === 'all' || this.#peers.has(node)) greatest = Math.max(greatest, bytes);
    return greatest;
  }

  /** The greatest rank of the other nodes. */
  rankAt(nowMs: number): number {
    let greatest: number = RANKS.none;
    for (const { rank, atMs } of this.#peers.values())
      if (nowMs < atMs + RANK_AGE_MS) greatest = Math.max(greatest, rank);
    return greatest;
  }

  send(report: SizeReport): void {
    for (const node of this.#messenger.connected) this.#messenger.send(node, DATA_SIZES, report);
  }

  forgetSizes(): void {
    this.#sizes.clear();
  }
}
