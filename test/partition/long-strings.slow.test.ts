/**
 * Strings whose pages are staged, under an id: others' changes pass between, and every command finds the string
 * as any other. What no key holds in the end is deleted.
 */
import { strict as assert } from 'node:assert';
import { APPLY_EARLY_BYTES, PREPARED_BYTES_MIN } from '../../src/partition/limits.ts';
import { decodeHeader } from '../../src/partition/records/entry-format.ts';
import { scannedRecord } from '../../src/partition/records/scanned-record.ts';
import { allRecords, isElement } from '../../src/storage/data/keys.ts';
import { readPage } from '../../src/storage/data/mvcc-iterator.ts';
import { PAGE_BYTES } from '../../src/values/string.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { TestLeader } from './leader.ts';

const LENGTH = PREPARED_BYTES_MIN + 9;
const valueOf = (letter: string): string => `${letter}:`.padEnd(LENGTH - 3, letter) + 'end';
const PAGE_COUNT = Math.ceil(LENGTH / PAGE_BYTES);

/** Keys of the stored records under ids, owners included. */
async function keysUnderIds(leader: TestLeader): Promise<readonly Uint8Array[]> {
  const snapshot = leader.data.snapshot();
  const { versions } = await readPage(snapshot, { range: allRecords(), keysOnly: true });
  const keys = versions.map(({ key }) => key).filter(isElement);
  snapshot.release();
  return keys;
}

async function recordsUnderIds(leader: TestLeader): Promise<number> {
  return (await keysUnderIds(leader)).length;
}

/** Lets the sweeper delete what no key holds. */
async function sweep(leader: TestLeader): Promise<void> {
  for (let i = 0; i < 40; i++) {
    leader.pass(1_000);
    await leader.settle();
  }
}

describe('a long string that is staged', () => {
  it('lets changes of others pass between its pages', async () => {
    const leader = await TestLeader.create();
    leader.submit('long', ['SET', 'k', valueOf('a')]);
    for (let i = 0; leader.answers.length === 0 || !leader.answers.some((answer) => answer.startsWith('long')); i++) {
      assert.ok(i < 1_000);
      leader.submit(`short${i}`, ['SET', `short${i}`, '1']);
      leader.leaderState.nextSlice();
      leader.endTurn();
      leader.commit();
      await drainPromises();
    }
    assert.ok(leader.answers.indexOf('long: +OK') > 3, leader.answers.join());
    const longest = Math.max(...leader.entries.map(({ length }) => length));
    assert.ok(longest < 1.5 * 1024 * 1024, `an entry has ${longest} bytes`);
    assert.equal(await leader.ask('GETRANGE', 'k', String(LENGTH - 4), '-1'), '$4 aend');
  });

  it('goes into shorter entries if commits take long, since others wait behind each', async () => {
    const longest: number[] = [];
    for (const commitMs of [1, 100]) {
      const leader = await TestLeader.create();
      leader.submit('long', ['SET', 'k', valueOf('a')]);
      for (let i = 0; i < 100 && leader.answers.length === 0; i++) {
        leader.leaderState.nextSlice();
        leader.endTurn();
        leader.pass(commitMs);
        leader.commit();
        await drainPromises();
      }
      assert.deepEqual(leader.answers, ['long: +OK']);
      longest.push(Math.max(...leader.entries.map(({ length }) => length)) / 1024);
    }
    const [fast = 0, slow = 0] = longest;
    assert.ok(fast > 1000 && fast < 1100 && slow > 250 && slow < 300, `${fast} KB and ${slow} KB`);
    assert.ok(slow * 1024 >= APPLY_EARLY_BYTES, 'LevelDB takes each at once');
  });

  it('is changed, copied, renamed, replaced and deleted as others are, in memory or not', async () => {
    const leader = await TestLeader.create();
    const tail = (key: string): Promise<string> => leader.ask('GETRANGE', key, String(LENGTH - 4), '-1');
    await leader.ask('SET', 'k', valueOf('a'));
    for (const unloads of [false, true]) {
      const next = async (...argv: readonly string[]): Promise<string> => {
        if (unloads) leader.unloadAll();
        return leader.ask(...argv);
      };
      await next('SET', 'k', valueOf('a'));
      assert.equal(await next('SETRANGE', 'k', String(LENGTH - 1), 'D'), `:${LENGTH}`);
      assert.equal(await next('APPEND', 'k', '!'), `:${LENGTH + 1}`);
      assert.equal(await next('COPY', 'k', 'copy', 'REPLACE'), ':1');
      assert.equal(await next('RENAME', 'k', 'moved'), '+OK');
      assert.equal(await next('SETRANGE', 'copy', String(LENGTH - 2), 'N'), `:${LENGTH + 1}`);
      assert.equal(await next('EXISTS', 'k'), ':0');
      if (unloads) leader.unloadAll();
      assert.deepEqual([await tail('moved'), await tail('copy')], ['$5 aenD!', '$5 aeND!']);
      assert.equal(await next('SET', 'moved', valueOf('b')), '+OK');
      assert.equal(await next('SET', 'copy', 'short'), '+OK');
      if (unloads) leader.unloadAll();
      assert.deepEqual([await tail('moved'), await next('GET', 'copy')], ['$4 bend', '$5 short']);
      await sweep(leader);
      assert.equal(await recordsUnderIds(leader), PAGE_COUNT + 1, 'only one string is left, with its owner');
      leader.unloadAll();
      assert.equal(await tail('moved'), '$4 bend');
      assert.equal(await next('DEL', 'moved'), ':1');
      await sweep(leader);
      assert.equal(await recordsUnderIds(leader), 0);
    }
  });

  it('is one of several in a transaction, and belongs to one key whatever the others do', async () => {
    const leader = await TestLeader.create();
    const exec = async (...calls: readonly (readonly string[])[]): Promise<string> => {
      leader.submitTransaction('exec', calls);
      await leader.settle();
      return leader.answers.pop() ?? '';
    };
    const one = (letter: string): readonly string[] => ['SET', `{t}${letter}`, valueOf(letter)];
    assert.equal(await exec(one('a'), ['INCR', '{t}n'], one('b'), one('b')), 'exec: *4 +OK :1 +OK +OK');
    assert.equal(await leader.ask('MSET', '{t}c', valueOf('c'), '{t}short', '1'), '+OK');
    const longest = Math.max(...leader.entries.map(({ length }) => length));
    assert.ok(longest < 1.5 * 1024 * 1024, `an entry has ${longest} bytes`);
    await sweep(leader);
    assert.equal(await recordsUnderIds(leader), 3 * (PAGE_COUNT + 1));

    const changes = [one('d'), ['COPY', '{t}d', '{t}e'], one('f'), ['RENAME', '{t}f', '{t}g'], ['DEL', '{t}a', '{t}b']];
    assert.equal(await exec(...changes, one('h'), ['MOVE', '{t}h', '1']), 'exec: *7 +OK :1 +OK +OK :2 +OK :1');
    await sweep(leader);
    leader.unloadAll();
    for (const [key = '', letter = ''] of ['cc', 'dd', 'ed', 'gf'])
      assert.equal(await leader.ask('GET', `{t}${key}`), `$${LENGTH} ${valueOf(letter)}`);
    assert.equal(await leader.ask('MOVE', '{t}h', '1'), ':0');
    assert.equal(await recordsUnderIds(leader), 5 * (PAGE_COUNT + 1), 'those of c, d, e, g and h');
  });

  it('leaves nothing if it is not set, its client has gone, or its leader is lost', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'k', 'there');
    assert.equal(await leader.ask('SET', 'k', valueOf('a'), 'NX'), '$-1');
    const begin = async (): Promise<ReturnType<TestLeader['submit']>> => {
      const job = leader.submit('gone', ['SET', 'k', valueOf('a')]);
      for (let i = 0; i < 3; i++) {
        leader.leaderState.nextSlice();
        leader.endTurn();
        leader.commit();
        await drainPromises();
      }
      return job;
    };
    leader.leaderState.cancel(await begin());
    await leader.settle();
    await begin();
    assert.ok((await recordsUnderIds(leader)) > 0);
    leader.begin();
    await leader.settle();
    await sweep(leader);
    assert.equal(await recordsUnderIds(leader), 0);
    assert.equal(await leader.ask('GET', 'k'), '$5 there');
  });

  it('is left alone by the sweeper until its key is stored', async () => {
    const leader = await TestLeader.create();
    leader.submit('long', ['SET', 'k', valueOf('a')]);
    let seen = 0;
    for (let i = 0; i < 100 && leader.answers.length === 0; i++) {
      leader.leaderState.nextSlice();
      const found = (await keysUnderIds(leader)).map((key) =>
        scannedRecord({ key, timestamp: 0, payload: Buffer.alloc(0) }),
      );
      assert.equal(leader.leaderState.swept.sweep(found).count, 0, `after ${i} slices`);
      seen = found.length;
      leader.endTurn();
      leader.commit();
      await drainPromises();
    }
    assert.ok(seen > PAGE_COUNT / 2, 'it was found before it had a key');
    assert.deepEqual(leader.answers, ['long: +OK']);
    leader.unloadAll();
    assert.equal(await leader.ask('GET', 'k'), `$${LENGTH} ${valueOf('a')}`);
  });

  /** `pages`: records under ids after the first SET. */
  const histories = [
    { title: 'from when history is kept on', versionsMax: 0, since: 'after', pages: PAGE_COUNT + 1 },
    { title: 'while history is kept', versionsMax: 0, since: 'before', pages: PAGE_COUNT + 1 },
    { title: 'while few versions of each key are kept', versionsMax: 9, since: 'before', pages: 0 },
  ];
  for (const { title, versionsMax, since, pages } of histories) {
    it(`is found as it was by readers of the past, ${title}`, async () => {
      const leader = await TestLeader.create();
      const keepHistory = (): void => leader.data.setHistory({ retentionMs: 1, heldFloor: 0, versionsMax });
      if (since === 'before') keepHistory();
      await leader.ask('SET', 'k', valueOf('a'));
      assert.equal(await recordsUnderIds(leader), pages);
      if (since === 'after') keepHistory();
      const moments: number[] = [];
      const change = async (...argv: readonly string[]): Promise<void> => {
        await leader.ask(...argv);
        moments.push(decodeHeader(leader.entries.at(-1) as Uint8Array).lastTimestamp);
      };
      await change('SET', 'other', '1');
      await change('SETRANGE', 'k', String(LENGTH - 1), 'D');
      await change('SET', 'k', valueOf('b'));
      await change('DEL', 'k');
      await sweep(leader);
      assert.equal(await recordsUnderIds(leader), 0);
      const found: string[] = [];
      for (const at of moments) {
        leader.submit('past', ['KAHUNA.GET', 'k', 'ASOF', String(at)]);
        for (let tries = 0; tries < 50 && leader.answers.length === 0; tries++) await leader.settle();
        found.push(/(a|b)en(d|D) /.exec(leader.answers.pop() ?? '')?.[0] ?? '-');
      }
      assert.deepEqual(found, ['aend ', 'aenD ', 'bend ', '-']);
    });
  }
});
