/**
 * Frees the blocks of a large removed file in small steps. A file system that is mounted with `discard` passes freed
 * blocks to the disk, and the syncs of the Raft log would wait behind those of a whole segment.
 *
 * The log removes several segments at once. They are freed in turn, because otherwise they would occupy all threads of
 * the pool that syncs the log (bench: compat/bench/growth).
 */
import { type FileHandle, open, rm } from 'node:fs/promises';
import { rethrowIfBug } from '../../base/assert.ts';
import { Pacer } from '../../base/pacer.ts';
import { nodeClock, NodeTimers } from './platform-time.ts';

export const FREED_STEP_BYTES = 1024 * 1024;
/** The pauses end this long after the removal. */
const PACED_MS_MAX = 2_000;

let lastTurn = Promise.resolve();
/** The steps grow with the number of files that are not yet freed, so that a busy node does not keep ever more. */
let fileCount = 0;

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
  const pacedUntilMs = nodeClock.monotonicMs() + PACED_MS_MAX;
  fileCount++;
  lastTurn = lastTurn
    .then(() => shrink(file, pacedUntilMs))
    // Closing frees whatever a failure has left.
    .finally(() => file.close())
    .finally(() => fileCount--)
    .catch(rethrowIfBug);
}

async function shrink(file: FileHandle, pacedUntilMs: number): Promise<void> {
  const { size, nlink } = await file.stat();
  // Another name of the file keeps its content.
  if (nlink > 0) return;
  const pacer = new Pacer({ clock: nodeClock, timers: new NodeTimers() }, 'always');
  for (let left = size - FREED_STEP_BYTES; left > 0; left -= fileCount * FREED_STEP_BYTES) {
    const step = (): Promise<void> => file.truncate(left);
    await (nodeClock.monotonicMs() < pacedUntilMs ? pacer.run(step) : step());
  }
}
