/**
 * KAHUNA.TX BEGIN PESSIMISTIC on complete nodes: keys that the transaction has read or written stay locked until its
 * end, however long it lasts.
 */
import { strict as assert } from 'node:assert';
import { ErrorReply } from '../../src/resp/reply.ts';
import { SmallCluster } from './small-cluster.ts';

async function open(partitions: number) {
  const world = new SmallCluster({ values: { partitions } });
  await world.ready(await world.start('n1'));
  const [holder, other] = [await world.client('n1'), await world.client('n1')];
  await holder.call('MSET', 'a', '1', 'b', '1', 'c', '1');
  await holder.call('KAHUNA.TX', 'BEGIN', 'PESSIMISTIC', 'TIMEOUT', '60000');
  return { world, holder, other };
}

describe('a pessimistic transaction', () => {
  for (const partitions of [1, 4]) {
    it(`commits although it thought for longer than command-timeout (${partitions} partitions)`, async () => {
      const { world, holder } = await open(partitions);
      for (const key of ['a', 'b', 'c']) await holder.call('INCR', key);
      await world.time.pass(20_000);
      assert.equal(typeof (await holder.call('KAHUNA.TX', 'COMMIT')), 'number');
      assert.deepEqual(await holder.call('MGET', 'a', 'b', 'c'), ['2', '2', '2']);
    });

    it(`locks also what it writes without reading it (${partitions} partitions)`, async () => {
      const { world, holder, other } = await open(partitions);
      await holder.call('SET', 'a', 'mine');
      const refused = other.call('SET', 'a', 'theirs');
      await world.time.pass(6_000);
      const reply = await refused;
      assert.match(reply instanceof ErrorReply ? reply.text : '', /^TRYAGAIN /);
      assert.equal(typeof (await holder.call('KAHUNA.TX', 'COMMIT')), 'number');
      assert.equal(await other.call('GET', 'a'), 'mine');
    });
  }
});
