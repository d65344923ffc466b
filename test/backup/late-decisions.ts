/** A page that is asked for while the decision of a transaction is on its way must equal the one that is read later. */
import assert from 'node:assert/strict';
import { connect, open, range, THREE } from './virtual-cluster.ts';

/** `requestOf` gets a timestamp from before all transactions, and one from while a decision is late. */
export async function comparePagesAroundLateDecisions(
  requestOf: (before: number, at: number) => readonly unknown[],
): Promise<void> {
  const { cluster, node, call } = await open({ ...THREE, values: { partitions: 3, 'version-retention': 600_000 } });
  const { time, network } = cluster;
  await time.until(() => node.partitions().every(({ id, leader }) => id === leader));
  const before = await call('KAHUNA.BACKUP', 'MOMENT');
  const reader = await connect(cluster, 'n2');
  const writer = await connect(cluster, 'n3');
  // n1 leads the partition of b, and stops hearing from the coordinator at each step in turn.
  for (const delayMs of range(10)) {
    const written = writer('MSET', 'a', delayMs, 'b', delayMs);
    await time.pass(delayMs);
    network.cut('n3', 'n1');
    await time.pass(20);
    const request = requestOf(before, await cluster.finished(reader('KAHUNA.SET', '{b}mark', 1)));
    await time.pass(100);
    const page = reader(...request);
    await time.pass(50);
    network.healAll();
    await cluster.finished(Promise.all([written, page]));
    await time.pass(500);
    assert.deepEqual(await page, await cluster.finished(reader(...request)));
  }
}
