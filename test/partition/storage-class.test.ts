/** When a storage class takes a checkpoint, with replicas that only report the size of their logs. */
import { strict as assert } from 'node:assert';
import { KahunaError } from '../../src/base/errors.ts';
import { CHECKPOINT_LOG_BYTES } from '../../src/partition/limits.ts';
import type { Replica } from '../../src/partition/replica/replica.ts';
import { StorageClass } from '../../src/partition/replica/storage-class.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

/** Four replicas have logs of this size, and one of them has just applied entries. */
function applyEntries(uncheckpointedBytes: number, sync: () => Promise<void>, process = {}): void {
  let wakeMs = Number.POSITIVE_INFINITY;
  const storage = new StorageClass({
    platform: { clock: new VirtualTime(), process },
    data: { recovered: new Map(), setHistory: () => undefined, sync },
    history: { values: {} },
    checkpointIntervalMs: 60_000,
    wakeAt: (atMs: number) => (wakeMs = atMs),
  } as unknown as ConstructorParameters<typeof StorageClass>[0]);
  const window = { checkpointIndex: 0, uncheckpointedBytes };
  const replica = { applier: { index: 1 }, window, checkpointCandidate: () => undefined } as unknown as Replica;
  for (const group of [1, 2, 3, 4]) storage.replicas.set(group, replica);
  storage.appliedTo(replica);
  if (wakeMs === 0) storage.runDue();
}

function takesCheckpoint(uncheckpointedBytes: number): boolean {
  let syncCount = 0;
  applyEntries(uncheckpointedBytes, () => new Promise(() => syncCount++));
  return syncCount > 0;
}

describe('a storage class', () => {
  it('takes a checkpoint when the logs of all replicas together have grown by the limit', () => {
    assert.equal(takesCheckpoint(CHECKPOINT_LOG_BYTES / 4), false);
    assert.equal(takesCheckpoint(CHECKPOINT_LOG_BYTES / 4 + 1), true);
  });

  it('tells damaged data from a failed write when a checkpoint ends the process', async () => {
    const reasonFor = (error: Error) =>
      new Promise((fatal) => applyEntries(CHECKPOINT_LOG_BYTES, () => Promise.reject(error), { fatal }));
    assert.equal(await reasonFor(new KahunaError('DATA_DAMAGED', 'unreadable')), 'dataDamaged');
    assert.equal(await reasonFor(new Error('EIO')), 'dataWrite');
  });
});
