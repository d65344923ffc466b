/** The end of a tick on the real event loop. */
import assert from 'node:assert/strict';
import type { Logger } from '../../src/base/log.ts';
import { createNodePlatform } from '../../src/node/platform/platform-node.ts';
import { TickQueue } from '../../src/server/session/tick-queue.ts';

describe('the real timers', () => {
  const { timers } = createNodePlatform({} as Logger);

  it('run a callback in a tick whose end has begun only if it may join', async () => {
    const calls: string[] = [];
    await new Promise<void>((resolve) => {
      timers.endOfTick(() => {
        setImmediate(() => calls.push('next tick'));
        timers.endOfTick(() => calls.push('waited'));
        timers.endOfTick(() => calls.push('joined'), true);
        timers.endOfTick(resolve);
      });
    });
    assert.deepEqual(calls, ['joined', 'next tick', 'waited']);
  });

  it('let a session reply in the tick of a commit, but continue its work only in the next', async () => {
    const queue = new TickQueue(timers);
    const calls: string[] = [];
    await new Promise<void>((resolve) => {
      const endOfTick = (): boolean => {
        const wantsAnother = calls.push('session') === 1;
        if (!wantsAnother) resolve();
        return wantsAnother;
      };
      timers.endOfTick(() => {
        setImmediate(() => calls.push('next tick'));
        queue.mark({ isMarked: false, endOfTick });
      });
    });
    assert.deepEqual(calls, ['session', 'next tick', 'session']);
  });
});
