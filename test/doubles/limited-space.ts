/** Puts the files and the ordered store of a machine on one disk of a fixed size. */
import type { MemoryDisk } from './memory-disk.ts';
import type { MemoryDevice } from './memory-store.ts';

export interface Storage {
  readonly disk: MemoryDisk;
  readonly device: MemoryDevice;
}

/** The store takes the size of its live records: deleted ones are gone at once, as if every write were compacted. */
export function limitSpace({ disk, device }: Storage, capacityBytes: number): void {
  let [writeCount, bytes] = [-1, 0];
  disk.capacityBytes = capacityBytes;
  disk.storeBytes = () => {
    // Counting takes long while the store is closed, so it is done again only after a write has been received or completed.
    const count = device.writeCount + device.completedCount;
    if (count !== writeCount) [writeCount, bytes] = [count, device.bytes];
    return bytes;
  };
  device.hasSpaceFor = (batchBytes) => batchBytes <= disk.freeBytes;
}

/** Another program takes all free space but so many bytes. */
export function fillDisk({ disk }: Storage, leftBytes = 0): void {
  disk.foreignBytes += Math.max(0, disk.freeBytes - leftBytes);
}

/**
 * The operator keeps all disks at four times the size of the largest store, so that a snapshot of it can be staged,
 * installed and compacted. Returns true if a disk has grown. A disk that other files have filled does not grow.
 */
export function growWithStores(machines: readonly Storage[]): boolean {
  const neededBytes = 4 * Math.max(...machines.map(({ disk }) => disk.storeBytes()));
  const small = machines.filter(({ disk }) => disk.capacityBytes !== null && disk.capacityBytes < neededBytes);
  for (const { disk } of small) disk.capacityBytes = neededBytes;
  return small.length > 0;
}
