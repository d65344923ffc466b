/** A page of keys is corrected by the changes that LevelDB lacks, wherever they are. */
import { strict as assert } from 'node:assert';
import { TestLeader } from './leader.ts';

describe('a scan', () => {
  for (const where of ['the open batch', 'an uncommitted entry'] as const) {
    it(`sees the keys that are created and deleted in ${where}`, async () => {
      const leader = await TestLeader.create();
      await leader.ask('MSET', 'kept', 'v', 'deleted', 'v');
      await leader.ask('HSET', 'emptied', 'field', 'v');
      leader.submit('string', ['SET', 'string\0', 'v']);
      // It remembers how far it has read the open batch.
      leader.submit('earlier', ['KEYS', '*']);
      leader.submit('hash', ['HSET', 'hash', 'field', 'v']);
      leader.submit('deleted', ['DEL', 'deleted']);
      leader.submit('emptied', ['HDEL', 'emptied', 'field']);
      if (where === 'an uncommitted entry') leader.endTurn();
      leader.submit('keys', ['KEYS', '*']);
      await leader.settle();
      const keys = leader.answers
        .find((answer) => answer.startsWith('keys: '))
        .match(/kept|deleted|emptied|string|hash/g);
      assert.deepEqual(keys.sort(), ['hash', 'kept', 'string']);
    });
  }

  it('keeps only the matching names of what is written while it reads, and sees those keys', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'old:wanted', 'v');
    const { scanner } = leader;
    const { promise: ended, resolve: end } = Promise.withResolvers();
    const scan = scanner.scan.bind(scanner);
    scanner.scanAtOnce = () => undefined;
    scanner.scan = (...args) => scan(...args).then((page) => ended.then(() => page));
    leader.submit('keys', ['KEYS', '*:wanted'], { sessionOrder: 99 });
    await leader.settle();
    await leader.ask('MSET', 'new:wanted', 'v', 'other', 'v');
    await leader.ask('DEL', 'old:wanted');
    assert.deepEqual(leader.leaderState.scans.appliedAfter(0), []);
    end();
    await leader.settle();
    assert.equal(leader.answers.at(-1), 'keys: *1 $10 new:wanted');
  });
});
