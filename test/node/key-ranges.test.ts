/** KAHUNA.RANGE on complete nodes. The workload `range` of the simulator adds faults. */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { timestampFromMs } from '../../src/base/hlc.ts';
import { sleep } from '../../src/base/pause.ts';
import { encode } from '../../src/base/schema.ts';
import { GroupCalls } from '../../src/cluster/requests/group-calls.ts';
import { PART_ANSWER, PART_REQUEST } from '../../src/partition/records/key-ranges/range-codec.ts';
import { RecordReader } from '../../src/partition/records/record-reader.ts';
import { OK } from '../../src/resp/reply.ts';
import { ChangeIndex } from '../../src/storage/data/change-index.ts';
import { NodeIndexes } from '../../src/storage/data/indexes/node-indexes.ts';
import { encodeRecordKey } from '../../src/storage/data/keys.ts';
import { TimedRead } from '../../src/storage/data/timed-read.ts';
import { BUILD_5 } from '../doubles/builds.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';

type Page = [revision: number, last: string | null, entries: [number, string, string, string?][]];
const HISTORY = { values: { 'version-retention': 3_600_000 } };
const [A, B, C, D] = [`a${LEFT}`, `b${RIGHT}`, `c${LEFT}`, `d${RIGHT}`];
const ALL = ['FROM', '-', 'TO', '+'];
const keysOf = ([, , entries]: Page) => entries.map(([, key]) => key);
const valuesOf = ([, , entries]: Page) => entries.map(([, , type, value]) => value ?? type);

describe('KAHUNA.RANGE', () => {
  let scene: Scene;
  const restores: (() => void)[] = [];

  function replace(object: any, method: string, by: (original: () => any, ...args: any[]) => unknown): void {
    const original = object[method];
    object[method] = function (...args: unknown[]) {
      return by(() => original.apply(this, args), ...args);
    };
    restores.push(() => (object[method] = original));
  }

  async function range(...words: (string | number)[]): Promise<Page> {
    const reply = await scene.client.call('KAHUNA.RANGE', ...words.map(String));
    if (!Array.isArray(reply)) assert.fail(JSON.stringify(reply));
    return reply as Page;
  }

  /** Runs `work` after the revision is chosen, and before any partition is read. */
  async function rangeAround(work: () => Promise<unknown>, ...options: string[]): Promise<Page> {
    const reader = await scene.cluster.client('n1');
    let held: (() => void)[] | null = [];
    replace(GroupCalls.prototype, 'step', async (step, _, { name }) => {
      if (name === '%RANGEPART' && held !== null) await new Promise<void>((resolve) => held.push(resolve));
      return step();
    });
    reader.send('KAHUNA.RANGE', ...ALL, 'VALUES', ...options);
    await scene.cluster.time.until(() => held.length > 0);
    await scene.cluster.time.pass(2);
    await work();
    await scene.cluster.time.pass(200);
    for (const release of held) release();
    held = null;
    await scene.cluster.time.until(() => reader.replies.length > 0);
    return reader.take()[0] as Page;
  }

  /** Moves the commit clock of the partition of B ahead of its time. */
  async function runAhead(ms: number): Promise<number> {
    const at = timestampFromMs(scene.cluster.time.wallMs() + ms);
    const leader = scene.replicaAt('n1', 2).leadership.leaderState;
    leader.beginInBackground();
    leader.view.clock.advance(at);
    return at;
  }

  afterEach(async () => {
    for (const restore of restores.splice(0).reverse()) restore();
    await scene.close();
  });

  it('returns in full pages what ZRANGEBYLEX returns for the same names', async () => {
    scene = await Scene.start({ values: { partitions: 4 } });
    const name = fc.array(fc.constantFrom('\0', '\x01', 'a', '\xff'), { maxLength: 3 }).map((bytes) => bytes.join(''));
    const bound = fc.oneof(fc.constantFrom('-', '+'), ...['[', '('].map((mark) => name.map((text) => mark + text)));
    const writes = fc.array(fc.tuple(name, fc.boolean()));
    const model = await scene.cluster.client('n1');
    await model.call('SELECT', '1');
    const sizes = fc.integer({ min: 1, max: 9 });
    await fc.assert(
      fc.property(writes, bound, bound, sizes, fc.boolean(), async (changes, min, max, count, isReverse) => {
        for (const [key, isSet] of changes) {
          await scene.client.call(...(isSet ? ['SET', key, 'v'] : ['DEL', key]));
          await model.call(...(isSet ? ['ZADD', 'z', '0', key] : ['ZREM', 'z', key]));
        }
        const left = (await model.call('ZRANGEBYLEX', 'z', min, max)) as string[];
        if (isReverse) left.reverse();
        for (let after = []; after !== null;) {
          const page = await range('FROM', min, 'TO', max, 'COUNT', count, ...(isReverse ? ['REV'] : []), ...after);
          assert.deepEqual([keysOf(page), page[1] === null], [left.splice(0, count), left.length === 0]);
          after = page[1] === null ? null : ['AFTER', page[1]];
        }
      }),
      { numRuns: 50 },
    );
  });

  for (const change of [`MSET ${A} 2 ${B} 2 ${C} 2 ${D} 2`, `DEL ${A} ${B} ${C}`, 'FLUSHALL', 'SWAPDB 0 1']) {
    it(`keeps its snapshot without history, and does not hold up ${change.split(' ')[0]}`, async () => {
      scene = await Scene.start();
      const long = 'x'.repeat(300_000);
      await scene.ask(`MSET ${A} 1 ${B} ${long}`);
      await scene.ask(`HSET ${C} f v`);
      assert.deepEqual(valuesOf(await rangeAround(() => scene.ask(change))), ['1', long, 'hash']);
    });
  }

  it('has the writes up to its revision that are made during the call, also if they share an entry', async () => {
    scene = await Scene.start();
    // The second write to the hash is the first one after the revision.
    const at = await runAhead(50);
    const page = await rangeAround(async () => {
      const leader = scene.replicaAt('n1', 1).leadership.leaderState;
      replace(leader.view, 'run', (run, { name }) => {
        if (name === 'HINCRBY') leader.view.clock.advance(at + 10);
        return run();
      });
      for (const line of [`SET ${A} 1`, `HSET ${C} f 1`, `HINCRBY ${C} f 1`, `DEL ${A}`])
        scene.client.send(...line.split(' '));
    });
    assert.deepEqual(valuesOf(page), ['1', 'hash']);
  });

  for (const change of ['SPLIT 1', 'MERGE 1 2']) {
    for (const isPast of [false, true]) {
      it(`lists each key once across ${change}${isPast ? ', with ASOF' : ''}`, async () => {
        scene = await Scene.start(isPast ? HISTORY : {});
        const keys = Array.from({ length: 50 }, (_, i) => `k${i}`).sort();
        await scene.ask(`MSET ${keys.join(' v ')} v`);
        const options = isPast ? ['ASOF', String(await scene.ask('KAHUNA.TIME'))] : [];
        const page = await rangeAround(
          async () => {
            assert.deepEqual(await scene.ask(`KAHUNA.CLUSTER ${change}`), OK);
            await scene.cluster.time.until(() => scene.nodes.get('n1').cluster.partitions().length !== 2);
          },
          ...options,
        );
        assert.deepEqual(keysOf(page), keys);
      });
    }
  }

  it('starts again at a new leader', async () => {
    scene = await Scene.start({ members: THREE });
    await scene.lead('n2', 1, 2);
    await scene.ask(`MSET ${A} 1 ${B} 1`);
    const page = await rangeAround(() => scene.ask(`MSET ${A} 2 ${B} 2`).then(() => scene.lead('n3', 1)));
    assert.deepEqual(valuesOf(page), ['2', '2']);
  });

  it('ends its pins, and a leader ends those of a node that does not return', async () => {
    scene = await Scene.start();
    const { ranges } = scene.replicaAt('n1', 1).leadership.leaderState;
    await range(...ALL);
    await scene.cluster.time.pass(10);
    assert.equal(ranges.hasPins, false);
    const reply = await rangeAround(() => scene.cluster.time.until(() => !ranges.hasPins));
    assert.match(JSON.stringify(reply), /TRYAGAIN/);
  });

  it('leaves no gap before a watch, and keeps a key whose expiry is before a revision that runs ahead', async () => {
    scene = await Scene.start(HISTORY);
    await scene.ask(`SET ${A} 1 PX 1000`);
    await runAhead(5_000);
    const page = await range(...ALL);
    assert.deepEqual([keysOf(page), await range(...ALL, 'ASOF', page[0])], [[A], page]);
    const revision = await scene.ask(`KAHUNA.SET ${C} 1`);
    assert.deepEqual((await scene.ask(`KAHUNA.WATCH ${page[0]} PREFIX c`))[1], [[revision, C, 'string']]);
  });

  for (const lacking of [null, NodeIndexes, ChangeIndex]) {
    it(`finds keys that were deleted or flushed since ASOF${lacking ? `, without ${lacking.name}` : ''}`, async () => {
      scene = await Scene.start(HISTORY);
      if (lacking !== null) replace(lacking.prototype, 'read', () => null);
      await scene.ask(`MSET ${A} 1 ${B} 2 ${C} 3`);
      const page = await range(...ALL, 'VALUES');
      assert.deepEqual(valuesOf(page), ['1', '2', '3']);
      for (const change of [`DEL ${A} ${C}`, `MSET ${B} 4 ${D} 5`, 'FLUSHDB', 'SWAPDB 0 1']) {
        await scene.ask(change);
        await scene.cluster.time.pass(2_000);
        assert.deepEqual(await range(...ALL, 'VALUES', 'ASOF', page[0]), page);
      }
      assert.deepEqual(keysOf(await range(...ALL)), []);
      await scene.ask(`KAHUNA.ASOF ${page[0]}`);
      assert.deepEqual(await range(...ALL, 'VALUES'), page);
    });
  }

  describe('with ASOF on a slow node', () => {
    const pause = (ms: number) => sleep({ timers: scene.cluster.time }, ms);
    const KEYS = Array.from({ length: 300 }, (_, i) => `k${String(i).padStart(3, '0')}${LEFT}`);

    async function pageBeforeDeletion(slowDown: () => void): Promise<unknown> {
      scene = await Scene.start({ ...HISTORY, members: THREE });
      // Only a node that has forwarded the request times it out.
      const [leader] = scene.leadersOf(1);
      scene.client = await scene.cluster.client(THREE.find((name) => name !== leader));
      await scene.ask(`MSET ${KEYS.join(' 1 ')} 1`);
      const [revision] = await range(...ALL);
      await scene.ask(`DEL ${KEYS[0]}`);
      slowDown();
      return scene.client.call('KAHUNA.RANGE', ...ALL, 'COUNT', '1000', 'ASOF', String(revision));
    }

    function slowDownWalks(): void {
      replace(TimedRead.prototype, 'source', (timed, source) => {
        const { iterate } = source;
        source.iterate = (...query: unknown[]) => {
          const iterator = iterate.apply(source, query);
          return {
            next: (_: number, bytesMax: number) => pause(100).then(() => iterator.next(4, bytesMax)),
            close: () => iterator.close(),
          };
        };
        return timed();
      });
    }

    it('returns a full page after a search for changes that outlasts the command timeout', async () => {
      const page = await pageBeforeDeletion(() => {
        replace(ChangeIndex.prototype, 'read', async (read, { isStopped }) => {
          for (let step = 0; step < 400; step++) {
            await pause(100);
            assert.equal(isStopped(), false);
          }
          return read();
        });
      });
      assert.deepEqual(keysOf(page as Page), KEYS);
    });

    it('walks the partition to its end if the changes are many, and their search is late', async () => {
      const page = await pageBeforeDeletion(() => {
        slowDownWalks();
        replace(ChangeIndex.prototype, 'read', async (_, { visit, isStopped }) => {
          for (let count = 0; count < 100_000; count++) visit(encodeRecordKey(0, 1, 'hot'));
          assert.equal(isStopped(), false);
          await pause(2_000);
          return !isStopped();
        });
      });
      assert.deepEqual(keysOf(page as Page), KEYS);
    });

    it('also walks if the search reads only the changes of other partitions', async () => {
      const page = await pageBeforeDeletion(() => {
        replace(ChangeIndex.prototype, 'read', async (_, { isStopped }) => {
          while (!isStopped()) await pause(1);
          return false;
        });
      });
      assert.deepEqual(keysOf(page as Page), KEYS);
    });

    it('refuses a further long search while 16 run, and admits one after them', async () => {
      scene = await Scene.start(HISTORY);
      const [revision] = await range(...ALL);
      replace(ChangeIndex.prototype, 'read', async (read, { isStopped }) => {
        for (let step = 0; step < 40 && !isStopped(); step++) await pause(100);
        return read();
      });
      const clients = [];
      while (clients.length < 17) clients.push(await scene.cluster.client('n1'));
      for (const client of clients) client.send('KAHUNA.RANGE', ...ALL, 'ASOF', String(revision));
      await scene.cluster.time.until(() => clients.every(({ replies }) => replies.length > 0));
      const refusals = clients.filter((client) => /TRYAGAIN .* 16 slow calls/.test(JSON.stringify(client.take())));
      assert.equal(refusals.length, 1);
      assert.deepEqual(keysOf(await range(...ALL, 'ASOF', revision)), []);
    });

    it('gives up a long walk while the index of names is being built', async () => {
      const reply = await pageBeforeDeletion(() => {
        slowDownWalks();
        replace(NodeIndexes.prototype, 'read', () => null);
      });
      assert.match(JSON.stringify(reply), /TRYAGAIN the index of names/);
    });
  });

  it('reads about as many records as it returns', async () => {
    scene = await Scene.start({ values: { partitions: 4 } });
    await scene.ask(`MSET ${Array.from({ length: 3_000 }, (_, i) => `k${i} v`).join(' ')}`);
    await scene.stop('n1');
    await scene.startAll();
    await scene.cluster.time.pass(5_000);
    let readCount = 0;
    replace(RecordReader.prototype, 'readRecord', (read) => ++readCount && read());
    assert.deepEqual([keysOf(await range(...ALL))[0], keysOf(await range(...ALL, 'REV'))[0]], ['k0', 'k999']);
    assert.ok(readCount > 0 && readCount <= 2 * 200, String(readCount));
    assert.equal(keysOf(await range('PREFIX', 'k', 'COUNT', 10_000)).length, 3_000);
  });

  it('ends a page at its size in bytes', async () => {
    scene = await Scene.start();
    const long = 'x'.repeat(2_200_000);
    for (const key of [A, B, C]) await scene.client.call('SET', key, long);
    const page = await range(...ALL, 'VALUES');
    assert.deepEqual([page[1], valuesOf(page).map((value) => value === long)], [B, [true, true]]);
  });

  it('needs a key pattern that covers the whole range', async () => {
    scene = await Scene.start();
    await scene.ask('MSET a 1 app:1 1 b 1');
    await scene.ask('ACL SETUSER ada on >secret +@read %R~app:* %W~b*');
    await scene.ask('AUTH ada secret');
    for (const words of [
      'PREFIX app: AFTER 0',
      'PREFIX app: REV AFTER z',
      'FROM [app: TO (app;',
      'FROM (app:0 TO [app:1',
    ])
      assert.deepEqual(keysOf(await range(...words.split(' '))), ['app:1']);
    for (const words of ['PREFIX app', 'PREFIX b', 'FROM [app: TO [app;', 'FROM [app: TO +', 'FROM - TO [app:1'])
      assert.match(String(await scene.ask(`KAHUNA.RANGE ${words}`)), /^NOPERM/);
  });

  it('refuses what it cannot answer', async () => {
    scene = await Scene.start();
    await scene.ask('SET a 1');
    await range(...ALL);
    for (const [before, words, error] of [
      ['PING', 'FROM a TO b', /not valid string range/],
      ['PING', 'FROM - +', /syntax/],
      ['PING', 'PREFIX a AFTER', /syntax/],
      ['PING', 'PREFIX a COUNT 0', /COUNT must/],
      ['PING', 'PREFIX a COUNT 10001', /COUNT must/],
      ['PING', 'PREFIX z ASOF 1', /^HISTORYGONE/],
      ['PING', 'PREFIX a ASOF 9000000000000000', /ahead/],
      ['MULTI', 'PREFIX a', /not allowed/],
      ['KAHUNA.TX BEGIN', 'PREFIX a', /KAHUNA.TX/],
    ] as const) {
      await scene.ask(before);
      assert.match(String(await scene.ask(`KAHUNA.RANGE ${words}`)), error);
      await scene.ask('RESET');
    }
  });

  it('needs cluster version 6', async () => {
    scene = await Scene.start({ members: THREE, builds: { n3: BUILD_5 } });
    assert.match(String(await scene.ask('KAHUNA.RANGE PREFIX a')), /needs cluster version 6/);
  });
});

describe('the messages of KAHUNA.RANGE', () => {
  it('keep their bytes', () => {
    const range = { start: 'a', end: 'b', isReverse: true };
    const request = { pin: 'p', at: 2, database: 3, range, namesMax: 4, bytesMax: 5, withValues: true };
    assert.equal(
      encode(PART_REQUEST, request).toString('hex'),
      '010170020000000000000003016101016201040000000500000001',
    );
    const part = { slots: { first: 1, last: 2 }, entries: [{ key: 'a', revision: 3, type: 1, value: 'v' }], last: 'b' };
    assert.equal(encode(PART_ANSWER, part).toString('hex'), '0101000200010161030000000000000001010176010162');
  });
});
