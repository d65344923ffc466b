/** Finds out how much memory the process may use. */
import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { rethrowIfBug } from '../../base/assert.ts';

/** For versions 2 and 1 of control groups: the line that names the process's group, and the files with its limits. */
const HIERARCHIES = [
  { line: /^0::(.*)$/m, mount: '/sys/fs/cgroup', files: ['memory.max', 'memory.high'] },
  { line: /^\d+:[^:]*\bmemory\b[^:]*:(.*)$/m, mount: '/sys/fs/cgroup/memory', files: ['memory.limit_in_bytes'] },
];

/** The memory of the machine, or else the lowest limit. `statedBytes` is `node-memory`, where 0 sets no limit. */
export function machineMemoryBytes(statedBytes = 0): number {
  // Without a limit, Node.js answers with 0 or a huge number.
  const limits = [statedBytes, process.constrainedMemory(), ...controlGroupLimits('')];
  return Math.min(totalmem(), ...limits.filter((bytes) => bytes > 0));
}

/** Node.js sees only the process's own group, but ECS tasks and systemd slices have their limits on a parent. */
export function controlGroupLimits(root: string): readonly number[] {
  const groups = readIfPresent(`${root}/proc/self/cgroup`);
  const texts = HIERARCHIES.flatMap(({ line, mount, files }) => {
    const names = line.exec(groups)?.[1]?.split('/') ?? [];
    const folders = names.map((_, i) => root + mount + names.slice(0, i + 1).join('/'));
    return folders.flatMap((folder) => files.map((file) => readIfPresent(`${folder}/${file}`)));
  });
  // In a container, the parents are hidden. Version 1 still reports their lowest limit.
  const inherited = /^hierarchical_memory_limit (\d+)$/m.exec(
    readIfPresent(`${root}/sys/fs/cgroup/memory/memory.stat`),
  );
  return [...texts, inherited?.[1]].map(Number).filter((bytes) => bytes > 0);
}

function readIfPresent(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    rethrowIfBug(error);
    return '';
  }
}
