/** The search for old changes. The test plays a partition whose only key has a version at each timestamp up to `last`. */
import assert from 'node:assert/strict';
import { PastSearch, SEARCHES_MAX } from '../../src/cluster/changes/past-search.ts';
import { TOO_MANY_VERSIONS } from '../../src/partition/records/past/past-changes.ts';
import { fail } from '../../src/resp/errors.ts';

const PAGE_CHANGES_MAX = 100_000;
const WATCHED = { database: 0, filter: { isPrefix: false, text: 'k' } };

function searchIn({ flushes = [], last = Infinity } = {}) {
  const work = { readCount: 0 };
  const changes = async (_group, wanted) => {
    const [after, upTo] = [wanted.after, Math.max(wanted.after, Math.min(wanted.upTo, last))];
    work.readCount += Math.min(upTo - after, PAGE_CHANGES_MAX);
    if (upTo - after > PAGE_CHANGES_MAX) fail(TOO_MANY_VERSIONS);
    const versions = Array.from({ length: upTo - after }, (_, i) => ({ key: 'k', timestamp: upTo - i, type: 1 }));
    return { changes: versions, flushes: flushes.filter((at) => at > after && at <= upTo), next: Buffer.alloc(0) };
  };
  return { work, search: new PastSearch({ topology: { groups: [1], groupOfSlot: () => 1 }, calls: { changes } }) };
}

describe('a search behind a busy key', () => {
  it('finds each change once and in order, with work in proportion to them', async () => {
    const { work, search } = searchIn();
    const upTo = 300_000;
    for (let after = 0; after < upTo;) {
      const found = await search.find({ ...WATCHED, after, upTo });
      assert.ok(found.changes.every(({ timestamp }, i) => timestamp === after + 1 + i));
      assert.equal(found.upTo, after + found.changes.length);
      after = found.upTo;
    }
    assert.ok(work.readCount < 3 * upTo, `${work.readCount} versions were read`);
  });

  it('crosses a long quiet time after a burst in a few steps', async () => {
    const { search } = searchIn({ last: 70_000 });
    let [after, stepCount] = [0, 0];
    for (; after < 1e12 && stepCount < 20; stepCount++)
      after = (await search.find({ ...WATCHED, after, upTo: 1e12 })).upTo;
    assert.ok(stepCount <= 6, `${stepCount} searches`);
  });

  it('does not end between a flush and the writes of its transaction', async () => {
    const found = await searchIn({ flushes: [19_999] }).search.find({ ...WATCHED, after: 0, upTo: 30_000 });
    assert.equal(found.upTo, 19_998);
  });
});

describe('the searches of many watchers', () => {
  const searched = (i, upTo = 10) => ({ database: 0, filter: { isPrefix: false, text: `k${i}` }, after: 0, upTo });
  const each = (count, ask) => Array.from({ length: count }, (_, i) => ask(i));

  it('run once each, although the requests are repeated while they wait and afterwards', async () => {
    const { work, search } = searchIn();
    const ask = () => each(50, (i) => search.find(searched(i)));
    await Promise.all([...ask(), ...ask()]);
    await Promise.all(ask());
    assert.equal(work.readCount, 50 * 10);
  });

  it('are refused while too many wait', async () => {
    const { search } = searchIn();
    const waiting = each(SEARCHES_MAX, (i) => search.find(searched(i)));
    await assert.rejects(search.find(searched('more')), ({ reply }) => reply.text.startsWith('TRYAGAIN'));
    await Promise.all(waiting);
    assert.equal((await search.find(searched('more'))).upTo, 10);
  });

  it('keep only the latest of many large results', async () => {
    const { search } = searchIn();
    await Promise.all(each(12, (i) => search.find(searched(i, 20_000))));
    const isKept = each(12, (i) => search.found(searched(i), 0) !== null);
    assert.deepEqual(
      isKept,
      each(12, (i) => i >= 4),
    );
  });
});
