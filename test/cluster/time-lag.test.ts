/**
 * After its wall clock was set, a single node keeps its leases and times to live over restarts. Whole nodes in virtual
 * time, with a wall clock of their own.
 */
import { strict as assert } from 'node:assert';
import { silentLogger } from '../../src/base/log.ts';
import { TimeLag } from '../../src/cluster/members/time-lag.ts';
import { SmallCluster } from '../node/small-cluster.ts';

const HOUR_MS = 3_600_000;
/** Time until the node has noticed and stored a step of the clock. */
const NOTICED_MS = 1_000;

describe('the lag of partition time', () => {
  for (const forwardMs of [120, 500, 5 * HOUR_MS])
    it(`lets leases and times to live outlast a restart after the clock was set forward by ${forwardMs} ms`, async () => {
      const world = new SmallCluster({ values: { partitions: 2 } });
      let stepMs = 0;
      const clock = { monotonicMs: () => world.time.monotonicMs(), wallMs: () => world.time.wallMs() + stepMs };
      let node = await world.start('n1', { clock });
      await world.ready(node);
      let client = await world.client('n1');
      await client.call('SET', 'before', 'x', 'PX', String(HOUR_MS));
      await client.call('KAHUNA.LOCK', 'ACQUIRE', 'lock', 'me', 'PX', String(HOUR_MS));
      stepMs = forwardMs;
      const atMs = clock.wallMs() + HOUR_MS;
      await client.call('SET', 'after', 'x', 'PXAT', String(atMs));
      for (let restarts = 0; restarts < 3; restarts++) {
        await world.time.pass(NOTICED_MS);
        await world.finished(node.close(0));
        node = await world.start('n1', { clock });
        await world.ready(node);
        client = await world.client('n1');
        const leftMs = atMs - clock.wallMs();
        for (const key of ['before', 'after']) {
          const ttlMs = Number(await client.call('PTTL', key));
          assert.ok(Math.abs(ttlMs - leftMs) <= 100, `${key}: ${ttlMs} ms instead of ${leftMs}`);
        }
        assert.equal(await client.call('PEXPIRETIME', 'after'), atMs);
        assert.equal(await client.call('KAHUNA.LOCK', 'ACQUIRE', 'lock', 'other', 'PX', '1000'), null);
      }
      await world.finished(node.close(0));
      assert.deepEqual(world.failures, []);
    });

  it('is written when it has changed, and by single nodes only', async () => {
    const written: string[] = [];
    const disk = {
      list: () => Promise.resolve(['time-lag']),
      readFile: () => Promise.resolve(Buffer.from(written.at(-1) ?? 'nonsense')),
      writeFileAtomically: (path: string, content: Uint8Array) => {
        written.push(Buffer.from(content).toString());
        return path === '/data/time-lag' ? Promise.resolve() : Promise.reject(new Error(path));
      },
    };
    const time = { lagMs: 0 };
    const host = {
      disk,
      log: silentLogger,
      dataDirectory: '/data',
      replicas: { values: () => [{ time: { lagMs: 0 } }, { time }] },
    };
    const lag = new TimeLag({ ...host, topology: { others: [] } });
    const member = new TimeLag({ ...host, topology: { others: [2] } });
    await lag.load();
    assert.equal(lag.ms, 0, 'a file that holds no number says nothing');
    for (const ms of [0, 90, 1_900, 5_010, 5_090, 5_200, 100, 0, 7_000]) {
      time.lagMs = ms;
      lag.update();
      member.update();
      await lag.close();
    }
    assert.deepEqual(written, ['1900\n', '5000\n', '5200\n', '100\n', '7000\n']);
    const next = new TimeLag({ ...host, topology: { others: [] } });
    await next.load();
    assert.equal(next.ms, 7_000);
    await member.load();
    await member.close();
    const singleAgain = new TimeLag({ ...host, topology: { others: [] } });
    await singleAgain.load();
    assert.deepEqual([member.ms, singleAgain.ms], [0, 0], 'a start as a member discards the lag');
  });
});
