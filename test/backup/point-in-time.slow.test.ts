/** Backups of complete nodes in virtual time, loaded into a new cluster and read there with ordinary commands. */
import assert from 'node:assert/strict';
import { CHAIN_LENGTH_MAX, listBackups, mustFindChain, readBackup } from '../../src/backup/catalog.ts';
import { loadEntries } from '../../src/backup/load.ts';
import { comparePagesAroundLateDecisions } from './late-decisions.ts';
import type { MemoryTarget } from './memory-target.ts';
import { bank, open, range, THREE } from './virtual-cluster.ts';

async function restored(backupTarget: MemoryTarget, id: string, wallAheadMs = 0) {
  const target = await open({ values: { partitions: 2 } }, wallAheadMs);
  await target.cluster.finished(
    loadEntries(target.node.backups, readBackup(backupTarget, await mustFindChain(backupTarget, id))),
  );
  assert.deepEqual(target.cluster.failures, []);
  return target;
}

describe('a backup of a running cluster', () => {
  it('is complete if the store has its files but does not list them yet, and fails if they are gone', async () => {
    const { call, backup, target } = await open({});
    await call('SET', 'k', 'v');
    target.files = async () => [];
    const { id } = await backup({});
    assert.ok(target.stored.has(`${id}/manifest.json`));
    target.write = async () => undefined;
    await call('SET', 'k', 'w');
    await assert.rejects(backup({}), /was deleted while it was written/);
  });

  it('shows one point in time despite transfers, a split and the loss of a leader in the middle of a collection', async () => {
    const { cluster, node, call, send, sleep, backup, target: backupTarget } = await open(THREE);
    // The key lies in slot 7365: in the second partition, and behind the split.
    const fields = range(150).flatMap((i) => [`f${i}`, String(i).padEnd(10_000, 'x')]);
    await call('HSET', 'c', ...fields);
    await cluster.time.until(() => node.partitionOfSlot(7365).leader === 2);
    const { state, close, audit } = await bank(cluster);
    const before = state.acknowledged;
    let atFirstPage = 0;
    const { id } = await backup({}, async (page) => {
      if (page === 0) atFirstPage = state.acknowledged;
      await sleep(30);
      if (page === 2) {
        await send('HDEL', 'c', ...range(100).map((i) => `f${i}`));
        await send('KAHUNA.CLUSTER', 'SPLIT', 2, 7000);
        while (node.partitions().length < 4 || !node.isReady) await sleep(10);
      }
      if (page !== 3) return;
      await send('DEL', 'c');
      await send('KAHUNA.CLUSTER', 'TRANSFER', node.partitionOfSlot(7365).id, 'n2');
      while (node.partitionOfSlot(7365).leader !== 2) await sleep(10);
      for (const other of ['n1', 'n3']) {
        cluster.network.cut('n2', other);
        cluster.network.cut(other, 'n2');
      }
    });
    await close();
    assert.notEqual(node.partitionOfSlot(7365).leader, 2);
    assert.ok(state.acknowledged > atFirstPage + 10);
    const target = await restored(backupTarget, id);
    const { sum, count } = await audit(target);
    assert.equal(sum, 0);
    assert.ok(count >= before && count <= atFirstPage + 4, `${before} <= ${count} <= ${atFirstPage} + 4`);
    assert.deepEqual((await target.call('HGETALL', 'c')).sort(), fields.sort());
    assert.deepEqual(await call('KAHUNA.HOLD', 'LIST'), []);
    assert.deepEqual(cluster.failures, []);
  });

  it('waits for a transaction whose decision has not arrived, so that a page never changes', async () => {
    await comparePagesAroundLateDecisions((_before, at) => ['KAHUNA.BACKUP', 'PAGE', at, 0]);
  });

  it('has the databases, users and scripts of its point in time, whatever is swapped and flushed around it', async () => {
    const { call, send, backup, target: backupTarget } = await open({ values: { partitions: 3 } });
    await call('SET', 'flushed', 1);
    await call('FLUSHDB');
    await call('SET', 'k', 'kept');
    await call('SWAPDB', 0, 5);
    await call('ACL', 'SETUSER', 'early');
    const sha = await call('SCRIPT', 'LOAD', 'return 7');
    const { id, keyCount } = await backup({}, async (page) => {
      if (page > 0) return;
      for (const line of ['SWAPDB 5 6', 'FLUSHALL', 'SET late 1', 'SCRIPT FLUSH', 'ACL SETUSER late'])
        await send(...line.split(' '));
    });
    assert.equal(keyCount, 1);
    const target = await restored(backupTarget, id);
    await target.cluster.time.pass(1_000);
    await target.call('SELECT', 5);
    assert.equal(await target.call('GET', 'k'), 'kept');
    assert.equal(await target.call('EVALSHA', sha, 0), 7);
    assert.deepEqual(await target.call('ACL', 'USERS'), ['default', 'early']);
  });

  it('lets keys, fields and leases end at their time on the wall clock', async () => {
    const { cluster, call, backup, target: backupTarget } = await open();
    const hourMs = 3_600_000;
    // The partition's own time does not follow.
    cluster.time.stepWall(5 * hourMs);
    await cluster.time.pass(1_000);
    for (const [key, size] of [
      ['small', 1],
      ['large', 40_000],
    ] as const) {
      const value = 'v'.repeat(size);
      await call('SET', `${key}:gone`, value, 'PX', hourMs);
      await call('SET', `${key}:kept`, value, 'PX', 3 * hourMs);
      await call('HSET', key, 'gone', value, 'kept', value);
      await call('HSET', `${key}:emptied`, 'gone', value);
      for (const name of [key, `${key}:emptied`]) await call('HPEXPIRE', name, hourMs, 'FIELDS', 1, 'gone');
      await call('HPEXPIRE', key, 3 * hourMs, 'FIELDS', 1, 'kept');
    }
    await call('KAHUNA.LOCK', 'ACQUIRE', 'over', 'a', 'PX', hourMs);
    await call('KAHUNA.LOCK', 'ACQUIRE', 'held', 'a', 'PX', 3 * hourMs);
    for (const hours of [1, 3])
      await call('KAHUNA.SEMAPHORE', 'ACQUIRE', 'pool', hours, 'PX', hours * hourMs, 'LIMIT', 2);
    const target = await restored(backupTarget, (await backup()).id, 7 * hourMs);
    assert.equal(await target.call('DBSIZE'), 4);
    for (const key of ['small', 'large']) {
      assert.deepEqual(await target.call('HKEYS', key), ['kept']);
      for (const request of [
        ['PEXPIRETIME', `${key}:kept`],
        ['HPEXPIRETIME', key, 'FIELDS', 1, 'kept'],
      ])
        assert.deepEqual(await target.call(...request), await call(...request));
    }
    assert.equal(await target.call('KAHUNA.LOCK', 'ACQUIRE', 'over', 'b', 'PX', 1), 2);
    assert.equal(await target.call('KAHUNA.LOCK', 'ACQUIRE', 'held', 'b', 'PX', 1), null);
    assert.equal(await target.call('KAHUNA.SEMAPHORE', 'ACQUIRE', 'pool', 'b', 'PX', hourMs, 'LIMIT', 2), 3);
    assert.equal(await target.call('KAHUNA.SEMAPHORE', 'ACQUIRE', 'pool', 'c', 'PX', hourMs, 'LIMIT', 2), null);
  });

  it('keeps to its rate, and holds its timestamp for longer than one lease', async () => {
    const { cluster, call, start } = await open();
    await call('SET', 'k', 'v'.repeat(1_000_000));
    let isDone = false;
    const backup = start({ bytesPerSecond: 4_000 }).finally(() => (isDone = true));
    await cluster.time.pass(245_000);
    assert.equal(isDone, false);
    assert.equal((await call('KAHUNA.HOLD', 'LIST')).length, 1);
    assert.equal((await cluster.finished(backup)).keyCount, 1);
  });

  it('fails if its hold is lost', async () => {
    const { call, send, sleep, backup, target } = await open();
    await call('SET', 'k', 1);
    const failing = backup({}, async () => {
      await send('KAHUNA.HOLD', 'RELEASE', (await send('KAHUNA.HOLD', 'LIST'))[0][1]);
      await sleep(10_000);
      await send('SET', 'k', 2);
      await sleep(10_000);
    });
    await assert.rejects(failing, /HISTORYGONE/);
    assert.deepEqual(await listBackups(target), []);
  });

  it('fails if its pages come from a cluster that lacks its hold, although that has the history', async () => {
    const { cluster, call, send, backup, target } = await open({ values: { 'version-retention': 600_000 } });
    await cluster.time.pass(1_000);
    await call('SET', 'k', 1);
    const failing = backup({}, async () => {
      for (const [, id] of await send('KAHUNA.HOLD', 'LIST')) await send('KAHUNA.HOLD', 'RELEASE', id);
    });
    await assert.rejects(failing, /no longer has the hold/);
    assert.deepEqual(await listBackups(target), []);
  });

  it('can be of a past point in time that the cluster retains', async () => {
    const { cluster, call, backup, target } = await open({ values: { 'version-retention': 600_000 } });
    await cluster.time.pass(1_000);
    const at = await call('KAHUNA.SET', 'k', 'good');
    await call('SET', 'k', 'bad');
    assert.equal(await (await restored(target, (await backup({ at })).id)).call('GET', 'k'), 'good');
    await assert.rejects(backup({ at: 5 }), /HISTORYGONE/);
  });

  it('is a full one when the chain of incremental ones is at its limit', async () => {
    const { cluster, call, backup, target: backupTarget } = await open();
    const made = [];
    for (const i of range(CHAIN_LENGTH_MAX + 1)) {
      await call('SET', `k${i % 5}`, i);
      await call('DEL', `k${(i + 3) % 5}`);
      await cluster.time.pass(5);
      made.push(await backup({ isIncremental: true }));
    }
    assert.deepEqual(
      made.map(({ base }) => base),
      [null, ...made.slice(0, -2).map(({ id }) => id), null],
    );
    const target = await restored(backupTarget, made.at(-2)!.id);
    assert.deepEqual(await target.call('MGET', 'k0', 'k1', 'k2', 'k3', 'k4'), ['30', '31', null, null, null]);
  });

  it('comes in bounded pages, and only for valid requests of users who may read all keys', async () => {
    const { cluster, call } = await open({ values: { 'version-retention': 600_000 } });
    await call('SET', 'k', 'v'.repeat(2_000_000));
    await call('RPUSH', 'list', ...range(200).map(() => 'v'.repeat(10_000)));
    const at = await call('KAHUNA.BACKUP', 'MOMENT');
    let cursor = '0';
    do {
      const [next, entries] = await call('KAHUNA.BACKUP', 'PAGE', at, cursor);
      assert.ok(entries.length < 600_000);
      cursor = next;
    } while (cursor !== '0');
    for (const bad of ['', 'x', '____', 'AAD_AAA'])
      await assert.rejects(call('KAHUNA.BACKUP', 'PAGE', at, bad), /invalid cursor/);
    await assert.rejects(call('KAHUNA.BACKUP', 'PAGE', 'now', 0), /must be an integer/);
    await assert.rejects(call('KAHUNA.BACKUP', 'PAGE', at + 4096 * 30_000, 0), /future|ahead/);
    await call('ACL', 'SETUSER', 'some', 'on', 'nopass', '+@all', '~app:*');
    await call('AUTH', 'some', 'x');
    await assert.rejects(call('KAHUNA.BACKUP', 'PAGE', at, 0), /NOPERM/);
    assert.deepEqual(cluster.failures, []);
  });
});
