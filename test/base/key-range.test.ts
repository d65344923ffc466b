import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { endOfPrefix, isInRange, prefixOfRange } from '../../src/base/key-range.ts';

const name = fc.array(fc.constantFrom('\0', 'a', 'b', '\xff'), { maxLength: 3 }).map((bytes) => bytes.join(''));

describe('a range of keys', () => {
  it('has only names that begin with its prefix, on which access control relies', async () => {
    const property = fc.property(name, fc.option(name), name, (start, end, key) => {
      const range = { start, end, isReverse: false };
      return !isInRange(range, key) || key.startsWith(prefixOfRange(range));
    });
    await fc.assert(property, { numRuns: 5_000 });
  });

  it('stands for a prefix exactly', async () => {
    const property = fc.property(name, name, (prefix, key) => {
      const range = { start: prefix, end: endOfPrefix(prefix), isReverse: false };
      assert.deepEqual([prefixOfRange(range), isInRange(range, key)], [prefix, key.startsWith(prefix)]);
    });
    await fc.assert(property, { numRuns: 2_000 });
  });
});
