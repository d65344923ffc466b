/**
 * The walk over a partition for dead records. The tests of the leader state check its results; this one checks the
 * state that it leaves.
 */
import { strict as assert } from 'node:assert';
import { DEAD_MAX, Sweeper } from '../../src/partition/leader/sweeper.ts';
import { type Swept, SweptKeys } from '../../src/partition/leader/swept-keys.ts';
import type { ScannedRecord } from '../../src/partition/records/scanned-record.ts';
import { slotRange } from '../../src/storage/data/keys.ts';
import { sealRecord } from '../../src/storage/data/records.ts';
import { encodeKeyRecord } from '../support/key-records.ts';
import { newCollectionId } from '../../src/values/collections/large.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';
import { apply, contents, del, key, Node, put, SLOT } from '../storage/data/support.ts';
import { TestLeader } from './leader.ts';
import { A, World } from './transaction-world.ts';

const MINUTE_MS = 60_000;

/** The number of minutes in which the sweeper reads something. */
async function minutesOfWalking(leader: TestLeader, minutes: number): Promise<number> {
  const { swept } = leader.leaderState;
  const walked = new Set<number>();
  let minute = 0;
  swept.sweep = (records) => {
    walked.add(minute);
    return SweptKeys.prototype.sweep.call(swept, records);
  };
  for (; minute < minutes; minute++) {
    for (const ms of [MINUTE_MS, 250, 250, 250]) {
      leader.pass(ms);
      await leader.settle();
    }
  }
  return walked.size;
}

describe('sweeper', () => {
  it('walks once if there is an expiry index, whatever changes or expires', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'k', 'v', 'EX', '10000');
    assert.equal(await minutesOfWalking(leader, 70), 1);
    await leader.ask('SET', 'k', 'w', 'EX', '10000');
    assert.equal(await minutesOfWalking(leader, 5), 0);
  });

  it('walks again if the expiry index is lost', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'k', 'v', 'EX', '1000');
    assert.equal(await minutesOfWalking(leader, 5), 1);
    leader.loseIndexes();
    assert.equal(await minutesOfWalking(leader, 5), 5);
  });

  it('walks again if LevelDB did not have the flushed keys yet', async () => {
    const leader = await TestLeader.create();
    leader.submit('set', ['SET', 'k', 'v']);
    leader.submit('flush', ['FLUSHDB']);
    leader.endTurn();
    for (let step = 0; step < 4; step++) {
      leader.pass(250);
      for (let turn = 0; turn < 10; turn++) await drainPromises();
    }
    await leader.settle();
    assert.ok((await minutesOfWalking(leader, 5)) > 0);
  });

  it('deletes the pages of a flushed string whose key has got a shorter value, and then stops walking', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'k', 'v'.repeat(100_000));
    await leader.ask('FLUSHDB');
    await leader.ask('SET', 'k', 'w'.repeat(20_000));
    await minutesOfWalking(leader, 5);
    assert.equal(await minutesOfWalking(leader, 5), 0);
    assert.equal((await contents(leader.data, leader.range)).length, 1 + 2, 'the key and its two pages');
    leader.unloadAll();
    assert.equal(await leader.ask('GET', 'k'), `$20000 ${'w'.repeat(20_000)}`);
  });

  it('stops walking although collections are deleted all the time', async () => {
    const leader = await TestLeader.create();
    const members = Array.from({ length: 200 }, (_, i) => `member ${i}`);
    const { data, range } = leader;
    const iterate = data.iterate.bind(data);
    let walkCount = 0;
    data.iterate = (read, ...rest) => {
      if (Buffer.compare(read.start, range.start) === 0) walkCount++;
      return iterate(read, ...rest);
    };
    // The first walk meets a deleted collection before that is due.
    leader.pass(100);
    for (let minute = 0; minute < 10; minute++) {
      leader.submit('add', ['SADD', 'set', ...members]);
      leader.submit('delete', ['DEL', 'set']);
      await leader.settle();
      for (const ms of [150, 250, 250, 250, 250, MINUTE_MS]) {
        leader.pass(ms);
        await leader.settle();
      }
    }
    assert.equal(walkCount, 1);
    assert.deepEqual(await contents(data, range), []);
  });

  it('finds the deleted collections that it could not remember @slow', async () => {
    const leader = await TestLeader.create();
    const keys = Array.from({ length: DEAD_MAX + 100 }, (_, i) => `set ${i}`);
    for (const name of keys) leader.submit('add', ['SADD', name, 'm'.repeat(1_100)]);
    await leader.settle();
    await minutesOfWalking(leader, 4);
    await leader.ask('DEL', ...keys);
    await minutesOfWalking(leader, 30);
    assert.deepEqual(await contents(leader.data, leader.range), []);
  });

  it('leaves the flushed record of a key that a prepared transaction writes, so that scans find the key', async () => {
    const world = await World.create();
    const { leader } = world;
    await world.ask('SET', 'written', 'old');
    await world.ask('FLUSHDB');
    const writes = [{ namespace: 0, key: 'written', object: { value: 'new', expiresAtMs: 0 } }];
    const { timestamp } = await world.prepare(A, { writes });
    await minutesOfWalking(leader, 1);
    await world.resolve(A, timestamp + 1);
    assert.equal(await world.ask('KEYS', 'w*'), 'written');
  });

  it('without an index, walks a partition in which nothing expires only after a change', async () => {
    const leader = await TestLeader.create();
    leader.loseIndexes();
    await leader.ask('SET', 'k', 'v');
    assert.equal(await minutesOfWalking(leader, 70), 1);
    await leader.ask('SET', 'k', 'w');
    assert.equal(await minutesOfWalking(leader, 5), 1);
  });

  it('without an index, walks each minute while a key expires', async () => {
    const leader = await TestLeader.create();
    leader.loseIndexes();
    await leader.ask('SET', 'k', 'v', 'EX', '1000');
    assert.equal(await minutesOfWalking(leader, 5), 5);
  });

  it('without an index, walks each minute while a field expires that the walk passes over', async () => {
    const leader = await TestLeader.create();
    leader.loseIndexes();
    await leader.ask('HSET', 'h', ...Array.from({ length: 2_000 }, (_, i) => [`f${1_000 + i}`, 'v']).flat());
    await leader.ask('HEXPIRE', 'h', '1000', 'FIELDS', '1', 'f2999');
    leader.unloadAll();
    assert.equal(await minutesOfWalking(leader, 5), 5);
  });

  it('keeps up with a client that replaces collections faster than single steps delete them', async () => {
    const leader = await TestLeader.create();
    const members = Array.from({ length: 200 }, (_, i) => `member ${i}`);
    const { data, range } = leader;
    for (let step = 0; step < 20; step++) {
      for (let i = 0; i < 3; i++) {
        leader.submit('delete', ['DEL', 'set']);
        leader.submit('add', ['SADD', 'set', ...members]);
      }
      leader.pass(step === 0 ? 250 : 20);
      await leader.settle();
    }
    const snapshot = data.snapshot();
    const collections = (await contents(snapshot, range)).length / members.length;
    snapshot.release();
    assert.ok(collections < 12, `the elements of ${collections} sets of 60 are stored`);
  });

  it('keeps up with thousands of small collections that are deleted in a second', async () => {
    const leader = await TestLeader.create();
    const keys = Array.from({ length: 100 }, (_, i) => `set ${i}`);
    for (let step = 0; step < 20; step++) {
      for (const name of keys) leader.submit('add', ['SADD', name, 'm'.repeat(1_100)]);
      leader.submit('delete', ['DEL', ...keys]);
      leader.pass(step === 0 ? 250 : 20);
      await leader.settle();
    }
    const snapshot = leader.data.snapshot();
    const { length } = await contents(snapshot, leader.range);
    snapshot.release();
    assert.ok(length <= 3 * keys.length, `${length} of 2,000 sets are stored`);
  });

  it('walks although deleted collections are always waiting', async () => {
    const data = await new Node(1).open();
    const sealed = sealRecord(key('b'), 10, encodeKeyRecord('v', 0));
    await apply(data, 1, [{ ...put('b', '', 10), sealed }], 1);
    let isFound = false;
    const sweep = () => ((isFound = true), { count: 0, mayHoldExpired: false, areLasting: true });
    const target = {
      appliedIndex: 1,
      lastChangeIndex: 1,
      prefetchOwners: async () => undefined,
      sweep,
      wakeAt: () => undefined,
    };
    const sweeper = new Sweeper({ data, range: slotRange(SLOT, SLOT), group: 1, clock: new VirtualTime() }, target);
    for (let nowMs = 0; nowMs < 2_000; nowMs += 250) {
      sweeper.reclaim({ slot: SLOT, id: newCollectionId(new SeededRandom(nowMs)), index: 1 }, nowMs);
      sweeper.tick(nowMs);
      while (sweeper.nextMs === Number.POSITIVE_INFINITY) await drainPromises();
    }
    assert.ok(isFound);
  });

  it('walks on after a step that has met nothing but deleted keys', async () => {
    const data = await new Node(1).open({ history: { retentionMs: 1, heldFloor: 0 } });
    const deleted = Array.from({ length: 21_000 }, (_, i) => del(`a${i}`, 10, 0));
    const sealed = sealRecord(key('b'), 10, encodeKeyRecord('v', 0));
    await apply(data, 1, [...deleted, { ...put('b', '', 10), sealed }], 1);
    const found: string[] = [];
    let stepped = (): void => undefined;
    const sweep = (records: readonly ScannedRecord[]): Swept => {
      found.push(...records.map((record) => record.key));
      return { count: 0, mayHoldExpired: false, areLasting: true };
    };
    const prefetchOwners = () => Promise.resolve();
    const target = { isOver: false, isBusy: false, appliedIndex: 1, prefetchOwners, sweep, wakeAt: () => stepped() };
    const sweeper = new Sweeper({ data, range: slotRange(SLOT, SLOT), group: 1, clock: new VirtualTime() }, target);
    for (const expected of [[], ['b']]) {
      await new Promise<void>((resolve, reject) => {
        stepped = resolve;
        target.readFailed = reject;
        sweeper.tick(sweeper.nextMs);
      });
      assert.deepEqual(found, expected);
      assert.ok(sweeper.nextMs < MINUTE_MS, 'the walk has not ended');
    }
  });

  it('leaves no iterator open when it meets an unreadable record', async () => {
    const node = new Node(1);
    const data = await node.open();
    await apply(data, 1, [put('a', '1', 10)], 1);
    node.device.makeUnreadable(key('a'));
    const target = { isOver: false, isBusy: false, sweep: () => 0, wakeAt: () => undefined };
    const sweeper = new Sweeper({ data, range: slotRange(SLOT, SLOT), group: 1, clock: new VirtualTime() }, target);
    const error = await new Promise((failed) => {
      target.readFailed = failed;
      sweeper.tick(1_000);
    });
    assert.match(String(error), /rebuild this replica/);
    assert.equal(node.device.openIteratorCount, 0);
  });
});
