import { totalmem } from 'node:os';

/** The memory of the machine, or the limit of the container or service (its control group) if that is lower. */
export function machineMemoryBytes(): number {
  // Without a limit, Node.js answers with undefined, 0 or a huge number, depending on its version.
  return Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
}
