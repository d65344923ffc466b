/**
 * Planted bugs: each of them has occurred in some implementation of Raft. `npm run hunt` requires the
 * simulation to catch each one.
 */
import { FORGOTTEN, type LogIndex } from '../../../src/base/ids.ts';
import { RaftCore } from '../../../src/raft/core.ts';
import type { PendingRead } from '../../../src/raft/read-index.ts';
import type { RaftState } from '../../../src/raft/state.ts';
import { MESSAGE_TYPES } from '../../../src/raft/types.ts';
import type { ConfChange, Message, RaftConfig, RaftInitialState, Ready } from '../../../src/raft/types.ts';
import { type Profile, wiping } from './profile.ts';
import type { WorldOptions } from './world.ts';

/** A core whose inside can be reached. */
export class OpenCore extends RaftCore {
  get internals(): RaftState {
    return this.state;
  }
}

export interface PlantedBug {
  readonly name: string;
  readonly options: WorldOptions;
  /** The rule whose violation must reveal the bug. */
  readonly caughtBy: string;
}

/** A bug that is made by changing objects of the core right after its construction. */
function patched(patch: (s: RaftState) => void, adjust?: (profile: Profile) => Profile): WorldOptions {
  return {
    createCore: (config, initial) => {
      const core = new OpenCore(config, initial);
      patch(core.internals);
      return core;
    },
    ...(adjust === undefined ? {} : { adjust }),
  };
}

/** A bug that lives in a subclass. */
function built(create: new (config: RaftConfig, initial: RaftInitialState) => RaftCore): WorldOptions {
  return { createCore: (config, initial) => new create(config, initial) };
}

/** A candidate's vote for another is forgotten before the next request. */
class VotesTwice extends OpenCore {
  override step(m: Message): void {
    if (m.type === MESSAGE_TYPES.vote && m.term === this.internals.term && this.role === 'follower') {
      this.internals.vote = 0;
      this.internals.leader = 0;
    }
    super.step(m);
  }
}

/** The leader counts entries that it has only staged. */
class CountsUnflushed extends OpenCore {
  override ready(): Ready {
    const s = this.internals;
    const self = s.tracker.get(s.id);
    if (s.role === 'leader' && self !== undefined) self.acknowledged(s.log.lastIndex);
    return super.ready();
  }
}

/** Any entry will do, not only one that was proposed after the loss. */
class ReinstatesEarly extends OpenCore {
  override step(m: Message): void {
    super.step(m);
    for (const peer of this.internals.tracker.peers) if (peer.amnesia !== 0) peer.reinstateAt = 1;
  }
}

/** The new term of a vote request is answered, but the old one is kept in memory. */
class KeepsOldTerm extends OpenCore {
  override step(m: Message): void {
    const { term, leader, vote } = this.internals;
    const wasFollower = this.role === 'follower';
    super.step(m);
    const s = this.internals;
    if (m.type !== MESSAGE_TYPES.vote || !wasFollower || s.term === term || s.vote !== m.from) return;
    s.term = term;
    s.vote = vote;
    s.leader = leader;
  }
}

/** A change is taken while the one before is neither committed nor applied. */
class ChangesAtOnce extends OpenCore {
  override proposeConfChange(change: ConfChange): LogIndex {
    const { log } = this.internals;
    const { applied } = log;
    log.applied = log.lastIndex;
    const index = super.proposeConfChange(change);
    log.applied = applied;
    return index;
  }
}

/** Hard state reaches the disk without the vote. */
class ForgetsVote extends OpenCore {
  override ready(): Ready {
    const ready = super.ready();
    if (ready.hardState === null) return ready;
    return { ...ready, hardState: { ...ready.hardState, vote: 0 } };
  }
}

/** Leaders crash after sending only a part of their messages: this leads to figure 8 of the Raft paper. */
const figureEight = (profile: Profile): Profile => ({
  ...profile,
  initialVoters: 3,
  initialLearners: 0,
  nodeCount: 3,
  raft: {
    ...profile.raft,
    electionTicks: 3,
    heartbeatTicks: 1,
    appendBytesMax: 1,
    inflightBytesMax: 1,
  },
  lossChance: 0.1,
  delayMax: 8,
  flushDelayMax: 2,
  faultGap: 20,
  faults: ['crashLeader', 'crashLeader', 'isolate', 'heal'],
  proposeGap: 3,
  isLeased: false,
});

/** Leaders that stand still and are cut off while others go on. */
const stalling = (profile: Profile): Profile => ({
  ...profile,
  initialVoters: 3,
  initialLearners: 0,
  nodeCount: 3,
  raft: { ...profile.raft, electionTicks: 3, heartbeatTicks: 1 },
  lossChance: 0,
  delayMax: 2,
  flushDelayMax: 2,
  faultGap: 20,
  faults: ['stall', 'isolate', 'heal'],
  proposeGap: 3,
  readGap: 3,
  isLeased: false,
});

/**
 * Leaders serve reads under leases: after a restart, voters wait before they vote, and every node remembers its leader.
 */
export const leased = (profile: Profile): Profile => ({
  ...profile,
  raft: { ...profile.raft, voteDelayTicks: profile.raft.electionTicks },
  faults: profile.faults.filter((fault) => fault !== 'forget'),
  isLeased: true,
});

/** Short lives, and impatient voters that do not hear the leader. */
const restarting = (profile: Profile): Profile =>
  leased({
    ...profile,
    initialVoters: 3,
    initialLearners: 0,
    nodeCount: 3,
    raft: { ...profile.raft, electionTicks: 10, heartbeatTicks: 8 },
    lossChance: 0,
    delayMax: 2,
    flushDelayMax: 2,
    faultGap: 20,
    faults: ['crash', 'crash', 'oneWay', 'campaign', 'campaign', 'heal'],
    downTimeMax: 20,
    // Logs stay equal, so that every candidate may get votes.
    proposeGap: 300,
  });

function voterMatches(s: RaftState, ids: readonly number[]): LogIndex {
  const matches = ids.map((id) => s.tracker.get(id)?.match ?? 0).sort((a, b) => b - a);
  return matches[Math.floor(matches.length / 2)] ?? 0;
}

export const PLANTED_BUGS: readonly PlantedBug[] = [
  {
    name: 'messages that claim the disk leave before the flush',
    options: { isCareless: true },
    caughtBy: 'commit needs a synced quorum',
  },
  { name: 'the vote is not persisted', options: built(ForgetsVote), caughtBy: 'own vote is durable' },
  { name: 'a second vote is given in a term', options: built(VotesTwice), caughtBy: 'one vote a term' },
  {
    name: 'a vote does not adopt the term in memory',
    options: built(KeepsOldTerm),
    caughtBy: 'vote is durable before it leaves',
  },
  {
    name: 'the leader counts entries that it has not flushed',
    options: built(CountsUnflushed),
    caughtBy: 'commit needs a synced quorum',
  },
  {
    name: 'votes are given without comparing logs',
    options: patched((s) => {
      s.log.isUpToDate = () => true;
    }),
    caughtBy: 'leader completeness',
  },
  {
    name: 'entries of older terms are committed by counting',
    options: patched((s) => {
      Object.defineProperty(s, 'termStartIndex', { get: () => 0, set: () => undefined });
      s.releaseBytes = () => undefined;
      s.reads.add = () => undefined;
    }, figureEight),
    caughtBy: 'an assertion',
  },
  {
    name: 'learners count',
    options: patched((s) => {
      s.tracker.committedIndex = () => voterMatches(s, [s.id, ...s.tracker.peers.map((peer) => peer.id)]);
    }),
    caughtBy: 'commit needs a synced quorum',
  },
  {
    name: 'a joint configuration asks the new half only',
    options: patched((s) => {
      s.tracker.committedIndex = () => voterMatches(s, s.membership.conf.voters);
    }),
    caughtBy: 'commit needs a synced quorum',
  },
  {
    name: 'a configuration change does not wait for the one before',
    options: built(ChangesAtOnce),
    caughtBy: 'one configuration change at a time',
  },
  {
    name: 'a truncated configuration stays in force',
    options: patched((s) => {
      s.membership.truncated = () => false;
    }),
    caughtBy: 'an assertion',
  },
  {
    name: 'a flush counts for entries that were overwritten meanwhile',
    options: patched((s) => {
      const { unstable } = s.log;
      unstable.truncated = (index) => {
        unstable.stagedIndex = Math.min(unstable.stagedIndex, index - 1);
        unstable.durableIndex = Math.min(unstable.durableIndex, index - 1);
      };
    }),
    caughtBy: 'an assertion',
  },
  {
    name: 'entries are applied before they are durable here',
    options: patched((s) => {
      Object.defineProperty(s.log, 'applicable', { get: () => s.log.commit });
    }),
    caughtBy: 'an assertion',
  },
  {
    name: 'a follower does not check the entry before',
    options: patched((s) => {
      const { log } = s;
      log.matches = (index, term) => log.hasTerm(index) && (index <= log.commit ? log.termAt(index) === term : true);
    }),
    caughtBy: 'commit needs a synced quorum',
  },
  {
    name: 'a follower keeps entries that contradict the leader',
    options: patched((s) => {
      s.log.findNew = (entries) => entries.filter((entry) => entry.index <= s.log.lastIndex).length;
    }),
    caughtBy: 'commit needs a synced quorum',
  },
  {
    name: 'reads are served without asking anybody',
    options: patched((s) => {
      s.tracker.confirmedRound = () => Infinity;
    }),
    caughtBy: 'reads are linearizable',
  },
  {
    name: 'reads are served before the first commit of the own term',
    options: patched((s) => {
      const add = s.reads.add.bind(s.reads);
      s.reads.add = (read: PendingRead) => add({ ...read, index: s.log.commit });
    }),
    caughtBy: 'reads are linearizable',
  },
  {
    name: 'a read joins a round that is already under way',
    options: patched((s) => {
      s.reads.add = (read) => {
        const inside = s.reads as unknown as { waiting: { number: number; reads: PendingRead[] }[] };
        inside.waiting.push({ number: s.reads.round, reads: [read] });
      };
    }, stalling),
    caughtBy: 'an assertion',
  },
  {
    name: 'a restarted voter forgets that it holds still for a lease',
    options: patched((s) => {
      Object.defineProperty(s, 'voteDelayTicks', { value: 0 });
    }, restarting),
    caughtBy: 'an assertion',
  },
  {
    name: 'votes are given while a leader with a lease is heard',
    options: patched((s) => {
      Object.defineProperty(s, 'holdsStill', { get: () => false });
    }, leased),
    caughtBy: 'a lease excludes other leaders',
  },
  {
    name: 'what was lost is never sent again',
    options: patched((s) => {
      const reset = s.tracker.reconfigure.bind(s.tracker);
      s.tracker.reconfigure = (conf, next) => {
        reset(conf, next);
        for (const peer of s.tracker.peers) peer.retryIfSuspect = () => false;
      };
    }),
    caughtBy: 'a healed group agrees',
  },
  {
    name: 'a voter that an uncommitted configuration leaves out does not stand',
    options: patched((s) => {
      Object.defineProperty(s, 'isPromotable', { get: () => s.isVoter && s.incoming === null });
    }),
    caughtBy: 'a healed group agrees',
  },
  {
    name: 'a voter that lost its disk votes as if nothing had happened',
    options: patched((s) => {
      Object.defineProperty(s, 'isAmnesiac', { get: () => false });
      if (s.vote === FORGOTTEN) s.vote = 0;
    }, wiping),
    caughtBy: 'election safety',
  },
  {
    name: 'a voter that lost its disk is a voter again before it holds what it forgot',
    options: { ...built(ReinstatesEarly), adjust: wiping },
    caughtBy: 'leader completeness',
  },
  {
    name: 'a restart ends the loss of memory',
    options: {
      createCore: (config, initial) => {
        const { hardState } = initial;
        const vote = hardState.term > 0 && hardState.vote === FORGOTTEN ? 0 : hardState.vote;
        return new OpenCore(config, { ...initial, hardState: { ...hardState, vote } });
      },
      adjust: wiping,
    },
    caughtBy: 'leader completeness',
  },
];
