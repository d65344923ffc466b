import { strict as assert } from 'node:assert';
import { StoppedPipelines } from '../../src/partition/leader/stopped-pipelines.ts';
import { UnloggedReplies } from '../../src/partition/leader/unlogged-replies.ts';

const FIRST = { node: 1, epoch: 9, sessionOrder: 1, pipeline: 1, counter: 1, protocol: 2 as const };
const WAITING_SESSION = 2;

describe('unlogged replies', () => {
  let stopped: StoppedPipelines;
  let replies: UnloggedReplies;
  beforeEach(() => {
    stopped = new StoppedPipelines();
    replies = new UnloggedReplies(stopped, ({ sessionOrder }) => sessionOrder === WAITING_SESSION);
  });

  function loggedBy(write: Partial<typeof FIRST>): string[] {
    const logged: string[] = [];
    replies.logBefore(
      { ...FIRST, ...write },
      { record: (id, reply) => logged.push(`${id.counter}${String(reply).trim()}`) },
    );
    return logged;
  }

  function fillAndSweep(): void {
    for (let i = 10; i < 20; i++) replies.add({ ...FIRST, node: 2, sessionOrder: i }, Buffer.alloc(200_000));
    replies.sweepIfDue();
  }

  it('are logged once, and only by a write of their own pipeline', () => {
    replies.add(FIRST, 0);
    for (const other of [{ pipeline: 2 }, { sessionOrder: 2 }, { epoch: 1 }])
      assert.deepEqual(loggedBy({ ...other, counter: 2 }), []);
    assert.deepEqual([loggedBy({ counter: 2 }), loggedBy({ counter: 3 })], [['1:0'], []]);
  });

  it('are those of the last attempt', () => {
    for (const counter of [1, 2]) replies.add({ ...FIRST, counter }, 0);
    assert.deepEqual(loggedBy({ counter: 1 }), []);
    replies.add({ ...FIRST, counter: 2 }, 7);
    assert.deepEqual(loggedBy({ counter: 3 }), ['2:7']);
  });

  it('are swept only if their pipeline can be stopped', () => {
    const waiting = { ...FIRST, sessionOrder: WAITING_SESSION };
    for (const request of [FIRST, waiting]) replies.add(request, 0);
    fillAndSweep();
    assert.deepEqual([stopped.has(FIRST), loggedBy({ counter: 2 })], [true, []]);
    assert.deepEqual([stopped.has(waiting), loggedBy({ ...waiting, counter: 2 })], [false, ['1:0']]);
  });

  it('leave the pipeline of a restarted node stopped when they are swept', () => {
    const restarted = { ...FIRST, epoch: 3 };
    replies.add(FIRST, 0);
    stopped.add(restarted);
    fillAndSweep();
    assert.ok(stopped.has(restarted));
  });
});
