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
 * The operator enlarges all disks when the records themselves have become large: for them, a snapshot of them, and the
 * reserve that grows with them. Space that anything else takes is never made up for.
 */
export function growWithData(machines: readonly Storage[], firstBytes: number): void {
  const bytes = Math.max(...machines.map(({ disk }) => disk.storeBytes()));
  if (bytes <= firstBytes / 16) return;
  for (const { disk } of machines) disk.capacityBytes = Math.max(disk.capacityBytes, firstBytes + 3 * bytes);
}
