import { strict as assert } from 'node:assert';
import { PipelineSet } from '../../src/partition/leader/pipeline-set.ts';
import { UnloggedReplies } from '../../src/partition/leader/unlogged-replies.ts';
import { MapReply } from '../../src/resp/reply.ts';

const FIRST = {
  node: 1,
  epoch: 9,
  sessionOrder: 1,
  pipeline: 1,
  counter: 1,
  protocol: 2 as const,
  unansweredFrom: 1,
  followsRead: false,
  mayWrite: true,
};
const WAITING_SESSION = 2;

describe('unlogged replies', () => {
  let stopped: PipelineSet;
  let replies: UnloggedReplies;
  beforeEach(() => {
    stopped = new PipelineSet();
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

  function fillAndSweep(request = FIRST): void {
    for (let i = 10; i < 20; i++) replies.add({ ...request, node: 2, sessionOrder: i }, Buffer.alloc(200_000));
    replies.beforeStart(FIRST);
  }

  it('are logged once, and only by a write of their own pipeline', () => {
    replies.add(FIRST, 0);
    for (const other of [{ pipeline: 2 }, { sessionOrder: 2 }, { epoch: 1 }])
      assert.deepEqual(loggedBy({ ...other, counter: 2 }), []);
    assert.deepEqual([loggedBy({ counter: 2 }), loggedBy({ counter: 3 })], [['1:0'], []]);
  });

  it('are neither logged nor kept once they are delivered', () => {
    for (let counter = 1; counter <= 10_000; counter++)
      replies.add({ ...FIRST, counter, unansweredFrom: counter - 5 }, 0);
    assert.deepEqual([stopped.has(FIRST), loggedBy({ counter: 10_001, unansweredFrom: 10_000 })], [false, ['10000:0']]);
  });

  it('of reads are logged only by a write that follows a read of its keys', () => {
    replies.add({ ...FIRST, mayWrite: false }, Buffer.from('abc').subarray(2));
    assert.deepEqual([loggedBy({ counter: 2 }), loggedBy({ counter: 3, followsRead: true })], [[], ['1$1\r\nc']]);
  });

  it('of reads that are too long stop the pipeline only at such a write', () => {
    replies.add({ ...FIRST, mayWrite: false }, new MapReply([['field', Buffer.alloc(300_000)]]));
    for (const followsRead of [false, true]) {
      replies.beforeStart({ ...FIRST, counter: 2, followsRead });
      assert.equal(stopped.has(FIRST), followsRead);
    }
  });

  for (const cause of ['too long', 'swept']) {
    it(`of reads that were ${cause} stop no write after their delivery`, () => {
      const read = { ...FIRST, mayWrite: false };
      for (const counter of [2, 3, 1]) replies.add({ ...read, counter }, cause === 'swept' ? 0 : Buffer.alloc(300_000));
      if (cause === 'swept') fillAndSweep(read);
      replies.add({ ...read, counter: 4 }, 7);
      const write = { ...FIRST, counter: 5, unansweredFrom: 4, followsRead: true };
      replies.beforeStart(write);
      assert.deepEqual([stopped.has(FIRST), loggedBy(write)], [false, ['4:7']]);
      replies.beforeStart({ ...write, unansweredFrom: 3 });
      assert.ok(stopped.has(FIRST));
    });
  }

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
