/** Stored orders and their counts belong to no backup: the restored cluster stores its own. */
import assert from 'node:assert/strict';
import { mustFindChain, readBackup } from '../../src/backup/catalog.ts';
import { loadEntries } from '../../src/backup/load.ts';
import { open, range } from './virtual-cluster.ts';

const OPTIONS = { values: { partitions: 1, 'zset-max-listpack-entries': 1, 'stream-node-max-entries': 1 } };

describe('a backup of collections with a stored order', () => {
  it('restores their ranks and their pending entries', async () => {
    const source = await open(OPTIONS);
    await source.call('ZADD', 'z', ...range(700).flatMap((i) => [i, `m${i}`]));
    await source.cluster.finished(Promise.all(range(150).map((i) => source.send('XADD', 's', `${i + 1}-0`, 'f', 'v'))));
    await source.call('XGROUP', 'CREATE', 's', 'g', 0);
    await source.call('XREADGROUP', 'GROUP', 'g', 'a', 'COUNT', 100, 'STREAMS', 's', '>');
    await source.cluster.finished(source.sleep(1_000));
    const { id } = await source.backup({});
    const target = await open(OPTIONS);
    const entries = readBackup(source.target, await mustFindChain(source.target, id));
    await target.cluster.finished(loadEntries(target.node.backups, entries));
    await target.cluster.finished(target.sleep(1_000));
    assert.deepEqual([await target.call('ZCARD', 'z'), await target.call('ZRANK', 'z', 'm600')], [700, 600]);
    assert.deepEqual(await target.call('XPENDING', 's', 'g'), [100, '1-0', '100-0', [['a', '100']]]);
    assert.deepEqual([...source.cluster.failures, ...target.cluster.failures], []);
  });
});

describe('a backup of a stream', () => {
  it('restores its idempotent producers and its released entries', async () => {
    const source = await open(OPTIONS);
    await source.cluster.finished(Promise.all(range(150).map((i) => source.send('XADD', 's', `${i + 1}-0`, 'f', 'v'))));
    const add = ['XADD', 's', 'IDMP', 'p', 'i', '*', 'f', 'v'] as const;
    const entryId = await source.call(...add);
    await source.call('XGROUP', 'CREATE', 's', 'g', '$');
    await source.call('XNACK', 's', 'g', 'FAIL', 'IDS', 2, 9, 3, 'FORCE');
    const { id } = await source.backup({});
    const target = await open(OPTIONS);
    const entries = readBackup(source.target, await mustFindChain(source.target, id));
    await target.cluster.finished(loadEntries(target.node.backups, entries));
    assert.equal(await target.call(...add), entryId);
    const claimed = await target.call('XREADGROUP', 'GROUP', 'g', 'c', 'CLAIM', 60_000, 'STREAMS', 's', '>');
    assert.match(String(claimed), /^s,9-0,f,v,\d+,0,3-0,f,v,\d+,0$/);
  });
});
