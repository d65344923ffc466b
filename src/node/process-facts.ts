/** Information about this process for INFO, from the operating system. */
import { randomBytes } from 'node:crypto';
import { machine, release, type } from 'node:os';
import type { ProcessFacts } from '../server/observe/process-info.ts';
import { clientsWithin, readDescriptorsMax } from './descriptors.ts';
import { machineMemoryBytes } from './memory/machine-memory.ts';

export function readProcessFacts(statedMemoryBytes = 0): ProcessFacts {
  return {
    pid: process.pid,
    os: `${type()} ${release()} ${machine()}`,
    archBits: 64,
    executable: process.argv[1] ?? process.execPath,
    runtimeVersion: process.version,
    runId: randomBytes(20).toString('hex'),
    totalMemoryBytes: machineMemoryBytes(statedMemoryBytes),
    clientsMax: clientsWithin(readDescriptorsMax()),
    memory: () => {
      const { rss, heapUsed, heapTotal, external } = process.memoryUsage();
      return { residentBytes: rss, heapUsedBytes: heapUsed, heapTotalBytes: heapTotal, externalBytes: external };
    },
    cpu: () => {
      const { user, system } = process.cpuUsage();
      return { userSeconds: user / 1e6, systemSeconds: system / 1e6 };
    },
  };
}
