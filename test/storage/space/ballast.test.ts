import assert from 'node:assert/strict';
import { silentLogger } from '../../../src/base/log.ts';
import { writeBatch } from '../../../src/storage/data/key-value-store.ts';
import { allRecords, encodeRecordKey } from '../../../src/storage/data/keys.ts';
import { DiskSpace } from '../../../src/storage/space/disk-space.ts';
import { ReclaimingStore } from '../../../src/storage/space/reclaiming-store.ts';
import { MemoryDevice } from '../../doubles/memory-store.ts';
import { tellingLogger } from '../../doubles/telling-logger.ts';
import { VirtualTime } from '../../doubles/virtual-time.ts';

const MB = 1024 * 1024;

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

/** A disk of 50 MB with a complete ballast, whose files give their space back. */
function smallDisk(freeBytes: number, reserveBytes = 0) {
  const files = new Map([
    ['d/ballast-1', 10 * MB],
    ['d/ballast-2', 3.75 * MB],
  ]);
  const disk = {
    space: () => ({ totalBytes: 50 * MB, freeBytes: freeBytes + 13.75 * MB - sum([...files.values()]) }),
    fileBytes: (path) => files.get(path) ?? 0,
    removeNow: (path) => files.delete(path),
  };
  const time = new VirtualTime();
  const platform = { clock: time, timers: time, disk };
  const log = tellingLogger(() => undefined);
  const sizes = { segmentBytes: MB, writeBufferBytes: MB };
  const space = new DiskSpace({ platform, directory: 'd', log, sizes, reserveBytes: () => reserveBytes });
  const inner = new MemoryDevice({ random: { u32: () => 1 }, schedule: setImmediate }).open();
  return { space, inner, store: new ReclaimingStore({ store: inner, space, platform, log }) };
}

/** Clears 8 MB of records, and returns the ballast that was left when the deletion began. */
async function ballastAtClear(freeBytes: number): Promise<number> {
  const { space, inner, store } = smallDisk(freeBytes);
  const batch = inner.batch();
  for (let i = 0; i < 8; i++) batch.put(encodeRecordKey(i, 0, 'key'), Buffer.alloc(MB));
  await writeBatch(batch);
  assert.equal(space.ballastBytes, 13.75 * MB);

  let ballastBytes = -1;
  inner.clear = async () => {
    ballastBytes = space.ballastBytes;
  };
  await store.clear(allRecords());
  await store.close();
  return ballastBytes;
}

/** An ample disk on which the ballast is partly written. A step writes 1 MB, and takes 20 ms. */
async function restoringDisk() {
  const time = new VirtualTime();
  const files = new Map<string, number>();
  const state = { capacityBytes: 1_000 * MB, urgentCount: 0 };
  const usedBytes = (): number => sum([...files.values()]);
  const disk = {
    space: () => ({ totalBytes: 1_000 * MB, freeBytes: state.capacityBytes - usedBytes() }),
    fileBytes: (path) => files.get(path) ?? 0,
    remove: (path) => files.delete(path),
    removeNow: (path) => files.delete(path),
    openForWriting: async (path, bytes, isUrgent) => {
      for (let at = 0; at < bytes; at += MB) {
        if (isUrgent(at / bytes)) state.urgentCount++;
        files.set(path, Math.min(bytes, at + MB));
        await new Promise((resolve) => time.after(20, resolve));
      }
      return { close: () => undefined };
    },
  };
  const platform = { clock: time, timers: time, disk };
  const sizes = { segmentBytes: MB, writeBufferBytes: MB };
  const space = new DiskSpace({ platform, directory: 'd', log: silentLogger, sizes, reserveBytes: () => 0 });
  space.start();
  await time.until(() => files.has('d/ballast-1'), 120_000);
  const leaveFree = (bytes: number): void => {
    state.capacityBytes = usedBytes() + bytes;
  };
  return { time, space, state, usedBytes, leaveFree };
}

describe('the ballast', () => {
  it('stops growing when the disk fills up, can be released then, and is written again later', async () => {
    const { time, space, state, usedBytes, leaveFree } = await restoringDisk();
    const writtenBytes = usedBytes();
    leaveFree(space.reserveBytes - MB);
    await time.pass(1_000);
    assert.deepEqual([usedBytes(), space.ballastBytes], [writtenBytes, writtenBytes]);

    leaveFree(0);
    space.beforeWrite();
    assert.deepEqual([usedBytes(), space.freeBytes], [0, writtenBytes]);

    leaveFree(1_000 * MB);
    await time.until(() => space.ballastBytes > writtenBytes, 120_000);
    assert.equal(state.urgentCount, 0);
  });

  it('is released before a range is cleared whose compaction may not fit', async () => {
    assert.equal(await ballastAtClear(6 * MB), 0);
  });

  it('is kept if an explicit reserve would let clients take its space', () => {
    const { space } = smallDisk(14 * MB, 6 * MB);
    space.beforeWrite(20 * MB);
    assert.equal(space.ballastBytes, 13.75 * MB);
  });

  it('is released before a write after which a compaction may not fit, and its space is not given to clients', async () => {
    const { space, store } = smallDisk(14 * MB);
    const batch = store.batch();
    batch.put(encodeRecordKey(0, 0, 'key'), Buffer.alloc(20 * MB));
    await writeBatch(batch);
    await store.close();
    assert.equal(space.ballastBytes, 3.75 * MB);
    assert.ok(space.freeBytes < space.reserveBytes);
    assert.equal(space.fitsSnapshot({ chunkBytes: 4 * MB, stagedBytes: 0 }, 20 * MB), false);
    assert.equal(space.fitsSnapshot({ chunkBytes: 1_000, stagedBytes: 0 }, 20 * MB), true);
  });

  it('stays if the compaction fits', async () => {
    assert.equal(await ballastAtClear(30 * MB), 13.75 * MB);
  });
});
