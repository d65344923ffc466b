/** Bugs in how a cluster changes its members. */
import { SharedText } from '../../../src/cluster/metadata/shared-text.ts';
import { decodeMembers, encodeMembers, withoutLeaving } from '../../../src/cluster/metadata/member-list.ts';
import { LiveTopology } from '../../../src/cluster/topology.ts';
import { MemberChanges } from '../../../src/partition/replica/member-changes.ts';
import { RaftCore } from '../../../src/raft/core.ts';
import { aimed, counting, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

const growing = { ...counting, initialMemberCount: 1, faults: ['kill'] as const, faultTimeMs: 6_000 };

export const MEMBER_BUGS: readonly PlantedBug[] = [
  {
    name: 'a node whose cluster has grown forgets with whom its groups began',
    plant: () =>
      method(LiveTopology.prototype, 'firstVoters', (firstVoters) => {
        return function (this: LiveTopology, group) {
          return this.isFirst ? firstVoters.call(this, group) : [];
        };
      }),
    options: aimed({ ...growing, checkpointIntervalMs: 10_000, faultGapMs: 500 }),
    caughtBy: 'process',
  },
  {
    name: 'a node leaves before others have its replicas',
    plant: () =>
      method(SharedText.prototype, 'replace', (replace) => {
        return function (this: SharedText, revision, text) {
          const isList = text.startsWith('{"clusterId"');
          return replace.call(this, revision, isList ? encodeMembers(withoutLeaving(decodeMembers(text))) : text);
        };
      }),
    options: aimed({ ...counting, faults: ['leave'], faultTimeMs: 8_000, faultGapMs: 1_000, replicationFactor: 1 }),
    caughtBy: 'progress',
  },
  {
    name: 'a leader overlooks a node that has joined since its election',
    plant: () =>
      method(RaftCore.prototype, 'followers', (followers) => {
        return function (this: RaftCore) {
          return followers.call(this).filter(({ id }) => !this.confState.learners.includes(id));
        };
      }),
    options: aimed({ ...growing, faultTimeMs: 2_000, thinkMs: 200 }),
    caughtBy: 'progress',
  },
  {
    name: 'a machine that was replaced keeps its vote',
    plant: () =>
      method(MemberChanges.prototype, 'change', (changeMembers) => {
        return function (this: MemberChanges, change) {
          const changes = change.changes.filter(({ kind }) => kind !== 'remove');
          if (changes.length > 0) changeMembers.call(this, { ...change, changes });
        };
      }),
    options: aimed({ ...counting, faults: ['replace'], faultTimeMs: 4_000, faultGapMs: 1_000, thinkMs: 200 }),
    caughtBy: 'progress',
  },
];
