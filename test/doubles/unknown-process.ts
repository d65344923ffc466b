import type { ProcessFacts } from '../../src/server/observe/process-info.ts';

/** Empty facts, for tests and simulations. */
export const unknownProcess: ProcessFacts = {
  pid: 0,
  os: 'unknown',
  archBits: 64,
  executable: '',
  runtimeVersion: '',
  runId: '0'.repeat(40),
  totalMemoryBytes: 0,
  clientsMax: Number.POSITIVE_INFINITY,
  memory: () => ({ residentBytes: 0, heapUsedBytes: 0, heapTotalBytes: 0, externalBytes: 0 }),
  cpu: () => ({ userSeconds: 0, systemSeconds: 0 }),
};
