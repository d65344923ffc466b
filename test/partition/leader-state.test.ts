/**
 * The leader state: the time of each answer, the order of requests, the answer to a repetition, and the state at the
 * end.
 */
import { strict as assert } from 'node:assert';
import { slotOfKey } from '../../src/base/slots.ts';
import { ReplicaDamaged } from '../../src/partition/damage.ts';
import { Suspend } from '../../src/partition/evaluate/evaluation-interrupts.ts';
import type { Job } from '../../src/partition/evaluate/job.ts';
import { CHANGES_BYTES_MAX, ENTRY_BYTES_MAX, BATCH_BYTES_MAX, WRITE_SLICE_MS } from '../../src/partition/limits.ts';
import type { ScannedRecord } from '../../src/partition/records/scanned-record.ts';
import { encodeRecordKey } from '../../src/storage/data/keys.ts';
import { specOf, TestLeader } from './leader.ts';

const HOLD = ['KAHUNA.LOCK', 'ACQUIRE', 'r', 'holder', 'PX', '60000'];
const wait = (owner: string, ms = 50_000, ttl = 60_000): string[] => [
  'KAHUNA.LOCK',
  'ACQUIRE',
  'r',
  owner,
  'PX',
  String(ttl),
  'WAIT',
  String(ms),
];
const release = (owner: string): string[] => ['KAHUNA.LOCK', 'RELEASE', 'r', owner];

describe('leader state', () => {
  it('answers a write when its entry has committed, not before', async () => {
    const leader = await TestLeader.create();
    leader.submit('set', ['SET', 'k', 'v']);
    leader.endTurn();
    assert.deepEqual(leader.answers, []);
    leader.commit();
    assert.deepEqual(leader.answers, ['set: +OK']);
  });

  it('lets a small batch grow while a larger one is overdue', async () => {
    const leader = await TestLeader.create();
    const mayCloseAfterWrite = (): boolean => {
      leader.submit('set', ['SET', 'k', 'v']);
      return leader.leaderState.answers.mayCloseBatch;
    };
    const threeWrites = (): boolean[] => [mayCloseAfterWrite(), mayCloseAfterWrite(), mayCloseAfterWrite()];
    assert.deepEqual(threeWrites(), [true, true, true]);
    leader.endTurn();
    assert.ok(leader.leaderState.answers.mayCloseBatch, 'an entry without requests may follow');
    assert.deepEqual(threeWrites(), [false, false, true]);
    leader.baseLatencyMs = 40;
    leader.endTurn();
    assert.ok(mayCloseAfterWrite());
    leader.nowMs += 40;
    assert.ok(!mayCloseAfterWrite());
    leader.commit();
    assert.ok(leader.leaderState.answers.mayCloseBatch);
  });

  it('answers at its deadline that the outcome of a write is open, also if the log has not taken it yet', async () => {
    const leader = await TestLeader.create();
    leader.submit('proposed', ['SET', 'k', 'v']);
    leader.endTurn();
    leader.submit('collected', ['SET', 'k', 'w']);
    leader.pass(leader.commandTimeoutMs);
    assert.deepEqual(
      leader.answers.map((answer) => answer.split(' ', 2).join(' ')),
      ['proposed: -UNCERTAIN', 'collected: -UNCERTAIN'],
    );
    assert.equal(await leader.ask('GET', 'k'), '$1 w');
  });

  it('answers a read when leadership is confirmed and the entries that it saw have committed', async () => {
    const leader = await TestLeader.create();
    leader.submit('set', ['SET', 'k', 'v']);
    leader.submit('get', ['GET', 'k']);
    leader.endTurn();
    assert.deepEqual(leader.answers, [], 'the write that it saw is not committed');
    leader.commit();
    assert.deepEqual(leader.answers, ['set: +OK', 'get: $1 v']);
  });

  it('answers a read of a swapped database only when the swap has committed', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'k', 'v');
    await leader.ask('COPY', 'k', 'k', 'DB', '1');
    leader.submit('swap', ['SWAPDB', '0', '1']);
    leader.submit('get', ['GET', 'k']);
    leader.endTurn();
    assert.deepEqual(leader.answers, []);
    leader.commit();
    assert.deepEqual(leader.answers, ['swap: +OK', 'get: $1 v']);
  });

  it('wakes who waits for a key when a swap brings the key', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'other', 'v');
    await leader.ask('MOVE', 'other', '1');
    for (const key of ['other', 'absent']) {
      leader.submitOwn(key, (view, args) => {
        const found = view.find(args.database, key);
        return found === undefined
          ? view.waitFor([{ namespace: args.database, key: key }], view.firstRunMs + 60_000)
          : 'found';
      });
    }
    await leader.settle();
    assert.deepEqual(leader.answers, []);
    leader.submit('swap', ['SWAPDB', '0', '1']);
    await leader.settle();
    assert.deepEqual(leader.answers, ['swap: +OK', 'other: $5 found']);
    leader.submit('set', ['SET', 'absent', 'v']);
    await leader.settle();
    assert.deepEqual(leader.answers.slice(2), ['set: +OK', 'absent: $5 found']);
  });

  it('answers a read of an absent key only when its deletion has committed', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'k', 'v');
    leader.submit('del', ['DEL', 'k']);
    leader.submit('get', ['GET', 'k']);
    leader.endTurn();
    assert.deepEqual(leader.answers, []);
    leader.commit();
    assert.deepEqual(leader.answers, ['del: :1', 'get: $-1']);
  });

  it('tells of a key that came and went at once only when that has committed: its version could be given out again', async () => {
    const leader = await TestLeader.create();
    leader.submit('set', ['SET', 'k', 'v', 'PXAT', '1']);
    leader.submit('get', ['GET', 'k'], { supporter: 2 });
    leader.endTurn();
    assert.deepEqual(leader.answers, []);
    leader.commit();
    assert.deepEqual(leader.answers, ['set: +OK', 'get: $-1']);
  });

  it('answers at once under a lease, unless what was seen is not committed', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'k', 'v');
    leader.isLeaseValid = true;
    leader.submit('get', ['GET', 'k']);
    assert.deepEqual(leader.answers, ['get: $1 v']);
    leader.submit('set', ['SET', 'k', 'w']);
    leader.submit('get', ['GET', 'k']);
    assert.equal(leader.answers.length, 1);
    await leader.settle();
    assert.deepEqual(leader.answers.slice(1), ['set: +OK', 'get: $1 w']);
  });

  it('answers at once who comes with the support of another voter, if the two are a majority', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'k', 'v');
    leader.submit('get', ['GET', 'k'], { supporter: 2 });
    assert.deepEqual(leader.answers, ['get: $1 v']);
    leader.submit('set', ['SET', 'k', 'w']);
    leader.submit('unsettled', ['GET', 'k'], { supporter: 2 });
    assert.equal(leader.answers.length, 1, 'what it saw is not committed');
    await leader.settle();
    leader.voterCount = 5;
    leader.submit('five', ['GET', 'k'], { supporter: 2 });
    assert.equal(leader.answers.length, 3, 'two of five are no majority');
    await leader.settle();
    assert.deepEqual(leader.answers.slice(1), ['set: +OK', 'unsettled: $1 w', 'five: $1 w']);
  });

  it('confirms by a round what it answers later than when the support came', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SETRANGE', 'long', '399999', 'x');
    leader.unloadAll();
    const job = leader.submit('long', ['STRLEN', 'long'], { supporter: 2 });
    assert.equal(job.supporter, 0);
    await leader.settle();
    assert.deepEqual(leader.answers, ['long: :400000']);
  });

  it('puts all writes of a turn into one entry', async () => {
    const leader = await TestLeader.create();
    for (let i = 0; i < 5; i++) leader.submit(`${i}`, ['INCR', 'k']);
    leader.endTurn();
    assert.equal(leader.entries.length, 1);
    leader.commit();
    assert.deepEqual(leader.answers, ['0: :1', '1: :2', '2: :3', '3: :4', '4: :5']);
  });

  it('leaves nothing of a request that failed in the entry', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'k', 'text');
    leader.submit('incr', ['INCR', 'k']);
    await leader.settle();
    assert.deepEqual(leader.answers, ['incr: -ERR value is not an integer or out of range']);
    assert.equal(leader.entries.length, 1);
  });

  it('reads keys again that have left memory, long ones in the background', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SETRANGE', 'long', '399999', 'x');
    await leader.ask('SET', 'short', 's');
    leader.unloadAll();
    assert.equal(leader.leaderState.residentKeys, 0);
    assert.equal(await leader.ask('GET', 'short'), '$1 s');
    assert.equal(await leader.ask('STRLEN', 'long'), ':400000');
    leader.unloadAll();
    leader.submit('count', ['BITCOUNT', 'long'], { sessionOrder: 7 });
    leader.submit('behind', ['APPEND', 'long', 'y'], { sessionOrder: 7 });
    leader.submit('other', ['GET', 'short'], { sessionOrder: 8 });
    await leader.settle();
    assert.deepEqual(leader.answers, ['other: $1 s', 'count: :4', 'behind: :400001']);
  });

  it('reads several long keys that do not fit into memory together', async () => {
    const leader = await TestLeader.create();
    for (const key of ['a', 'b', 'c']) await leader.ask('SETRANGE', key, '399999', 'x');
    leader.unloadAll();
    leader.budget.limitBytes = 500_000;
    const nextTick = leader.reader.nextTick.bind(leader.reader);
    let loads = 0;
    leader.reader.nextTick = async () => {
      loads++;
      await nextTick();
      // Memory is checked while another key is being loaded.
      leader.leaderState.runDue();
      leader.leaderState.runDue();
    };
    leader.submit('one', ['BITOP', 'OR', 'd', 'a', 'b', 'c']);
    leader.submit('two', ['BITOP', 'AND', 'd', 'c', 'b', 'a']);
    await leader.settle();
    await leader.settle();
    assert.deepEqual([...leader.answers].sort(), ['one: :400000', 'two: :400000']);
    assert.ok(loads > 0 && loads < 20, `${loads} loads`);
    leader.leaderState.runDue();
    leader.leaderState.runDue();
    assert.ok(leader.leaderState.residentBytes <= 500_000, 'nothing stays pinned');
  });

  it('does not load for a request beyond its deadline', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SETRANGE', 'long', '399999', 'x');
    leader.unloadAll();
    leader.submit('get', ['GET', 'long'], { deadlineMs: leader.nowMs, sessionOrder: 7 });
    leader.submit('behind', ['GET', 'k'], { sessionOrder: 7 });
    await leader.settle();
    assert.deepEqual(leader.answers, ['get: -TRYAGAIN its keys could not be loaded in time', 'behind: $-1']);
  });

  it('refuses a write that waits for eviction at its deadline, and names the reason', async () => {
    const leader = await TestLeader.create();
    const argv = ['SET', 'k', 'v'];
    const run = (): never => {
      throw new Suspend({ kind: 'eviction' });
    };
    const { deadlineMs } = leader.submitSpec('set', { ...specOf(argv), run }, argv);
    await leader.settle();
    assert.deepEqual(leader.answers, []);
    leader.pass(deadlineMs - leader.nowMs + 100);
    assert.match(leader.answers.join(), /^set: -TRYAGAIN .*max-data-size$/);
    assert.equal(leader.leaderState.waitTable.hasEvictionWaits, false);
  });

  it('runs nothing for a client that went while its key was loaded', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SETRANGE', 'long', '399999', 'x');
    leader.unloadAll();
    const job = leader.submit('replace', ['GETSET', 'long', 'y'], { sessionOrder: 7 });
    leader.submit('behind', ['STRLEN', 'long'], { sessionOrder: 7 });
    leader.leaderState.cancel(job);
    await leader.settle();
    assert.deepEqual(leader.answers, ['behind: :400000']);
  });

  describe('waiting', () => {
    it('notes when it logs the reply of a blocking command, because a repetition depends on its age', async () => {
      const leader = await TestLeader.create();
      await leader.ask('RPUSH', 'list', 'element');
      leader.nowMs += 7;
      assert.equal(leader.submit('pop', ['BLPOP', 'list', '0']).loggedMs, leader.nowMs);
    });

    it('serves those who wait first come first served', async () => {
      const leader = await TestLeader.create();
      leader.submit('holder', HOLD);
      for (const owner of ['a', 'b', 'c']) leader.submit(owner, wait(owner));
      await leader.settle();
      for (const owner of ['holder', 'a', 'b']) {
        leader.submit(`${owner} releases`, release(owner));
        await leader.settle();
      }
      assert.deepEqual(leader.answers, [
        'holder: :1',
        'holder releases: :1',
        'a: :2',
        'a releases: :1',
        'b: :3',
        'b releases: :1',
        'c: :4',
      ]);
    });

    it('lets no request overtake a waiting one', async () => {
      const leader = await TestLeader.create();
      leader.submit('holder', HOLD);
      leader.submit('a', wait('a'));
      leader.submit('release', release('holder'));
      leader.submit('late', wait('late', 0));
      await leader.settle();
      assert.deepEqual(leader.answers, ['holder: :1', 'release: :1', 'a: :2', 'late: $-1']);
    });

    it('takes a client that is gone out of the queue', async () => {
      const leader = await TestLeader.create();
      leader.submit('holder', HOLD);
      const gone = leader.submit('gone', wait('gone'));
      leader.submit('next', wait('next'));
      leader.leaderState.cancel(gone);
      leader.submit('release', release('holder'));
      await leader.settle();
      assert.deepEqual(leader.answers, ['holder: :1', 'release: :1', 'next: :2']);
    });

    it('releases the requests behind a client that has left', async () => {
      const leader = await TestLeader.create();
      leader.submit('holder', HOLD);
      const gone = leader.submit('gone', wait('gone'), { sessionOrder: 5 });
      leader.submit('behind', ['SET', 'k', 'v'], { sessionOrder: 5 });
      await leader.settle();
      assert.deepEqual(leader.answers, ['holder: :1']);
      leader.leaderState.cancel(gone);
      await leader.settle();
      assert.deepEqual(leader.answers, ['holder: :1', 'behind: +OK']);
    });

    it('answers nil when the time to wait is over', async () => {
      const leader = await TestLeader.create();
      leader.submit('holder', HOLD);
      leader.submit('a', wait('a', 100));
      await leader.settle();
      leader.pass(99);
      await leader.settle();
      assert.deepEqual(leader.answers, ['holder: :1']);
      leader.pass(1);
      await leader.settle();
      assert.deepEqual(leader.answers, ['holder: :1', 'a: $-1']);
    });

    it('goes on for the rest of its time, queued by how long it has waited, after it has waited at another leader', async () => {
      const leader = await TestLeader.create();
      leader.submit('holder', HOLD);
      leader.submit('new', wait('new'));
      leader.submit('old', wait('old', 1_000), { isRetry: true, waitedMs: 900 });
      leader.submit('older', wait('older'), { isRetry: true, waitedMs: 950 });
      await leader.settle();
      leader.submit('release', release('holder'));
      await leader.settle();
      assert.deepEqual(leader.answers, ['holder: :1', 'release: :1', 'older: :2']);
      leader.pass(99);
      await leader.settle();
      assert.equal(leader.answers.length, 3);
      leader.pass(1);
      await leader.settle();
      assert.deepEqual(leader.answers.slice(3), ['old: $-1']);
      leader.submit('release', release('older'));
      await leader.settle();
      assert.deepEqual(leader.answers.slice(4), ['release: :1', 'new: :3']);
    });

    it('can be ended as if its time were over, which releases the requests behind it', async () => {
      const leader = await TestLeader.create();
      leader.submit('holder', HOLD);
      const a = leader.submit('a', wait('a'), { sessionOrder: 5 });
      leader.submit('behind', ['SET', 'k', 'v'], { sessionOrder: 5 });
      await leader.settle();
      assert.equal(leader.leaderState.requests.unblock(a, 'timeout'), true);
      await leader.settle();
      assert.equal(leader.leaderState.requests.unblock(a, 'timeout'), false, 'it waits no more');
      leader.submit('release', release('holder'));
      await leader.settle();
      assert.deepEqual(leader.answers, ['holder: :1', 'a: $-1', 'behind: +OK', 'release: :1']);
    });

    it('ends from outside with an error', async () => {
      const leader = await TestLeader.create();
      leader.submit('holder', HOLD);
      const a = leader.submit('a', wait('a'), { sessionOrder: 5 });
      leader.submit('behind', ['SET', 'k', 'v'], { sessionOrder: 5 });
      await leader.settle();
      assert.equal(leader.leaderState.requests.unblock(a, 'error'), true);
      leader.submit('release', release('holder'));
      await leader.settle();
      assert.deepEqual(leader.answers, [
        'holder: :1',
        'a: -UNBLOCKED client unblocked via CLIENT UNBLOCK',
        'behind: +OK',
        'release: :1',
      ]);
    });

    it('waits no more after a repetition that says so', async () => {
      const leader = await TestLeader.create();
      leader.submit('holder', HOLD);
      await leader.settle();
      leader.submit('a', wait('a'), { isRetry: true, isUnblocked: true });
      await leader.settle();
      assert.deepEqual(leader.answers, ['holder: :1', 'a: $-1']);
    });

    for (const [outcome, fullness, waitMs, answers] of [
      ['answered', 0, 100, ['a: $-1', 'behind: $-1']],
      ['refused', 2, 60_000, ['a: -TRYAGAIN', 'behind: -TRYAGAIN']],
    ] as const)
      it(`is ${outcome} once if the log is full when it is woken, and so is the request behind it`, async () => {
        const leader = await TestLeader.create();
        leader.submit('holder', HOLD);
        leader.submit('a', wait('a', 100), { sessionOrder: 5 });
        leader.submit('behind', ['GET', 'k'], { sessionOrder: 5 });
        await leader.settle();
        leader.isBackedUp = true;
        leader.fullnessForShort = 2;
        leader.pass(100);
        leader.pass(100);
        leader.fullnessForShort = fullness;
        leader.pass(waitMs);
        await leader.settle();
        assert.deepEqual(
          leader.answers.map((answer) => answer.split(' ').slice(0, 2).join(' ')),
          ['holder: :1', ...answers],
        );
      });

    it('keeps its place if it times out in the queue of a full log, and is repeated', async () => {
      const leader = await TestLeader.create();
      leader.submit('holder', wait('holder', 0, 100));
      leader.submit('a', wait('a'));
      await leader.settle();
      leader.pass(60);
      await leader.settle();
      [leader.isBackedUp, leader.fullnessForShort] = [true, 2];
      while (leader.answers.length === 1) leader.pass(100);
      assert.match(leader.answers[1], /^a: -TRYAGAIN/);
      [leader.isBackedUp, leader.fullnessForShort] = [false, 0];
      leader.pass(100);
      await leader.settle();
      leader.submit('b', wait('b', 0));
      leader.submit('a again', wait('a'), { isRetry: true });
      await leader.settle();
      assert.deepEqual(leader.answers.slice(2), ['b: $-1', 'a again: :2']);
    });

    it('serves a waiter when the lease of the holder ends, once', async () => {
      const leader = await TestLeader.create();
      leader.submit('holder', wait('holder', 0, 100));
      leader.submit('a', wait('a'));
      leader.submit('b', wait('b'));
      await leader.settle();
      leader.pass(100);
      await leader.settle();
      assert.deepEqual(leader.answers, ['holder: :1', 'a: :2']);
      assert.equal(leader.entries.length, 2);
    });
  });

  describe('accesses', () => {
    /** Minutes for which the key is idle, a minute later. */
    const idle = async (leader: TestLeader): Promise<number> => {
      leader.nowMs += 60_000;
      leader.leaderState.closeBatch();
      const seconds = await leader.ask('OBJECT', 'IDLETIME', 'k');
      return Math.round(Number(seconds.slice(1)) / 60);
    };

    it('are not counted for clients that asked for that, except by TOUCH', async () => {
      const leader = await TestLeader.create();
      await leader.ask('SET', 'k', 'v');
      assert.equal(await idle(leader), 1);
      leader.submit('get', ['GET', 'k'], { isNoTouch: true });
      await leader.settle();
      assert.equal(await idle(leader), 2);
      leader.submit('get', ['GET', 'k']);
      await leader.settle();
      assert.equal(await idle(leader), 1);
      leader.submit('touch', ['TOUCH', 'k', 'absent'], { isNoTouch: true });
      await leader.settle();
      assert.equal(leader.answers.at(-1), 'touch: :1');
      assert.equal(await idle(leader), 1);
    });

    /** Each access raises the counter by one. */
    const counting = async (): Promise<TestLeader> => {
      const leader = await TestLeader.create();
      const settings = { ...leader.encodingLimits(), 'lfu-log-factor': 0 };
      leader.encodingLimits = () => settings;
      return leader;
    };

    it('count once for each command, and not for those that only inspect the key', async () => {
      const leader = await counting();
      const fields = Array.from({ length: 600 }, (_, i) => `f${i} v`).join(' ');
      for (const commands of [
        ['SET k 1', 'GET k', 'INCR k', 'SET k 2', 'TOUCH k'],
        ['RPUSH k a', 'RPUSH k b c', 'LPOP k', 'LRANGE k 0 -1'],
        [`HSET k ${fields}`, 'HSET k a 1 b 2', 'HGET k a', 'HDEL k a b', 'HLEN k'],
      ]) {
        for (const [i, command] of commands.entries()) {
          await leader.ask(...command.split(' '));
          await leader.ask('TYPE', 'k');
          assert.equal(await leader.ask('OBJECT', 'FREQ', 'k'), `:${5 + i}`, command.slice(0, 20));
        }
        await leader.ask('DEL', 'k');
      }
    });

    it('count less with each minute, and can be restored', async () => {
      const leader = await counting();
      await leader.ask('RESTORE', 'k', '0', '\x00\x01v\x09\x00A\xfa\x9f~M\xbe\xe9\x7f', 'FREQ', '100');
      await idle(leader);
      await idle(leader);
      assert.equal(await leader.ask('OBJECT', 'FREQ', 'k'), ':98');
      await leader.ask('GET', 'k');
      assert.equal(await leader.ask('OBJECT', 'FREQ', 'k'), ':99');
    });
  });

  describe('a tick that has taken long enough', () => {
    /** From here on the clock advances with each reading. */
    const slow = async (stepMs: number): Promise<TestLeader> => {
      const leader = await TestLeader.create();
      leader.clock.monotonicMs = () => {
        leader.nowMs += stepMs;
        return leader.nowMs;
      };
      return leader;
    };

    it('is also one that has put together long answers @slow', async () => {
      const leader = await TestLeader.create();
      await leader.ask('SET', 'k', 'x'.repeat(2 ** 20));
      for (let i = 0; i < 100; i++) leader.submit(`get${i}`, ['GET', 'k']);
      leader.endTurn();
      leader.commit();
      assert.ok(leader.answers.length > 0 && leader.answers.length <= 20, `${leader.answers.length}`);
      for (let turn = 0; turn < 100 && leader.answers.length < 100; turn++) {
        leader.leaderState.nextSlice();
        leader.endTurn();
      }
      assert.equal(leader.answers.length, 100);
      assert.match(leader.answers[99] ?? '', /^get99: /);
    });

    it('evaluates what comes later in the next ticks, in order, and wakes for them', async () => {
      const leader = await slow(0.4 * WRITE_SLICE_MS);
      leader.submit('a', ['MSET', 'k', '1']);
      leader.submit('b', ['MSET', 'k', '2']);
      leader.submit('c', ['GET', 'k']);
      leader.submit('d', ['SET', 'k', '3']);
      leader.wakes = 0;
      leader.endTurn();
      leader.commit();
      assert.deepEqual(leader.answers, ['a: +OK', 'b: +OK']);
      leader.submit('e', ['GET', 'k']);
      assert.ok(leader.wakes > 0);
      for (let turn = 0; turn < 6; turn++) {
        leader.leaderState.nextSlice();
        leader.endTurn();
        leader.commit();
      }
      assert.deepEqual(leader.answers.slice(2), ['c: $1 2', 'd: +OK', 'e: $1 3']);
    });

    it('refuses what waits beyond its deadline, runs nothing for clients that are gone, and returns the rest', async () => {
      const leader = await slow(60);
      leader.submit('a', ['MSET', 'k', '1']);
      leader.submit('late', ['SET', 'k', '2'], { deadlineMs: leader.nowMs + 1 });
      const gone = leader.submit('gone', ['SET', 'k', '3']);
      const rest = leader.submit('rest', ['GET', 'k']);
      leader.leaderState.cancel(gone);
      leader.leaderState.runDue();
      assert.match(leader.answers[0] ?? '', /^late: -TRYAGAIN/);
      const [a, ...returned] = leader.begin();
      assert.ok(a !== undefined);
      assert.deepEqual(returned, [rest]);
    });

    it('lets what was held behind a waiting request go before it', async () => {
      const leader = await slow(60);
      leader.submit('holder', HOLD);
      leader.submit('a', wait('a'), { sessionOrder: 5 });
      leader.submit('first', ['SET', 'k', '1'], { sessionOrder: 5 });
      leader.submit('release', release('holder'));
      leader.submit('long', ['MSET', 'x', '1']);
      leader.submit('second', ['GET', 'k'], { sessionOrder: 5 });
      for (let turn = 0; turn < 6; turn++) {
        leader.leaderState.nextSlice();
        leader.endTurn();
        leader.commit();
      }
      assert.equal(leader.answers.at(-1), 'second: $1 1');
    });
  });

  describe('statistics', () => {
    const lookups = ({ keyspaceStats }: TestLeader): readonly number[] => {
      const { hits, misses } = keyspaceStats;
      keyspaceStats.reset();
      return [hits, misses];
    };

    it('count what commands that read have found, also inside transactions, and no other look-ups', async () => {
      const leader = await TestLeader.create();
      await leader.ask('MSET', 'a', '1', 'b', '2');
      await leader.ask('SET', 'a', '1', 'XX');
      await leader.ask('INCR', 'absent');
      await leader.ask('DEL', 'absent');
      await leader.ask(...HOLD);
      await leader.ask('KAHUNA.LOCK', 'INFO', 'r');
      await leader.ask('SCAN', '0');
      assert.deepEqual(lookups(leader), [0, 0]);
      await leader.ask('MGET', 'a', 'b', 'absent');
      assert.deepEqual(lookups(leader), [2, 1]);
      await leader.ask('SET', 'a', '2', 'GET');
      assert.deepEqual(lookups(leader), [1, 0]);
      leader.submitTransaction('exec', [
        ['INCR', 'a'],
        ['GET', 'a'],
        ['TTL', 'absent'],
        ['SET', 'b', '1', 'NX'],
      ]);
      await leader.settle();
      assert.deepEqual(lookups(leader), [1, 1]);
    });

    it('count a look-up once, however often its keys had to be loaded, and also if the command failed', async () => {
      const leader = await TestLeader.create();
      await leader.ask('SETRANGE', 'long', '399999', 'x');
      leader.unloadAll();
      await leader.ask('MGET', 'absent', 'long');
      assert.deepEqual(lookups(leader), [1, 1]);
      await leader.ask('BITCOUNT', 'long', '0', 'x');
      await leader.ask('GETDEL', 'absent');
      await leader.ask(...HOLD);
      leader.submitTransaction('exec', [
        ['GET', 'long'],
        ['KAHUNA.FENCE', 'r', '1'],
        ['GET', 'absent'],
      ]);
      await leader.settle();
      assert.deepEqual(lookups(leader), [2, 2]);
    });

    it('count keys that expired once each, and values that left memory', async () => {
      const leader = await TestLeader.create();
      for (const key of ['a', 'b', 'c', 'd']) await leader.ask('SET', key, 'v', 'PX', '100');
      leader.nowMs += 100;
      leader.leaderState.closeBatch();
      leader.submitTransaction('exec', [
        ['RENAME', 'a', 'x'],
        ['GET', 'a'],
        ['GET', 'b'],
      ]);
      leader.submit('rename', ['RENAME', 'c', 'x']);
      await leader.settle();
      leader.pass(10);
      await leader.settle();
      assert.equal(leader.keyspaceStats.expiredKeys, 4);
      await leader.ask('SET', 'k', 'v');
      leader.unloadAll();
      assert.ok(leader.keyspaceStats.unloadedKeys > 0);
    });
  });

  describe('repetition', () => {
    it('gets the recorded answer, also before the entry has committed, and changes nothing', async () => {
      const leader = await TestLeader.create();
      leader.submit('first', ['INCR', 'k'], { counter: 50 });
      leader.submit('again', ['INCR', 'k'], { counter: 50, isRetry: true });
      leader.submit('new', ['INCR', 'k'], { counter: 51, isRetry: true });
      await leader.settle();
      leader.submit('late', ['INCR', 'k'], { counter: 50, isRetry: true });
      await leader.settle();
      assert.deepEqual([...leader.answers].sort(), ['again: :1', 'first: :1', 'late: :1', 'new: :2']);
      assert.equal(await leader.ask('GET', 'k'), '$1 2');
    });

    it('is neither answered nor applied while what a snapshot brought cannot be read', async () => {
      const leader = await TestLeader.create();
      const fill = leader.fillLedger.bind(leader);
      leader.submit('first', ['INCR', 'k'], { counter: 50 });
      leader.fillLedger = () => {
        throw new ReplicaDamaged();
      };
      leader.submit('again', ['INCR', 'k'], { counter: 50, isRetry: true });
      await leader.settle();
      assert.deepEqual(leader.answers, ['first: :1']);
      leader.fillLedger = fill;
      leader.leaderState.nextSlice();
      await leader.settle();
      assert.deepEqual(leader.answers, ['first: :1', 'again: :1']);
    });

    it('is found by the next leader', async () => {
      const leader = await TestLeader.create();
      leader.submit('first', ['INCR', 'k'], { counter: 50 });
      await leader.settle();
      leader.begin();
      leader.submit('again', ['INCR', 'k'], { counter: 50, isRetry: true });
      await leader.settle();
      assert.deepEqual(leader.answers, ['first: :1', 'again: :1']);
      // WAIT counts the replicas that hold the entry in which the write was applied.
      const [first, again] = leader.indices;
      assert.ok(first !== undefined && first > 0);
      assert.equal(again, first);
    });
  });

  it('returns all waiting requests when it ends, and drops uncommitted changes', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'k', 'old');
    await leader.ask('SETRANGE', 'long', '399999', 'x');
    leader.unloadAll();
    const jobs = [leader.submit('in flight', ['SET', 'k', 'new']), leader.submit('holder', HOLD)];
    leader.leaderState.closeBatch();
    jobs.push(
      leader.submit('in the batch', ['INCR', 'n']),
      leader.submit('read', ['GET', 'k']),
      leader.submit('waiting', wait('a'), { sessionOrder: 9 }),
      leader.submit('behind', ['GET', 'k'], { sessionOrder: 9 }),
      leader.submit('loading', ['STRLEN', 'long']),
    );
    leader.entries.length = leader.commitIndex;
    const returned = leader.begin();
    assert.deepEqual(new Set(returned), new Set(jobs));
    assert.equal(returned.length, jobs.length, 'each once');
    await leader.settle();
    assert.deepEqual(leader.answers, []);
    assert.equal(await leader.ask('GET', 'k'), '$3 old');
    assert.equal(await leader.ask('GET', 'n'), '$-1');
  });

  it('says of a write past its deadline that its outcome is unknown, of a read that it was not answered', async () => {
    const leader = await TestLeader.create();
    leader.submit('write', ['SET', 'k', 'v']);
    leader.submit('read', ['GET', 'k']);
    leader.leaderState.closeBatch();
    leader.pass(leader.commandTimeoutMs);
    assert.deepEqual(
      leader.answers.map((answer) => answer.split(' ').slice(0, 2).join(' ')),
      ['write: -UNCERTAIN', 'read: -TRYAGAIN'],
    );
    leader.commit();
    assert.equal(leader.answers.length, 2);
  });

  it('refuses writes at their deadline while the log or the data store lag, and still reads', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'k', 'v');
    leader.isBackedUp = true;
    leader.fullnessForShort = 2;
    leader.submit('set', ['SET', 'k', 'w']);
    assert.equal(await leader.ask('GET', 'k'), '$1 v');
    leader.pass(2 * leader.commandTimeoutMs);
    assert.match(leader.answers.join(), /^set: -TRYAGAIN /);
    assert.equal(await leader.ask('GET', 'k'), '$1 v');
  });

  describe('the ledger of repetitions', () => {
    const again = async (leader: TestLeader, counter: number): Promise<void> => {
      leader.submit('incr', ['INCR', 'k'], { counter });
      leader.submit('again', ['INCR', 'k'], { counter, isRetry: true });
      await leader.settle();
      assert.equal(leader.answers.pop(), leader.answers.pop()?.replace('incr', 'again'));
    };

    it('is made for a repetition, used for those that follow, and let go when none does', async () => {
      const leader = await TestLeader.create();
      for (let counter = 100; counter < 103; counter++) {
        await again(leader, counter);
        leader.pass(20_000);
      }
      assert.equal(leader.ledgers, 1);
      leader.pass(11_000);
      await again(leader, 103);
      assert.equal(leader.ledgers, 2);
    });

    it('is made anew when it is old, since it grows with every write, however often it is used', async () => {
      const leader = await TestLeader.create();
      for (let counter = 100; counter < 150; counter++) {
        await again(leader, counter);
        leader.pass(5_000);
      }
      assert.ok(leader.ledgers >= 4, `${leader.ledgers} in 250 s`);
    });
  });

  describe('the time that evaluations see', () => {
    /** In ms; the clock approaches the wall clock by a thousandth, so the time is compared in hundreds. */
    const left = (leader: TestLeader): number => {
      leader.submit('left', ['PTTL', 'k']);
      return Math.round(Number(leader.answers.pop()?.slice('left: :'.length)) / 100);
    };

    for (const field of ['isSoleMember', 'isLeaseValid'] as const) {
      it(`goes on where answers leave without a tick (${field})`, async () => {
        const leader = await TestLeader.create();
        await leader.ask('SET', 'k', 'v', 'PX', '10000');
        leader[field] = true;
        assert.equal(left(leader), 100);
        leader.pass(5_000);
        assert.equal(left(leader), 50);
        leader.pass(100);
        assert.equal(left(leader), 49);
      });
    }

    it('holds for one tick otherwise, and requests that tick', async () => {
      const leader = await TestLeader.create();
      await leader.ask('SET', 'k', 'v', 'PX', '10000');
      await leader.ask(...HOLD);
      const { wakes } = leader;
      leader.submit('waits', wait('waiter', 50_000));
      assert.ok(leader.wakes > wakes);
      leader.pass(5_000);
      leader.leaderState.nextSlice();
      assert.match(await leader.ask('PTTL', 'k'), /^:50..$/);
    });
  });

  describe('expiry', () => {
    it('shows no expired key, and logs its deletion before the answer leaves', async () => {
      const leader = await TestLeader.create();
      await leader.ask('SET', 'k', 'v', 'PX', '100');
      leader.nowMs += 100;
      const before = leader.entries.length;
      leader.leaderState.closeBatch();
      leader.submit('get', ['GET', 'k']);
      leader.endTurn();
      assert.deepEqual(leader.answers, []);
      assert.equal(leader.entries.length, before + 1);
      leader.commit();
      assert.deepEqual(leader.answers, ['get: $-1']);
    });

    it('logs the deletion that a failing command has seen', async () => {
      const leader = await TestLeader.create();
      await leader.ask('SET', 'gone', 'v', 'PX', '100');
      await leader.ask('SET', 'there', 'text');
      leader.nowMs += 100;
      leader.leaderState.closeBatch();
      leader.submitTransaction('exec', [
        ['GET', 'gone'],
        ['INCR', 'there'],
      ]);
      leader.submit('rename', ['RENAME', 'gone', 'x']);
      await leader.settle();
      assert.deepEqual(leader.answers, [
        'exec: *2 $-1 -ERR value is not an integer or out of range',
        'rename: -ERR no such key',
      ]);
      leader.begin();
      leader.nowMs -= 100;
      assert.equal(await leader.ask('GET', 'gone'), '$-1');
    });

    it('logs the deletion that a failing command within a transaction has seen', async () => {
      const leader = await TestLeader.create();
      await leader.ask('SET', 'gone', 'v', 'PX', '100');
      leader.nowMs += 100;
      leader.leaderState.closeBatch();
      leader.submitTransaction('exec', [['RENAME', 'gone', 'x']]);
      await leader.settle();
      assert.deepEqual(leader.answers, ['exec: *1 -ERR no such key']);
      leader.begin();
      leader.nowMs -= 100;
      assert.equal(await leader.ask('GET', 'gone'), '$-1');
    });

    it('logs the deletion that a failing command has seen before anything that was held behind it is evaluated', async () => {
      const leader = await TestLeader.create();
      const long = 'x'.repeat(300_000);
      await leader.ask('SET', 'gone', long, 'PX', '100');
      leader.unloadAll();
      leader.nowMs += 100;
      leader.leaderState.closeBatch();
      leader.submit('rename', ['RENAME', 'gone', 'x'], { sessionOrder: 7 });
      leader.submit('behind', ['GET', 'other'], { sessionOrder: 7 });
      await leader.settle();
      assert.deepEqual(leader.answers, ['behind: $-1', 'rename: -ERR no such key']);
      leader.begin();
      leader.nowMs -= 100;
      assert.equal(await leader.ask('GET', 'gone'), '$-1');
    });

    it('tells of a deletion that a failing command has seen when that has committed, also if it filled the batch @slow', async () => {
      const leader = await TestLeader.create();
      await leader.ask('SET', 'gone', 'v', 'PX', '100');
      leader.nowMs += 100;
      leader.leaderState.closeBatch();
      const { batch } = leader.leaderState;
      const set = (bytes: number): unknown => leader.submit('set', ['SET', 'k', 'x'.repeat(bytes)]);
      set(0);
      const least = batch.sizeBytes;
      set(BATCH_BYTES_MAX - 10_000);
      while (batch.sizeBytes + 2 * least <= BATCH_BYTES_MAX) set(0);
      set(BATCH_BYTES_MAX - batch.sizeBytes - least);
      assert.equal(batch.sizeBytes, BATCH_BYTES_MAX, 'it is full, and open');
      leader.submit('rename', ['RENAME', 'gone', 'x'], { supporter: 2 });
      assert.ok(batch.isEmpty);
      assert.deepEqual(leader.answers, []);
      leader.commit();
      assert.equal(leader.answers.at(-1), 'rename: -ERR no such key');
    });

    it('reads nothing for keys that a command has seen expired, and a flush after it took', async () => {
      const leader = await TestLeader.create();
      await leader.ask('MSET', ...Array.from({ length: 10_001 }, (_, i) => [`k${i}`, 'v']).flat());
      await leader.ask('SET', 'gone', 'v', 'PX', '100');
      leader.nowMs += 100;
      leader.leaderState.closeBatch();
      leader.reader.readKey = () => {
        throw new ReplicaDamaged();
      };
      leader.submitTransaction('exec', [['GET', 'gone'], ['FLUSHALL']]);
      await leader.settle();
      assert.deepEqual(leader.answers, ['exec: *2 $-1 +OK']);
    });

    it('leaves a key alone that was set again after a flush, whatever its first time was', async () => {
      const leader = await TestLeader.create();
      await leader.ask('SET', 'k', 'v', 'PX', '100');
      await leader.ask('FLUSHALL');
      await leader.ask('SET', 'k', 'x'.repeat(300_000));
      leader.unloadAll();
      leader.pass(200);
      assert.equal(await leader.ask('STRLEN', 'k'), ':300000');
    });

    it('counts nothing that a flush took', async () => {
      const leader = await TestLeader.create();
      await leader.ask('SET', 'k', 'v', 'PX', '1000');
      await leader.ask('FLUSHALL');
      await leader.ask('SET', 'j', 'v', 'PX', '3000');
      assert.equal(leader.leaderState.expiries.heap.averageTtlMs(0, leader.time.now()), 3_000);
    });

    it('deletes expired keys without any access', async () => {
      const leader = await TestLeader.create();
      for (let i = 0; i < 10; i++) await leader.ask('SET', `k${i}`, 'v', 'PX', String(100 + i * 10));
      leader.pass(145);
      await leader.settle();
      assert.equal(await leader.ask('DBSIZE'), ':5');
    });
  });

  describe('transactions', () => {
    it('are one entry, in which a failing command undoes only itself', async () => {
      const leader = await TestLeader.create();
      await leader.ask('SET', 'text', 'x');
      const before = leader.entries.length;
      leader.submitTransaction('exec', [
        ['INCR', 'a'],
        ['MSET', 'b', '1', 'c', '2'],
        ['INCR', 'text'],
        ['INCR', 'a'],
      ]);
      await leader.settle();
      assert.deepEqual(leader.answers, ['exec: *4 :1 +OK -ERR value is not an integer or out of range :2']);
      assert.equal(leader.entries.length, before + 1);
    });

    it('do nothing if a watched key moved, from absent over present to absent too', async () => {
      const leader = await TestLeader.create();
      await leader.ask('SET', 'k', 'v');
      const version = 0;
      leader.submitTransaction('exec', [['SET', 'done', '1']], [{ key: 'k', version }]);
      await leader.settle();
      assert.deepEqual(leader.answers, ['exec: *-1']);
      assert.equal(await leader.ask('EXISTS', 'done'), ':0');
    });

    it('do nothing if a flush took a watched key that was not in memory', async () => {
      const leader = await TestLeader.create();
      await leader.ask('MSET', 'k', '1', 'gone', '1');
      leader.submitTransaction('both', [
        ['SET', 'k', '2'],
        ['DEL', 'gone'],
      ]);
      await leader.settle();
      // The same timestamp for a key that exists and for an absent one; memory drops both.
      const version = leader.applier.state.lastTimestamp;
      leader.unloadAll();
      await leader.ask('FLUSHDB');
      leader.submitTransaction('exec', [['SET', 'done', '1']], [{ key: 'k', version }]);
      await leader.settle();
      assert.equal(leader.answers.at(-1), 'exec: *-1');
    });

    it('of which nothing may happen leave nothing behind', async () => {
      const leader = await TestLeader.create();
      leader.submit('a', ['KAHUNA.LOCK', 'ACQUIRE', 'r', 'a', 'PX', '10']);
      await leader.settle();
      leader.pass(20);
      leader.submit('b', ['KAHUNA.LOCK', 'ACQUIRE', 'r', 'b', 'PX', '10']);
      await leader.settle();
      leader.submitTransaction('exec', [
        ['SET', 'k', 'v'],
        ['KAHUNA.FENCE', 'r', '1'],
      ]);
      await leader.settle();
      assert.match(leader.answers[2] ?? '', /^exec: -FENCED/);
      assert.equal(await leader.ask('EXISTS', 'k'), ':0');
    });

    it('that are aborted after they have looked at their own changes wait for no entry', async () => {
      const leader = await TestLeader.create();
      await leader.grantTwice('r');
      const entries = leader.entries.length;
      leader.submitTransaction('exec', [
        ['SET', 'k', 'v'],
        ['GET', 'k'],
        ['KAHUNA.FENCE', 'r', '1'],
      ]);
      await leader.settle();
      assert.match(leader.answers[0] ?? '', /^exec: -FENCED/);
      assert.equal(leader.entries.length, entries);
    });

    it('never wait', async () => {
      const leader = await TestLeader.create();
      leader.submit('holder', HOLD);
      leader.submitTransaction('exec', [wait('a'), ['SET', 'k', 'v']]);
      await leader.settle();
      assert.deepEqual(leader.answers, ['holder: :1', 'exec: *2 $-1 +OK']);
    });
  });

  it('hands over a released request if the answer to the one before it ends the leader state', async () => {
    const leader = await TestLeader.create();
    leader.isLeaseValid = true;
    await leader.ask(...HOLD);
    const waiter = leader.submit('waits', wait('waiter', 50_000), { sessionOrder: 7 });
    const behind = leader.submit('behind', ['GET', 'k'], { sessionOrder: 7 });
    let left: readonly Job[] = [];
    leader.onAnswer = () => {
      leader.isLeaseValid = false;
      left = leader.leaderState.end();
    };
    leader.leaderState.requests.unblock(waiter, 'timeout');
    assert.deepEqual([leader.answers, left], [['waits: $-1'], [behind]]);
  });

  it('a script that asks for other keys when it runs again gets a page of those', async () => {
    const leader = await TestLeader.create();
    // Without the index, each page suspends the script.
    leader.data.indexes.read = () => null;
    await leader.ask('MSET', 'a', '1', 'b', '1', 'switch', '1');
    leader.submitOwn('keys', (view) => {
      const filter = view.find(0, 'switch') === undefined ? 'a' : 'b';
      return [
        ...view.keyspace.scan({ namespace: 0, cursor: 0n, count: 99, filter, matches: (key) => key === filter }).keys,
      ];
    });
    // Before the page has been read.
    leader.submit('del', ['DEL', 'switch']);
    await leader.settle();
    assert.deepEqual(leader.answers.sort(), ['del: :1', 'keys: *1 $1 a']);
  });

  it('lets a request change one long key, but not several, and bounds its answer @slow', async () => {
    const leader = await TestLeader.create();
    const long = 'x'.repeat(CHANGES_BYTES_MAX + 1);
    assert.equal(await leader.ask('SET', 'long', long), '+OK');
    leader.submitTransaction('copies', [
      ['SET', 'before', '1'],
      ['COPY', 'long', 'one'],
      ['COPY', 'long', 'two'],
    ]);
    await leader.settle();
    assert.match(leader.answers.pop() ?? '', /^copies: -ERR a request may change one key of any length, or several/);
    assert.equal(await leader.ask('EXISTS', 'before', 'one', 'two'), ':0');
    const names = Array.from({ length: Math.ceil(ENTRY_BYTES_MAX / long.length) }, () => 'long');
    assert.match(await leader.ask('MGET', ...names), /^-ERR the answer would take more than/);
    assert.equal(await leader.ask('COPY', 'long', 'one'), ':1');
  });

  it('a sweep takes what a flush left behind, and nothing that was set while it read', async () => {
    const leader = await TestLeader.create();
    for (const key of ['stays dead', 'comes back']) await leader.ask('SET', key, 'old');
    const page = ['stays dead', 'comes back'].map((key): ScannedRecord => {
      const recordKey = encodeRecordKey(slotOfKey(key), 0, key);
      const timestamp = leader.reader.readRecord(recordKey)?.timestamp ?? assert.fail('it is stored');
      return {
        recordKey,
        isKeyRecord: true,
        slot: slotOfKey(key),
        namespace: 0,
        key,
        type: 1,
        expiresAtMs: 0,
        timestamp,
      };
    });
    await leader.ask('FLUSHDB');
    // Meanwhile one of them is set again, reaches the data store and leaves memory.
    await leader.ask('SET', 'comes back', 'new');
    leader.unloadAll();
    leader.leaderState.swept.sweep(page);
    await leader.settle();
    leader.unloadAll();
    assert.equal(await leader.ask('GET', 'comes back'), '$3 new');
    assert.deepEqual(
      page.map(({ recordKey }) => leader.reader.readRecord(recordKey) !== undefined),
      [false, true],
    );
  });
});
