import assert from 'node:assert/strict';
import { FULLNESS_MAX } from '../../src/partition/limits.ts';
import { LogBudget } from '../../src/partition/leader/flow/log-budget.ts';
import { TestLeader } from './leader.ts';

/** The names of the requests that are answered without an error at this fullness. */
async function servedAt(leader: TestLeader, fullness: number): Promise<string[]> {
  leader.isBackedUp = fullness >= 1;
  leader.fullnessForShort = fullness;
  await leader.settle();
  assert.doesNotMatch(leader.answers.join(), /: -/);
  return leader.answers.splice(0).map((answer) => answer.split(':')[0]);
}

describe('a full log', () => {
  const WRITES = {
    extend: ['KAHUNA.LOCK', 'EXTEND', 'lock', 'me', 'PX', '3000'],
    release: ['KAHUNA.LOCK', 'RELEASE', 'lock', 'me'],
    library: ['PEXPIRE', 'mutex', '3000'],
    acquire: ['KAHUNA.LOCK', 'ACQUIRE', 'other', 'me', 'PX', '3000'],
    macquire: ['KAHUNA.LOCK', 'MACQUIRE', '2', 'a', 'b', 'me', 'PX', '3000'],
    small: ['SET', 'k', 'v'],
    large: ['SET', 'k', 'v'.repeat(900)],
  };
  const names = Object.keys(WRITES);

  for (const [fullness, passing] of [
    [1.1, 6],
    [1.24, 5],
    [FULLNESS_MAX.shortest, 3],
    [FULLNESS_MAX.lease, 0],
  ]) {
    it(`at ${fullness} times its limit delays ${names.slice(passing).join(', ')}, and only acquisitions go on before all have headroom`, async () => {
      const leader = await TestLeader.create();
      await leader.ask('KAHUNA.LOCK', 'ACQUIRE', 'lock', 'me', 'PX', '3000');
      await leader.ask('SET', 'mutex', 'me', 'NX', 'PX', '3000');
      await servedAt(leader, fullness);
      for (const [name, argv] of Object.entries(WRITES)) leader.submit(name, argv);
      assert.deepEqual(await servedAt(leader, fullness), names.slice(0, passing));
      const delayed = names.slice(passing);
      const acquiring = delayed.filter((name) => name.includes('acquire'));
      assert.deepEqual(await servedAt(leader, 1), acquiring);
      assert.deepEqual(
        await servedAt(leader, 0.9),
        delayed.filter((name) => !acquiring.includes(name)),
      );
    });
  }

  it('does not start the write behind a delayed one if its deadline has passed', async () => {
    const leader = await TestLeader.create();
    await servedAt(leader, 2);
    leader.submit('first', ['INCR', 'n'], { sessionOrder: 99 });
    leader.submit('late', ['INCR', 'n'], { sessionOrder: 99, deadlineMs: leader.nowMs - 1 });
    leader.noteProgress = () => undefined;
    [leader.isBackedUp, leader.fullnessForShort] = [false, 0];
    await leader.settle();
    assert.match(leader.answers.join(), /late: -TRYAGAIN the request timed out in the queue/);
    assert.equal(await leader.ask('INCR', 'n'), ':2');
  });

  it('lets acquisitions go on early only once, so that a flood of them cannot keep it full', async () => {
    const leader = await TestLeader.create();
    await servedAt(leader, 2);
    leader.submit('bulk', ['SET', 'k', 'v']);
    for (const [name, served] of [
      ['first', ['first']],
      ['second', []],
    ]) {
      await servedAt(leader, 2);
      leader.submit(name, ['KAHUNA.LOCK', 'ACQUIRE', name, 'me', 'PX', '3000']);
      assert.deepEqual(await servedAt(leader, 1.2), served);
    }
    assert.deepEqual(await servedAt(leader, 0), ['second', 'bulk']);
  });

  it('lets a delayed write go on between long evaluations that follow each other', async () => {
    const leader = await TestLeader.create();
    await servedAt(leader, 2);
    leader.submit('write', ['SET', 'k', 'v']);
    leader.pauses = () => true;
    for (const name of ['first', 'second']) leader.submit(name, ['EXISTS', ...'k'.repeat(200)]);
    await servedAt(leader, 0);
    assert.deepEqual([leader.replies.get('first'), leader.replies.get('second')], [0, 200]);
  });

  it('keeps no more very long writes waiting than the node has memory for', async () => {
    const leader = await TestLeader.create();
    leader.budget.heldBytesMax = 5_000_000;
    for (let round = 0; round < 2; round++) {
      await servedAt(leader, 1);
      for (const name of ['a', 'b', 'c']) leader.submit(name, ['SET', name, 'x'.repeat(2_000_000)]);
      assert.match(leader.answers.splice(0).join(), /^c: -TRYAGAIN/);
      assert.deepEqual(await servedAt(leader, 0), ['a', 'b']);
    }
  });

  it('of a node stops the partitions that fill it together, but not one that holds little', () => {
    const budget = new LogBudget({ keptLogBytes: 0, recentLogBytes: 100, unappliedBytes: 100 });
    const sizes = [60, 60, 1];
    budget.recount(
      sizes.map((bytes, i) => ({
        group: i + 1,
        window: { excessWithShedBytes: bytes },
        applier: { pendingBytes: bytes },
      })),
    );
    assert.deepEqual(
      sizes.filter((bytes) => budget.recentFullness(bytes) < 1),
      [1],
    );
    assert.deepEqual(
      sizes.filter((bytes) => budget.unappliedFullness(bytes) < 1),
      [1],
    );
  });
});
