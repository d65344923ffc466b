/**
 * The nodes that have two partitions report to each other their progress in an attempt to merge them (merges.ts).
 *
 *   stage:  u32 the group that the attempt is to begin | u8 stage
 */
import { ByteReader } from '../../base/bytes.ts';
import type { GroupId, NodeId } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import type { Transport } from '../../transport/transport.ts';
import { MESSAGE_KINDS } from '../message-kinds.ts';

/**
 * On the wire: append-only. fit: the node could prepare. prepared: it has the new group on its disk (node/merge-in.ts).
 */
export const MERGE_STAGES = { unfit: 0, fit: 1, prepared: 2 } as const;
export type MergeStage = (typeof MERGE_STAGES)[keyof typeof MERGE_STAGES];

/** Nodes repeat their stage, and a report is valid for this time, in ms. */
const VALID_MS = 500;

export interface MergeStagesHost {
  readonly node: NodeId;
  readonly clock: Clock;
  readonly transport: Pick<Transport, 'begin' | 'end' | 'flush'>;
}

export class MergeStages {
  readonly #host: MergeStagesHost;
  readonly #told = new Map<NodeId, { readonly group: GroupId; readonly stage: number; readonly atMs: number }>();

  constructor(host: MergeStagesHost) {
    this.#host = host;
  }

  /** Sends the stage of this node. */
  tell(nodes: readonly NodeId[], group: GroupId, stage: MergeStage): void {
    const { node: self, clock, transport } = this.#host;
    this.#told.set(self, { group, stage, atMs: clock.monotonicMs() });
    for (const node of nodes) {
      const writer = node === self ? null : transport.begin(node, MESSAGE_KINDS.mergeStage, true);
      if (writer === null) continue;
      writer.u32(group);
      writer.u8(stage);
      transport.end(node);
    }
    transport.flush();
  }

  /** Throws KahunaError 'BYTES_MALFORMED'. */
  received(from: NodeId, payload: Uint8Array): void {
    const reader = new ByteReader(payload);
    const told = { group: reader.u32(), stage: reader.u8(), atMs: this.#host.clock.monotonicMs() };
    reader.expectEnd();
    this.#told.set(from, told);
  }

  areAllAt(nodes: readonly NodeId[], group: GroupId, stage: MergeStage): boolean {
    const sinceMs = this.#host.clock.monotonicMs() - VALID_MS;
    return nodes.every((node) => {
      const told = this.#told.get(node);
      return told?.group === group && told.stage === stage && told.atMs >= sinceMs;
    });
  }
}
