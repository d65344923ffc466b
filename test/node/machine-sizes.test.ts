/** The memory and the disk that a node finds on its machine. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { controlGroupLimits, machineMemoryBytes } from '../../src/node/memory/machine-memory.ts';

function lowestLimit(groups: string, files: Record<string, string>): number {
  const root = mkdtempSync(join(tmpdir(), 'kahuna-cgroup-'));
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(root + path), { recursive: true });
    writeFileSync(root + path, `${text}\n`);
  };
  try {
    write('/proc/self/cgroup', groups);
    for (const [path, text] of Object.entries(files)) write(`/sys/fs/cgroup/${path}`, text);
    return Math.min(...controlGroupLimits(root));
  } finally {
    rmSync(root, { recursive: true });
  }
}

describe('the memory of a node', () => {
  it('is limited by every parent of its control group, and by no other group', () => {
    const files = { 'a/b/c/memory.max': 'max', 'a/b/memory.max': '700', 'a/memory.high': '500', 'z/memory.max': '1' };
    assert.equal(lowestLimit('0::/a/b/c', files), 500);
    assert.equal(lowestLimit('0::/other', files), Infinity);
  });

  it('is limited in version 1 of control groups, also by a hidden parent', () => {
    const groups = '5:cpu:/z\n4:memory:/task/own';
    assert.equal(lowestLimit(groups, { 'memory/task/memory.limit_in_bytes': '500' }), 500);
    assert.equal(lowestLimit(groups, { 'memory/memory.stat': 'rss 1\nhierarchical_memory_limit 600' }), 600);
  });

  it('is lowered by node-memory, but never raised', () => {
    assert.deepEqual([machineMemoryBytes(2 ** 28), machineMemoryBytes(2 ** 60)], [2 ** 28, machineMemoryBytes()]);
  });
});
