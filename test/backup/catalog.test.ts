/** Some stores, such as SeaweedFS, go on listing a folder whose last file is gone. */
import assert from 'node:assert/strict';
import { listArchives } from '../../src/backup/archives.ts';
import { deleteBackup, listBackups } from '../../src/backup/catalog.ts';
import { MemoryPlace } from './memory-place.ts';

const ID = '20300131T120000.000Z-0123abcd';

describe('a folder without files', () => {
  it('is neither a backup nor an archive', async () => {
    const place = new MemoryPlace();
    place.folders = async () => [ID, `archive-${ID}`];
    await place.write(ID, '00000000.gz', Buffer.from('x'));
    assert.deepEqual(await listBackups(place), [{ id: ID, state: 'incomplete', manifest: null }]);
    await deleteBackup(place, ID);
    assert.deepEqual([await listBackups(place), await listArchives(place)], [[], []]);
    await assert.rejects(deleteBackup(place, ID), /has no backup/);
  });
});
