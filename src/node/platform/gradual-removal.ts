/**
 * Frees the blocks of a large removed file in small steps. A file system that is mounted with `discard` passes freed
 * blocks to the disk, and the syncs of the Raft log would wait behind those of a whole segment.
 */
import { type FileHandle, open, rm } from 'node:fs/promises';
import { rethrowIfBug } from '../../base/assert.ts';
import { Pacer } from '../../base/pacer.ts';
import { nodeClock, NodeTimers } from './platform-time.ts';

export const FREED_STEP_BYTES = 1024 * 1024;
/** The rest is freed at once after this time, so that a busy node does not keep ever more removed files. */
const PACED_MS_MAX = 2_000;

/** Resolves when the name is gone. `syncDirectory` makes that durable, so that no crash leaves a shortened file. */
export async function removeGradually(path: string, syncDirectory: () => Promise<void>): Promise<void> {
  const file = await open(path, 'r+');
  try {
    await rm(path);
    await syncDirectory();
  } catch (error) {
    await file.close();
    throw error;
  }
  // Closing frees whatever a failure has left.
  shrink(file)
    .finally(() => file.close())
    .catch(rethrowIfBug);
}

async function shrink(file: FileHandle): Promise<void> {
  const { size, nlink } = await file.stat();
  // Another name of the file keeps its content.
  if (nlink > 0) return;
  const pacer = new Pacer({ clock: nodeClock, timers: new NodeTimers() }, 'always');
  const endMs = nodeClock.monotonicMs() + PACED_MS_MAX;
  for (let left = size - FREED_STEP_BYTES; left > 0 && nodeClock.monotonicMs() < endMs; left -= FREED_STEP_BYTES)
    await pacer.run(() => file.truncate(left));
}
