/**
 * A node that shuts down drains its clients. Complete nodes in one virtual time; each client speaks for itself.
 */
import assert from 'node:assert/strict';
import { OK, Status } from '../../src/resp/reply.ts';
import { SmallCluster } from './small-cluster.ts';

describe('a node that shuts down', () => {
  it('lets clients go between their requests, and answers no command that has not run', async () => {
    const world = new SmallCluster();
    const node = await world.start('n1');
    await world.ready(node);
    const [idle, busy, blocked, inMulti, inTransaction] = [
      await world.client('n1'),
      await world.client('n1'),
      await world.client('n1'),
      await world.client('n1'),
      await world.client('n1'),
    ];
    blocked.send('BLPOP', 'list', '0');
    await inMulti.call('MULTI');
    await inTransaction.call('KAHUNA.TX', 'BEGIN');
    await world.time.pass(300);

    // It never pauses.
    await busy.call('INCR', 'busy');
    let answered = 1;
    const closing = node.close(5_000);
    while (!busy.isClosed) {
      busy.send('INCR', 'busy');
      await world.time.pass(10);
      answered += busy.take().length;
    }
    assert.ok(answered > 50 && idle.isClosed && blocked.isClosed && !inMulti.isClosed && !inTransaction.isClosed);
    assert.deepEqual(blocked.replies, []);
    assert.deepEqual(await inMulti.call('INCR', 'in-multi'), new Status('QUEUED'));
    assert.deepEqual(await inMulti.call('EXEC'), [1]);
    assert.deepEqual(await inTransaction.call('SET', 'in-transaction', '1'), OK);
    assert.equal(typeof (await inTransaction.call('KAHUNA.TX', 'COMMIT')), 'number');
    await world.finished(closing);
    assert.ok(inMulti.isClosed && inTransaction.isClosed);

    const again = await world.start('n1');
    await world.ready(again);
    const reader = await world.client('n1');
    assert.equal(await reader.call('GET', 'busy'), String(answered));
    assert.equal(await reader.call('GET', 'in-transaction'), '1');
    assert.deepEqual(world.failures, []);
    await world.finished(again.close(0));
  });
});
