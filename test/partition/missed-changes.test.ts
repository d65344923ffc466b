/** What a leader reads of its last entries for a node that has missed some. */
import assert from 'node:assert/strict';
import { MissedChanges, type MissedChangesHost } from '../../src/partition/replica/missed-changes.ts';
import { CommittedChanges } from '../../src/partition/records/changes/committed-changes.ts';
import { emptyPartitionState } from '../../src/partition/records/partition-state.ts';
import { BLANK_CONF } from '../../src/raft/membership.ts';
import type { Entry } from '../../src/raft/types.ts';
import { TestLeader } from './leader.ts';

const ENTRIES = 1_000;
const BYTES_MAX = 1_000_000;
/** Entries that may be looked at in one piece: more would hold up the leader. */
const LOOKS_MAX = 250;

describe('missed changes', () => {
  let leader: TestLeader;
  /** The timestamp of the change in each entry. */
  const timestamps: number[] = [];
  let looks = 0;
  let firstIndex = 1;

  function host(): MissedChangesHost {
    const entry = (index: number): Entry | undefined => {
      looks++;
      const data = index < firstIndex ? undefined : leader.entries[index - 1];
      return data === undefined ? undefined : { type: 0, term: 1, index, data };
    };
    return { core: { entry }, applier: leader.applier, handedIndex: leader.entries.length };
  }

  /** The timestamps of all missed changes; null if they cannot all be told. */
  function missed(after: number): readonly number[] | null {
    looks = 0;
    const changes = MissedChanges.after(host(), after);
    if (changes === null) return null;
    const told: number[] = [];
    while (!changes.isAtEnd) {
      for (const { timestamp } of changes.next(BYTES_MAX) ?? assert.fail()) told.push(timestamp);
      assert.ok(looks <= LOOKS_MAX, String(looks));
      looks = 0;
    }
    return told;
  }

  before(async () => {
    leader = await TestLeader.create();
    for (let i = 0; i < ENTRIES; i++) {
      leader.submit('r', ['SET', `k${i % 7}`, 'v']);
      leader.endTurn();
    }
    await leader.settle();
    const reader = new CommittedChanges(emptyPartitionState(BLANK_CONF));
    for (const data of leader.entries)
      for (const { timestamp } of reader.take(data, BYTES_MAX) ?? assert.fail()) timestamps.push(timestamp);
    assert.equal(timestamps.length, ENTRIES);
  });

  it('are those after a timestamp, read piece by piece', () => {
    for (const at of [0, 1, 499, ENTRIES - 2, ENTRIES - 1])
      assert.deepEqual(missed(timestamps[at] ?? 0), timestamps.slice(at + 1));
    assert.deepEqual(missed(1), timestamps);
  });

  it('are told only if all entries since then are in memory', () => {
    firstIndex = 501;
    assert.equal(missed(timestamps[498] ?? 0), null);
    assert.deepEqual(missed(timestamps[500] ?? 0), timestamps.slice(501));
    const changes = MissedChanges.after(host(), timestamps[500] ?? 0);
    firstIndex = ENTRIES;
    assert.equal(changes?.next(BYTES_MAX), null);
    firstIndex = 1;
  });

  it('are not told across a flush or a swap, which change what records mean', async () => {
    for (const request of [['FLUSHDB'], ['SWAPDB', '0', '1']]) {
      const before = leader.applier.state.lastTimestamp;
      await leader.ask(...request);
      assert.equal(missed(before), null);
      assert.deepEqual(missed(leader.applier.state.lastTimestamp), []);
    }
  });
});
