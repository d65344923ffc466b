/** When a storage class takes a checkpoint, with replicas that only report the size of their logs. */
import { strict as assert } from 'node:assert';
import { CHECKPOINT_LOG_BYTES } from '../../src/partition/limits.ts';
import type { Replica } from '../../src/partition/replica/replica.ts';
import { StorageClass } from '../../src/partition/replica/storage-class.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

/** True if four replicas with this many bytes each begin a checkpoint as soon as one has applied entries. */
function takesCheckpoint(uncheckpointedBytes: number): boolean {
  let [syncCount, wakeMs] = [0, Number.POSITIVE_INFINITY];
  const storage = new StorageClass({
    platform: { clock: new VirtualTime() },
    data: { recovered: new Map(), setHistory: () => undefined, sync: () => new Promise(() => syncCount++) },
    history: { values: {} },
    checkpointIntervalMs: 60_000,
    wakeAt: (atMs: number) => (wakeMs = atMs),
  } as unknown as ConstructorParameters<typeof StorageClass>[0]);
  const window = { checkpointIndex: 0, uncheckpointedBytes };
  const replica = { applier: { index: 1 }, window, checkpointCandidate: () => undefined } as unknown as Replica;
  for (const group of [1, 2, 3, 4]) storage.replicas.set(group, replica);
  storage.appliedTo(replica);
  if (wakeMs === 0) storage.runDue();
  return syncCount > 0;
}

describe('a storage class', () => {
  it('takes a checkpoint when the logs of all replicas together have grown by the limit', () => {
    assert.equal(takesCheckpoint(CHECKPOINT_LOG_BYTES / 4), false);
    assert.equal(takesCheckpoint(CHECKPOINT_LOG_BYTES / 4 + 1), true);
  });
});
