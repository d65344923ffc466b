/**
 * The nodes that have two partitions report to each other their progress in an attempt to merge them (merges.ts).
 */
import type { GroupId, NodeId } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import * as s from '../../base/schema.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';

/**
 * On the wire: append-only. fit: the node could prepare. prepared: it has the new group on its disk (node/merge-in.ts).
 */
export const MERGE_STAGES = { unfit: 0, fit: 1, prepared: 2 } as const;
export type MergeStage = (typeof MERGE_STAGES)[keyof typeof MERGE_STAGES];

/** `group` is the one that the attempt is to begin. */
const MERGE_STAGE = defineMessage({
  name: 'mergeStage',
  kind: 66,
  since: 3,
  mayBeLost: true,
  schema: s.struct({ group: s.groupId, stage: s.u8 }),
});

/** Nodes repeat their stage, and a report is valid for this time, in ms. */
const VALID_MS = 500;

export interface MergeStagesHost {
  readonly node: NodeId;
  readonly clock: Clock;
  readonly messenger: Messenger;
}

export class MergeStages {
  /** Called after each report of another node. */
  onReport: () => void = () => undefined;
  readonly #host: MergeStagesHost;
  readonly #told = new Map<NodeId, { readonly group: GroupId; readonly stage: number; readonly atMs: number }>();

  constructor(host: MergeStagesHost) {
    this.#host = host;
    host.messenger.on(MERGE_STAGE, (from, report) => {
      this.#told.set(from, { ...report, atMs: host.clock.monotonicMs() });
      this.onReport();
    });
  }

  /** Sends the stage of this node. */
  tell(nodes: readonly NodeId[], group: GroupId, stage: MergeStage): void {
    const { node: self, clock, messenger } = this.#host;
    this.#told.set(self, { group, stage, atMs: clock.monotonicMs() });
    for (const node of nodes) if (node !== self) messenger.send(node, MERGE_STAGE, { group, stage });
  }

  areAllAt(nodes: readonly NodeId[], group: GroupId, stage: MergeStage): boolean {
    const sinceMs = this.#host.clock.monotonicMs() - VALID_MS;
    return nodes.every((node) => {
      const told = this.#told.get(node);
      return told?.group === group && told.stage === stage && told.atMs >= sinceMs;
    });
  }
}
