/** When a leader stops sending kept entries. test/node/absent-follower.slow.test.ts tests whole clusters. */
import assert from 'node:assert/strict';
import { ByteWriter } from '../../src/base/bytes.ts';
import { Backlog } from '../../src/cluster/snapshots/backlog.ts';
import { BacklogWindow, UNACKNOWLEDGED_BYTES_MAX } from '../../src/cluster/snapshots/backlog-window.ts';
import { decodeMessage } from '../../src/raft/codec.ts';
import { Progress } from '../../src/raft/progress.ts';
import { ENTRY_TYPES } from '../../src/raft/types.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

const ignore = () => undefined;
const LEARNER = { voters: [1], learners: [2] };

/** The leader has kept its first entry for a follower, which has returned and acknowledges nothing. */
async function startSending(options = {}) {
  const sending = keepEntry(options);
  await sending.time.until(() => sending.sentMs > 0);
  return sending;
}

function keepEntry({ time = new VirtualTime(), sharedWindow = new BacklogWindow(), bytes = 100, ...options }) {
  const { confState = LEARNER, others = [], followsSnapshot = false, appliedIndex = 1, stage = {} } = options;
  const follower = new Progress(2, 1, { inflightBytesMax: 1_000 });
  follower.becomeSnapshot(1);
  const files = new Map();
  const sending = { time, follower, sentMs: -Infinity, isOver: false, isUp: true, sentAfter: [] };
  let writer;
  const core = {
    term: 1,
    confState,
    followers: () => [follower, ...others],
    termAt: (index) => Math.min(index, 1),
    entry: (index) => ({ index, term: 1, type: ENTRY_TYPES.normal, data: Buffer.alloc(bytes) }),
  };
  const sizes = { keepBytes: 2 * bytes, configuredBytes: 2 * appliedIndex * bytes };
  const window = { isLong: true, ...sizes, requestWindowMs: 1, keptInBacklog: new Map() };
  const host = {
    platform: { clock: time, timers: time },
    log: { info: ignore },
    transport: {
      begin: () => (writer = new ByteWriter()),
      end: () => {
        sending.sentMs = time.monotonicMs();
        sending.sentAfter.push(decodeMessage(writer.finishCopy().subarray(4)).index);
      },
      flush: ignore,
      isBusy: () => time.monotonicMs() < sending.sentMs + 50,
    },
    stage: { addFile: files.set.bind(files), readFile: files.get.bind(files), ...stage },
    replica: { node: 1, group: 1, appliedIndex, core, window, data: { sizeOf: () => appliedIndex * bytes } },
    isRemoved: () => false,
    flow: { admitsBacklog: () => true },
    disks: { hasSpace: () => true },
    peers: { isUp: () => sending.isUp && files.size > 0, lagOf: ignore },
    sharedWindow,
  };
  const backlog = new Backlog(host, { to: 2, index: 0, term: followsSnapshot ? 1 : null });
  Object.assign(sending, { backlog, window, replica: host.replica });
  void (followsSnapshot ? backlog.send() : backlog.sendOnReturn()).then(() => (sending.isOver = true));
  return sending;
}

describe('a backlog writes two files at a time', () => {
  const startWriting = (stage) => keepEntry({ bytes: 1024 * 1024, appliedIndex: 8, stage });

  it('and counts them as kept only when both are written', async () => {
    const ends = [];
    const { time, window } = startWriting({ addFile: () => new Promise((end) => ends.push(end)) });
    await time.pass(200);
    assert.equal(ends.length, 2);
    ends[1]();
    await time.pass(1);
    assert.equal(window.keptInBacklog.get(2), 0);
    ends[0]();
    await time.pass(1);
    assert.equal(window.keptInBacklog.get(2), 2);
  });

  it('and removes the other at once if one fails', async () => {
    const names = new Set();
    let addedCount = 0;
    const addFile = async (name) => {
      assert.ok(!name.endsWith('-2'), 'the disk is full');
      addedCount = names.add(name).size;
    };
    const sending = startWriting({ addFile, removeFile: (name) => names.delete(name) });
    await sending.time.until(() => sending.isOver);
    // Its owner may go on sending a snapshot for minutes.
    assert.deepEqual([addedCount, names.size], [1, 0]);
  });
});

describe('a backlog whose files are lost on the way', () => {
  it('sends the first one again, although new ones leave no pause', async () => {
    const sending = keepEntry({ bytes: 1024 * 1024, followsSnapshot: true });
    sending.window.configuredBytes = Infinity;
    for (; !sending.isOver; sending.replica.appliedIndex++) await sending.time.pass(900);
    assert.ok(sending.sentAfter.filter((index) => index === 0).length > 1);
  });
});

describe('a backlog gives way to a snapshot', () => {
  it('as soon as the follower proves to be new', async () => {
    const sending = await startSending();
    sending.follower.forget(77, 2);
    await sending.time.pass(100);
    assert.ok(sending.isOver);
  });

  it('if the follower takes nothing, although each repetition fills the connection', async () => {
    const sending = await startSending();
    await sending.time.pass(9_000);
    assert.ok(!sending.isOver);
    await sending.time.pass(3_000);
    assert.ok(sending.isOver);
  });
});

describe('a backlog whose follower has not acknowledged that of another group', () => {
  async function startBoth(options = {}) {
    const shared = { time: new VirtualTime(), sharedWindow: new BacklogWindow() };
    const first = await startSending({ ...shared, bytes: UNACKNOWLEDGED_BYTES_MAX });
    const second = keepEntry({ ...shared, ...options });
    await shared.time.pass(900);
    return { time: shared.time, first, second };
  }

  for (const [until, change] of [
    ['it does', (follower) => follower.acknowledged(1)],
    ['the other replica is full', (follower) => (follower.isFull = true)],
  ]) {
    it(`waits until ${until}`, async () => {
      const { time, first, second } = await startBoth();
      assert.equal(second.sentMs, -Infinity);
      change(first.follower);
      await time.pass(100);
      assert.ok(second.sentMs > 0);
    });
  }

  it('gets its turn before the other one sends again', async () => {
    const { time, first, second } = await startBoth();
    const { sentMs } = first;
    await time.until(() => second.sentMs > 0 || first.sentMs > sentMs);
    assert.ok(second.sentMs > 0);
  });

  it('does not wait if its group lacks a majority', async () => {
    const { second } = await startBoth({ confState: { voters: [1, 2], learners: [] } });
    assert.ok(second.sentMs > 0);
  });

  it('does not wait while the third voter also gets a backlog', async () => {
    const third = new Progress(3, 1, { inflightBytesMax: 1_000 });
    const { time, second } = await startBoth({ confState: { voters: [1, 2, 3], learners: [] }, others: [third] });
    assert.equal(second.sentMs, -Infinity);
    third.becomeSnapshot(1);
    await time.pass(20);
    assert.ok(second.sentMs > 0);
  });

  it('does not wait while the third voter has lost its disk', async () => {
    const third = new Progress(3, 1, { inflightBytesMax: 1_000 });
    third.forget(77, 2);
    third.isRecentlyActive = true;
    const { second } = await startBoth({ confState: { voters: [1, 2, 3], learners: [] }, others: [third] });
    assert.ok(second.sentMs > 0);
  });

  it('waits if its own follower has lost its disk, and so cannot restore the majority', async () => {
    const sharedWindow = new BacklogWindow();
    sharedWindow.tryTake({ unacknowledgedBytes: UNACKNOWLEDGED_BYTES_MAX }, null);
    const sending = keepEntry({ sharedWindow, followsSnapshot: true, confState: { voters: [1, 2], learners: [] } });
    sending.follower.amnesia = 77;
    await sending.time.pass(900);
    assert.equal(sending.sentMs, -Infinity);
  });

  it('waits at twice the bound even if it is urgent', () => {
    const window = new BacklogWindow();
    window.tryTake({ unacknowledgedBytes: 2 * UNACKNOWLEDGED_BYTES_MAX }, null);
    assert.ok(!window.tryTake({ unacknowledgedBytes: 0 }, { bytes: 1, isUrgent: true }));
  });

  it('ends if the node fails meanwhile, so that other snapshots can begin', async () => {
    const sharedWindow = new BacklogWindow();
    sharedWindow.tryTake({ unacknowledgedBytes: UNACKNOWLEDGED_BYTES_MAX }, null);
    const sending = keepEntry({ sharedWindow, followsSnapshot: true });
    await sending.time.pass(20_000);
    assert.ok(!sending.isOver);
    sending.isUp = false;
    await sending.time.pass(11_000);
    assert.ok(sending.isOver);
  });

  it('passes a waiting one only if there is room for both', () => {
    const window = new BacklogWindow();
    const [first, second, third] = [UNACKNOWLEDGED_BYTES_MAX, 0, 0].map((bytes) => ({ unacknowledgedBytes: bytes }));
    window.tryTake(first, null);
    assert.ok(!window.tryTake(second, { bytes: 1, isUrgent: false }));
    first.unacknowledgedBytes--;
    assert.ok(!window.tryTake(third, { bytes: 1, isUrgent: false }));
    first.unacknowledgedBytes = 0;
    assert.ok(window.tryTake(third, { bytes: 1, isUrgent: false }));
  });
});
