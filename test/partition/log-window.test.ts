/**
 * The log's length. Other tests check it through whole nodes; this one checks cases that need a certain order of
 * events.
 */
import { strict as assert } from 'node:assert';

import { memorySharesOf } from '../../src/config/memory-shares.ts';
import { LogBudget } from '../../src/partition/leader/flow/log-budget.ts';
import { LogWindow } from '../../src/partition/replica/log-window.ts';
import { Batch } from '../../src/partition/evaluate/batch.ts';
import { RequestLedger } from '../../src/partition/records/request-ledger.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';
import { answersIn, runOf } from '../support/answers.ts';

/** The window of a leader whose one follower lacks the entries from `host.wantedFrom` on. */
function windowOf(host, checkpoint, earlier?: readonly Uint8Array[]): LogWindow {
  host.core.confState = { voters: [1, 2], votersOutgoing: [], learners: [] };
  host.core.followers = () => [{ id: 2, isThere: true, wantedFrom: host.wantedFrom ?? Number.POSITIVE_INFINITY }];
  host.core.appliedIndex ??= host.core.lastIndex;
  host.budget = new LogBudget(memorySharesOf(0));
  return new LogWindow(host, checkpoint, earlier);
}

describe('window of the log', () => {
  it('is at the checkpoint of a snapshot as soon as the log is told, not only when that is durable', () => {
    const staged: number[] = [];
    const host = {
      group: 1,
      core: { firstIndex: 1, lastIndex: 0, logBytes: 0 },
      raftLog: {
        stageReset: (_: number, { index }: { readonly index: number }) => staged.push(index),
      },
      clock: new VirtualTime(),
      logMemoryBytes: 0,
    };
    const window = windowOf(host, { index: 454, term: 2 });
    window.resets({ index: 481, term: 3, state: new Uint8Array(0) });
    assert.deepEqual(staged, [481]);
    // A checkpoint of 454 that was begun before the snapshot arrived is too old now, and is ignored.
    assert.equal(window.checkpointIndex, 481);
    window.installed();
    assert.equal(window.checkpointIndex, 481);
  });

  it('knows the answers of an entry that was proposed in this tick, also after a long time without entries', () => {
    const id = { node: 2, epoch: 7, counter: 5 };
    const batch = new Batch();
    batch.answer(id, Buffer.from('+OK\r\n'));
    const data = batch.encode();
    const core = { firstIndex: 10, lastIndex: 9, entry: (index: number) => ({ index, term: 2, type: 0, data }) };
    const host = {
      core,
      reader: { carriedAnswers: () => runOf([]) },
      clock: new VirtualTime(),
      requestWindowMs: 1_000,
    };
    const window = windowOf(host, { index: 9, term: 2 });
    core.lastIndex = 10;
    const ledger = new RequestLedger();
    window.fillLedger(ledger);
    assert.equal(ledger.find(id)?.index, 10);
  });

  describe('young entries in a log that is far too long', () => {
    const MB = 1024 * 1024;
    const idOf = (counter: number) => ({ node: 2, epoch: 7, counter });

    /** Ten entries of 1 MB with an answer each, all applied and under the checkpoint. */
    function opened(wantedFrom = Number.POSITIVE_INFINITY) {
      const time = new VirtualTime();
      const entries = Array.from({ length: 10 }, (_, i) => {
        const batch = new Batch();
        batch.split(Buffer.alloc(MB));
        batch.answer(idOf(i + 1), Buffer.from(`:${i + 1}\r\n`));
        return { index: i + 1, term: 1, type: 0, data: batch.encode() };
      });
      const core = {
        firstIndex: 1,
        lastIndex: 10,
        get logBytes() {
          return (11 - core.firstIndex) * MB;
        },
        entry: (index: number) => (index < core.firstIndex ? undefined : entries[index - 1]),
        termAt: (index: number) => (index < core.firstIndex - 1 ? 0 : 1),
        compact: (index: number) => (core.firstIndex = index + 1),
      };
      const disk = { firstIndex: 1 };
      const host = {
        core,
        raftLog: { heldBytes: () => 0, stageCompaction: (_: number, { index }) => (disk.firstIndex = index + 1) },
        reader: { carriedAnswers: () => runOf([]) },
        time: { appended: () => undefined },
        clock: time,
        logMemoryBytes: 3 * MB,
        logFileBytes: 100 * MB,
        requestWindowMs: 1_000,
        applier: { index: 10 },
        wantedFrom,
      };
      return {
        time,
        core,
        disk,
        host,
        window: windowOf(host, { index: 10, term: 1 }),
      };
    }

    it('leave memory, but their answers stay for new leaders and snapshots', () => {
      const { window, core } = opened();
      window.compact();
      assert.equal(core.firstIndex, 10);
      const ledger = new RequestLedger();
      window.fillLedger(ledger);
      for (let i = 1; i <= 10; i++) assert.equal(String(Buffer.from(ledger.find(idOf(i)).reply)), `:${i}\r\n`);
      assert.equal(window.answersUpTo(10).count, 10);
    });

    it('stay on the disk, and count against the limit of the log, until no request can be repeated', async () => {
      const { window, time, disk } = opened();
      window.compact();
      await time.pass(1_000);
      assert.deepEqual([window.compact(), disk.firstIndex, window.awaitsCompaction], [false, 1, true]);
      assert.ok(window.excessWithShedBytes > 6 * MB);
      await time.pass(1);
      assert.deepEqual([window.compact(), disk.firstIndex, window.awaitsCompaction], [true, 10, false]);
      assert.ok(window.excessWithShedBytes < 0);
    });

    it('stay on the disk also if they keep too many files', () => {
      const { window, disk, host } = opened();
      window.compact();
      host.raftLog.heldBytes = () => 200 * MB;
      assert.deepEqual([window.compact(), disk.firstIndex], [false, 1]);
    });

    it('are as old as in memory, so that a follower that stays behind is not served for ever', async () => {
      const { window, time, core, disk, host } = opened(3);
      await time.pass(900);
      window.compact();
      host.logMemoryBytes = MB;
      await time.pass(400);
      window.compact();
      assert.deepEqual([core.firstIndex, disk.firstIndex], [11, 11]);
    });

    it('stay in memory until the core knows that they are applied', () => {
      const { window, core } = opened();
      core.appliedIndex = 4;
      window.compact();
      assert.equal(core.firstIndex, 5);
    });

    it('stay in memory if a connected follower lacks them', () => {
      const { window, core } = opened(3);
      window.compact();
      assert.equal(core.firstIndex, 3);
    });
  });

  describe('entries that are older than any request', () => {
    const WINDOW_MS = 1_000;
    const HEADER = Buffer.concat([Buffer.of(1), Buffer.alloc(16), Buffer.alloc(83)]);

    /** Ten entries of 100 bytes, which take 356 each, all applied and under the checkpoint. */
    function opened(
      keepBytes: number,
      earlier: readonly Uint8Array[] = [],
    ): {
      readonly time: VirtualTime;
      readonly window: LogWindow;
      /** The first entries in memory and on disk, and the bytes of files that stay because of the group. */
      readonly log: { first: number; firstOnDisk: number; heldBytes: number; wantedFrom: number };
    } {
      const time = new VirtualTime();
      const log = { first: 1, firstOnDisk: 1, heldBytes: 0, wantedFrom: Number.POSITIVE_INFINITY };
      const host = {
        group: 1,
        core: {
          get firstIndex() {
            return log.first;
          },
          lastIndex: 10,
          get logBytes() {
            return (11 - log.first) * 100;
          },
          entry: (index: number) => ({ index, term: 1, type: 0, data: HEADER }),
          termAt: (index: number) => (index < log.first - 1 ? 0 : 1),
          compact: (index: number) => {
            log.first = index + 1;
          },
        },
        raftLog: {
          heldBytes: () => log.heldBytes,
          stageCompaction: (_: number, { index, term }: { readonly index: number; readonly term: number }) => {
            assert.ok(index >= log.firstOnDisk, 'something new is dropped');
            assert.equal(term, 1);
            log.firstOnDisk = index + 1;
          },
        },
        time: { appended: () => undefined },
        clock: time,
        logMemoryBytes: keepBytes,
        get wantedFrom() {
          return log.wantedFrom;
        },
        logFileBytes: 5_000,
        requestWindowMs: WINDOW_MS,
        applier: { index: 10 },
      };
      return { time, window: windowOf(host, { index: 10, term: 1 }, earlier), log };
    }

    it('go, the last one too, where there are no followers', async () => {
      const { time, window, log } = opened(0);
      assert.equal(window.compact(), false);
      await time.pass(WINDOW_MS + 250);
      assert.equal(window.compact(), true);
      assert.deepEqual([log.first, log.firstOnDisk], [11, 11]);
    });

    it('stay in memory for followers, but not on the disk when too many files stay because of them', async () => {
      const { time, window, log } = opened(4_000);
      log.heldBytes = 5_001;
      assert.equal(window.compact(), false);
      await time.pass(WINDOW_MS + 250);
      log.heldBytes = 5_000;
      assert.equal(window.compact(), false);
      log.heldBytes = 5_001;
      assert.equal(window.compact(), true);
      assert.deepEqual([log.first, log.firstOnDisk], [1, 11]);
      assert.equal(window.compact(), false, 'that is told once');
    });

    it('stay for a follower that catches up, if they are not too many', async () => {
      // All of them take 3560 bytes.
      for (const [keepBytes, firstKept] of [
        [900, 4],
        [800, 10],
      ] as const) {
        const { time, window, log } = opened(keepBytes);
        log.wantedFrom = 4;
        await time.pass(WINDOW_MS + 250);
        assert.equal(window.compact(), true);
        assert.equal(log.first, firstKept);
      }
    });

    it('stay on the disk as long as entries before them may be needed after the next start', async () => {
      const { time, window } = opened(0, [HEADER]);
      await time.pass(WINDOW_MS);
      assert.equal(window.compact(), false);
      await time.pass(250);
      assert.equal(window.compact(), true);
    });

    it('leave memory later without a word to the disk, which has forgotten them', async () => {
      const { time, window, log } = opened(3_000);
      await time.pass(WINDOW_MS + 250);
      log.heldBytes = 5_001;
      assert.equal(window.compact(), true);
      assert.deepEqual([log.first, log.firstOnDisk], [7, 11]);
      log.heldBytes = 0;
      assert.equal(window.compact(), false);
    });
  });

  describe('answers that a snapshot carried', () => {
    const WINDOW_MS = 1_000;
    const carried = { node: 2, epoch: 7, counter: 5, reply: Buffer.from('+OK\r\n') };

    function opened(
      answers = [carried],
      earlier: readonly Uint8Array[] = [],
    ): { readonly time: VirtualTime; readonly window: LogWindow } {
      const time = new VirtualTime();
      const host = {
        group: 1,
        core: { firstIndex: 10, lastIndex: 9, logBytes: 0 },
        raftLog: { stageReset: () => undefined, heldBytes: () => 0 },
        reader: { carriedAnswers: () => runOf(answers) },
        clock: time,
        logMemoryBytes: 0,
        requestWindowMs: WINDOW_MS,
        applier: { index: 9 },
      };
      return { time, window: windowOf(host, { index: 9, term: 2 }, earlier) };
    }

    function knows(window: LogWindow): boolean {
      const ledger = new RequestLedger();
      window.fillLedger(ledger);
      const isInLedger = ledger.find(carried) !== undefined;
      assert.equal(window.answersUpTo(9).count > 0, isInLedger, 'what is answered is passed on, and nothing else');
      return isInLedger;
    }

    it('are known for as long as the request may be repeated, counted from the start, and are not passed on for ever', async () => {
      const { time, window } = opened();
      assert.ok(knows(window));
      await time.pass(WINDOW_MS);
      assert.ok(knows(window));
      await time.pass(1);
      assert.ok(!knows(window));
    });

    it('are known as long if they are in entries from before the start that the log in memory lacks', async () => {
      const batch = new Batch();
      batch.answer(carried, carried.reply);
      const { time, window } = opened([], [batch.encode()]);
      assert.deepEqual(answersIn(window.answersUpTo(9)), [carried]);
      await time.pass(WINDOW_MS);
      assert.ok(knows(window));
      await time.pass(1);
      assert.ok(!knows(window));
    });

    for (const [what, comes] of [
      ['a snapshot is installed', (window: LogWindow) => window.installed()],
      ['a copy of the data is taken over', (window: LogWindow) => window.carried()],
    ] as const) {
      it(`are new again when ${what}`, async () => {
        const { time, window } = opened();
        await time.pass(WINDOW_MS + 1);
        assert.ok(!knows(window));
        comes(window);
        assert.ok(knows(window));
        await time.pass(WINDOW_MS + 1);
        assert.ok(!knows(window));
      });
    }
  });
});
