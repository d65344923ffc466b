/** Values whose records are in the slot of an earlier name, in backups and splits of complete nodes. */
import assert from 'node:assert/strict';
import { mustFindChain, readBackup } from '../../src/backup/catalog.ts';
import { loadEntries } from '../../src/backup/load.ts';
import { open, range } from './virtual-cluster.ts';

type Opened = Awaited<ReturnType<typeof open>>;

const ELEMENTS = range(300).map(String);
const LONG = '0123456789'.repeat(30_000);

/** The slots of `a` and `d` are in the upper half, and those of `b` and `c` in the lower half. */
async function renamed(): Promise<Opened> {
  const opened = await open({ values: { partitions: 1 } });
  await opened.call('RPUSH', 'a', ...ELEMENTS);
  await opened.call('RENAME', 'a', 'b');
  await opened.call('SET', 'c', LONG);
  await opened.call('RENAME', 'c', 'd');
  return opened;
}

async function assertWhole({ call, cluster }: Opened): Promise<void> {
  assert.deepEqual(await call('LRANGE', 'b', 0, -1), ELEMENTS);
  assert.ok((await call('GET', 'd')) === LONG);
  assert.deepEqual(cluster.failures, []);
}

async function split({ call, cluster, node }: Opened): Promise<void> {
  await call('KAHUNA.CLUSTER', 'SPLIT', 1);
  await cluster.time.until(() => node.partitions().length === 2 && node.isReady);
}

describe('values that were renamed to another slot', () => {
  it('are whole after a split between the two slots', async () => {
    const opened = await renamed();
    await split(opened);
    await opened.cluster.finished(opened.sleep(5_000));
    await assertWhole(opened);
  });

  it('are swept after a split if they were flushed before it', async () => {
    const opened = await renamed();
    await opened.call('FLUSHALL');
    await split(opened);
    await opened.cluster.finished(opened.sleep(5_000));
    assert.deepEqual(opened.cluster.failures, []);
  });

  it('are in a backup, for whose end a split waits', async () => {
    const opened = await renamed();
    const { cluster, node, send, sleep, backup } = opened;
    const { id } = await backup({}, async (page) => {
      if (page !== 0) return;
      await send('KAHUNA.CLUSTER', 'SPLIT', 1);
      await sleep(4_000);
      assert.equal(node.partitions().length, 1);
    });
    await cluster.time.until(() => node.partitions().length === 2 && node.isReady);
    await assertWhole(opened);
    const target = await open({ values: { partitions: 2 } });
    const entries = readBackup(opened.target, await mustFindChain(opened.target, id));
    await target.cluster.finished(loadEntries(target.node.backups, entries));
    await assertWhole(target);
  });
});
