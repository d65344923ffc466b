/** A recovery in this process, from a directory on the real disk. */
import assert from 'node:assert/strict';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Entries } from '../../src/backup/chunks.ts';
import { loadDirectory } from '../../src/backup/new-directory.ts';
import { recover } from '../../src/recovery/recover.ts';

async function* nothing(): Entries {}

describe('a recovery @slow', () => {
  let root = '';
  before(async () => {
    root = await mkdtemp(join(tmpdir(), 'kahuna-recovery-'));
  });
  after(() => rm(root, { recursive: true }));

  it('stops at its signal while it reads, and leaves the new directory empty', async () => {
    const shape = { nodeId: 'n1', partitions: 1, replicationFactor: 1 };
    const [old, directory] = [join(root, 'old'), join(root, 'new')];
    await loadDirectory(nothing(), { ...shape, directory: old });
    const stop = new AbortController();
    const steps: string[] = [];
    const onProgress = (text: string) => {
      steps.push(text);
      stop.abort();
    };
    const options = { ...shape, directory, advance: 0, oldPartitions: 1, signal: stop.signal, onProgress };
    await assert.rejects(recover([old], options), /aborted/);
    assert.deepEqual([steps, await readdir(directory)], [[`Reading ${old} …`], []]);
  });
});
