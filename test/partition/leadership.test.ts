/**
 * A replica becomes leader, and events that may interrupt this.
 */
import { strict as assert } from 'node:assert';
import { silentLogger } from '../../src/base/log.ts';
import { type LeadingReplica, Leadership } from '../../src/partition/leader/leadership.ts';
import { emptyPartitionState } from '../../src/partition/records/partition-state.ts';
import { RecordReader } from '../../src/partition/records/record-reader.ts';
import { BLANK_CONF } from '../../src/raft/membership.ts';
import { encodeRecordKey } from '../../src/storage/data/keys.ts';
import { sealRecord } from '../../src/storage/data/records.ts';
import type { RecordChange } from '../../src/storage/data/types.ts';
import { TRANSACTION_NAMESPACE } from '../../src/values/value.ts';
import { MemoryProcess } from '../doubles/memory-process.ts';
import { drainPromises, StepScheduler } from '../doubles/stepping.ts';
import { apply, Node, SLOT } from '../storage/data/support.ts';
import { encodeKeyRecord } from '../support/key-records.ts';

describe('a leader that reads which transactions are open', () => {
  it('is not surprised that the next leader has settled one before it was read', async () => {
    const scheduler = new StepScheduler();
    const data = await scheduler.until(new Node(1, { schedule: scheduler.schedule }).open());
    const key = encodeRecordKey(SLOT, TRANSACTION_NAMESPACE, '{0}p1.1.1');
    const change = (sealed: RecordChange['sealed'], timestamp: number): RecordChange => {
      return { key, sealed, timestamp, replaces: timestamp - 1 };
    };
    await scheduler.until(apply(data, 1, [change(sealRecord(key, 10, encodeKeyRecord('prepared', 0)), 10)], 1));

    const failures: unknown[] = [];
    const platform = {
      process: new MemoryProcess(),
      timers: { after: () => assert.fail('nothing waits'), endOfTick: scheduler.schedule },
    };
    const reader = new RecordReader(data, platform, () => SLOT);
    reader.onDamage = (error) => failures.push(error) > 0;
    reader.fail = (error) => failures.push(error);
    const state = emptyPartitionState({ ...BLANK_CONF, voters: [1, 2, 3] });
    const keyCounts = state.keyCounts.map((count, namespace) => (namespace === TRANSACTION_NAMESPACE ? 1 : count));
    const core = { role: 'leader', term: 2, lastIndex: 1 };
    const replica = {
      core,
      group: 1,
      log: silentLogger,
      data,
      reader,
      slots: { first: SLOT, last: SLOT },
      appliedIndex: 1,
      appliedState: { ...state, keyCounts },
      isQuarantined: false,
      servingChanged: () => assert.fail('it leads no more'),
    } as unknown as LeadingReplica;
    const leadership = new Leadership(replica, { readConsistency: 'quorum', leaseMs: 0 });
    leadership.noteRole({ role: 'leader', leader: 1, term: 2 });

    // The snapshot is taken, and read in the background. Meanwhile the next leader's entry is applied.
    Object.assign(core, { role: 'follower', term: 3 });
    leadership.noteRole({ role: 'follower', leader: 2, term: 3 });
    const settled = apply(data, 1, [change(null, 11)], 2);
    await drainPromises();
    await scheduler.step(1);
    await settled;
    await scheduler.drain();
    assert.deepEqual(failures, []);
  });
});
