/** Scans cost what they return, because they use the index of names, and their pages stay exact. */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { NAME_LISTS_MAX } from '../../src/partition/limits.ts';
import { LISTED_NAMES_MAX } from '../../src/partition/records/indexed-names.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { TestLeader } from './leader.ts';

const MANY = 5_000;

function names(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}`).sort();
}

function mset(keys: readonly string[]): string[] {
  return ['MSET', ...keys.flatMap((key) => [key, 'v'])];
}

/** A leader that counts its reads. */
class Scanned {
  seeks = 0;
  entries = 0;
  gets = 0;
  /** Entries that the index has returned. */
  indexed = 0;
  msPerSeek = 0;
  readonly leader: TestLeader;

  static async with(...requests: readonly (readonly string[])[]): Promise<Scanned> {
    const leader = await TestLeader.create();
    for (const argv of requests) await leader.ask(...argv);
    return new Scanned(leader);
  }

  constructor(leader: TestLeader) {
    this.leader = leader;
    const { indexes } = leader.data;
    const [get, read] = [leader.data.get.bind(leader.data), indexes.read.bind(indexes)];
    leader.data.get = (key) => {
      this.gets++;
      leader.nowMs += this.msPerSeek;
      return get(key);
    };
    indexes.read = (index, query) => {
      const page = read(index, query);
      if (index.isByKey) this.indexed += page?.entries.length ?? 0;
      return page;
    };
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
    [this.seeks, this.entries, this.gets, this.indexed] = [0, 0, 0, 0];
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

describe('scans', () => {
  it('answer for a small database without reading other databases or flushed keys', async () => {
    const db = await Scanned.with(mset(names('other', 500)), ['SWAPDB', '0', '1'], mset(names('flushed', 500)));
    await db.ask('FLUSHDB');
    await db.ask(...mset(['a', 'b']));
    assert.deepEqual([await db.page('SCAN', '0'), db.seeks], [['0', ['a', 'b']], 0]);
    db.leader.unloadAll();
    assert.deepEqual([await db.keys('*'), db.seeks], [['a', 'b'], 0]);
    assert.deepEqual([/^[ab]$/.test(String(await db.ask('RANDOMKEY'))), db.seeks], [true, 0]);
    assert.deepEqual([await db.page('KAHUNA.LOCK', 'LIST', '0'), db.seeks], [['0', []], 0]);
  });

  it('return a small database in one page under a new leader, and read only its keys', async () => {
    const db = await Scanned.with(mset(names('flushed', 21_000)), ['FLUSHDB'], mset(names('k', 10)));
    db.leader.begin();
    assert.deepEqual([await db.page('SCAN', '0'), db.seeks, db.gets], [['0', names('k', 10)], 0, 10]);
  });

  it('read no deleted keys, and return a small database in one page before LevelDB has deleted them', async () => {
    const db = await Scanned.with(mset([...names('gone', MANY), ...names('k', 50), 'stays']));
    await db.keys('*');
    await db.ask('DEL', ...names('gone', MANY));
    db.leader.submit('not applied', ['DEL', ...names('k', 50)]);
    assert.deepEqual([await db.page('SCAN', '0'), db.seeks, db.gets], [['0', ['stays']], 0, 51]);
  });

  for (const [how, count] of [
    ['by the index', 600],
    ['by a walk', LISTED_NAMES_MAX + 1],
  ] as const) {
    it(`end a page ${how} early on a slow disk, but not the reply of KEYS`, async () => {
      const db = await Scanned.with(mset(names('other', 50)), ['SWAPDB', '0', '1'], mset(names('k', count)));
      db.msPerSeek = db.leader.commandTimeoutMs / 2;
      const [cursor, keys] = await db.page('SCAN', '0', 'COUNT', String(count));
      assert.ok(cursor !== '0' && keys.length < count);
      db.msPerSeek = count === 600 ? db.leader.commandTimeoutMs / 1_000 : db.leader.commandTimeoutMs / 2;
      assert.deepEqual(await db.keys('*'), names('k', count));
    });
  }

  it('read only the keys of a prefix, whether or not they are in memory', async () => {
    const wanted = names('service:', 20);
    const db = await Scanned.with(mset([...names('k', MANY), ...wanted]));
    for (const name of wanted) {
      await db.ask('KAHUNA.LOCK', 'ACQUIRE', name, 'owner', 'PX', '100000');
      await db.ask('KAHUNA.SEQ', 'CREATE', name);
    }
    db.leader.begin();
    for (const argv of [
      ['KAHUNA.SCAN', '0', 'PREFIX', 'service:', 'COUNT', '20'],
      ['SCAN', '0', 'MATCH', 'service:*', 'COUNT', '20'],
    ])
      assert.deepEqual([await db.page(...argv), db.seeks, db.gets], [['0', wanted], 0, 20]);
    assert.deepEqual([await db.keys('service:1?'), db.seeks], [wanted.filter((key) => key.length === 10), 0]);
    for (const command of ['KAHUNA.LOCK', 'KAHUNA.SEQ']) {
      const [cursor, found] = await db.page(command, 'LIST', '0', 'MATCH', 'service:1*', 'COUNT', '20');
      assert.deepEqual([cursor, found.length, db.seeks, db.indexed], ['0', 11, 0, 11]);
    }
  });

  it('read the names of a prefix once, and then only new ones, for a limited number of prefixes', async () => {
    const wanted = names('service:', 20);
    const db = await Scanned.with(mset(wanted));
    const [cursor] = await db.page('SCAN', '0', 'MATCH', 'service:*', 'COUNT', '5');
    await db.page('SCAN', cursor, 'MATCH', 'service:*', 'COUNT', '5');
    assert.deepEqual([db.indexed, db.gets], [0, 6]);
    await db.ask('SET', 'service:new', 'v');
    assert.deepEqual([await db.keys('service:*'), db.indexed], [[...wanted, 'service:new'], 1]);
    for (const prefix of names('none', NAME_LISTS_MAX)) await db.keys(`${prefix}:*`);
    assert.deepEqual([(await db.keys('service:*')).length, db.indexed], [21, 21]);
  });

  it('find the keys that were created before the journal of the index was sorted', async () => {
    const db = await Scanned.with(mset(['service:1']));
    await db.keys('service:*');
    await db.ask(...mset(['service:2', ...names('k', MANY)]));
    assert.deepEqual(await db.keys('service:*'), ['service:1', 'service:2']);
  });

  it('walk the slots for a prefix with very many keys, or only the slot of its hash tag', async () => {
    const db = await Scanned.with(mset([...names('k', 300), ...names('{a}k', LISTED_NAMES_MAX + 1)]));
    const [cursor] = await db.page('SCAN', '0', 'MATCH', '{a}k*');
    const [, keys] = await db.page('SCAN', cursor, 'MATCH', '{a}k*');
    assert.deepEqual([keys.length, db.seeks, db.entries, db.indexed], [10, 1, 10, 0]);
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

  it('correct a page that takes several steps by the changes meanwhile', async () => {
    const db = await Scanned.with(mset([...names('k', 1_500), 'a', 'b']));
    const { leader } = db;
    leader.submit('keys', ['KEYS', '*'], { sessionOrder: 1 });
    leader.submit('during the read', ['RENAME', 'a', 'c'], { sessionOrder: 2 });
    leader.submit('during the read', ['DEL', ...names('k', 1_500)], { sessionOrder: 2 });
    for (let i = 0; i < 10 && !leader.replies.has('keys'); i++) await leader.settle();
    assert.deepEqual((leader.replies.get('keys') as string[]).toSorted(), ['b', 'c']);
  });

  it('agree with a model through changes, flushes, expiry, unloading and new leaders', async () => {
    const key = fc.constantFrom('', 'a', 'a\0', 'a1', 'a2', 'ab', 'b1', '{t}a', '{t}a1', '{t}b');
    const kind = fc.constantFrom(
      'set',
      'set',
      'add',
      'expire',
      'del',
      'flush',
      'unload',
      'lead',
      'keys',
      'scan',
      'exec',
    );
    const steps = fc.array(fc.tuple(kind, key, fc.integer({ min: 1, max: 4 })), { maxLength: 30, size: 'max' });
    const property = fc.property(steps, fc.boolean(), async (taken, isIndexed) => {
      const db = await Scanned.with();
      const { leader } = db;
      if (!isIndexed) leader.data.indexes.read = () => null;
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
        } else if (what === 'unload' || what === 'lead') {
          await leader.settle();
          if (what === 'unload') leader.unloadAll();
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
    await fc.assert(property, { numRuns: 80 });
  });
});
