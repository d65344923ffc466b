/** What a recovery takes from which survivor. */
import assert from 'node:assert/strict';
import { slotOfKey } from '../../src/base/slots.ts';
import { encodeRecordKey } from '../../src/storage/data/keys.ts';
import { BUILD_5 } from '../doubles/builds.ts';
import { Replay } from '../../src/recovery/replay.ts';
import { method } from '../simulation/planted/patch.ts';
import { A, B, contentOf, Disaster, fill } from './disaster.ts';

const statesOf = (report) => report.ranges.map(({ firstSlot, lastSlot, state }) => `${firstSlot}-${lastSlot} ${state}`);

describe('a recovery', () => {
  it('keeps all types, times of expiry, databases, users, scripts and functions, and no deleted key', async () => {
    const old = await Disaster.start({ values: { 'version-retention': 600_000, 'checkpoint-interval': 1_000 } });
    await old.call('SET', `${A}flushed`, 1);
    await old.call('FLUSHALL');
    await fill(old.call, A);
    await old.call('SWAPDB', 0, 2);
    await old.call('MSET', `${B}kept`, 1, `${B}deleted`, 1);
    await old.pass(2_500);
    await old.call('DEL', `${B}deleted`);
    await old.call('ACL', 'SETUSER', 'ann', 'on', '>secret', '+get');
    const sha = await old.call('SCRIPT', 'LOAD', 'return 7');
    await old.call('FUNCTION', 'LOAD', "#!lua name=lib\nredis.register_function('eight', function() return 8 end)");
    const content = await contentOf(old.call);
    const users = await old.call('ACL', 'LIST');

    const { report, call } = await old.recover([old.sourceOf('n3', 'machine-rotation')]);
    assert.deepEqual(await contentOf(call), content);
    assert.deepEqual(await call('ACL', 'LIST'), users);
    assert.deepEqual([await call('EVALSHA', sha, 0), await call('FCALL', 'eight', 0)], [7, 8]);
    assert.equal(report.keys, Object.keys(content).length);
    assert.deepEqual(statesOf(report), ['0-8191 uncertain', '8192-16383 uncertain']);
  });

  it('has an acknowledged write that the survivor did not know to be committed', async () => {
    const old = await Disaster.start();
    old.scene.isolate('n3');
    await old.call('SET', `${A}key`, 'acknowledged');
    const { report, call } = await old.recover(['n2']);
    assert.equal(await call('GET', `${A}key`), 'acknowledged');
    assert.equal(report.ranges[0].source.uncommittedEntries, 1);
  });

  it('takes each partition from the survivor that is ahead there, and knows when nothing is missing', async () => {
    const old = await Disaster.start();
    old.scene.cluster.network.cut('n1', 'n3');
    await old.call('SET', `${A}key`, 1);
    old.scene.cluster.network.cut('n2', 'n1');
    const other = await old.scene.cluster.client('n2');
    await other.call('SET', `${B}key`, '2');
    const { report, call } = await old.recover(['n3', 'n1']);
    assert.deepEqual(await call('MGET', `${A}key`, `${B}key`), ['1', '2']);
    assert.deepEqual(
      report.ranges.map(({ state, source }) => `${state} ${source.directory}`),
      ['complete n1', 'complete n3'],
    );
  });

  it('prefers the log of a later term to the longer one of a deposed leader', async () => {
    const old = await Disaster.start();
    old.scene.isolate('n1');
    for (let i = 0; i < 5; i++) {
      old.send('SET', `${A}key`, 'never committed').catch(() => undefined);
      await old.pass(1);
    }
    await old.scene.cluster.time.until(() => old.scene.leadersOf(1).some((name) => name !== 'n1'));
    await (await old.scene.cluster.client('n2')).call('SET', `${A}key`, 'acknowledged');
    const { call } = await old.recover(['n1', 'n2']);
    assert.equal(await call('GET', `${A}key`), 'acknowledged');
  });

  it('names the slots of which no survivor has a replica', async () => {
    const old = await Disaster.start({ values: { partitions: 3, 'replication-factor': 1 } });
    for (let i = 0; i < 60; i++) await old.call('SET', `key${i}`, i);
    const kept = (await old.call('KEYS', '*')).filter((key) => slotOfKey(key) >= 5461 && slotOfKey(key) < 10922);
    const { report, call } = await old.recover(['n2']);
    assert.deepEqual(statesOf(report), ['0-5460 missing', '5461-10921 complete', '10922-16383 missing']);
    assert.deepEqual((await call('KEYS', '*')).sort(), kept.sort());
  });

  it('asks for the number of partitions if the records do not tell it, and checks the answer', async () => {
    // A cluster that raises its version stores its list of members, which has the number.
    const builds = { n1: BUILD_5, n2: BUILD_5, n3: BUILD_5 };
    const old = await Disaster.start({ builds, values: { partitions: 3, 'replication-factor': 1 } });
    await old.call('SET', `${A}key`, 1);
    await assert.rejects(old.recover(['n1']), /--old-partitions/);
    await assert.rejects(old.recover(['n3'], { oldPartitions: 2 }), /do not fit a cluster of 2 partitions/);
    const { report } = await old.recover(['n1'], { oldPartitions: 3 });
    assert.deepEqual(statesOf(report), ['0-5460 complete', '5461-16383 missing']);
  });

  it('raises ephemeral tokens as far as durable ones if the metadata is lost', async () => {
    const old = await Disaster.start();
    await old.pass(100);
    const undo = method(
      Replay.prototype,
      'run',
      (run) =>
        function (logs) {
          return run.call(this, new Map([...logs].filter(([group]) => group !== 0)));
        },
    );
    const { report, call } = await old.recover(['n3']).finally(undo);
    assert.equal(report.metadata.state, 'missing');
    assert.ok(
      (await call('KAHUNA.LOCK', 'ACQUIRE', 'lock', 'ann', 'PX', 60_000, 'EPHEMERAL')) >= report.tokens.durable,
    );
  });

  it('grants no token and no sequence value that the lost nodes have given out', async () => {
    const old = await Disaster.start({ values: { partitions: 1 } });
    const grant = async (call, ...options) => {
      const token = await call('KAHUNA.LOCK', 'ACQUIRE', 'lock', 'ann', 'PX', 60_000, ...options);
      await call('KAHUNA.LOCK', 'RELEASE', 'lock', 'ann', ...options);
      return token;
    };
    await grant(old.call);
    await old.call('KAHUNA.SEQ', 'CREATE', 'orders');
    await old.call('KAHUNA.SEQ', 'CREATE', 'seats', 'MAX', 10);
    await old.pass(100);
    old.scene.isolate('n3');
    await old.pass(5_000);
    // The token of SET NX is a timestamp, far above any count of grants.
    await old.call('SET', 'lock', 1, 'NX', 'PX', 1);
    const durable = await grant(old.call);
    const ephemeral = await grant(old.call, 'EPHEMERAL');
    const value = await old.call('KAHUNA.SEQ', 'NEXT', 'orders');

    const { report, call } = await old.recover(['n3'], { advance: 100 });
    assert.ok((await grant(call)) > durable);
    assert.ok((await grant(call, 'EPHEMERAL')) > ephemeral);
    assert.equal(await call('KAHUNA.SEQ', 'NEXT', 'orders'), value + 100);
    assert.deepEqual(report.sequences.exhausted.first, ['seats']);
  });

  it('keeps the holders of a semaphore that are in pages, and fences them', async () => {
    const old = await Disaster.start({ values: { partitions: 1 } });
    const terms = ['PX', 10_000_000, 'LIMIT', 40];
    for (let i = 1; i <= 40; i++) await old.call('KAHUNA.SEMAPHORE', 'ACQUIRE', 'pool', `o${i}`, ...terms);
    await old.pass(100);
    const { call } = await old.recover(['n3'], { advance: 100 });
    assert.equal(await call('KAHUNA.SEMAPHORE', 'ACQUIRE', 'pool', 'late', ...terms), null);
    assert.equal(await call('KAHUNA.SEMAPHORE', 'EXTEND', 'pool', 'o33', 'PX', 60_000), 33);
    await assert.rejects(call('KAHUNA.FENCE', 'pool', 33), /FENCED/);
  });

  it('leaves out a damaged key, and names it', async () => {
    const old = await Disaster.start({ values: { 'checkpoint-interval': 1_000 } });
    await old.call('MSET', `${A}a`, 1, `${A}b`, 2, `${A}c`, 3);
    await old.pass(3_000);
    old.scene.cluster.machine('n2').device.flipBit(encodeRecordKey(1, 0, `${A}b`), 100);
    const { report, call } = await old.recover(['n2']);
    assert.deepEqual(await call('MGET', `${A}a`, `${A}b`, `${A}c`), ['1', null, '3']);
    assert.deepEqual(report.damaged.first, [{ directory: 'n2', slot: 1, key: `${A}b` }]);
  });

  it('prefers an intact replica to one in quarantine', async () => {
    const old = await Disaster.start();
    await old.call('SET', `${A}key`, 1);
    const { disk } = old.scene.cluster.machine('n1');
    await disk.makeDirectory('/data/quarantine');
    await disk.writeFileAtomically('/data/quarantine/1', Buffer.from('damaged'));
    assert.equal((await old.recover(['n1', 'n2'])).report.ranges[0].source.directory, 'n2');
    assert.equal((await old.recover(['n1'])).report.ranges[0].source.isQuarantined, true);
  });

  it('refuses directories of different clusters, even if these had the same settings', async () => {
    const [one, twin, other] = [
      await Disaster.start(),
      await Disaster.start(),
      await Disaster.start({ members: ['n1'] }),
    ];
    await one.call('SET', `${A}key`, 1);
    await twin.call('SET', `${A}key`, 2);
    await assert.rejects(one.recover(['n2', other.sourceOf('n1')]), /different clusters: their cluster ids differ/);
    await assert.rejects(one.recover(['n2', twin.sourceOf('n1')]), /different clusters: their logs contradict/);
  });
});
