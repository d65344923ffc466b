/** Some stores, such as SeaweedFS, go on listing a folder whose last file is gone. */
import assert from 'node:assert/strict';
import { listArchives } from '../../src/backup/archives.ts';
import { deleteBackup, listBackups } from '../../src/backup/catalog.ts';
import { MemoryTarget } from './memory-target.ts';

const ID = '20300131T120000.000Z-0123abcd';

describe('a folder without files', () => {
  it('is neither a backup nor an archive', async () => {
    const target = new MemoryTarget();
    target.folders = async () => [ID, `archive-${ID}`];
    await target.write(ID, '00000000.gz', Buffer.from('x'));
    assert.deepEqual(await listBackups(target), [{ id: ID, state: 'incomplete', manifest: null }]);
    await deleteBackup(target, ID);
    assert.deepEqual([await listBackups(target), await listArchives(target)], [[], []]);
    await assert.rejects(deleteBackup(target, ID), /has no backup/);
  });
});
