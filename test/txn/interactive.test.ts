/**
 * Transactions that a client conducts: the steps of their commands, the changes that each of them may see, and the
 * absence of leftovers.
 */
import { strict as assert } from 'node:assert';
import { timestampFromMs } from '../../src/base/hlc.ts';
import { encode } from '../../src/base/schema.ts';
import { PRIORITY_LEASE_MS } from '../../src/partition/limits.ts';
import { FETCHED } from '../../src/partition/records/transaction-messages.ts';
import type { Reply } from '../../src/resp/reply.ts';
import { InteractiveTransaction, type TransactionOptions } from '../../src/txn/interactive/interactive.ts';
import { READ_BYTES_MAX } from '../../src/txn/limits.ts';
import { AsOfReads } from '../../src/txn/past/as-of-reads.ts';
import { stringFromBytes } from '../../src/values/string.ts';
import { ALL_SLOTS_AT_FIRST, callOf, Partitions } from './partitions.ts';
import { tryAgain, uncertain } from '../../src/resp/errors.ts';

const OPTIONS: TransactionOptions = {
  mode: 'optimistic',
  isolation: 'serializable',
  isReadOnly: false,
  timestamp: 0,
  timeoutMs: 60_000,
};

function open(world: Partitions, options: Partial<TransactionOptions>): InteractiveTransaction {
  const tools = { host: world, twoPhase: world.twoPhase, asOfReads: new AsOfReads(world, ALL_SLOTS_AT_FIRST) };
  return new InteractiveTransaction(tools, { options: { ...OPTIONS, ...options }, mark: world.newMark() });
}

/** Begins a transaction; the returned function runs its commands, `COMMIT` too. */
function begin(
  world: Partitions,
  mode: TransactionOptions['mode'] = 'optimistic',
): (...words: readonly string[]) => Promise<string> {
  return commandsOf(world, open(world, { mode }));
}

function commandsOf(
  world: Partitions,
  transaction: InteractiveTransaction,
): (...words: readonly string[]) => Promise<string> {
  const run = (words: readonly string[]): Promise<Reply> =>
    words[0] === 'COMMIT' ? transaction.commit() : transaction.run(callOf(words), 2);
  return (...words) => world.settled(run(words));
}

/** A world in which the node has news of every partition. */
async function heardOf(): Promise<Partitions> {
  const world = await Partitions.create();
  await world.pass(1);
  await world.run(['MGET', '1x', '2x', '3x']);
  world.lines.length = 0;
  return world;
}

describe('an optimistic transaction', () => {
  it('reads an unchanged key without checking its earlier reads again', async () => {
    const world = await heardOf();
    const run = begin(world);
    assert.equal(await run('GET', '1a'), '$-1');
    assert.equal(await run('GET', '2b'), '$-1');
    assert.equal(await run('GET', '1c'), '$-1');
    assert.deepEqual(world.lines, ['1 GET a', '2 GET b', '1 GET c']);
    await run('SET', '2b', 'x');
    assert.match(await run('COMMIT'), /^:\d+$/);
    assert.equal(await world.ask('GET', '2b'), '$1 x');
  });

  it('checks all earlier reads again when it reads a key that has changed since', async () => {
    const world = await heardOf();
    const run = begin(world);
    await run('GET', '1a');
    await world.ask('SET', '2b', 'x');
    world.lines.length = 0;
    assert.equal(await run('GET', '2b'), '$1 x');
    assert.deepEqual(world.lines, ['2 GET b', '1 CHECK a']);
    await world.ask('SET', '1a', 'y');
    await world.ask('SET', '2c', 'y');
    assert.match(await run('GET', '2c'), /^-CONFLICT/);
  });

  it('commits nothing if something has changed since it was read, whether or not it was looked at again', async () => {
    const world = await heardOf();
    const run = begin(world);
    assert.equal(await run('GET', '1a'), '$-1');
    await world.run(['MSET', '1a', 'x', '3d', 'x']);
    assert.equal(await run('GET', '2b'), '$-1', 'both were absent when the first was read');
    await run('SET', '2b', 'y');
    assert.match(await run('COMMIT'), /^-CONFLICT/);
    assert.equal(await world.ask('GET', '2b'), '$-1');
  });

  it('does not see one write of a transaction after it has missed another', async () => {
    const world = await heardOf();
    const run = begin(world);
    assert.equal(await run('GET', '1a'), '$-1');
    await world.run(['MSET', '1a', 'x', '2b', 'x']);
    assert.match(await run('GET', '2b'), /^-CONFLICT/);
  });

  it('never shows what it fetched, but did not look at, before something else changed', async () => {
    const world = await heardOf();
    await world.run(['MSET', '1a', '0', '2b', '0', '3c', '0']);
    const run = begin(world);
    // The first key exists, so the second one is fetched but not read.
    assert.equal(await run('MSETNX', '1a', 'x', '2b', 'x'), ':0');
    await world.run(['MSET', '2b', '1', '3c', '1']);
    assert.equal(await run('GET', '3c'), '$1 1');
    assert.equal(await run('GET', '2b'), '$1 1', 'both were set atomically');
  });

  it('does not see its own writes after their time to live, and leaves nothing of them', async () => {
    const world = await heardOf();
    const run = begin(world);
    assert.equal(await run('SET', '1a', 'x', 'PX', '100'), '+OK');
    assert.equal(await run('GET', '1a'), '$1 x');
    await world.pass(200);
    assert.equal(await run('GET', '1a'), '$-1');
    assert.equal(await run('SET', '1a', 'y', 'NX', 'GET'), '$-1');
    assert.equal(await run('GET', '1a'), '$1 y');
    assert.match(await run('COMMIT'), /^:/);
    assert.equal(await world.ask('GET', '1a'), '$1 y');
  });

  it('tells no revision of what it has written itself, and no time to live below 0', async () => {
    const world = await heardOf();
    await world.ask('SET', '1b', 'x', 'PX', '100');
    const run = begin(world);
    assert.equal(await run('KAHUNA.SET', '1a', 'x'), ':0');
    assert.equal(await run('KAHUNA.GET', '1a'), '*8 $5 value $1 x $8 revision :0 $9 timestamp :0 $3 ttl :-1');
    assert.equal(await run('KAHUNA.SET', '1a', 'y', 'IFREV', '0'), '$-1', 'it is not absent');
    assert.match(await run('KAHUNA.GET', '1b'), / :100$/);
    await world.pass(200);
    assert.match(await run('KAHUNA.GET', '1b'), / :0$/);
  });

  it('counts what it finds and misses, each command once', async () => {
    const world = await heardOf();
    await world.ask('SET', '1a', 'x');
    const run = begin(world);
    const { hits, misses } = { ...world.keyspaceStats };
    await run('MGET', '1a', '2b', '3c');
    await run('GET', '1a');
    assert.deepEqual([world.keyspaceStats.hits - hits, world.keyspaceStats.misses - misses], [2, 2]);
  });

  for (const [step, error, expected] of [
    ['PREPARE', tryAgain('too late'), /^-CONFLICT .* passed its deadline/],
    ['COMMIT', uncertain('too late'), /^-UNCERTAIN /],
  ]) {
    it(`names its deadline if that passes during the ${step} step, unless it may have committed`, async () => {
      const world = await heardOf();
      const transaction = open(world, { timeoutMs: 50 });
      await commandsOf(world, transaction)('MSET', '1a', 'x', '2b', 'y');
      world.interfere = ({ line }) =>
        line.includes(step) ? new Promise((resolve) => world.timers.after(60, () => resolve(error))) : undefined;
      const committing = transaction.commit();
      await world.settle();
      await world.pass(60);
      assert.match(await world.settled(committing), expected);
    });
  }

  it('refuses every command after its deadline, and says how to free the connection', async () => {
    const world = await heardOf();
    const run = commandsOf(world, open(world, { timeoutMs: 50 }));
    await run('SET', '1a', 'x');
    await world.pass(60);
    for (const key of ['1a', '2b']) {
      assert.match(
        await run('SET', key, 'y'),
        /^-CONFLICT .* passed its deadline .*\(KAHUNA\.TX ROLLBACK frees the connection\)$/,
      );
    }
    assert.match(await run('COMMIT'), /^-CONFLICT .*begin a new one$/);
    assert.equal(await world.ask('MGET', '1a', '2b'), '*2 $-1 $-1');
  });

  it('limits the memory of its reads @slow', async () => {
    const world = await heardOf();
    const run = begin(world);
    // Each answer is the same long value.
    const answer = encode(FETCHED, {
      hasObjects: true,
      term: 1,
      closed: 1,
      settled: 1,
      nowMs: 1,
      wallMs: 1,
      objects: [{ version: 1, object: { value: stringFromBytes(new Uint8Array(READ_BYTES_MAX / 4)), expiresAtMs: 0 } }],
    });
    world.interfere = ({ line }) => (/GET/.test(line) ? answer : /CHECK/.test(line) ? 1 : undefined);
    for (const key of ['1a', '1b', '1c']) assert.match(await run('STRLEN', key), /^:\d+$/);
    assert.match(await run('STRLEN', '1d'), /^-ERR a transaction may .* read 268435456 bytes/);
    assert.match(await run('COMMIT'), /^-ERR/);
  });

  it('keeps nothing in memory once it can only be rolled back, however long its client takes to notice', async () => {
    const world = await heardOf();
    await world.ask('SET', '1a', 'x');
    const transaction = open(world, {});
    await world.settled(transaction.run(callOf(['GETSET', '1a', 'y']), 2));
    const sizes = (): readonly number[] => [transaction.status().reads, transaction.status().writes];
    assert.deepEqual(sizes(), [1, 1]);
    await world.pass(OPTIONS.timeoutMs);
    assert.deepEqual([transaction.status().state, ...sizes()], ['expired', 0, 0]);
    assert.match(await world.settled(transaction.run(callOf(['GET', '1a']), 2)), /^-CONFLICT/);
    assert.match(await world.settled(transaction.commit()), /^-CONFLICT/);
  });

  it('may come to its end while it reads', async () => {
    const world = await heardOf();
    const transaction = open(world, {});
    await world.settled(transaction.run(callOf(['GET', '1a']), 2));
    for (const key of ['2b', '3c']) await world.ask('SET', key, 'x');
    let hear: (() => void) | undefined;
    world.interfere = (step) => {
      if (step.line !== '3 GET c') return undefined;
      return step.run().then((reply) => new Promise((resolve) => (hear = () => resolve(reply))));
    };
    const answer = transaction.run(callOf(['MGET', '2b', '3c']), 2);
    await world.settle();
    await world.pass(OPTIONS.timeoutMs);
    hear?.();
    assert.match(await world.settled(answer), /^-CONFLICT/);
  });

  it('may come to its end while it looks at a lock that was renewed', async () => {
    const world = await heardOf();
    const lock = (verb: string): Promise<string> =>
      world.settled(world.submit(1, ['KAHUNA.LOCK', verb, '1r', 'me', 'PX', '60000']));
    assert.equal(await lock('ACQUIRE'), ':1');
    const transaction = open(world, {});
    assert.equal(await world.settled(transaction.run(callOf(['KAHUNA.FENCE', '1r', '1']), 2)), '+OK');
    await lock('EXTEND');
    for (const key of ['2b', '3c']) await world.ask('SET', key, 'x');
    let hear: (() => void) | undefined;
    world.interfere = (step) => {
      if (step.line !== '1 GET r r') return undefined;
      return step.run().then((reply) => new Promise((resolve) => (hear = () => resolve(reply))));
    };
    const answer = transaction.run(callOf(['MGET', '2b', '3c']), 2);
    await world.settle();
    await world.pass(OPTIONS.timeoutMs);
    assert.ok(hear !== undefined);
    hear();
    assert.match(await world.settled(answer), /^-CONFLICT/);
  });

  it('leaves no locks behind if it queued up for them in vain', async () => {
    const world = await heardOf();
    const holder = begin(world, 'pessimistic');
    await holder('GET', '2b');
    const run = begin(world);
    await run('SET', '1a', 'x');
    await run('SET', '2b', 'x');
    assert.match(await run('COMMIT'), /^-CONFLICT/);
    assert.match(await holder('COMMIT'), /^:/);
    assert.deepEqual(world.leftovers, []);
  });
});

describe('a pessimistic transaction', () => {
  it('commits however long its client has thought', async () => {
    const world = await heardOf();
    const run = begin(world, 'pessimistic');
    assert.equal(await run('INCR', '1a'), ':1');
    assert.equal(await run('INCR', '2b'), ':1');
    await world.pass(3 * world.commandTimeoutMs);
    assert.match(await run('COMMIT'), /^:/);
    assert.deepEqual([await world.ask('GET', '1a'), await world.ask('GET', '2b')], ['$1 1', '$1 1']);
  });

  it('shows no value that contradicts an earlier one after it has lost a lock', async () => {
    const world = await heardOf();
    await world.run(['MSET', '1a', '100', '2b', '0']);
    const run = begin(world, 'pessimistic');
    assert.equal(await run('GET', '1a'), '$3 100');
    world.leader(1).leaderState.view.participants.drop(() => true);
    assert.equal(await world.run(['DECRBY', '1a', '50'], ['INCRBY', '2b', '50']), '*2 :50 :50');
    assert.match(await run('GET', '2b'), /^-CONFLICT/);
  });

  it('locks each key once, and compares its reads only after a change', async () => {
    const world = await heardOf();
    const run = begin(world, 'pessimistic');
    await run('GET', '1a');
    await world.ask('SET', '2b', 'changed');
    world.lines.length = 0;
    for (const words of ['SET 1c v', 'GET 2b', 'SET 1c w', 'GET 2d', 'GET 1e']) await run(...words.split(' '));
    const locks = ['1 LOCK-WAIT c', '2 LOCK-WAIT b', '2 LOCK-WAIT d', '1 LOCK-WAIT e'];
    assert.deepEqual(world.lines, locks.toSpliced(2, 0, '1 CHECK a', '2 CHECK b'));
  });

  it('keeps its locks until its own timeout after a long step', async () => {
    const world = await heardOf();
    const run = begin(world, 'pessimistic');
    let attempt;
    const { twoPhase } = world;
    const lockInOrder = twoPhase.lockInOrder.bind(twoPhase);
    twoPhase.lockInOrder = (one, keys) => lockInOrder((attempt = one), keys);
    await run('INCR', '1a');
    await world.pass(world.commandTimeoutMs);
    twoPhase.prolong(attempt);
    await world.pass(3 * world.commandTimeoutMs);
    const other = world.submit(1, ['INCR', '1a']);
    await world.settle();
    assert.match(await run('COMMIT'), /^:/);
    assert.equal(await world.settled(other), ':2');
  });

  it('locks the keys that it writes, also without reading them', async () => {
    const world = await heardOf();
    const run = begin(world, 'pessimistic');
    await run('SET', '1a', 'mine');
    const other = world.submit(1, ['SET', '1a', 'theirs']);
    await world.settle();
    assert.match(await run('COMMIT'), /^:/);
    assert.equal(await world.settled(other), '+OK');
    assert.equal(await world.ask('GET', '1a'), '$6 theirs', 'who came later had to wait');
  });

  it('waits for a key that another transaction has locked before it writes it', async () => {
    const world = await heardOf();
    const first = begin(world, 'pessimistic');
    assert.equal(await first('GET', '1a'), '$-1');
    const second = open(world, { mode: 'pessimistic' });
    const order: string[] = [];
    const written = second.run(callOf(['SET', '1a', 'second']), 2).then((reply) => {
      order.push('second');
      return reply;
    });
    await world.settle();
    await first('SET', '1a', 'first');
    order.push('first');
    assert.match(await first('COMMIT'), /^:/);
    assert.equal(await world.settled(written), '+OK');
    assert.deepEqual(order, ['first', 'second']);
    assert.match(await world.settled(second.commit()), /^:/);
    assert.equal(await world.ask('GET', '1a'), '$6 second');
  });

  it('leaves no locks behind if its client goes while it takes them', async () => {
    const world = await heardOf();
    const transaction = open(world, { mode: 'pessimistic' });
    let hear: (() => void) | undefined;
    world.interfere = (step) => {
      if (step.line !== '1 LOCK-WAIT a') return undefined;
      return step.run().then((reply) => new Promise((resolve) => (hear = () => resolve(reply))));
    };
    const answer = transaction.run(callOf(['MGET', '1a', '2b']), 2);
    await world.settle();
    transaction.rollback();
    hear?.();
    await world.settled(answer);
    assert.deepEqual(world.leftovers, []);
  });

  it('takes no further locks after its end, when a key that it waited for is released', async () => {
    const world = await heardOf();
    const [first, second, ended] = [1, 2, 3].map(() => open(world, { mode: 'pessimistic' }));
    await world.settled(first.run(callOf(['GET', '1a']), 2));
    await world.settled(second.run(callOf(['GET', '1b']), 2));
    void ended.run(callOf(['MGET', '1a', '1b']), 2);
    for (const transaction of [ended, first]) {
      await world.settle();
      transaction.rollback();
    }
    await world.settle();
    const { nowMs } = world;
    assert.equal(await world.ask('SET', '1a', 'x'), '+OK');
    assert.equal(world.nowMs, nowMs, 'at once');
  });

  it('lets its locks go at once if its client goes while it waits for another in the same partition', async () => {
    const world = await heardOf();
    const [holder, waiting] = [open(world, { mode: 'pessimistic' }), open(world, { mode: 'pessimistic' })];
    await world.settled(holder.run(callOf(['GET', '1a']), 2));
    await world.settled(waiting.run(callOf(['GET', '1b']), 2));
    const read = waiting.run(callOf(['GET', '1a']), 2);
    await world.settle();
    const { nowMs } = world;
    waiting.rollback();
    assert.equal(await world.ask('SET', '1b', 'x'), '+OK');
    assert.equal(world.nowMs, nowMs, 'at once');
    holder.rollback();
    assert.match(await world.settled(read), /^-CONFLICT/);
    await world.settle();
    assert.deepEqual(world.leftovers, []);
  });
});

describe('a deadlock', () => {
  const DEADLOCKED = /^-CONFLICT .* to end a deadlock/;

  /** Each transaction locks one key, and asks for that of the next. It commits as soon as it has it. */
  async function ring(world: Partitions, keys: readonly string[]): Promise<Promise<Reply>[]> {
    const transactions = keys.map(() => open(world, { mode: 'pessimistic' }));
    for (const [i, one] of transactions.entries()) await world.settled(one.run(callOf(['INCR', keys[i]]), 2));
    return transactions.map((one, i) =>
      one.run(callOf(['INCR', keys[(i + 1) % keys.length]]), 2).then(() => one.commit()),
    );
  }

  for (const keys of [
    ['1a', '1b'],
    ['1a', '2b'],
    ['3a', '1b', '2c', '1d'],
  ]) {
    it(`ends one transaction, and none that merely waits for it (${keys.join(' ')})`, async () => {
      const world = await heardOf();
      const { nowMs } = world;
      const commits = await ring(world, keys);
      const bystander = begin(world, 'pessimistic');
      assert.match(await bystander('INCR', keys[0]), /^:/);
      assert.match(await bystander('COMMIT'), /^:/);
      const replies = [];
      for (const commit of commits) replies.push(await world.settled(commit));
      const failures = replies.filter((reply) => !reply.startsWith(':'));
      assert.equal(failures.length, 1);
      assert.match(failures[0], DEADLOCKED);
      assert.ok(world.nowMs - nowMs < world.commandTimeoutMs / 4);
      await world.pass(2_000);
      world.twoPhase.decisions.forgetSettled();
      await world.settle();
      assert.deepEqual(world.leftovers, []);
    });
  }

  it('with a request that is not interactive lets that request succeed', async () => {
    const world = await heardOf();
    const holder = open(world, { mode: 'pessimistic' });
    await world.settled(holder.run(callOf(['SET', '2b', 'mine']), 2));
    const other = world.run(['MSETNX', '1a', 'theirs', '2b', 'theirs']);
    while (!world.lines.includes('2 LOCK-WAIT b') || !world.lines.includes('1 LOCK-WAIT a')) await world.settle();
    assert.match(await world.settled(holder.run(callOf(['GET', '1a']), 2)), DEADLOCKED);
    assert.equal(await other, ':1');
  });
});

describe('a snapshot transaction', () => {
  it('gets nothing that has not ended yet by the clock of its own partition', async () => {
    const world = await heardOf();
    const acquire = ['KAHUNA.LOCK', 'ACQUIRE', '1r', 'other', 'PX', '1000'];
    assert.equal(await world.settled(world.submit(1, acquire)), ':1');
    assert.equal(await world.ask('SET', '1s', 'other', 'NX', 'PX', '1000'), '+OK');
    // The latest time of all partitions, as KAHUNA.TIME answers.
    const aheadMs = 3_000;
    const begin = (): ReturnType<typeof commandsOf> => {
      const moment = timestampFromMs(world.leader(1).time.now() + aheadMs);
      return commandsOf(world, open(world, { isolation: 'snapshot', timestamp: moment }));
    };
    const take = [
      ['KAHUNA.LOCK', 'ACQUIRE', '1r', 'me', 'PX', '1000'],
      ['SET', '1s', 'me', 'NX', 'PX', '1000'],
    ];
    for (const words of take) {
      const run = begin();
      assert.match(await run(...words), /^:2|^\+OK/);
      assert.match(await run('COMMIT'), /^-CONFLICT/);
    }
    await world.pass(1_100);
    assert.equal(await world.ask('GET', '1s'), '$-1');
    for (const words of take) {
      const run = begin();
      await run(...words);
      assert.match(await run('COMMIT'), /^:/);
    }
  });

  it('holds every fence that it was given, not only the last of a lock', async () => {
    const world = await heardOf();
    const acquire = (owner: string, ttl = '100'): Promise<string> =>
      world.settled(world.submit(1, ['KAHUNA.LOCK', 'ACQUIRE', '1r', owner, 'PX', ttl, 'SHARED']));
    assert.equal(await acquire('me'), ':1');
    assert.equal(await acquire('lasting', '90000'), ':2');
    const moment = timestampFromMs(world.leader(1).time.now() + 1);
    const run = commandsOf(world, open(world, { isolation: 'snapshot', timestamp: moment }));
    for (const token of ['1', '2']) assert.equal(await run('KAHUNA.FENCE', '1r', token), '+OK');
    await run('SET', '2a', 'x');
    await world.pass(200);
    assert.equal(await acquire('other'), ':3');
    assert.match(await run('COMMIT'), /^-FENCED/);
  });
});

describe('a pessimistic transaction that an older request waits for', () => {
  for (const commands of [[['FLUSHALL']], [['SWAPDB', '0', '1']], [['DBSIZE'], ['INCR', '1c']]]) {
    it(`does not hold up ${commands[0][0]}, which waits for that request in another partition`, async () => {
      const world = await Partitions.create();
      const run = begin(world, 'pessimistic');
      await run('GET', '2b');
      const older = world.start(['INCR', '1a'], ['INCR', '2b']);
      await world.settle();
      await world.pass(5);
      const startMs = world.nowMs;
      const preempting = world.start(...commands);
      await world.pass(PRIORITY_LEASE_MS / 4);
      // A further lock must not restore the lease.
      assert.equal(await run('GET', '2c'), '$-1');
      assert.doesNotMatch(await world.settled(preempting), /^-/);
      assert.ok(world.nowMs - startMs < 2 * PRIORITY_LEASE_MS, `${world.nowMs - startMs} ms`);
      assert.equal(await world.settled(older), '*2 :1 :1');
    });
  }
});
