/**
 * Writes of long values: others overtake them while they wait, and are not refused because of them.
 */
import { strict as assert } from 'node:assert';
import {
  CHANGES_BYTES_MAX,
  LONG_UNCOMMITTED_BYTES,
  LONG_WRITE_BYTES,
  PREPARED_BYTES_MIN,
} from '../../src/partition/limits.ts';
import { decodeEntry } from '../../src/partition/records/entry-format.ts';
import { elementNameOf, isElement } from '../../src/storage/data/keys.ts';
import { openRecord } from '../../src/storage/data/records.ts';
import { PAGE_BYTES } from '../../src/values/string.ts';
import { TestLeader } from './leader.ts';

const LONG = 'x'.repeat(PREPARED_BYTES_MIN);

describe('a write of a long value', () => {
  it('lets others pass while it is queued, but not those of its own connection', async () => {
    const leader = await TestLeader.create();
    leader.submit('long', ['SET', 'k', LONG], { sessionOrder: 5 });
    leader.submit('behind', ['STRLEN', 'k'], { sessionOrder: 5 });
    leader.submit('other', ['STRLEN', 'k'], { sessionOrder: 6 });
    leader.endTurn();
    leader.commit();
    assert.deepEqual(leader.answers.splice(0), ['other: :0']);
    await leader.settle();
    assert.deepEqual(leader.answers, ['long: +OK', `behind: :${LONG.length}`]);
  });

  it('goes into the log only while few bytes of others are uncommitted there, and short ones pass', async () => {
    const leader = await TestLeader.create();
    const turn = (): void => {
      leader.leaderState.nextSlice();
      leader.endTurn();
    };
    const value = 'x'.repeat(2 * LONG_WRITE_BYTES);
    const count = Math.ceil((8 * LONG_UNCOMMITTED_BYTES) / value.length);
    for (let i = 0; i < count; i++) leader.submit(`long${i}`, ['SET', `k${i}`, value]);
    let answered = 0;
    for (let i = 0; answered < count; i++) {
      assert.ok(i < 1_000);
      const before = leader.entries.length;
      for (let turns = 0; turns < 3; turns++) turn();
      const bytes = leader.entries.slice(before).reduce((sum, { length }) => sum + length, 0);
      assert.ok(bytes < LONG_UNCOMMITTED_BYTES + 2 * value.length, `${bytes} bytes are uncommitted`);
      leader.submit('short', ['INCR', 'n']);
      turn();
      leader.commit();
      assert.ok(leader.answers.includes(`short: :${i + 1}`));
      answered = leader.answers.length - i - 1;
    }
  });

  it('is refused after its time if others stay uncommitted', async () => {
    const leader = await TestLeader.create();
    const value = 'x'.repeat(LONG_UNCOMMITTED_BYTES);
    leader.submit('first', ['SET', 'a', value]);
    leader.submit('second', ['SET', 'b', value], { deadlineMs: 2 * leader.commandTimeoutMs });
    for (let turn = 0; turn < 20; turn++) {
      leader.leaderState.nextSlice();
      leader.endTurn();
      leader.pass(leader.commandTimeoutMs / 8);
    }
    assert.match(leader.answers.join(), /^first: -UNCERTAIN .*,second: -TRYAGAIN .* nothing was applied$/);
    assert.equal(await leader.ask('EXISTS', 'a', 'b'), ':1');
  });

  it('is stored in records whose checksums fit, whether they were computed before or not', async () => {
    const leader = await TestLeader.create();
    const value = Array.from({ length: LONG.length / 8 + 1 }, (_, i) => `${i}`.padStart(8)).join('');
    /** The pages that the entries after the first `count` hold. */
    const pagesAfter = (count: number): Buffer => {
      const records = leader.entries.slice(count).flatMap((entry) => decodeEntry(entry).records);
      const pages = records.flatMap(({ key, sealed }) => {
        const { payload } = openRecord(key, sealed ?? assert.fail('nothing is deleted'));
        return isElement(key) && elementNameOf(key) !== '' ? [payload.subarray(1)] : [];
      });
      return Buffer.concat(pages);
    };
    assert.equal(await leader.ask('SET', 'k', value), '+OK');
    assert.ok(pagesAfter(0).equals(Buffer.from(value)));
    const count = leader.entries.length;
    assert.equal(await leader.ask('APPEND', 'k', value), `:${2 * value.length}`);
    assert.ok(pagesAfter(count).equals(Buffer.from((value + value).slice(value.length - (value.length % PAGE_BYTES)))));
  });

  it('waits while the log is full, in which short ones pass if it is full of long ones only', async () => {
    const leader = await TestLeader.create();
    leader.isBackedUp = true;
    leader.submit('long', ['SET', 'k', LONG]);
    assert.equal(await leader.ask('SET', 'short', '1'), '+OK');
    leader.isBackedUp = false;
    await leader.settle();
    assert.deepEqual(leader.answers, ['long: +OK']);
  });

  it('is refused after its time if nothing moves, and not before that if something does', async () => {
    const leader = await TestLeader.create();
    leader.isBackedUp = true;
    leader.submit('long', ['SET', 'k', LONG]);
    leader.graceUntilMs = 3 * leader.commandTimeoutMs;
    leader.pass(2 * leader.commandTimeoutMs);
    assert.deepEqual(leader.answers, []);
    leader.pass(2 * leader.commandTimeoutMs);
    assert.match(leader.answers.join(), /^long: -TRYAGAIN/);
  });

  it('is refused once, also if it was woken while it waited', async () => {
    const leader = await TestLeader.create();
    leader.isBackedUp = true;
    const { waits } = leader.leaderState;
    const name = { namespace: 0, key: 'k' };
    waits.parked.park(leader.submit('long', ['SET', 'k', LONG]), [name]);
    waits.touched(name);
    leader.leaderState.nextSlice();
    leader.pass(2 * leader.commandTimeoutMs);
    assert.equal(leader.answers.length, 1);
  });

  it('beyond a limit is refused in its first tick, and nothing of it is applied', async () => {
    const leader = await TestLeader.create();
    const half = 'x'.repeat(CHANGES_BYTES_MAX / 2);
    const { lastIndex } = leader;
    const refusal = /^-ERR a request may change one key of any length, or several/;
    assert.match(await leader.ask('MSET', 'a', half, 'b', half, 'c', '1'), refusal);
    assert.equal(leader.lastIndex, lastIndex);
    assert.equal(await leader.ask('EXISTS', 'a', 'b', 'c'), ':0');
  });
});
