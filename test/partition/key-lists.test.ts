/** Scans cost what they return, and the lists of keys that make this possible stay exact. */
import { strict as assert } from 'node:assert';
import fc from 'fast-check';
import { KEY_LIST_KEYS_MAX, KEY_LISTS_MAX } from '../../src/partition/limits.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { TestLeader } from './leader.ts';

const MANY = KEY_LIST_KEYS_MAX + 500;

function names(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}`).sort();
}

function mset(keys: readonly string[]): string[] {
  return ['MSET', ...keys.flatMap((key) => [key, 'v'])];
}

/** A leader that counts its reads of ranges. */
class Scanned {
  seeks = 0;
  entries = 0;
  msPerSeek = 0;
  readonly leader: TestLeader;

  static async with(...requests: readonly (readonly string[])[]): Promise<Scanned> {
    const leader = await TestLeader.create();
    for (const argv of requests) await leader.ask(...argv);
    return new Scanned(leader);
  }

  constructor(leader: TestLeader) {
    this.leader = leader;
    const iterate = leader.data.iterate.bind(leader.data);
    leader.data.iterate = (range, options) => {
      const iterator = iterate(range, options);
      this.seeks++;
      leader.nowMs += this.msPerSeek;
      return {
        next: async (countMax, bytesMax) => {
          const records = await iterator.next(countMax, bytesMax);
          this.entries += records.length;
          return records;
        },
        close: () => iterator.close(),
      };
    };
  }

  async ask(...argv: readonly string[]): Promise<unknown> {
    [this.seeks, this.entries] = [0, 0];
    this.leader.replies.delete('scan');
    this.leader.submit('scan', argv);
    for (let i = 0; i < 100 && !this.leader.replies.has('scan'); i++) await this.leader.settle();
    return this.leader.replies.get('scan');
  }

  async keys(pattern: string): Promise<string[]> {
    return ((await this.ask('KEYS', pattern)) as string[]).toSorted();
  }

  async page(...argv: readonly string[]): Promise<[cursor: string, keys: string[]]> {
    const [cursor, keys] = (await this.ask(...argv)) as [string, string[]];
    return [cursor, keys.toSorted()];
  }

  async scan(...options: readonly string[]): Promise<string[]> {
    const found: string[] = [];
    let cursor = '0';
    do {
      const [next, keys] = await this.page('SCAN', cursor, ...options);
      found.push(...keys);
      cursor = next;
    } while (cursor !== '0');
    return found.sort();
  }
}

describe('lists of keys', () => {
  it('answer for a small database without reading other databases or flushed keys', async () => {
    const db = await Scanned.with(mset(names('other', 500)), ['SWAPDB', '0', '1'], mset(names('flushed', 500)));
    await db.ask('FLUSHDB');
    await db.ask(...mset(['a', 'b']));
    assert.deepEqual([await db.page('SCAN', '0'), db.seeks], [['0', ['a', 'b']], 0]);
    db.leader.evictAll();
    assert.deepEqual([await db.keys('*'), db.seeks], [['a', 'b'], 0]);
    assert.deepEqual([/^[ab]$/.test(String(await db.ask('RANDOMKEY'))), db.seeks], [true, 0]);
    assert.deepEqual([await db.page('KAHUNA.LOCK', 'LIST', '0'), db.seeks], [['0', []], 0]);
  });

  it('are read once by a new leader, which returns a small database in one page', async () => {
    const db = await Scanned.with(mset(names('flushed', 21_000)), ['FLUSHDB'], mset(names('k', 10)));
    db.leader.begin();
    assert.deepEqual(await db.page('SCAN', '0'), ['0', names('k', 10)]);
    assert.deepEqual([await db.page('SCAN', '0'), db.seeks], [['0', names('k', 10)], 0]);
  });

  it('end a page early on a slow disk, but not the reply of KEYS', async () => {
    const db = await Scanned.with(mset(names('other', 50)), ['SWAPDB', '0', '1'], mset(names('k', 10)));
    db.leader.begin();
    db.msPerSeek = db.leader.commandTimeoutMs / 2;
    assert.notEqual((await db.page('SCAN', '0'))[0], '0');
    assert.deepEqual(await db.keys('*'), names('k', 10));
  });

  it('find a prefix among many resident keys without reading any', async () => {
    const wanted = names('service:', 20);
    const db = await Scanned.with(mset([...names('k', MANY), ...wanted]));
    const page = await db.page('KAHUNA.SCAN', '0', 'PREFIX', 'service:', 'COUNT', '20');
    assert.deepEqual([page, db.seeks], [['0', wanted], 0]);
    assert.deepEqual([await db.keys('service:1?'), db.seeks], [wanted.filter((key) => key.length === 10), 0]);
    assert.equal((await db.keys('k*')).length, MANY);
    assert.ok(db.entries >= MANY, 'a list is bounded');
  });

  it('remember a prefix that a scan has read page by page, for a limited number of prefixes and time', async () => {
    const wanted = names('service:', 20);
    const db = await Scanned.with(mset([...names('{k}', MANY), ...wanted]));
    const isRemembered = async (): Promise<boolean> => {
      assert.deepEqual(await db.keys('service:*'), wanted);
      return db.seeks === 0;
    };
    db.leader.begin();
    assert.deepEqual(await db.scan('MATCH', 'service:*5', 'COUNT', '7'), ['service:15', 'service:5']);
    assert.ok(await isRemembered());
    for (const prefix of names('none', KEY_LISTS_MAX)) await db.keys(`${prefix}:*`);
    assert.deepEqual([await isRemembered(), await isRemembered()], [false, true]);
    db.leader.nowMs += 3_600_000;
    await db.ask('SET', 'other', 'v');
    assert.ok(!(await isRemembered()));
  });

  it('are not needed for a prefix with a hash tag, which takes one seek', async () => {
    const wanted = names('{a}service:', 5);
    const db = await Scanned.with(mset([...names('k', 300), ...names('{a}k', 300), ...names('{a}z', 300), ...wanted]));
    db.leader.begin();
    assert.deepEqual(
      [await db.page('SCAN', '0', 'MATCH', '{a}service:*'), db.seeks, db.entries],
      [['0', wanted], 1, 5],
    );
    assert.deepEqual(await db.scan('MATCH', '{a}service:*', 'COUNT', '2'), wanted);
  });

  it('take no outdated record from LevelDB', async () => {
    const db = await Scanned.with(mset(['a', 'b', 'c', 'd']));
    const { leader } = db;
    leader.begin();
    leader.submit('before the read', ['DEL', 'a']);
    leader.submit('keys', ['KEYS', '*']);
    leader.submit('during the read', ['RENAME', 'b', 'e']);
    for (let i = 0; i < 20; i++) await drainPromises();
    await leader.settle();
    assert.deepEqual([await db.keys('*'), db.seeks], [['c', 'd', 'e'], 0]);
  });

  it('miss no key that is evicted during the walk', async () => {
    const wanted = names('service:', 50);
    const db = await Scanned.with(mset([...names('k', MANY), ...wanted]));
    const { leader } = db;
    leader.submit('first', ['KEYS', 'service:*']);
    leader.pauses = () => true;
    leader.leaderState.nextSlice();
    leader.pauses = () => false;
    leader.evictAll();
    assert.deepEqual(await db.keys('service:*'), wanted);
  });

  it('agree with a model through changes, flushes, expiry, eviction and new leaders', async () => {
    const key = fc.constantFrom('', 'a', 'a\0', 'a1', 'a2', 'ab', 'b1', '{t}a', '{t}a1', '{t}b');
    const kind = fc.constantFrom(
      'set',
      'set',
      'add',
      'expire',
      'del',
      'flush',
      'evict',
      'lead',
      'keys',
      'scan',
      'exec',
    );
    const steps = fc.array(fc.tuple(kind, key, fc.integer({ min: 1, max: 4 })), { maxLength: 30, size: 'max' });
    const property = fc.asyncProperty(steps, async (taken) => {
      const db = await Scanned.with();
      const { leader } = db;
      const types = new Map<string, string>();
      const expected = (prefix: string, type?: string): string[] =>
        [...types.keys()].filter((one) => one.startsWith(prefix) && (type ?? types.get(one)) === types.get(one)).sort();
      // Writes are not awaited, so that LevelDB lacks them when the next scan begins.
      const write = (...argv: readonly string[]): void => void leader.submit('write', argv);
      for (const [what, name, count] of taken) {
        const prefix = name.slice(0, count - 1);
        if (what === 'set' || what === 'add') {
          write('DEL', name);
          write(what === 'set' ? 'SET' : 'SADD', name, 'v');
          types.set(name, what === 'set' ? 'string' : 'set');
        } else if (what === 'del' || what === 'expire') {
          write('PEXPIRE', name, what === 'del' ? '0' : '5');
          leader.endTurn();
          leader.nowMs += 10;
          leader.endTurn();
          types.delete(name);
        } else if (what === 'flush') {
          write('FLUSHDB');
          types.clear();
        } else if (what === 'evict' || what === 'lead') {
          await leader.settle();
          if (what === 'evict') leader.evictAll();
          else leader.begin();
        } else if (what === 'keys') assert.deepEqual(await db.keys(`${prefix}*`), expected(prefix));
        else if (what === 'scan') {
          const found = await db.scan('MATCH', `${prefix}*`, 'COUNT', String(count), 'TYPE', 'string');
          assert.deepEqual(found, expected(prefix, 'string'));
        } else {
          leader.submitTransaction('exec', [
            ['SET', name, 'v'],
            ['KEYS', `${prefix}*`],
          ]);
          await leader.settle();
          types.set(name, 'string');
          const [, found] = leader.replies.get('exec') as [unknown, string[]];
          assert.deepEqual(found.toSorted(), expected(prefix));
        }
      }
      assert.deepEqual(await db.keys('*'), expected(''));
    });
    await fc.assert(property, { numRuns: 60 });
  });
});
