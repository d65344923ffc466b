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
});
