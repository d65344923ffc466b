/**
 * The collector's memory and its pace. The model of history.slow.test.ts checks the versions that it deletes.
 */
import { strict as assert } from 'node:assert';
import { Garbage, type GarbageLimits } from '../../../src/storage/data/collector/garbage.ts';
import type { KeyValueStore } from '../../../src/storage/data/key-value-store.ts';
import { allRecords, encodeElementKey } from '../../../src/storage/data/keys.ts';
import { sealRecord } from '../../../src/storage/data/records.ts';
import type { RecordChange } from '../../../src/storage/data/types.ts';
import { usedMemory } from '../../doubles/used-memory.ts';
import { apply, del, Node, put, SLOT } from './support.ts';

describe('versions that wait to be collected', () => {
  it('take little memory, however long their keys are @slow', () => {
    const garbage = new Garbage({} as KeyValueStore);
    garbage.setVersionsMax(100);
    const before = usedMemory();
    for (let i = 1; i <= 20_000; i++) {
      const name = `${i}`.padEnd(8_000, '.');
      garbage.add(i % 2 === 0 ? del(name, i, i - 1) : put(name, '', i, i - 1), true);
    }
    const grownMb = (usedMemory() - before) / 1024 / 1024;
    assert.ok(grownMb < 20, `${grownMb.toFixed(1)} MB`);
  });

  it('keep nothing else in memory, whatever was allocated between them @slow', () => {
    const garbage = new Garbage({} as KeyValueStore);
    const before = usedMemory();
    const count = 20_000;
    for (let i = 1; i <= count; i++) {
      garbage.add(put(`key:${i}`, '', i, i - 1), true);
      // Allocated from the memory that Node.js shares between small buffers.
      assert.equal(Buffer.from('x'.repeat(1_000)).length, 1_000);
    }
    const each = (usedMemory() - before) / count;
    assert.ok(each < 1_000, `${each.toFixed(0)} bytes each`);
    garbage.prioritize();
  });
});

describe('the collector of old versions', () => {
  const HISTORY = { retentionMs: 1, heldFloor: 0, versionsMax: 0 };

  /** `replaces` is only an upper bound for an element, so the collector must read which version it was. */
  function element(name: number, timestamp: number, isDeleted: boolean): RecordChange {
    const key = encodeElementKey(SLOT, 'id', String(name));
    const sealed = isDeleted ? null : sealRecord(key, timestamp, Buffer.from('value'));
    return { key, sealed, timestamp, replaces: isDeleted ? timestamp - 1 : 0 };
  }

  /** Creates and deletes elements beside `liveCount` keys that stay. Returns the round trips that collect them all. */
  async function roundTripsFor(count: number, liveCount: number, garbageLimits: GarbageLimits): Promise<number> {
    // All operations that have begun complete together, as in one iteration of a busy event loop.
    let waiting: (() => void)[] = [];
    let roundTrips = 0;
    const complete = (): void => {
      const due = waiting;
      waiting = [];
      roundTrips++;
      for (const callback of due) callback();
    };
    const node = new Node(1, { schedule: (callback) => void (waiting.push(callback) === 1 && setImmediate(complete)) });
    const data = await node.open({ garbageLimits, history: HISTORY });
    const collectAll = async (floor: number): Promise<void> => {
      for (let stage = 0; stage < 3; stage++) {
        while (!(await data.collect(floor, 1_000)));
        await data.sync();
      }
    };
    await collectAll(30);
    await apply(
      data,
      1,
      Array.from({ length: liveCount }, (_, i) => put(`live:${i}`, 'value', 35)),
      1,
    );
    const liveRecords = node.device.volume(allRecords()).records;
    await apply(
      data,
      1,
      Array.from({ length: count }, (_, i) => element(i, 40, false)),
      2,
    );
    await apply(
      data,
      1,
      Array.from({ length: count }, (_, i) => element(i, 50, true)),
      3,
    );
    roundTrips = 0;
    await collectAll(60);
    assert.equal(node.device.volume(allRecords()).records, liveRecords);
    return roundTrips;
  }

  it('needs few round trips to the store for the versions of many elements', async () => {
    const roundTrips = await roundTripsFor(2_000, 0, { supersededCountMax: 5_000, tombstoneCountMax: 5_000 });
    assert.ok(roundTrips < 200, `${roundTrips} round trips`);
  });

  it('sweeps only the collection whose versions did not fit into its queue', async () => {
    const roundTrips = await roundTripsFor(200, 10_000, { supersededCountMax: 10, tombstoneCountMax: 5_000 });
    assert.ok(roundTrips < 40, `${roundTrips} round trips`);
  });

  it('sweeps a large store once for each share of it that has changed, and once when the changes have aged', async () => {
    const node = new Node(1);
    const data = await node.open({
      garbageLimits: { supersededCountMax: 0, tombstoneCountMax: 100 },
      history: HISTORY,
    });
    const names = Array.from({ length: 6_000 }, (_, i) => `key:${i}`);
    await apply(
      data,
      1,
      names.map((name) => put(name, 'old', 1)),
      1,
    );
    const { records } = node.device.volume(allRecords());
    /** A call that uses up its steps belongs to a sweep. */
    const sweeps = async (floor: number): Promise<number> => {
      let count = 0;
      while (!(await data.collect(floor, 10_000))) count++;
      return count;
    };
    assert.equal(await sweeps(1), 1);
    // The floor follows ten rounds behind. A sixteenth of the records has changed after 15 rounds.
    let count = 0;
    for (let round = 2; round < 42; round++) {
      const changes = names.splice(0, 50).map((name) => put(name, 'new', round, 1));
      await apply(data, 1, changes, round);
      count += await sweeps(round - 10);
    }
    assert.equal(count, 2);
    assert.equal(await sweeps(41), 1);
    assert.equal(node.device.volume(allRecords()).records, records);
  });

  it('collects tombstones although no checkpoint ever finds it idle', async () => {
    const node = new Node(1);
    const data = await node.open({ garbageLimits: { supersededCountMax: 1_000, tombstoneCountMax: 100 } });
    data.setHistory(HISTORY);
    for (let round = 1; round <= 50; round++) {
      const at = 10 * round;
      const names = Array.from({ length: 20 }, (_, i) => `${round}:${i}`);
      await apply(
        data,
        1,
        names.map((name) => put(name, 'value', at)),
        2 * round - 1,
      );
      await apply(
        data,
        1,
        names.map((name) => del(name, at + 1, at)),
        2 * round,
      );
      await data.collect(at + 1, 1_000);
    }
    const { records } = node.device.volume();
    assert.ok(records < 100, `${records} records are left of 1,000 deleted keys`);
  });
});
