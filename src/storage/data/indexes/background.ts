/** What the background work on indexes needs from the data store. */
import type { Pacer } from '../../../base/pacer.ts';
import type { Random } from '../../../base/platform.ts';
import type { BatchWriter } from '../batch-writer.ts';
import type { KeyValueStore } from '../key-value-store.ts';
import type { Prefetcher } from '../prefetcher.ts';

export interface Background {
  readonly store: KeyValueStore;
  readonly prefetcher: Prefetcher;
  readonly writer: BatchWriter;
  readonly cpuPace: Pacer | undefined;
  /** See IndexOptions. */
  readonly random?: Random | undefined;
  /** True once the store is being closed. `sync` and `pause` then return without effect, and the work must end. */
  readonly isClosed: () => boolean;
  /** Makes all batches durable that were begun before. */
  readonly sync: () => Promise<void>;
  /** Pauses for longer while clients wait. */
  readonly pause: (ms: number) => Promise<void>;
  /** False while the store has effects of entries that are yet to be replayed. Its records prove nothing then. */
  readonly isExact: () => boolean;
  /** False while the disk is too full for anything that can wait. */
  readonly hasSpace: () => boolean;
}
