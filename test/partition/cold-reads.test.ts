/** A leader whose store is too large to be read on the server's thread. */
import assert from 'node:assert/strict';
import { encode } from '../../src/base/schema.ts';
import { commitSpec, prepareSpec, resolveSpec, statusSpec } from '../../src/partition/evaluate/steps/participant.ts';
import { findSpec } from '../../src/partition/evaluate/steps/reservations.ts';
import { checkSpec, lockSpec, readSpec, releaseSpec } from '../../src/partition/evaluate/steps/participant-reads.ts';
import { PREFETCHES_MAX } from '../../src/storage/data/indexes/types.ts';
import { isElement } from '../../src/storage/data/keys.ts';
import { watchColdReads } from '../doubles/cold-reads.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { TestLeader } from './leader.ts';
import { PORTION_COUNT } from '../../src/partition/evaluate/stored/cold-reads.ts';
import { DEFAULT_ENCODING_LIMITS } from '../../src/commands/framework/encoding-limits.ts';

const FIELDS = Array.from({ length: 200 }, (_, i) => `f${i}`);
/** More than the prefetcher remembers. */
const MANY = Array.from({ length: 5 * PORTION_COUNT }, (_, i) => `k${i}`);
/** Even small collections store their order. */
const LOW_LIMITS = { ...DEFAULT_ENCODING_LIMITS, 'zset-max-listpack-entries': 1, 'stream-node-max-entries': 2 };

describe('a cold key', () => {
  let leader: TestLeader;
  /** Each ends a prefetch. */
  let reads: (() => void)[];
  let cold;
  let disk;
  let store;

  beforeEach(async () => {
    reads = [];
    leader = await TestLeader.create(1, (device) => {
      disk = device;
      store = device.open();
      return store;
    });
    await leader.ask('MSET', 'a', '1', 'b', '2', 'c', '3', 'paged', 'x'.repeat(50_000), 'long', 'x'.repeat(500_000));
    await leader.ask('HSET', 'hash', ...FIELDS.flatMap((field) => [field, field]));
    leader.encodingLimits = () => LOW_LIMITS;
    await leader.ask('SET', 'expiring', 'v', 'PX', '60000');
    // These keys fill the journals of both indexes, which become runs.
    for (const field of FIELDS) leader.submit('', ['SET', field.padEnd(100, '.'), 'v', 'PX', '9000000']);
    await makeCold();
  });

  /** Runs the commands, and then empties all caches. */
  async function makeCold(...commands: string[][]): Promise<void> {
    disk.hasSlowReads = false;
    for (const argv of commands) await leader.ask(...argv);
    await endReads();
    await leader.data.sync();
    await leader.takeOver();
    cold = watchColdReads(disk, store, () => new Promise((resolve) => reads.push(resolve)));
  }

  async function endReads(): Promise<string[]> {
    await leader.settle();
    while (reads.length > 0) {
      for (const deliver of reads.splice(0)) deliver();
      await leader.settle();
    }
    return leader.answers.splice(0);
  }

  const submitStep = (spec, request) =>
    leader.submitSpec('step', spec, ['%', Buffer.from(encode(spec.request, request)).toString('latin1')]);

  it('is not locked by a transaction that has given up during the read', async () => {
    const [id, keys] = [{ node: 5, epoch: 1, counter: 1 }, [{ namespace: 0, key: 'a', mode: 'write' }]];
    submitStep(lockSpec, { id, keys, waits: true, isConfirmed: false, leaseMs: 1_000 });
    submitStep(releaseSpec, [id]);
    await endReads();
    assert.equal(await leader.ask('INCR', 'a'), ':2');
  });

  it('is found in the index of names without blocking', async () => {
    leader.submit('keys', ['KEYS', 'f77*']);
    assert.deepEqual([await endReads(), cold.blockingCount], [[`keys: *1 $100 ${'f77'.padEnd(100, '.')}`], 0]);
  });

  it('does not delay a cached one', async () => {
    leader.submit('first', ['GET', 'a']);
    await endReads();
    leader.submit('cold', ['GET', 'b']);
    assert.equal(await leader.ask('INCR', 'a'), ':2');
    assert.deepEqual([await endReads(), cold.blockingCount], [['cold: $1 2'], 0]);
  });

  it('is read together with the other keys of its request and its pipeline', async () => {
    leader.submit('first', ['EXISTS', 'a', 'b', 'absent'], { sessionOrder: 100 });
    leader.submit('second', ['GET', 'c'], { sessionOrder: 100 });
    leader.submit('other', ['GET', 'a']);
    assert.equal(reads.length, 4);
    assert.deepEqual(
      [(await endReads()).sort(), cold.blockingCount],
      [['first: :2', 'other: $1 1', 'second: $1 3'], 0],
    );
  });

  for (const [argv, reply] of [
    [['HMGET', 'hash', ...FIELDS], /f199/],
    [['HSET', 'hash', 'f1', 'x', 'new', 'x'], /:1$/],
    [['GETRANGE', 'paged', '40000', '40001'], /xx$/],
    [['GETRANGE', 'long', '40000', '40001'], /xx$/],
    [['BITCOUNT', 'long'], /:2000000$/],
    [['KEYS', 'pa*'], /paged/],
    [['EXISTS', ...MANY, 'a'], /:1$/],
    [['HDEL', 'hash', ...MANY.slice(0, PORTION_COUNT), 'f1'], /:1$/],
  ]) {
    it(`does not block in ${argv.slice(0, 2).join(' ')}`, async () => {
      leader.submit('it', argv);
      assert.match((await endReads()).join(), reply);
      assert.equal(cold.blockingCount, 0);
    });
  }

  const sortedSet = [['ZADD', 'z', ...MANY.slice(0, 5_000).flatMap((name, i) => [String(i), name])]];
  const stream = [
    ...FIELDS.map((_, i) => ['XADD', 's', `${i + 1}-0`, 'f', 'v']),
    ['XGROUP', 'CREATE', 's', 'g', '0'],
    ['XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 's', '>'],
  ];
  for (const [commands, request, reply] of [
    [sortedSet, 'ZRANK z k2500', /:2500$/],
    [sortedSet, 'ZINCRBY z 4900 k1', /4901$/],
    [stream, 'XACK s g 7-0', /:1$/],
    [stream, 'XPENDING s g', /:200 /],
  ]) {
    it(`does not block in the counts of a stored order: ${request}`, async () => {
      await makeCold(...commands);
      leader.submit('it', request.split(' '));
      assert.match((await endReads()).join(), reply);
      assert.equal(cold.blockingCount, 0);
    });
  }

  it('does not block when its expired fields are counted', async () => {
    const later = FIELDS.map((field) => ['SET', field.padEnd(100, '-'), 'v', 'PX', '9000000']);
    await makeCold(['HPEXPIRE', 'hash', '1000', 'FIELDS', '20', ...FIELDS.slice(0, 20)], ...later);
    leader.nowMs += 2_000;
    leader.submit('it', ['HLEN', 'hash']);
    assert.deepEqual([await endReads(), cold.blockingCount], [['it: :180'], 0]);
  });

  it('does not block in a later slice of its request', async () => {
    leader.submit('first', ['GET', 'a']);
    await endReads();
    leader.pauses = () => true;
    leader.submit('it', ['EXISTS', ...'a'.repeat(200), 'b']);
    assert.deepEqual([await endReads(), cold.blockingCount], [['it: :201'], 0]);
  });

  it('is read without a prefetch if its request would otherwise time out', async () => {
    store.prefetch = async (keys) => (leader.nowMs += (keys.length * 2 * leader.commandTimeoutMs) / MANY.length);
    let answeredMs;
    leader.onAnswer = () => (answeredMs = leader.nowMs);
    const { deadlineMs } = leader.submit('it', ['EXISTS', ...MANY, 'a']);
    assert.deepEqual([await endReads(), answeredMs < deadlineMs], [['it: :1'], true]);
  });

  it('does not block a step with very many keys', async () => {
    submitStep(
      readSpec,
      MANY.map((key) => ({ namespace: 0, key })),
    );
    assert.deepEqual([(await endReads()).length, cold.blockingCount], [1, 0]);
  });

  it('does not block a request that has not declared it', async () => {
    leader.submitOwn('script', (view) => view.find(0, 'a').value + view.find(0, 'b').value);
    assert.deepEqual([await endReads(), cold.blockingCount], [['script: $2 12'], 0]);
  });

  it('does not block the step of a transaction, which reads all its keys at once', async () => {
    const names = ['a', 'b', 'c'].map((key) => ({ namespace: 0, key }));
    submitStep(readSpec, names);
    assert.deepEqual([reads.length, (await endReads()).length, cold.blockingCount], [3, 1, 0]);
  });

  it('does not block a step that looks for the first existing key, or checks versions', async () => {
    const namesOf = (keys) => keys.map((key) => ({ namespace: 0, key, version: 1 }));
    submitStep(findSpec, namesOf(FIELDS.slice(0, 20)));
    submitStep(checkSpec, { term: 0, checks: namesOf(FIELDS.slice(20, 40)) });
    assert.deepEqual([reads.length, (await endReads()).length, cold.blockingCount], [40, 2, 0]);
  });

  describe('that a transaction sets without having read it', () => {
    const id = { node: 5, epoch: 1, counter: 1 };
    const writes = ['a', 'b'].map((key) => ({ namespace: 0, key, object: { value: 'x', expiresAtMs: 0 } }));
    const intent = { id, anchor: 1, term: 0, decideByMs: 2 ** 50, checks: [], writes };
    const commit = { timestampMin: 0, participants: [], settled: [], intent };

    it('does not block the anchor', async () => {
      submitStep(commitSpec, commit);
      await endReads();
      assert.deepEqual([await leader.ask('MGET', 'a', 'b'), cold.blockingCount], ['*2 $1 x $1 x', 0]);
    });

    it('does not block where the transaction has locked another key', async () => {
      const keys = [{ namespace: 0, key: 'c', mode: 'write' }];
      submitStep(lockSpec, { id, keys, waits: true, isConfirmed: false, leaseMs: 1_000 });
      await endReads();
      submitStep(commitSpec, commit);
      await endReads();
      assert.deepEqual([await leader.ask('MGET', 'a', 'b'), cold.blockingCount], ['*2 $1 x $1 x', 0]);
    });

    it('does not block another participant', async () => {
      submitStep(prepareSpec, intent);
      await endReads();
      submitStep(resolveSpec, { id, timestamp: 2 ** 53 - 1_000 });
      await endReads();
      assert.deepEqual([await leader.ask('MGET', 'a', 'b'), cold.blockingCount], ['*2 $1 x $1 x', 0]);
    });

    it('does not block the next leader of a prepared participant', async () => {
      disk.hasSlowReads = false;
      submitStep(prepareSpec, intent);
      await makeCold();
      submitStep(resolveSpec, { id, timestamp: 2 ** 53 - 1_000 });
      await endReads();
      assert.deepEqual([await leader.ask('MGET', 'a', 'b'), cold.blockingCount], ['*2 $1 x $1 x', 0]);
    });

    it('does not block the next leader in the elements that it changes', async () => {
      disk.hasSlowReads = false;
      await leader.ask('HLEN', 'hash');
      const { value } = leader.leaderState.view.residents.peek(0, 'hash');
      const elements = new Map(FIELDS.map((field) => [field, 'x']));
      submitStep(prepareSpec, {
        ...intent,
        writes: [{ namespace: 0, key: 'hash', object: { value, expiresAtMs: 0 }, elements }],
      });
      await makeCold();
      submitStep(resolveSpec, { id, timestamp: 2 ** 53 - 1_000 });
      await endReads();
      assert.deepEqual([await leader.ask('HGET', 'hash', 'f199'), cold.blockingCount], ['$1 x', 0]);
    });

    it('keeps its value if the transaction is aborted during the read', async () => {
      submitStep(commitSpec, commit);
      submitStep(statusSpec, intent);
      await endReads();
      assert.equal(await leader.ask('MGET', 'a', 'b'), '*2 $1 1 $1 2');
    });
  });

  it('expires although the blocks of the index never stay cached', async () => {
    leader.leaderState.swept.sweep = () => ({ count: 0 });
    leader.data.indexes.prefetch = () => Promise.resolve();
    leader.nowMs += 61_000;
    for (let round = 0; round < 4 * PREFETCHES_MAX; round++) {
      leader.leaderState.runDue(leader.nowMs);
      await endReads();
    }
    assert.equal(await leader.ask('DBSIZE'), ':206');
  });

  /** Each step of a search in the index, and each read that depends on another, takes a round. */
  async function runBackgroundWork(): Promise<void> {
    for (let round = 0; round < 20; round++) {
      leader.leaderState.runDue(leader.nowMs);
      await endReads();
    }
  }

  for (const [what, commands, keyCount] of [
    ['it expires', [], 206],
    ['it expires with its pages', [['PEXPIRE', 'paged', '1000']], 205],
    ['all its fields expire', [['HPEXPIRE', 'hash', '1000', 'FIELDS', '200', ...FIELDS]], 205],
  ]) {
    it(`does not block when ${what}`, async () => {
      await makeCold(...commands);
      // The sweeper would prefetch the key of the hash.
      leader.leaderState.sweeper.tick = () => undefined;
      leader.nowMs += 61_000;
      await runBackgroundWork();
      assert.deepEqual([await leader.ask('DBSIZE'), cold.blockingCount], [`:${keyCount}`, 0]);
    });
  }

  it('expires although its record never stays cached', async () => {
    leader.data.prefetcher.isCold = (key) => Buffer.from(key).includes('expiring');
    leader.nowMs += 61_000;
    await runBackgroundWork();
    assert.equal(await leader.ask('DBSIZE'), ':206');
  });

  it('does not block the sweeper, which looks up the owner of its elements', async () => {
    const { swept } = leader.leaderState;
    const sweep = swept.sweep.bind(swept);
    let elementCount = 0;
    swept.sweep = (records) => {
      elementCount += records.filter(({ recordKey }) => isElement(recordKey)).length;
      return sweep(records);
    };
    leader.nowMs += 1_000;
    await runBackgroundWork();
    assert.deepEqual([elementCount >= FIELDS.length, cold.blockingCount], [true, 0]);
  });

  for (const [what, argv] of [
    ['copies it', ['SET', 'a', 'new']],
    ['copies it in a long entry', ['MSET', 'a', 'new', ...FIELDS.flatMap((key) => [key, 'x'.repeat(2_000)])]],
    ['marks its beginning', ['KAHUNA.SET', 'a', 'new', 'NOHISTORY']],
  ]) {
    it(`does not block the applier, which ${what} for the history`, async () => {
      leader.data.setHistory({ retentionMs: 60_000, heldFloor: 0 });
      await leader.ask('FLUSHALL');
      assert.doesNotMatch(await leader.ask(...argv), /^-/);
      await endReads();
      assert.deepEqual([leader.appliedIndex, cold.blockingCount], [leader.lastIndex, 0]);
    });
  }

  it('does not make the rest of its pipeline run in one slice', async () => {
    leader.submit('first', ['GET', 'a'], { sessionOrder: 100 });
    await endReads();
    await leader.ask('SET', 'a', 'x'.repeat(1_000_000));
    const jobs = ['b', ...'a'.repeat(20)].map((key) => leader.submit(key, ['GET', key], { sessionOrder: 100 }));
    reads.pop()();
    await drainPromises();
    leader.leaderState.nextSlice();
    assert.deepEqual([jobs[0].state, jobs.at(-1).state], ['answered', 'behind']);
  });

  it('stays deleted by a flush during its read', async () => {
    leader.submit('exists', ['EXISTS', 'a']);
    await leader.ask('FLUSHALL');
    assert.deepEqual(await endReads(), ['exists: :0']);
  });
});
