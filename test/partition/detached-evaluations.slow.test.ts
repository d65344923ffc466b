/** Detached evaluations: their errors, and their order. Here all long work pauses wherever it may. */
import { strict as assert } from 'node:assert';
import { AssertionFailure } from '../../src/base/assert.ts';
import type { DataCommand } from '../../src/commands/framework/spec.ts';
import { takeEach } from '../../src/commands/framework/steps.ts';
import { CopyChanges } from '../../src/partition/evaluate/overlay/copy-changes.ts';
import { Suspend } from '../../src/partition/evaluate/evaluation-interrupts.ts';
import { LONG_WRITE_BYTES } from '../../src/partition/limits.ts';
import { INTERNAL_ERROR } from '../../src/resp/errors.ts';
import { LargeCollection } from '../../src/values/collections/large.ts';
import { Overlay } from '../../src/partition/evaluate/overlay/overlay.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { method, type Undo } from '../simulation/planted/patch.ts';
import { specOf, TestLeader } from './leader.ts';

const COUNT = 1_500;
const POPPED = 1_000;

async function filled(): Promise<TestLeader> {
  const leader = await TestLeader.create();
  await leader.ask('SADD', 'set', ...Array.from({ length: COUNT }, (_, i) => `member ${i}`));
  leader.pauses = () => true;
  return leader;
}

async function untilAnswered(leader: TestLeader, name: string): Promise<void> {
  for (let turns = 0; !leader.replies.has(name); turns++) {
    assert.ok(turns < 1_000, 'the request is answered');
    leader.leaderState.nextSlice();
    leader.endTurn();
    leader.commit();
    await drainPromises();
  }
}

async function run(leader: TestLeader, argv: readonly string[]): Promise<unknown> {
  leader.submit('long', argv);
  await untilAnswered(leader, 'long');
  leader.pauses = () => false;
  return leader.replies.get('long');
}

/** The members in the store, as the next leader finds them. */
async function storedCount(leader: TestLeader): Promise<number> {
  await leader.settle();
  leader.begin();
  await leader.ask('SMEMBERS', 'set');
  return (leader.replies.get('ask') as string[]).length;
}

function throwing(thrown: unknown): () => () => never {
  return () => () => {
    throw thrown;
  };
}

/** Throws after the first step, when only some of the changes are encoded. */
function breakPreparation(thrown: unknown): Undo {
  return method(CopyChanges.prototype, 'prepare', (prepare) => {
    return function* (this: CopyChanges, view, slotOf) {
      assert.equal(prepare.call(this, view, slotOf).next().done, false);
      yield;
      throw thrown;
    };
  });
}

describe('a detached evaluation', () => {
  let mend: Undo = () => undefined;
  afterEach(() => {
    mend();
  });

  const read = ['SUNION', 'set', 'none'];
  const write = ['SPOP', 'set', String(POPPED)];
  const places: readonly (readonly [string, readonly string[], (thrown: unknown) => Undo])[] = [
    ['a read copies its keys', read, (thrown) => method(LargeCollection.prototype, 'copy', throwing(thrown))],
    ['a read runs', read, (thrown) => method(Overlay.prototype, 'find', throwing(thrown))],
    ['a write copies its keys', write, (thrown) => method(LargeCollection.prototype, 'copy', throwing(thrown))],
    ['a write runs', write, (thrown) => method(Overlay.prototype, 'find', throwing(thrown))],
    ['a write encodes its changes', write, breakPreparation],
  ];
  for (const [place, argv, plant] of places) {
    it(`lets an assertion failure end the node while ${place}`, async () => {
      const leader = await filled();
      mend = plant(new AssertionFailure('planted'));
      await assert.rejects(run(leader, argv), { name: 'AssertionFailure', message: 'planted' });
    });

    it(`fails only its request after an unexpected error while ${place}`, async () => {
      const leader = await filled();
      mend = plant(new TypeError('planted'));
      assert.equal(await run(leader, argv), INTERNAL_ERROR);
      mend();
      assert.equal(await storedCount(leader), COUNT);
    });
  }

  it('is undone before it is refused, so that the next request of its client sees nothing of it', async () => {
    const leader = await filled();
    leader.pauses = () => false;
    await leader.ask('SADD', 'other', ...Array.from({ length: COUNT }, (_, i) => `other ${i}`));
    leader.begin();
    await leader.ask('SMEMBERS', 'set');
    await leader.ask('SCARD', 'other');
    leader.pauses = () => true;
    leader.onAnswer = (name) => {
      if (name === 'late') leader.submit('next', ['EXISTS', 'changed']);
    };
    const change: DataCommand['run'] = (view) => {
      view.put(0, 'changed', 'v', 0);
      return takeEach(
        view,
        COUNT,
        () => undefined,
        () => null,
      );
    };
    // Its other set is not loaded, and there is no time left to load it.
    leader.commandTimeoutMs = 0;
    leader.submitSpec('late', { ...specOf(['SUNIONSTORE']), run: change }, ['SUNIONSTORE', 'changed', 'set', 'other']);
    await leader.settle();
    assert.match(leader.answers[0] ?? '', /^late: -TRYAGAIN .*could not be loaded in time/);
    assert.deepEqual(leader.answers.slice(1), ['next: :0']);
  });

  it('drops changes that are partly encoded, and leaves the write to an ordinary evaluation', async () => {
    const leader = await filled();
    mend = breakPreparation(new Suspend({ kind: 'elements', name: { namespace: 0, key: 'set' }, wanted: null }));
    await run(leader, write);
    assert.equal(await storedCount(leader), COUNT - POPPED);
  });

  /** Returns the number of collections that were copied since this call. */
  function countCopies(): () => number {
    let count = 0;
    mend = method(LargeCollection.prototype, 'copy', (copy) => {
      return function (this: LargeCollection) {
        count++;
        return copy.call(this);
      };
    });
    return () => count;
  }

  it('of a write begins after the commit of the write before it, so neither starts over', async () => {
    const leader = await filled();
    const copies = countCopies();
    for (const name of ['first', 'second']) leader.submit(name, ['SPOP', 'set', '600']);
    await untilAnswered(leader, 'second');
    assert.equal(copies(), 2);
    leader.pauses = () => false;
    assert.equal(await storedCount(leader), COUNT - 1_200);
  });

  it('takes no further step once its client is gone', async () => {
    const leader = await filled();
    const copies = countCopies();
    leader.leaderState.cancel(leader.submit('gone', write));
    await run(leader, write);
    assert.equal(copies(), 1);
    assert.equal(await storedCount(leader), COUNT - POPPED);
  });

  it('of many reads does not delay a write with a long argument', async () => {
    const leader = await filled();
    for (let i = 0; i < 20; i++) leader.submit(`read${i}`, read);
    await run(leader, ['SET', 'k', 'x'.repeat(LONG_WRITE_BYTES)]);
    assert.match(leader.answers[0] ?? '', /^long: \+OK/);
  });
});
