/** The rules by which generations of the ephemeral class end, and by which its voters change. */
import { strict as assert } from 'node:assert';
import {
  blockEveryMajority,
  decodeGeneration,
  firstTermOf,
  following,
  isTermOf,
  verdictOn,
} from '../../src/cluster/ephemeral/generation.ts';
import { nextVoterStep } from '../../src/cluster/ephemeral/voter-steps.ts';

const FIRST = following(decodeGeneration(''), { voters: [1, 2, 3], founders: [[1, 7]], begunAtMs: 5 });

/** A letter for each voter. m: has its memory. e: empty. l: knows a leader. r: removed. -: does not answer. */
function verdict(letters: string, generation = FIRST): string {
  const nodes = [...letters].map((letter, i) => ({ letter, node: i + 1 }));
  const testimonies = nodes
    .filter(({ letter }) => 'mel'.includes(letter))
    .map(({ letter, node }) => ({ node, bootEpoch: 1, hasMemory: letter === 'm', hasLeader: letter === 'l' }));
  const removed = nodes.filter(({ letter }) => letter === 'r').map(({ node }) => node);
  return verdictOn(generation, testimonies, removed);
}

describe('a generation of the ephemeral class', () => {
  it('is stored in this form', () => {
    assert.equal(
      JSON.stringify(FIRST),
      '{"number":1,"isEnded":false,"begunAtMs":5,"founders":[[1,7]],"firstVoters":[1,2,3],"voters":[1,2,3],' +
        '"votersIndex":0,"tokensAfter":0,"tokensUpTo":1000000000}',
    );
  });

  it('has terms and tokens above those of the one before', () => {
    const second = following({ ...FIRST, tokensUpTo: 3e9 }, FIRST);
    assert.equal(second.tokensAfter, 3e9);
    assert.deepEqual(
      [-1, 0, 1].map((more) => isTermOf(second, firstTermOf(second) + more)),
      [false, true, true],
    );
    assert.ok(isTermOf(FIRST, firstTermOf(second) - 1));
  });

  it('lives while a majority may have its memory, or a voter knows a leader', () => {
    for (const letters of ['mmm', 'mme', 'mm-', 'm--', 'e--', 'eel', 'mmr']) assert.equal(verdict(letters), 'alive');
  });

  it('is lost when no majority can have its memory', () => {
    for (const letters of ['eee', 'eem', 'ee-', 'er-']) assert.equal(verdict(letters), 'lost');
  });

  it('waits when only a voter that is away could complete a majority with memory', () => {
    for (const letters of ['me-', 'mr-']) assert.equal(verdict(letters), 'waiting');
  });

  it('lives while half of an even number of voters is away, and none has restarted', () => {
    assert.equal(verdict('m-', { ...FIRST, voters: [1, 2] }), 'alive');
  });

  it('counts both sets of voters while they are being changed', () => {
    const changing = { ...FIRST, nextVoters: [3, 4, 5] };
    assert.equal(verdict('ee---', changing), 'alive');
    assert.equal(verdict('eemmm', changing), 'waiting');
    assert.equal(verdict('-eee-', changing), 'lost');
    assert.equal(blockEveryMajority([1, 2], changing), false);
    assert.equal(blockEveryMajority([2, 3, 4], changing), true);
  });
});

describe('the voters of the ephemeral class', () => {
  const now = (voters: number[], learners: number[] = [], commitIndex = 10) => ({
    node: 1,
    conf: { voters, learners, votersOutgoing: [], learnersNext: [] },
    commitIndex,
    followers: [2, 3, 4].map((id) => ({ id, match: 10, state: 'replicate', isThere: true, hasMemory: true }) as const),
  });
  const changing = { ...FIRST, nextVoters: [1, 2, 4] };

  it('get a learner without a record', () => {
    assert.deepEqual(nextVoterStep(FIRST, now([1, 2, 3]), [1, 2, 4]).change.changes, [{ kind: 'addLearner', node: 4 }]);
  });

  it('are stored before they change', () => {
    assert.deepEqual(nextVoterStep(FIRST, now([1, 2, 3], [4]), [1, 2, 4]), { store: changing });
  });

  it('change as stored, even if others are wanted by now', () => {
    assert.deepEqual(nextVoterStep(changing, now([1, 2, 3], [4]), [1, 2, 3]).change.changes, [
      { kind: 'addVoter', node: 4 },
      { kind: 'remove', node: 3 },
    ]);
  });

  it('are stored after the change, but not by a leader from before the last one', () => {
    const { store } = nextVoterStep(changing, now([1, 2, 4]), [1, 2, 4]);
    assert.deepEqual([store.voters, store.votersIndex, store.nextVoters], [[1, 2, 4], 10, undefined]);
    assert.equal(nextVoterStep({ ...store, nextVoters: [1, 2, 3] }, now([1, 2, 3], [], 9), [1, 2, 3]), null);
  });
});
