/**
 * The backups that a node makes itself, under faults in virtual time. The task runs in this thread, with the code of
 * the real one.
 */
import assert from 'node:assert/strict';
import { mustFindChain, readBackup } from '../../src/backup/catalog.ts';
import { loadEntries } from '../../src/backup/load.ts';
import { runTask, withBuffers } from '../../src/backup/tasks.ts';
import { silentLogger } from '../../src/base/log.ts';
import { BackupJobs } from '../../src/server/backups/jobs.ts';
import type { BackupRunner } from '../../src/server/backups/runner.ts';
import { bank, open, range, THREE } from './virtual-cluster.ts';

const create = (bytesPerSecond: number) =>
  ({ action: 'create', location: 'memory', isIncremental: false, bytesPerSecond }) as const;

function jobsOf({ cluster: { time }, node, target }: Awaited<ReturnType<typeof open>>): BackupJobs {
  const runner: BackupRunner = (task, ask) => {
    let stop = (): void => undefined;
    const result = new Promise((resolve, reject) => {
      stop = () => reject(new Error('stopped'));
      const call = async (...argv: readonly string[]) => withBuffers(await ask(argv));
      runTask(task, target, { clock: time, timers: time, call }).then(resolve, reject);
    });
    return { result, stop };
  };
  const platform = { clock: time, timers: time };
  return new BackupJobs({ runner, cluster: node, platform, log: silentLogger });
}

describe('a backup that a node makes', () => {
  it('shows one point in time although the node is cut off for a while, and the backup outlasts its lease @slow', async () => {
    const world = await open(THREE);
    const { cluster, call, target: backupTarget } = world;
    for (const key of ['a', 'b', 'c']) await call('SET', key, 'x'.repeat(100_000));
    const { state, close, audit } = await bank(cluster);
    const jobs = jobsOf(world);
    const least = state.acknowledged;
    const creating = jobs.run('here', create(900));
    await cluster.time.until(() => jobs.running!.readBytes > 0);
    const most = state.acknowledged + 4;
    await cluster.time.pass(2_000);
    await close();
    // The second page is due after 111 seconds.
    await cluster.time.pass(100_000);
    for (const other of ['n2', 'n3']) {
      cluster.network.cut('n1', other);
      cluster.network.cut(other, 'n1');
    }
    await cluster.time.pass(30_000);
    cluster.network.healAll();
    await cluster.time.pass(220_000);
    await cluster.finished(creating);
    const target = await open();
    const entries = readBackup(backupTarget, await mustFindChain(backupTarget, undefined));
    await target.cluster.finished(loadEntries(target.node.backups, entries));
    const { sum, count } = await audit(target);
    assert.equal(sum, 0);
    assert.ok(count >= least && count <= most && most < state.acknowledged, `${least} <= ${count} <= ${most}`);
    assert.deepEqual(cluster.failures, []);
  });

  it('leaves no hold, at whichever step it is cancelled @slow', async () => {
    const world = await open(THREE);
    const { cluster, call } = world;
    await call('MSET', 'a', 1, 'b', 1, 'c', 1);
    const jobs = jobsOf(world);
    for (const delayMs of range(25)) {
      const ending = assert.rejects(jobs.run('here', create(1)));
      await cluster.time.pass(delayMs);
      assert.equal(await cluster.finished(jobs.cancel()), true);
      await ending;
      await cluster.time.pass(100);
      assert.deepEqual(await call('KAHUNA.HOLD', 'LIST'), [], `after ${delayMs} ms`);
    }
  });
});
