/**
 * SCAN, KEYS and RANDOMKEY while the keyspace changes: results are exact at one point in time, no key that stays is
 * missed, and cursors survive.
 */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { tagOfSlot } from '../../src/base/slots.ts';
import { SCAN_CURSORS_MAX } from '../../src/partition/limits.ts';
import { Scanner } from '../../src/partition/records/scanner.ts';
import { encodeRecordKey } from '../../src/storage/data/keys.ts';
import { sealRecord } from '../../src/storage/data/records.ts';
import { encodeKeyRecord } from '../support/key-records.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { apply, Node } from '../storage/data/support.ts';
import { TestLeader } from './leader.ts';

/** Elements of `*2 $cursor <cursor> *n …`. */
function page(answer: string): { readonly cursor: string; readonly keys: readonly string[] } {
  const words = answer.split(' ');
  const keys = words.slice(4).filter((word) => !word.startsWith('$'));
  return { cursor: words[2] ?? '', keys };
}

function list(answer: string): string[] {
  return answer
    .split(' ')
    .slice(1)
    .filter((word) => !word.startsWith('$'))
    .sort();
}

async function scanAll(leader: TestLeader, count: number, between: () => Promise<void>): Promise<Set<string>> {
  const found = new Set<string>();
  let cursor = '0';
  for (let pages = 0; pages < 1_000; pages++) {
    const { cursor: next, keys } = page(await leader.ask('SCAN', cursor, 'COUNT', String(count)));
    for (const key of keys) found.add(key);
    cursor = next;
    if (cursor === '0') return found;
    await between();
  }
  throw new Error('the scan does not end');
}

/** A leader whose index is not complete, so that it walks the slots. indexed-scans.slow.test.ts has the rest. */
async function createLeader(): Promise<TestLeader> {
  const leader = await TestLeader.create();
  leader.data.indexes.read = () => null;
  return leader;
}

describe('scanner', () => {
  it('finds every key once nothing changes, whatever the page size', async () => {
    const leader = await createLeader();
    const keys = Array.from({ length: 25 }, (_, i) => `k${i}`);
    for (const key of keys) await leader.ask('SET', key, 'v');
    for (const count of [1, 2, 7, 100]) {
      leader.begin();
      assert.deepEqual([...(await scanAll(leader, count, () => Promise.resolve()))].sort(), [...keys].sort());
    }
  });

  it('misses no key that stays, while others come and go, the one at the cursor too', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 6 }),
        fc.array(fc.tuple(fc.boolean(), fc.nat(9)), { maxLength: 20 }),
        fc.boolean(),
        async (count, changes, areUnloaded) => {
          const leader = await createLeader();
          const stable = Array.from({ length: 8 }, (_, i) => `{x}s${i}`);
          for (const key of stable) await leader.ask('SET', key, 'v');
          for (let i = 0; i < 10; i += 2) await leader.ask('SET', `{x}v${i}`, 'v');
          if (areUnloaded) leader.unloadAll();
          const left = [...changes];
          const found = await scanAll(leader, count, async () => {
            const change = left.shift();
            if (change === undefined) return;
            const [isSet, i] = change;
            await (isSet ? leader.ask('SET', `{x}v${i}`, 'v') : leader.ask('DEL', `{x}v${i}`));
            if (areUnloaded) leader.unloadAll();
          });
          for (const key of stable) assert.ok(found.has(key), `${key} was missed`);
        },
      ),
      { numRuns: 40 },
    );
  });

  it('is right at the time of its answer, though the data store lags and is read in the background', async () => {
    const leader = await createLeader();
    for (const key of ['a', 'b', 'c']) await leader.ask('SET', key, 'v');
    leader.begin();
    leader.submit('keys', ['KEYS', '*'], { sessionOrder: 1 });
    // Changes while the range is read: committed and applied, committed only, and only evaluated.
    leader.submit('set d', ['SET', 'd', 'v'], { sessionOrder: 2 });
    leader.submit('del a', ['DEL', 'a'], { sessionOrder: 2 });
    leader.endTurn();
    leader.commit();
    leader.submit('set e', ['SET', 'e', 'v'], { sessionOrder: 2 });
    leader.submit('rename', ['RENAME', 'b', 'f'], { sessionOrder: 2 });
    leader.endTurn();
    leader.submit('set g', ['SET', 'g', 'v'], { sessionOrder: 2 });
    for (let i = 0; i < 20; i++) await drainPromises();
    leader.submit('size', ['DBSIZE'], { sessionOrder: 3 });
    await leader.settle();
    const answers = new Map(leader.answers.map((answer) => answer.split(': ', 2) as [string, string]));
    assert.deepEqual(list(answers.get('keys') ?? ''), ['c', 'd', 'e', 'f', 'g']);
    assert.equal(answers.get('size'), ':5');
  });

  it('shows no expired key, and none from before a flush', async () => {
    const leader = await createLeader();
    await leader.ask('SET', 'before', 'v');
    await leader.ask('FLUSHDB');
    await leader.ask('SET', 'after', 'v');
    await leader.ask('SET', 'soon', 'v', 'PX', '50');
    leader.unloadAll();
    leader.nowMs += 50;
    leader.leaderState.closeBatch();
    assert.deepEqual(list(await leader.ask('KEYS', '*')), ['after']);
    assert.equal(await leader.ask('RANDOMKEY'), '$5 after');
  });

  it('keeps to types and databases', async () => {
    const leader = await createLeader();
    await leader.ask('SET', 'k', 'v');
    await leader.ask('KAHUNA.LOCK', 'ACQUIRE', 'r', 'o', 'PX', '1000');
    await leader.ask('KAHUNA.SEQ', 'CREATE', 's');
    assert.deepEqual(list(await leader.ask('KEYS', '*')), ['k']);
    assert.deepEqual(page(await leader.ask('SCAN', '0', 'TYPE', 'string', 'COUNT', '10')).keys, ['k']);
    assert.deepEqual(page(await leader.ask('SCAN', '0', 'TYPE', 'hash', 'COUNT', '10')).keys, []);
    assert.deepEqual(page(await leader.ask('KAHUNA.LOCK', 'LIST', '0')).keys, ['r']);
    assert.deepEqual(page(await leader.ask('KAHUNA.SEQ', 'LIST', '0')).keys, ['s']);
  });

  it('counts only keys of the database, not locks, nor the pages of a long value', async () => {
    const leader = await createLeader();
    for (let i = 0; i < 500; i++) await leader.ask('KAHUNA.LOCK', 'ACQUIRE', `r${i}`, 'o', 'PX', '1000');
    await leader.ask('SET', 'long', 'x'.repeat(4_000_000));
    for (const key of ['a', 'b', 'c']) await leader.ask('SET', key, 'v');
    leader.begin();
    let pages = 0;
    const found = await scanAll(leader, 2, () => {
      pages++;
      return Promise.resolve();
    });
    assert.deepEqual([...found].sort(), ['a', 'b', 'c', 'long']);
    assert.ok(pages <= 3, `${pages} pages for 4 keys`);
  });

  for (const [what, fill] of [
    ['the pages of a long string', [['SET', '{x}a', 'v'.repeat(3_000_000)]]],
    ['older versions', Array.from({ length: 200 }, (_, i) => ['SET', '{x}a', String(i).padEnd(15_000)])],
    [
      'another database',
      Array.from({ length: 200 }, (_, i) => [
        ['SET', `{x}a${i}`, 'v'.repeat(15_000)],
        ['MOVE', `{x}a${i}`, '1'],
      ]).flat(),
    ],
  ] as const) {
    it(`skips ${what} instead of reading them`, async () => {
      const leader = await createLeader();
      if (what === 'older versions') leader.data.setHistory({ retentionMs: 60_000, heldFloor: 0, versionsMax: 0 });
      for (const argv of [...fill, ['SET', '{x}b', 'v'], ['SET', `{${tagOfSlot(16_383)}}c`, 'v']]) {
        leader.submit('fill', argv);
        leader.endTurn();
      }
      await leader.settle();
      leader.begin();
      let readBytes = 0;
      const iterate = leader.data.iterate.bind(leader.data);
      leader.data.iterate = (range, options) => {
        const iterator = iterate(range, options);
        return {
          next: async (countMax, bytesMax) => {
            const records = await iterator.next(countMax, bytesMax);
            for (const { sealed } of records) readBytes += sealed.length;
            return records;
          },
          close: () => iterator.close(),
        };
      };
      const keys = list(await leader.ask('KEYS', '*[bc]'));
      assert.equal(keys.length, 2);
      assert.ok(readBytes > 0 && readBytes < 500_000, `${readBytes} bytes were read`);
    });
  }

  it('ends, and finds the remaining keys, from an unknown cursor', async () => {
    const leader = await createLeader();
    for (let i = 0; i < 10; i++) await leader.ask('SET', `{x}${i}`, 'v');
    const { cursor, keys } = page(await leader.ask('SCAN', '0', 'COUNT', '4'));
    // Another leader has no table of cursors; here the key at the cursor is gone as well.
    leader.begin();
    for (const key of keys) await leader.ask('DEL', key);
    const rest = page(await leader.ask('SCAN', cursor, 'COUNT', '100'));
    assert.equal(rest.cursor, '0');
    assert.deepEqual([...rest.keys].sort().length, 10 - keys.length);
  });

  it('ends a page early among deleted keys and other databases, and any leader continues from there', async () => {
    const data = await new Node(1).open({ history: { retentionMs: 1, heldFloor: 0 } });
    const change = (slot: number, namespace: number, name: string, isLive: boolean) => {
      const key = encodeRecordKey(slot, namespace, name);
      return { key, sealed: isLive ? sealRecord(key, 1, encodeKeyRecord('v', 0)) : null, timestamp: 1, replaces: 0 };
    };
    const deleted = Array.from({ length: 21_000 }, (_, i) => change(0, 0, `b${10_000 + i}`, false));
    const others = Array.from({ length: 12_000 }, (_, i) => change(1 + i, 1, 'x', true));
    const live = [change(0, 0, 'a', true), change(0, 0, 'c', true), change(16_000, 0, 'd', true)];
    await apply(data, 1, [...deleted, ...others, ...live], 1);
    const pages: string[][] = [];
    let cursor = 0n;
    do {
      const scanner = new Scanner(data, { first: 0, last: 16_383 }, 16_383);
      const { keys, next } = await scanner.scan({ namespace: 0, cursor, count: 10, matches: () => true, filter: '*' });
      pages.push(keys.map(({ key }) => key));
      cursor = next;
    } while (cursor !== 0n && pages.length < 5);
    assert.deepEqual(pages, [['a'], ['c'], ['d']]);
  });

  it('continues a slow scan at a deleted key, however many pages a fast one has read meanwhile', async () => {
    const leader = await createLeader();
    const keys = Array.from({ length: SCAN_CURSORS_MAX + 20 }, (_, i) => `{x}${String(i).padStart(5, '0')}`);
    await leader.ask('MSET', ...keys.flatMap((key) => [key, 'v']));
    const slow = page(await leader.ask('SCAN', '0', 'COUNT', '2'));
    const request = { namespace: 0, matches: () => true, filter: '*' };
    let { next: cursor } = await leader.scanner.scan({ ...request, cursor: 0n, count: 3 });
    while (cursor !== 0n) cursor = (await leader.scanner.scan({ ...request, cursor, count: 1 })).next;
    await leader.ask('DEL', keys[1]);
    assert.deepEqual(page(await leader.ask('SCAN', slow.cursor, 'COUNT', '1')).keys, [keys[2]]);
  });

  it('reads a page once for a transaction that asks for it repeatedly, and corrects it each time', async () => {
    const leader = await createLeader();
    await leader.ask('SET', '{x}a', 'v');
    const { scanner } = leader;
    let readCount = 0;
    scanner.scan = (request) => {
      readCount++;
      return Scanner.prototype.scan.call(scanner, request);
    };
    const keys = ['KEYS', '{x}*'];
    leader.submitTransaction('both', [keys, ['SET', '{x}b', 'v'], keys]);
    await leader.settle();
    assert.deepEqual([leader.answers.at(-1), readCount], ['both: *3 *1 $4 {x}a +OK *2 $4 {x}a $4 {x}b', 1]);
  });

  it('gives cursors that a client may keep as floating-point numbers, as node-redis 4 does', async () => {
    const leader = await createLeader();
    const lastSlot = 16_383;
    for (let i = 0; i < 40; i++) await leader.ask('SET', `{${tagOfSlot(lastSlot)}}${i}`, 'v');
    const found: string[] = [];
    let cursor = 0;
    do {
      const { cursor: next, keys } = page(await leader.ask('SCAN', String(cursor), 'COUNT', '3'));
      found.push(...keys);
      cursor = Number(next);
      assert.ok(Number.isSafeInteger(cursor), next);
    } while (cursor !== 0);
    assert.equal(found.length, 40);
  });

  it('answers a forged cursor', async () => {
    const leader = await createLeader();
    await leader.ask('SET', 'k', 'v');
    for (const cursor of ['1', '18446744073709551615', '9999999999999999999', '123456789012345678']) {
      assert.match(await leader.ask('SCAN', cursor), /^\*2 /);
    }
  });
});
