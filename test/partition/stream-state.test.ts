/** What streams store from cluster version 4 on: the order of deliveries, idempotent producers, and nodes. */
import { strict as assert } from 'node:assert';
import { DEFAULT_ENCODING_LIMITS } from '../../src/commands/framework/encoding-limits.ts';
import { ConsumerGroup } from '../../src/commands/streams/consumer-group.ts';
import { Stream } from '../../src/commands/streams/stream.ts';
import { Evaluator } from '../../src/partition/leader/evaluator.ts';
import { isCollection } from '../../src/values/codec.ts';
import { PackedCollection } from '../../src/values/collections/packed.ts';
import { ID_MIN, streamId } from '../../src/values/streams/stream-id.ts';
import { decodeState, encodeState } from '../../src/values/streams/stream-state.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { oldStreamDump } from '../values/old-stream-dump.ts';
import { TestLeader } from './leader.ts';
import { openElements } from '../../src/commands/collections/elements.ts';

function ask(leader: TestLeader, request: string): Promise<string> {
  return leader.ask(...request.split(' '));
}

async function askAll(leader: TestLeader, count: number, request: (i: number) => string): Promise<void> {
  leader.submitTransaction(
    'all',
    Array.from({ length: count }, (_, i) => request(i + 1).split(' ')),
  );
  await leader.settle();
}

async function elementCount(leader: TestLeader): Promise<number> {
  await leader.settle();
  const value = leader.reader.readKey(0, 's')?.value;
  return value !== undefined && isCollection(value) ? value.count : 0;
}

function idsIn(reply: string): readonly number[] {
  return [...reply.matchAll(/ (\d+)-0\b/g)].map(([, ms]) => Number(ms));
}

describe('XREADGROUP with CLAIM', () => {
  it('takes idle entries in the order of a list to whose end each delivery moves them', async () => {
    const random = new SeededRandom(1);
    const leader = await TestLeader.create();
    await askAll(leader, 400, (i) => `XADD s ${i} f v`);
    await ask(leader, 'XGROUP CREATE s g 0');
    /** By id: the time of the delivery, or minus infinity after a release. */
    const pending = new Map<number, number>();
    const deleted = new Set<number>();
    let nowMs = 0;
    const moveToEnd = (ids: readonly number[], atMs: number): void => {
      for (const id of ids) {
        pending.delete(id);
        pending.set(id, atMs);
      }
    };
    const steps: readonly ((id: number) => Promise<unknown>)[] = [
      async () => moveToEnd(idsIn(await ask(leader, 'XREADGROUP GROUP g c COUNT 4 STREAMS s >')), nowMs),
      async (id) => moveToEnd(deleted.has(id) ? [] : idsIn(await ask(leader, `XCLAIM s g d 0 ${id} FORCE`)), nowMs),
      async (id) => moveToEnd((await ask(leader, `XNACK s g FAIL IDS 1 ${id}`)) === ':1' ? [id] : [], -Infinity),
      async (id) => (await ask(leader, `XACK s g ${id}`)) === ':1' && pending.delete(id),
      async (id) => (await ask(leader, `XDEL s ${id}`)) === ':1' && deleted.add(id),
      async (id) => id % 4 === 0 && (await ask(leader, `XGROUP SETID s g ${id}`)),
      async (id) => {
        const minIdleMs = 100 * (id % 8);
        const idle = [...pending].filter(([one, atMs]) => !deleted.has(one) && atMs <= nowMs - minIdleMs);
        const expected = idle.sort(([, a], [, b]) => (a === b ? 0 : a - b)).slice(0, 6);
        const reply = await ask(leader, `XREADGROUP GROUP g e CLAIM ${minIdleMs} COUNT 6 STREAMS s >`);
        const ids = idsIn(reply);
        assert.deepEqual(
          ids.slice(0, reply.match(/ :\d+ :[1-9]/g)?.length ?? 0),
          expected.map(([one]) => one),
        );
        moveToEnd(ids, nowMs);
      },
    ];
    for (let step = 0; step < 400; step++) {
      if (random.chance(0.1)) leader.unloadAll();
      if (random.chance(0.2)) {
        leader.pass(100);
        nowMs += 100;
      }
      await random.pick(steps)(1 + random.below(60));
    }
    await ask(leader, 'XGROUP DESTROY s g');
    assert.equal(await elementCount(leader), 1 + 400 - deleted.size);
  });

  it('passes over deleted pending entries only once while it waits', async () => {
    const leader = await TestLeader.create();
    await askAll(leader, 100, (i) => `XADD s ${i} f v`);
    await ask(leader, 'XGROUP CREATE s g 0');
    await ask(leader, 'XREADGROUP GROUP g c STREAMS s >');
    await askAll(leader, 50, (i) => `XCLAIM s g d 0 ${2 * i}`);
    leader.submit('waiter', 'XREADGROUP GROUP g e BLOCK 0 CLAIM 5000 STREAMS s >'.split(' '));
    await askAll(leader, 98, (i) => `XDEL s ${i + 1}`);
    const { entry } = Stream.prototype;
    let lookUps = 0;
    Stream.prototype.entry = function (id) {
      lookUps++;
      return entry.call(this, id);
    };
    try {
      await ask(leader, 'XGROUP CREATECONSUMER s g other');
    } finally {
      Stream.prototype.entry = entry;
    }
    assert.ok(lookUps < 20, `${lookUps} entries were looked up`);
    assert.match(await ask(leader, 'XPENDING s g'), /^\*4 :100 /);
  });

  it('drops a bounded number of places in one change while it waits', async () => {
    const leader = await TestLeader.create();
    await askAll(leader, 1_100, (i) => `XADD s ${i} f v`);
    await ask(leader, 'XGROUP CREATE s g 0');
    await ask(leader, 'XREADGROUP GROUP g c STREAMS s >');
    await ask(leader, 'XAUTOCLAIM s g d 0 0 COUNT 1100 JUSTID');
    leader.submit('waiter', 'XREADGROUP GROUP g e BLOCK 0 CLAIM 500000 STREAMS s >'.split(' '));
    await ask(leader, 'XLEN s');
    const { dropPlace } = ConsumerGroup.prototype;
    const { changeInBackground } = Evaluator.prototype;
    let dropped = 0;
    let most = 0;
    ConsumerGroup.prototype.dropPlace = function (...args) {
      most = Math.max(most, ++dropped);
      return dropPlace.apply(this, args);
    };
    Evaluator.prototype.changeInBackground = function (change) {
      dropped = 0;
      return changeInBackground.call(this, change);
    };
    try {
      await ask(leader, 'XTRIM s MAXLEN 0');
      await ask(leader, 'XGROUP CREATECONSUMER s g other');
    } finally {
      ConsumerGroup.prototype.dropPlace = dropPlace;
      Evaluator.prototype.changeInBackground = changeInBackground;
    }
    assert.ok(most > 0 && most <= 1_000, `${most} places were dropped at once`);
  });
});

describe('the lag of a group', () => {
  /** Returns `entries-read` and `lag`. */
  async function countsAfter(
    entryCount: number,
    ...requests: readonly (string | readonly string[])[]
  ): Promise<string> {
    const leader = await TestLeader.create();
    await askAll(leader, entryCount, (i) => `XADD s ${i} f v`);
    for (const request of requests) await leader.ask(...(typeof request === 'string' ? request.split(' ') : request));
    const counts = /entries-read (\S+) \S+ lag (\S+)/.exec(await ask(leader, 'XINFO GROUPS s')) ?? [];
    assert.ok((await ask(leader, 'XINFO STREAM s FULL')).includes(counts[0] ?? 'nothing'));
    return counts.slice(1).join(' ');
  }
  const CREATE = 'XGROUP CREATE s g 0';
  const READ = 'XREADGROUP GROUP g c COUNT 1 STREAMS s >';

  it('does not count entries that were trimmed or deleted before the group read them', async () => {
    assert.equal(await countsAfter(5, CREATE, READ, 'XTRIM s MAXLEN 1'), ':1 :1');
    assert.equal(await countsAfter(5, CREATE, READ, 'XTRIM s MAXLEN 0'), ':1 :0');
    assert.equal(await countsAfter(3, CREATE, READ, 'XDEL s 1 2'), ':1 :1');
  });

  it('stays right when the group reads on after them', async () => {
    assert.equal(await countsAfter(5, CREATE, READ, 'XTRIM s MAXLEN 2', READ), ':4 :1');
    assert.equal(await countsAfter(3, CREATE, READ, 'XDEL s 2', READ), ':3 :0');
  });

  it('takes ENTRIESREAD as at most the number of entries that were added', async () => {
    assert.equal(await countsAfter(3, `${CREATE} ENTRIESREAD 100`), ':3 :3');
    assert.equal(await countsAfter(3, CREATE, 'XGROUP SETID s g $ ENTRIESREAD 100'), ':3 :0');
  });

  it('is derived for a dump of Redis 6, where that is possible', async () => {
    for (const [delivered, counts] of [
      [0, ':0 :3'],
      [2, ':1 :2'],
      [3, '$-1 $-1'],
      [4, ':3 :0'],
    ] as const) {
      const dump = oldStreamDump([2, 3, 4], 4, delivered).toString('latin1');
      assert.equal(await countsAfter(0, ['RESTORE', 's', '0', dump]), counts);
    }
  });
});

describe('idempotent XADD', () => {
  it('recognizes an id at a new leader until it expires, and then frees its space', async () => {
    const leader = await TestLeader.create();
    await askAll(leader, 150, (i) => `XADD s IDMP p${i % 50} ${i} MAXLEN 0 * f v`);
    leader.pass(60_000);
    const id = await ask(leader, 'XADD s IDMP p0 late MAXLEN 0 * f v');
    leader.begin();
    assert.match(await ask(leader, 'XINFO STREAM s'), /pids-tracked :50 \S+ iids-tracked :151 /);
    leader.pass(60_000);
    assert.match(await ask(leader, 'XINFO STREAM s'), /pids-tracked :1 \S+ iids-tracked :1 /);
    assert.equal(await ask(leader, 'XADD s IDMP p0 late * f v'), id);
    leader.pass(60_000);
    assert.notEqual(await ask(leader, 'XADD s IDMP p0 late * f v'), id);
    leader.pass(101_000);
    await askAll(leader, 20, () => 'XADD s MAXLEN 0 * f v');
    assert.equal(await elementCount(leader), 1);
  });

  it('keeps as many ids of a producer as the settings said when the stream was created', async () => {
    const leader = await TestLeader.create();
    leader.encodingLimits = () => ({ ...DEFAULT_ENCODING_LIMITS, 'stream-idmp-maxsize': 3 });
    await ask(leader, 'XADD s 1 f v');
    leader.encodingLimits = () => DEFAULT_ENCODING_LIMITS;
    await askAll(leader, 50, (i) => `XADD s IDMP p ${i} MAXLEN 0 * f v`);
    // The stream, two for the producer, and two for each id.
    assert.equal(await elementCount(leader), 1 + 2 + 2 * 3);
  });
});

describe('approximate trimming', () => {
  it('removes the nodes of Redis, which are limited by their bytes and by their entries', async () => {
    const leader = await TestLeader.create();
    await askAll(leader, 400, (i) => `XADD s ${i} f ${'v'.repeat(i < 200 ? i : 1)}`);
    // The replies of Redis 8.8.
    const expected = {
      'XTRIM s MAXLEN ~ 350': ':0',
      'XTRIM s MAXLEN ~ 300': ':80',
      'XDEL s 90 91 92': ':3',
      'XTRIM s MAXLEN ~ 0 LIMIT 60': ':34',
      'XTRIM s MAXLEN 270': ':13',
      'XTRIM s MINID ~ 190': ':39',
      'XADD s MAXLEN ~ 110 401 f v': '$5 401-0',
      'XLEN s': ':111',
    };
    for (const [request, reply] of Object.entries(expected)) {
      assert.equal(await ask(leader, request), reply, request);
      leader.begin();
    }
  });
});

describe('the stored form of a stream', () => {
  const requests = [
    'XADD s 9000000000000-1 f v',
    'XGROUP CREATE s g 0',
    'XREADGROUP GROUP g c STREAMS s >',
    'XCLAIM s g c 0 9000000000000-1 TIME 5',
    'XGROUP SETID s g 0',
  ];
  const ID = '\0\0\b/y\xcd\x90\0\0\0\0\0\0\0\0\x01';
  const ZERO = '\0'.repeat(16);

  async function stored(leader: TestLeader, all: readonly string[]): Promise<PackedCollection> {
    for (const request of all) assert.doesNotMatch(await ask(leader, request), /^-/);
    const value = leader.reader.readKey(0, 's')?.value;
    assert.ok(value instanceof PackedCollection);
    return value;
  }

  it('has these bytes', async () => {
    const more = ['XNACK s g FAIL IDS 1 9000000000000-1', 'XIDMPRECORD s p i 9000000000000-1'];
    const value = await stored(await TestLeader.create(), [...requests, ...more]);
    const elements = value.offsets().map((at) => [value.nameFrom(at), value.payloadFrom(at)]);
    const TIME = `${ID.slice(0, -1)}\0`;
    assert.equal(value.state, `${ID}${ZERO}1 1/100 100 1 1 1 0 9000000100000/${ID}\0\xb0\xf5\x81\x4c\x01\x01\x19\x01`);
    assert.deepEqual(
      elements.filter(([name]) => name !== '\x02\x01gc'),
      [
        ['\0', ''],
        [`\0\x01\x01g${ZERO.slice(1)}\x01`, ID + ZERO],
        ['\0\x02p', '0 1'],
        ['\0\x03\x01pi', ID],
        [`\0\x04\x01p${ZERO}`, '9000000000000 i'],
        [`\0\x05${TIME}p`, ''],
        ['\x01g', `${ZERO}-1 2 1${ID}${ID}`],
        [`\x03\x01g${ID}`, 'R/1 2 '],
        [`\x04${ID}`, '\x80\0\0\x01f\x01v'],
      ],
    );
  });

  it('stores the lowest id after what release 0.4.0 reads of the state', () => {
    const earlier = `${streamId(9, 0)}${ID_MIN}4 9//${streamId(6, 0)}\x01\x02\x04\x04\x20\x04`;
    const state = decodeState(earlier);
    assert.equal(state.lowestId, ID_MIN);
    assert.equal(encodeState(state), earlier);
    assert.equal(encodeState({ ...state, lowestId: streamId(5, 0) }), earlier + streamId(5, 0));
  });

  it('lets a stream of release 0.2.0 be claimed from and trimmed', async () => {
    const leader = await TestLeader.create();
    await askAll(leader, 250, (i) => `XADD s ${i} f v`);
    await ask(leader, 'XGROUP CREATE s g 0');
    await ask(leader, 'XREADGROUP GROUP g c COUNT 3 STREAMS s >');
    // That release stored no nodes, neither with the entries nor in the state.
    leader.submitOwn('rewrite', () => {
      const elements = openElements(leader.leaderState.view, { namespace: 0, key: 's' }, 'stream');
      for (let i = 1; i <= 250; i++)
        elements.put(`\x04${String.fromCharCode(i).padStart(8, '\0').padEnd(16, '\0')}`, '\x01f\x01v');
      Object.assign(new Stream(elements), { lastNode: null, firstNodeCount: 0 }).save();
      return null;
    });
    await leader.settle();
    await askAll(leader, 150, (i) => `XADD s ${250 + i} f v`);
    assert.deepEqual(idsIn(await ask(leader, 'XREADGROUP GROUP g c CLAIM 0 COUNT 4 STREAMS s >')), [1, 2, 3, 4]);
    assert.equal(await ask(leader, 'XTRIM s MAXLEN ~ 160'), ':200');
    assert.equal(await ask(leader, 'XTRIM s MAXLEN ~ 10'), ':150');
  });
});
