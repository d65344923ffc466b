/**
 * Read rounds: the reads that a confirmation releases, and their further waits.
 */
import { strict as assert } from 'node:assert';
import type { Job } from '../../src/partition/evaluate/job.ts';
import { ReadRounds } from '../../src/partition/leader/read-rounds.ts';

const at = (ms: number) => ({ monotonicMs: () => ms, wallMs: () => 1_000 + ms });

function job(name: string, observedIndex = 0): Job {
  return { name, observedIndex, state: 'answered' } as unknown as Job;
}

function released(rounds: ReadRounds, commitIndex = 0): string[] {
  const names: string[] = [];
  rounds.release(commitIndex, (one) => names.push((one as unknown as { name: string }).name));
  return names;
}

describe('read rounds', () => {
  it('are shared by all reads that wait when they start', () => {
    const rounds = new ReadRounds();
    rounds.add(job('a'));
    rounds.add(job('b'));
    const first = rounds.startRound(at(10), false);
    rounds.add(job('c'));
    assert.equal(rounds.confirm(first).startedMs, 10);
    assert.deepEqual(released(rounds), ['a', 'b']);
  });

  it('overlap, and each confirms only its own reads, as of its own start', () => {
    const rounds = new ReadRounds();
    rounds.add(job('a'));
    const first = rounds.startRound(at(10), false);
    rounds.add(job('b'));
    const second = rounds.startRound(at(12), false);
    assert.deepEqual([rounds.confirm(first).startedWallMs, released(rounds)], [1_010, ['a']]);
    assert.deepEqual([rounds.confirm(second).startedWallMs, released(rounds)], [1_012, ['b']]);
  });

  it('do not start without a reader, unless a lease is to be renewed', () => {
    const rounds = new ReadRounds();
    assert.equal(rounds.startRound(at(0), false), 0);
    assert.notEqual(rounds.startRound(at(0), true), 0);
    assert.equal(rounds.startRound(at(1), true), 0);
  });

  it('tell once when they started, and nothing of a confirmation that is not theirs', () => {
    const rounds = new ReadRounds();
    rounds.add(job('a'));
    const context = rounds.startRound(at(10), false);
    assert.equal(rounds.confirm(context - 1), undefined);
    assert.equal(rounds.confirm(context).startedMs, 10);
    assert.equal(rounds.confirm(context), undefined);
  });

  it('keep a read back until the entries that it saw have committed', () => {
    const rounds = new ReadRounds();
    rounds.add(job('early', 3));
    rounds.add(job('late', 5));
    rounds.confirm(rounds.startRound(at(0), false));
    rounds.addConfirmed(job('leased', 4));
    assert.deepEqual(released(rounds, 4), ['early', 'leased']);
    assert.deepEqual(released(rounds, 5), ['late']);
    assert.deepEqual(rounds.jobs(), []);
  });

  it('drop a read that was refused, also if the entry that it saw never commits', () => {
    const rounds = new ReadRounds();
    rounds.addConfirmed(Object.assign(job('refused', 9), { state: 'outside' }));
    assert.deepEqual([released(rounds), rounds.jobs()], [[], []]);
  });

  it('list the reads in every state, and give up all of them at the end', () => {
    const rounds = new ReadRounds();
    rounds.add(job('in a round'));
    rounds.startRound(at(0), false);
    rounds.add(job('waiting'));
    rounds.addConfirmed(job('observing', 9));
    const nameOf = (one: Job): string => (one as unknown as { name: string }).name;
    assert.deepEqual(rounds.jobs().map(nameOf), ['observing', 'in a round', 'waiting']);
    rounds.clear();
    assert.deepEqual(rounds.jobs(), []);
  });
});
