/** What a leader with a cold cache reads of a large collection whose old versions are retained. */
import { strict as assert } from 'node:assert';
import { encode } from '../../src/base/schema.ts';
import { slotOfKey } from '../../src/base/slots.ts';
import { DEFAULT_ENCODING_LIMITS } from '../../src/commands/framework/encoding-limits.ts';
import { openStream } from '../../src/commands/streams/stream.ts';
import { ReadResults } from '../../src/partition/evaluate/read-results.ts';
import { LISTED_NAMES_MAX } from '../../src/partition/records/indexed-names.ts';
import { KEYS_AT } from '../../src/partition/records/past/as-of-codec.ts';
import { cursorAfterKey } from '../../src/partition/records/scanner.ts';
import { RangeIterator } from '../../src/storage/data/snapshot.ts';
import { TimedRead, untilOver } from '../../src/storage/data/timed-read.ts';
import { BLOCK_MEMBERS_MAX } from '../../src/values/collections/order-counts.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { watched } from '../simulation/planted/patch.ts';
import { costOf } from './costs/meter.ts';
import { TestLeader } from './leader.ts';

const CHANGE_COUNT = 3_000;

async function createLeader(): Promise<TestLeader> {
  const leader = await TestLeader.create();
  leader.data.setHistory({ retentionMs: 3_600_000, heldFloor: 0 });
  return leader;
}

function ask(leader: TestLeader, request: string): Promise<string> {
  return leader.ask(...request.split(' '));
}

/** Submits the requests at once, each with a timestamp of its own. Returns their replies. */
async function askEach(leader: TestLeader, count: number, request: (i: number) => string): Promise<readonly string[]> {
  leader.answers.length = 0;
  for (let i = 1; i <= count; i++) leader.submit('each', request(i).split(' '));
  for (let round = 0; round < 100 && leader.answers.length < count; round++) await leader.settle();
  assert.equal(leader.answers.length, count);
  return leader.answers.splice(0).map((answer) => answer.replace('each: ', ''));
}

/** The number of records that a request reads. */
async function readsOf(leader: TestLeader, request: string, expected: RegExp): Promise<number> {
  const { read } = await costOf(leader, async () => assert.match(await ask(leader, request), expected));
  return read;
}

describe('a stream with retained deletions', () => {
  const LEFT = 200;
  const removals = {
    'XADD with MAXLEN': (leader) => askEach(leader, CHANGE_COUNT, (i) => `XADD s MAXLEN ${LEFT} ${i} f v`),
    'XTRIM with MINID': async (leader) => {
      await askEach(leader, CHANGE_COUNT, (i) => `XADD s ${i} f v`);
      leader.begin();
      await ask(leader, `XTRIM s MINID ${CHANGE_COUNT - LEFT + 1}`);
    },
    XDEL: async (leader) => {
      await askEach(leader, CHANGE_COUNT, (i) => `XADD s ${i} f v`);
      await askEach(leader, CHANGE_COUNT - LEFT, (i) => `XDEL s ${i % 2 === 0 ? i - 1 : i + 1}`);
    },
  } satisfies Record<string, (leader: TestLeader) => Promise<unknown>>;

  for (const [name, remove] of Object.entries(removals)) {
    it(`is not read from before its first entry after ${name}`, async () => {
      const leader = await createLeader();
      await remove(leader);
      const first = new RegExp(` ${CHANGE_COUNT - LEFT + 1}-0 `);
      for (const [request, reply] of [
        ['XRANGE s - + COUNT 1', first],
        ['XREAD COUNT 1 STREAMS s 0', first],
        ['XINFO STREAM s', first],
        [`XADD s MAXLEN ${LEFT} 9000 f v`, /9000-0/],
        [`XTRIM s MAXLEN ${LEFT - 1} DELREF`, /^:1$/],
      ] as const) {
        leader.begin();
        const read = await readsOf(leader, request, reply);
        assert.ok(read < CHANGE_COUNT / 4, `${request} read ${read} records`);
      }
    });
  }

  it('keeps an older entry that was not in memory when later ones were deleted', async () => {
    const leader = await createLeader();
    await askEach(leader, 300, (i) => `XADD s ${i} f v`);
    await ask(leader, 'XDEL s 2');
    leader.begin();
    await ask(leader, 'XDEL s 3');
    assert.match(await ask(leader, 'XRANGE s - + COUNT 2'), / 1-0 .* 4-0 /);
  });

  it('shares no lowest id with another stream of release 0.2.0 that has the same state', async () => {
    const leader = await createLeader();
    for (const key of ['a', 'b']) {
      await askEach(leader, 300, (i) => `XADD ${key} ${i} f v`);
      leader.submitOwn('rewrite', (view) => {
        Object.assign(openStream(view, { namespace: 0, key }), { lastNode: null }).save();
        return null;
      });
      await leader.settle();
    }
    for (const request of ['XDEL b 3 4 200', 'XDEL a 200', 'XDEL a 1 2']) await ask(leader, request);
    assert.match(await ask(leader, 'XRANGE b - + COUNT 1'), / 1-0 /);
  });

  it('is read once for clients that ask for the same long range after a short one', async () => {
    const leader = await createLeader();
    await askEach(leader, CHANGE_COUNT, (i) => `XADD s ${i} f v`);
    leader.begin();
    const { read } = await costOf(leader, async () => {
      await askEach(leader, 10, (i) => `XRANGE s - + COUNT ${i === 1 ? 1 : CHANGE_COUNT}`);
    });
    assert.ok(read < 3 * CHANGE_COUNT, `${read} records were read`);
  });

  it('serves a short range before the end of a long one with the same start', async () => {
    const leader = await createLeader();
    await askEach(leader, CHANGE_COUNT, (i) => `XADD s ${i} f v`);
    leader.begin();
    const iterate = leader.data.iterate.bind(leader.data);
    leader.data.iterate = (range, options) => {
      const iterator = iterate(range, options);
      let chunkCount = 0;
      const never = new Promise<never>(() => undefined);
      return {
        next: (...limits) => (++chunkCount > 4 ? never : iterator.next(...limits)),
        close: () => iterator.close(),
      };
    };
    leader.submit('long', ['XRANGE', 's', '-', '+']);
    assert.match(await ask(leader, 'XRANGE s - + COUNT 1'), /^\*1 .* 1-0 /);
  });

  it('shows an entry that is added below the trimmed ones, after XSETID', async () => {
    const leader = await createLeader();
    await askEach(leader, 300, (i) => `XADD s ${i} f v`);
    await ask(leader, 'XTRIM s MAXLEN 0');
    assert.equal(await ask(leader, 'XSETID s 5'), '+OK');
    await ask(leader, 'XADD s 6 f v');
    assert.match(await ask(leader, 'XRANGE s - +'), /^\*1 .* 6-0 /);
  });
});

describe('an element with many retained versions', () => {
  async function coldHash(): Promise<TestLeader> {
    const leader = await createLeader();
    await askEach(leader, 200, (i) => `HSET h f${i} v`);
    await askEach(leader, 2 * CHANGE_COUNT, () => 'HINCRBY h hot 1');
    leader.begin();
    return leader;
  }

  it('lets the load of its collection see later writes without harm', async () => {
    const leader = await coldHash();
    const iterate = leader.data.iterate.bind(leader.data);
    let seek = (): void => undefined;
    const sought = new Promise<void>((resolve) => {
      seek = resolve;
    });
    let seekCount = 0;
    leader.data.iterate = (range, options) => {
      if (seekCount++ !== 1) return iterate(range, options);
      const opening = sought.then(() => iterate(range, options));
      return { next: async (...limits) => (await opening).next(...limits), close: async () => (await opening).close() };
    };
    leader.submit('all', ['HKEYS', 'h']);
    await leader.settle();
    assert.equal(seekCount, 2);
    await askEach(leader, 200, (i) => `HSET h g${i} v`);
    await askEach(leader, 200, (i) => `HDEL h f${i}`);
    // The store still has the fields that this deletes when the load continues.
    leader.submit('late', ['HDEL', 'h', ...Array.from({ length: 199 }, (_, i) => `g${i + 2}`)]);
    seek();
    await drainPromises();
    await leader.settle();
    assert.match(
      leader.answers.find((answer) => answer.startsWith('all')) ?? '',
      /^all: \*2 (.2 g1 .3 hot|.3 hot .2 g1)$/,
    );
  });

  it('costs a bounded number of reads when its collection is loaded', async () => {
    const leader = await coldHash();
    const read = await readsOf(leader, 'HGETALL h', new RegExp(`^\\*402 .* ${2 * CHANGE_COUNT}\\b`));
    assert.ok(read < CHANGE_COUNT, `${read} records were read`);
  });
});

describe('a read that takes longer than the command timeout', () => {
  /** A hash and a slot in which few elements and keys are left. */
  async function coldLeader(): Promise<{ readonly leader: TestLeader; readonly at: number }> {
    const leader = await createLeader();
    await askEach(leader, CHANGE_COUNT, (i) => `HSET h f${i} v`);
    await askEach(leader, CHANGE_COUNT - 200, (i) => `HDEL h f${i}`);
    await askEach(leader, CHANGE_COUNT, (i) => `SET {t}${i} v`);
    await askEach(leader, CHANGE_COUNT, (i) => `DEL {t}${i}`);
    const at = leader.appliedState.lastTimestamp;
    await ask(leader, 'HSET h later v');
    leader.begin();
    leader.noteProgress = () => {
      leader.graceUntilMs = leader.nowMs + leader.commandTimeoutMs;
    };
    return { leader, at };
  }

  const cases = {
    'loads a collection': [() => ['HGETALL', 'h'], /^\*402 /],
    'reads a collection in the past': [
      (at) => ['%PASTKEYS', encode(KEYS_AT, { at, keys: [{ namespace: 0, key: 'h' }] }).toString('latin1')],
      new RegExp(`^\\$.*f${CHANGE_COUNT}`, 's'),
    ],
    'searches for the position of a cursor': [
      () => ['SCAN', String(cursorAfterKey(slotOfKey('t'), 0, '{t}999'))],
      /^\*2 /,
    ],
  } satisfies Record<string, readonly [(at: number) => readonly string[], RegExp]>;

  for (const [name, [request, reply]] of Object.entries(cases)) {
    it(`keeps the entry node waiting while it ${name}`, async () => {
      const { leader, at } = await coldLeader();
      const deadlineMs = leader.nowMs + leader.commandTimeoutMs;
      let hasTimedOut = false;
      const fulfilled = (): void => {
        leader.nowMs += 1_000;
        hasTimedOut ||= leader.nowMs >= Math.max(deadlineMs, leader.graceUntilMs);
      };
      const undo = watched(RangeIterator.prototype, 'next', { fulfilled });
      assert.match(await leader.ask(...request(at)).finally(undo), reply);
      assert.ok(leader.nowMs > deadlineMs);
      assert.equal(hasTimedOut, false);
    });
  }

  const longReads = {
    'lists all keys': () => ['KEYS', '*'],
    'reads the past': cases['reads a collection in the past'][0],
  };
  for (const [name, request] of Object.entries(longReads)) {
    it(`ends with the leadership while it ${name}`, async () => {
      const { leader, at } = await coldLeader();
      // With fewer keys, KEYS would use the index.
      await askEach(leader, LISTED_NAMES_MAX + 1, (i) => `SET k${i} v`);
      const counts = { pages: 0 };
      const fulfilled = (): void => {
        if (++counts.pages === 1) leader.leaderState.end();
      };
      const undo = watched(RangeIterator.prototype, 'next', { fulfilled });
      leader.submit('read', request(at));
      await leader.settle().finally(undo);
      assert.equal(counts.pages, 1);
    });
  }

  it('ends without harm to the leader once its request is gone', async () => {
    const results = new ReadResults();
    const job = {};
    const source = { iterate: () => ({ next: () => assert.fail('a page was read') }) };
    const read = (isOver) => {
      results.finish(job);
      return untilOver(source, isOver).iterate({}).next();
    };
    const { need } = await Promise.try(() => results.result('name', read)).catch((thrown) => thrown);
    await assert.doesNotReject(need.read(job));
  });

  for (const readMs of [0, 5_000]) {
    it(`is reported by the split of a sorted set's block only if it is late: ${readMs} ms for each page`, async () => {
      const leader = await createLeader();
      const add = (from: number, count: number): Promise<string> =>
        leader.ask('ZADD', 'z', ...Array.from({ length: count }, (_, i) => [`${from + i}`, `m${from + i}`]).flat());
      leader.encodingLimits = () => ({ ...DEFAULT_ENCODING_LIMITS, 'zset-max-listpack-entries': 1 });
      await add(0, 200);
      await ask(leader, 'ZRANK z m0');
      const counts = { pages: 0, reports: 0 };
      leader.noteProgress = () => void counts.reports++;
      const fulfilled = (): void => {
        counts.pages++;
        leader.nowMs += readMs;
      };
      const undo = watched(RangeIterator.prototype, 'next', { fulfilled });
      for (let count = 0; count <= BLOCK_MEMBERS_MAX; count += 100) await add(200 + count, 100);
      await leader.settle().finally(undo);
      assert.ok(counts.pages > 0);
      assert.equal(counts.reports > 0, readMs > 0);
    });
  }

  it('reports nothing while it is fast, or once leadership is lost', async () => {
    const { leader } = await coldLeader();
    const read = new TimedRead(leader).snapshot(leader.data.snapshot());
    await read.get(Buffer.of(0));
    leader.nowMs += leader.commandTimeoutMs;
    leader.isActive = false;
    await read.get(Buffer.of(0));
    read.release();
    assert.equal(leader.graceUntilMs, Number.NEGATIVE_INFINITY);
  });
});

describe('the retained deletions at the front of a sorted set', () => {
  async function coldQueue(): Promise<TestLeader> {
    const leader = await createLeader();
    leader.encodingLimits = () => ({ ...DEFAULT_ENCODING_LIMITS, 'zset-max-listpack-entries': 1 });
    await askEach(leader, CHANGE_COUNT + 500, (i) => `ZADD z ${i} m${i}`);
    await ask(leader, 'ZRANGE z 0 0');
    await askEach(leader, CHANGE_COUNT, () => 'ZPOPMIN z');
    leader.begin();
    return leader;
  }

  /** A deleted record has its last value and its tombstone. */
  const ONCE_MAX = 3 * CHANGE_COUNT;

  it('are read once for all clients that wait', async () => {
    const leader = await coldQueue();
    const { read } = await costOf(leader, async () => {
      const replies = await askEach(leader, 10, (i) => `ZRANGE z -inf ${CHANGE_COUNT + i} BYSCORE LIMIT 0 50`);
      assert.deepEqual(
        replies.map((reply) => Number.parseInt(reply.slice(1), 10)).sort((a, b) => a - b),
        [1, 2, 3, 4, 5, 6, 7, 8, 9, 10],
      );
    });
    assert.ok(read > CHANGE_COUNT && read < ONCE_MAX, `${read} records were read`);
  });

  it('are read once for a client that polls with a rising score', async () => {
    const leader = await coldQueue();
    let read = 0;
    for (let i = 1; i <= 10; i++)
      read += await readsOf(leader, `ZRANGE z -inf ${CHANGE_COUNT + i / 20} BYSCORE LIMIT 0 50`, /^\*0$/);
    assert.ok(read > CHANGE_COUNT && read < ONCE_MAX, `${read} records were read`);
  });
});
