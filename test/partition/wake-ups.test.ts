/** A change wakes the waiters that it can serve, in their order. Its cost does not depend on the others. */
import { strict as assert } from 'node:assert';
import { encode } from '../../src/base/schema.ts';
import { partitionLockKey } from '../../src/partition/records/open-transactions.ts';
import { AWAIT_REQUEST, type AwaitRequest, TRANSACTION_IDS } from '../../src/partition/records/transaction-messages.ts';
import { LOCK_NAMESPACE, TRANSACTION_NAMESPACE } from '../../src/values/value.ts';
import { TestLeader, told } from './leader.ts';
import { A, B, WAITING, World } from './transaction-world.ts';

const FOR_EVER = { deadlineMs: Number.POSITIVE_INFINITY };
const GROUPS = ['XGROUP CREATE k g0 $ MKSTREAM', 'XGROUP CREATE k g1 $', 'XGROUP CREATE k g2 $'];
const HELD = 'KAHUNA.LOCK ACQUIRE k holder PX 1000';
const RELEASE = 'KAHUNA.LOCK RELEASE k holder';

/** A command line, or the part in this partition of a wait for several. */
type Wait = string | Partial<AwaitRequest>;

const inGroup = (i: number, group = 'g0'): string => `XREADGROUP GROUP ${group} c${i} COUNT 1 BLOCK 0 STREAMS k >`;
const forLock = (i: number): string => `KAHUNA.LOCK ACQUIRE k o${i} PX 1000 WAIT 60000`;

async function run(leader: TestLeader, ...steps: readonly (string | number)[]): Promise<void> {
  for (const step of steps) {
    if (typeof step === 'number') leader.pass(step);
    else leader.submit('change', step.split(' '));
  }
  await leader.settle();
}

/** The waiters are named by their number. */
async function waiting(before: readonly string[], count: number, waitOf: (i: number) => Wait): Promise<TestLeader> {
  const world = await World.create();
  const { leader } = world;
  await run(leader, ...before);
  const keys = await world.checksOf('k');
  for (let i = 0; i < count; i++) {
    const wait = waitOf(i);
    const id = { ...A, counter: 100 + i };
    const part = { id, takes: true, type: null, consumerGroup: '', waitMs: Number.POSITIVE_INFINITY, keys };
    const argv =
      typeof wait === 'string'
        ? wait.split(' ')
        : ['%TXAWAIT', encode(AWAIT_REQUEST, { ...part, ...wait }).toString('latin1')];
    leader.submit(String(i), argv, FOR_EVER);
  }
  await leader.settle();
  assert.deepEqual(served(leader), []);
  return leader;
}

function served({ replies }: TestLeader): number[] {
  return [...replies.keys()].map(Number).filter((i) => !Number.isNaN(i));
}

/** Counts the evaluations of requests that have waited, and those without a request, such as checks of conditions. */
function counted({ leaderState: { waits } }: TestLeader): { woken: number; checks: number } {
  const counts = { woken: 0, checks: 0 };
  const begin = waits.begin.bind(waits);
  waits.begin = (job) => {
    if (job === null) counts.checks++;
    else if (waits.parked.isParked(job)) counts.woken++;
    begin(job);
  };
  return counts;
}

interface Case {
  readonly before?: readonly string[];
  readonly wait: (i: number) => Wait;
  /** Commands, and times to pass in ms. */
  readonly changes: readonly (string | number)[];
  readonly serves: readonly number[];
}

const LOCK_PART = { keys: [{ namespace: LOCK_NAMESPACE, key: 'k', version: 0 }] };
const DELIVERED = [...GROUPS, 'XADD k 1-1 f v', 'XREADGROUP GROUP g0 c STREAMS k >'];
const BOOKKEEPING = ['XCLAIM k g0 d 0 1-1', 'XACK k g0 1-1', 'XGROUP CREATECONSUMER k g0 e', 'XDEL k 1-1'];

const CASES: Record<string, Case> = {
  'a push, for BLPOP': { wait: () => 'BLPOP j k 0', changes: ['RPUSH k a b'], serves: [0, 1] },
  'a push, for BLMOVE': { wait: () => 'BLMOVE k d LEFT LEFT 0', changes: ['RPUSH k a'], serves: [0] },
  'a member, among waiters for two types': {
    wait: (i) => (i === 1 ? 'BZPOPMIN k 0' : 'BLPOP k 0'),
    changes: ['ZADD k 1 a 2 b', 'ZADD k 3 c'],
    serves: [1],
  },
  'a write of another type': {
    wait: (i) => ['BLPOP k 0', 'BZPOPMIN k 0', 'XREAD BLOCK 0 STREAMS k $'][i % 3] ?? '',
    changes: ['SET k v', 'DEL k', 'SADD k a', 'FLUSHALL'],
    serves: [],
  },
  'an entry, for a group': { before: GROUPS, wait: (i) => inGroup(i), changes: ['XADD k * f v'], serves: [0] },
  'an entry, for three groups': {
    before: GROUPS,
    wait: (i) => inGroup(i, `g${2 - (i % 3)}`),
    changes: ['XADD k * f v'],
    serves: [0, 1, 2],
  },
  'XGROUP SETID': { before: DELIVERED, wait: (i) => inGroup(i), changes: ['XGROUP SETID k g0 0'], serves: [0] },
  'the end of one group': {
    before: GROUPS,
    wait: (i) => inGroup(i, i === 1 ? 'g1' : 'g0'),
    changes: ['XGROUP DESTROY k g1'],
    serves: [1],
  },
  'an entry that reaches the id of one XREAD': {
    wait: (i) => `XREAD BLOCK 0 STREAMS k ${i === 1 ? '4-0' : '5-0'}`,
    changes: ['XADD k 4-0 f v', 'XADD k 5-0 f v'],
    serves: [1],
  },
  'an entry that reaches one of two ids of an XREAD': {
    wait: (i) => `XREAD BLOCK 0 STREAMS k k ${i === 1 ? '1-0' : '9-0'} 9-0`,
    changes: ['XADD k 5-0 f v'],
    serves: [1],
  },
  'XCLAIM, XACK and XDEL': {
    before: DELIVERED,
    wait: (i) => (i % 2 === 0 ? inGroup(i) : 'XREAD BLOCK 0 STREAMS k $'),
    changes: BOOKKEEPING,
    serves: [],
  },
  'the release of a lock': { before: [HELD], wait: forLock, changes: [RELEASE], serves: [0] },
  'the lapse of a lock, twice': { before: [HELD], wait: forLock, changes: [2_500], serves: [0, 1] },
  'a lease that is extended': {
    before: [HELD],
    wait: forLock,
    changes: [900, 'KAHUNA.LOCK EXTEND k holder PX 1000', 900],
    serves: [],
  },
  'a lease that is shortened': {
    before: [HELD],
    wait: forLock,
    changes: ['KAHUNA.LOCK EXTEND k holder PX 100', 150],
    serves: [0],
  },
  'a grant to an owner that waits twice': {
    before: [HELD],
    wait: (i) => forLock(i === 2 ? 0 : i),
    changes: [RELEASE],
    serves: [0, 2],
  },
  'a push, for waiters in several partitions': { wait: () => ({ type: 'list' }), changes: ['RPUSH k a'], serves: [0] },
  'an entry, for a group in several partitions': {
    before: GROUPS,
    wait: () => ({ consumerGroup: 'g0' }),
    changes: ['XADD k * f v', 'XADD k * f v'],
    serves: [0],
  },
  'XCLAIM, XACK and XDEL, for readers in several partitions': {
    before: DELIVERED,
    wait: (i) => (i % 2 === 0 ? { consumerGroup: 'g0' } : { type: 'stream', takes: false }),
    changes: BOOKKEEPING,
    serves: [],
  },
  'an entry, for an XREAD in several partitions': {
    before: DELIVERED,
    wait: (i) => (i === 1 ? { type: 'stream', takes: false } : { type: 'list' }),
    changes: ['XADD k 1-2 f v'],
    serves: [1],
  },
  'the lapse of a lock, for waiters in several partitions': {
    before: [HELD],
    wait: () => LOCK_PART,
    changes: [1_050],
    serves: [0],
  },
};

describe('wake-ups', () => {
  for (const [name, { before = [], wait, changes, serves }] of Object.entries(CASES)) {
    it(`evaluate only those that are served, among 3 waiters as among 300: ${name}`, async () => {
      const checks: number[] = [];
      for (const count of [3, 300]) {
        const leader = await waiting(before, count, wait);
        const counts = counted(leader);
        await run(leader, ...changes);
        assert.deepEqual([served(leader), counts.woken], [serves, serves.length]);
        checks.push(counts.checks);
      }
      // A condition is checked once more if some of its waiters are left.
      const [few = 0, many = 0] = checks;
      assert.ok(many <= few + 3 * serves.length, `${many} checks, against ${few}`);
    });
  }

  for (const change of ['DEL k', 'FLUSHDB', 'FLUSHALL', 'SWAPDB 0 1']) {
    it(`tell the readers in a group that their stream is gone: ${change}`, async () => {
      const leader = await waiting(GROUPS, 3, (i) => (i === 1 ? { consumerGroup: 'g0', takes: false } : inGroup(i)));
      leader.unloadAll();
      await run(leader, change);
      assert.deepEqual(new Set(served(leader)), new Set([0, 1, 2]));
      assert.match(told(leader.replies.get('2') ?? null), /^-NOGROUP/);
    });
  }

  it('evaluate only the transactions that can lock a released key', async () => {
    const world = await World.create();
    const idOf = (i: number) => ({ ...A, counter: 100 + i });
    const modeOf = (i: number) => (i === 2 || i === 3 ? 'read' : 'write');
    const answers = Array.from({ length: 300 }, (_, i) => world.lock(idOf(i), ['k'], { waits: true, mode: modeOf(i) }));
    await world.leader.settle();
    const counts = counted(world.leader);
    const woken: number[] = [];
    for (const i of [0, 1, 2, 3]) {
      assert.notEqual(await answers[i](), WAITING);
      await world.send('%TXRELEASE', encode(TRANSACTION_IDS, [idOf(i)]))();
      woken.push(counts.woken);
    }
    assert.deepEqual(woken, [1, 3, 3, 4]);
    assert.equal(await answers[5](), WAITING);
  });

  it('let all pushes go on that have waited for a transaction, although the first one leads to a reservation', async () => {
    const leader = await waiting([], 3, () => ({ type: 'list' }));
    const world = new World(leader);
    await world.lock(A, ['k'])();
    const pushes = ['a', 'b', 'c'].map((element) => world.plain('RPUSH', 'k', element));
    assert.equal(await pushes[0](), WAITING);
    await world.send('%TXRELEASE', encode(TRANSACTION_IDS, [A]))();
    for (const push of pushes) assert.notEqual(await push(), WAITING);
    assert.deepEqual(served(leader), [0]);
  });

  it('let a transaction that shares a key lock it exclusively when the other reader has left', async () => {
    const world = await World.create();
    for (const id of [A, B]) await world.lock(id, ['k'], { mode: 'read' })();
    const answer = world.lock(A, ['k'], { waits: true });
    assert.equal(await answer(), WAITING);
    await world.send('%TXRELEASE', encode(TRANSACTION_IDS, [B]))();
    assert.notEqual(await answer(), WAITING);
  });

  it('wait for the end of a transaction that holds the key, and then serve the first', async () => {
    const leader = await waiting([HELD], 300, forLock);
    const world = new World(leader);
    await world.lock(A, ['k'], { namespace: LOCK_NAMESPACE })();
    const counts = counted(leader);
    await run(leader, 1_100);
    leader.unloadAll();
    assert.equal(counts.woken, 0);
    await world.release(A);
    assert.deepEqual([served(leader), counts.woken], [[0], 1]);
  });

  it('make a reservation that the partition lock has prevented', async () => {
    const leader = await waiting([], 1, () => ({ type: 'list' }));
    const world = new World(leader);
    const name = partitionLockKey(
      { transactionTag: leader.transactionTag, lastSlot: null },
      { kind: 'flush', what: 1 },
    );
    await world.lock(A, [name], { namespace: TRANSACTION_NAMESPACE })();
    await run(leader, 'RPUSH k a');
    assert.deepEqual(served(leader), []);
    await world.release(A);
    assert.deepEqual(served(leader), [0]);
  });

  it('serve a waiter before a later pop, if a push between them has waited for a transaction', async () => {
    const leader = await waiting([], 1, () => 'BLPOP k 0');
    const world = new World(leader);
    await world.lock(A, ['k'])();
    const later = [world.plain('RPUSH', 'k', 'a'), world.exec(['RPUSH', 'k', 'b'], ['LPOP', 'k'])];
    await world.release(A);
    assert.deepEqual([told(leader.replies.get('0') ?? null), await later[1]?.()], ['*2 $1 k $1 a', '1,b']);
  });

  it('pass a free lock on at once when the request before leaves the queue', async () => {
    const leader = await TestLeader.create();
    const earlier = leader.submitOwn('earlier', (view) =>
      view.waitFor([{ namespace: LOCK_NAMESPACE, key: 'k' }], Number.POSITIVE_INFINITY),
    );
    leader.submit('0', forLock(0).split(' '), FOR_EVER);
    await run(leader, 1_000);
    assert.deepEqual(served(leader), []);
    leader.leaderState.cancel(earlier);
    await leader.settle();
    assert.deepEqual(served(leader), [0]);
  });

  it('do not visit idle waiters when due work runs', async () => {
    const leader = await waiting([HELD], 300, (i) => (i % 2 === 0 ? 'BLPOP k 60' : forLock(i)));
    let visits = 0;
    for (const job of leader.leaderState.waitTable.jobs()) {
      const { state } = job;
      const get = (): string => {
        visits++;
        return state;
      };
      Object.defineProperty(job, 'state', { get });
    }
    leader.pass(100);
    leader.leaderState.runDue();
    assert.equal(visits, 0);
  });
});
