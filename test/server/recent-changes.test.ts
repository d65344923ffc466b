import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { RecentChanges } from '../../src/server/tracking/recent-changes.ts';

describe('RecentChanges', () => {
  it('knows whether anybody but one author has changed a key since a moment', async () => {
    const change = fc.record({ key: fc.constantFrom('a', 'b', 'c', null), by: fc.integer({ min: 0, max: 2 }) });
    await fc.assert(
      fc.property(fc.array(change), fc.array(change, { maxLength: 6 }), (earlier, later) => {
        const recent = new RecentChanges();
        const apply = ({ key, by }): void => (key === null ? recent.allChanged() : recent.changed(key, by));
        recent.now();
        earlier.forEach(apply);
        const since = recent.now();
        later.forEach(apply);
        const expected = later.some(({ key, by }) => key === null || (key === 'a' && by !== 1));
        assert.equal(
          recent.hasChanged('a', since, (by) => by === 1),
          expected,
        );
      }),
    );
  });
});
