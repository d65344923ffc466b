import assert from 'node:assert/strict';
import { RetryWindow } from '../../src/cluster/requests/retry-window.ts';

describe('the shorter retry window of another node', () => {
  for (const event of ['was removed', 'has announced a longer one']) {
    it(`counts for one more window after that node ${event}`, () => {
      let [nowMs, isRemoved] = [0, false];
      const handlers = [];
      const messenger = { onLinkUp: () => undefined, on: (_, handler) => handlers.push(handler) };
      const window = new RetryWindow(messenger, { monotonicMs: () => nowMs }, { isRemoved: () => isRemoved }, 5_000);
      const windowAt = (ms: number): number => {
        nowMs = ms;
        return window.ms;
      };
      const [announce] = handlers;
      announce(2, 1_000);
      assert.equal(windowAt(60_000), 1_000);
      if (event === 'was removed') isRemoved = true;
      else announce(2, 9_000);
      assert.deepEqual([60_000, 64_999, 65_000].map(windowAt), [1_000, 1_000, 5_000]);
    });
  }
});
