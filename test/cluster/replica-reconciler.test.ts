/** How a group gets the members that the list names, one change at a time. */
import { strict as assert } from 'node:assert';
import {
  type GroupNow,
  nextStep,
  ReplicaReconciler,
  type Step,
} from '../../src/cluster/rebalancing/replica-reconciler.ts';
import { BLANK_CONF } from '../../src/raft/membership.ts';
import type { ConfState } from '../../src/raft/types.ts';

const COMMITTED = 1_000;
type Follower = GroupNow['followers'][number];

const follower = (id: number, but: Partial<Follower> = {}): Follower => ({
  id,
  match: COMMITTED,
  state: 'replicate',
  isThere: true,
  hasMemory: true,
  ...but,
});

/** Node 1 leads. The step in short: "+2" a learner, "^2" a voter, "-2" nobody, ">2" the next leader. */
function step(conf: Partial<ConfState>, followers: readonly Follower[], wanted: readonly number[]): string {
  const now = { node: 1, conf: { ...BLANK_CONF, ...conf }, commitIndex: COMMITTED, followers };
  return inShort(nextStep(now, wanted));
}

const SIGNS = { addLearner: '+', addVoter: '^', remove: '-' } as const;

function inShort(taken: Step | null): string {
  if (taken === null) return '';
  if ('successor' in taken) return `>${taken.successor}`;
  return taken.change.changes.map(({ kind, node }) => `${SIGNS[kind]}${node}`).join(' ');
}

describe('replica reconciler', () => {
  it('hands a group to an unfit node only if no other can take it', () => {
    const conf = { ...BLANK_CONF, voters: [1, 2, 3] };
    const now = { node: 1, conf, commitIndex: COMMITTED, followers: [follower(2), follower(3)], awaited: [2, 3] };
    assert.equal(inShort(nextStep({ ...now, unfit: [2] }, [2, 3])), '>3');
    assert.equal(inShort(nextStep({ ...now, unfit: [2, 3] }, [2, 3])), '>2');
  });

  it('makes a new node a learner, and a voter when it has caught up', () => {
    assert.equal(step({ voters: [1] }, [], [1, 2, 3]), '+2');
    const learning = { voters: [1], learners: [2] };
    assert.equal(step(learning, [follower(2)], [1, 2]), '^2');
    for (const reason of [{ match: 10 }, { state: 'snapshot' }, { isThere: false }, { hasMemory: false }] as const) {
      assert.equal(step(learning, [follower(2, reason)], [1, 2]), '', JSON.stringify(reason));
    }
  });

  it('makes a learner of an idle group a voter after its restart', () => {
    assert.equal(step({ voters: [1], learners: [2] }, [follower(2, { state: 'probe' })], [1, 2]), '^2');
  });

  it('waits until a joint change is complete', () => {
    assert.equal(step({ voters: [1, 2], votersOutgoing: [1] }, [follower(2)], [1, 2, 3]), '');
  });

  it('removes a voter in the change in which another node takes over', () => {
    const replacing = { voters: [1, 2, 3], learners: [4] };
    const present = [follower(2), follower(3)];
    assert.equal(step(replacing, [...present, follower(4, { match: 10 })], [1, 2, 4]), '');
    assert.equal(step(replacing, [...present, follower(4)], [1, 2, 4]), '^4 -3');
    assert.equal(step(replacing, [...present, follower(4, { isThere: false })], [1, 2, 4]), '-3');
    assert.equal(step({ voters: [1], learners: [2] }, [follower(2)], [1]), '-2');
  });

  it('removes no voter while the others could not make progress', () => {
    const away = { isThere: false };
    assert.equal(step({ voters: [1, 2, 3] }, [follower(2, away), follower(3)], [1, 2]), '');
    assert.equal(step({ voters: [1, 2, 3] }, [follower(2), follower(3, away)], [1, 2]), '-3');
  });

  it('makes a leader hand over leadership before it gives up its replica', () => {
    assert.equal(step({ voters: [1, 2, 3] }, [follower(2, { match: 990 }), follower(3)], [2, 3]), '>3');
    assert.equal(step({ voters: [1], learners: [2] }, [follower(2)], [2]), '^2');
  });
});

describe('the leader of a group that moves', () => {
  /** Node 1 leads voters 1 and 2 in term 5. */
  function leader(wanted: readonly number[], knownTerm: number) {
    const done: string[] = [];
    const core = {
      confState: { ...BLANK_CONF, voters: [1, 2] },
      commitIndex: COMMITTED,
      followers: () => [follower(2)],
    };
    const replica = {
      group: 1,
      node: 1,
      term: 5,
      isServing: true,
      core,
      members: { change: () => done.push('changes') },
    };
    const reconciler = new ReplicaReconciler({
      topology: { list: { moves: { 1: [4] } }, replicasOf: () => wanted, metadata: { replicas: [1, 2, 3, 4] } },
      replicas: new Map([[1, replica]]),
      text: { refresh: async () => done.push('reads the list') },
      members: { change: async () => done.push('settles') },
      read: async () => done.push('confirms'),
      termOf: () => knownTerm,
      isFit: () => true,
    } as never);
    const look = async (): Promise<readonly string[]> => {
      reconciler.look();
      await new Promise(setImmediate);
      return done.splice(0);
    };
    return { replica, look };
  }

  it('reads the list in each term before it changes the members', async () => {
    const { replica, look } = leader([1, 3], 5);
    assert.deepEqual([await look(), await look()], [['reads the list'], ['changes']]);
    replica.term++;
    assert.deepEqual(await look(), ['reads the list']);
  });

  it('lets other nodes delete their replicas only if no later leader has answered', async () => {
    assert.deepEqual(await leader([1, 2], 5).look(), ['confirms', 'settles']);
    assert.deepEqual(await leader([1, 2], 6).look(), ['confirms']);
  });
});
