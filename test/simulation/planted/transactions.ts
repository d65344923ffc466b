/** Bugs in transactions across partitions, at each step of the protocol. */
import { timestampFromMs } from '../../../src/base/hlc.ts';
import { decode, encode } from '../../../src/base/schema.ts';
import { Args } from '../../../src/commands/framework/args.ts';
import { EvaluationView } from '../../../src/partition/evaluate/evaluation-view.ts';
import { prepareSpec, resolveSpec, statusSpec } from '../../../src/partition/evaluate/steps/participant.ts';
import { checkSpec } from '../../../src/partition/evaluate/steps/participant-reads.ts';
import { Namespaces } from '../../../src/partition/evaluate/namespaces.ts';
import { callSpec } from '../../../src/partition/evaluate/steps/transaction-calls.ts';
import { LocalParticipants } from '../../../src/partition/evaluate/local-participants.ts';
import { LeaderState } from '../../../src/partition/leader/leader-state.ts';
import { UNSWAPPED } from '../../../src/partition/records/databases.ts';
import { KeyLock, KeyLocks, Participant } from '../../../src/partition/records/key-locks.ts';
import { CALL_REQUEST, OUTCOME, RESOLVE_REQUEST } from '../../../src/partition/records/transaction-messages.ts';
import { ClosedTimestamps } from '../../../src/txn/commit/closed-timestamps.ts';
import { FetchedKeys } from '../../../src/txn/evaluation/fetched-keys.ts';
import { TRANSACTION_NAMESPACE } from '../../../src/values/value.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { all, getter, method } from './patch.ts';

/** Transfers and appends over four partitions, with clients that hardly pause. */
const across = {
  workloads: ['append', 'transaction'] as const,
  partitions: 4,
  clientCount: 5,
  thinkMs: 10,
};
const losses = ['killLeader', 'transfer', 'isolateLeader', 'kill', 'reset'] as const;

export const TRANSACTION_BUGS: readonly PlantedBug[] = [
  {
    name: 'who reads does not wait for what is prepared',
    plant: () =>
      method(KeyLock.prototype, 'admits', (admits) => {
        return function (this: KeyLock, participant, isWrite) {
          return !isWrite || admits.call(this, participant, isWrite);
        };
      }),
    options: aimed({ ...across, faults: ['transfer'] }),
    caughtBy: ['append', 'transaction'],
  },
  {
    name: 'who writes takes no notice of locks',
    plant: () => method(KeyLock.prototype, 'admits', () => () => true),
    options: aimed({ ...across, faults: ['transfer'] }),
    caughtBy: ['append', 'transaction'],
  },
  {
    name: 'a key can be taken by two transactions',
    plant: () => method(KeyLock.prototype, 'isFree', () => () => true),
    options: aimed({ ...across, faults: ['transfer'] }),
    caughtBy: ['append', 'transaction'],
  },
  {
    name: 'what a transaction read is not compared',
    plant: () => method(FetchedKeys.prototype, 'reads', () => () => []),
    options: aimed({ ...across, faults: losses, faultGapMs: 700 }),
    caughtBy: ['append', 'transaction'],
  },
  {
    name: 'what a script reads after a suspension is not compared',
    plant: () =>
      method(FetchedKeys.prototype, 'read', (read) => {
        return function (this: FetchedKeys, namespace, key) {
          const isSkipped = this.stoppedForMs !== null && this.has({ namespace, key });
          return isSkipped
            ? { version: 0, object: this.objectAt({ namespace, key }) }
            : read.call(this, namespace, key);
        };
      }),
    options: aimed({ ...across, workloads: ['discovery'], faults: ['transfer'], faultTimeMs: 4_000 }),
    caughtBy: 'discovery',
  },
  {
    name: 'a command for a large collection elsewhere goes without the changes before it',
    plant: () =>
      method(callSpec, 'run', (run) => {
        return (view, args) => {
          const payload = encode(CALL_REQUEST, { ...decode(CALL_REQUEST, args.bytes()), writes: [] });
          return run(view, new Args().reset([payload, payload], 0));
        };
      }),
    options: aimed({ ...across, workloads: ['vault'], faults: ['transfer'] }),
    caughtBy: 'vault',
  },
  {
    name: 'reads of several partitions are not confirmed',
    plant: () => method(checkSpec, 'run', () => () => 1),
    options: aimed({ ...across, faults: ['transfer'] }),
    caughtBy: ['append', 'transaction'],
  },
  {
    name: 'a partition promises that nothing changes, whatever is prepared',
    plant: () => getter(KeyLocks.prototype, 'preparedFloor', () => () => Number.POSITIVE_INFINITY),
    // The times of partitions differ, so a later decision may have an earlier timestamp. Disks are slow, so that others
    // read meanwhile.
    options: aimed({
      ...across,
      workloads: ['pair'],
      clientCount: 6,
      thinkMs: 2,
      wallOffsetMs: 5_000,
      latencyMs: { min: 0.1, max: 1 },
      diskMs: { min: 5, max: 20 },
      faults: ['transfer'],
    }),
    caughtBy: 'pair',
  },
  {
    name: 'what leaders promised is taken from what they answer now',
    plant: () =>
      method(ClosedTimestamps.prototype, 'heard', (heard) => {
        return function (this: ClosedTimestamps, group, fetched) {
          heard.call(this, group, { ...fetched, closed: Number.MAX_SAFE_INTEGER });
        };
      }),
    options: aimed({ ...across, faults: ['transfer'] }),
    caughtBy: ['append', 'transaction'],
  },
  {
    name: 'a read of several partitions does not wait for a prepared flush',
    plant: () => method(LocalParticipants.prototype, 'passExclusiveHolder', () => () => undefined),
    options: aimed({ ...across, workloads: ['flush'], faults: ['transfer'] }),
    caughtBy: 'flush',
  },
  {
    name: 'a new leader has forgotten that databases were swapped',
    plant: () =>
      method(Namespaces.prototype, 'reset', (reset) => {
        return function (this: Namespaces, state) {
          reset.call(this, { ...state, databases: UNSWAPPED });
        };
      }),
    options: aimed({ ...across, workloads: ['swap'], faults: ['transfer'] }),
    caughtBy: 'swap',
  },
  {
    name: 'a participant that refuses to prepare says yes',
    plant: () =>
      method(prepareSpec, 'run', (run) => {
        return (view, args) => {
          run(view, args);
          return encode(OUTCOME, { isDone: true, timestamp: 1 });
        };
      }),
    options: aimed({ ...across, faults: losses, faultGapMs: 700 }),
    caughtBy: 'transaction',
  },
  {
    name: 'a new leader forgets what was prepared',
    plant: () =>
      method(KeyLocks.prototype, 'prepare', (prepare) => {
        return function (this: KeyLocks, participant, intent, nowMs) {
          // Participants that earlier leaders prepared have no lease here.
          if (participant.untilMs === 0) this.close(participant);
          else prepare.call(this, participant, intent, nowMs);
        };
      }),
    options: aimed({ ...across, faults: ['killLeader', 'transfer'], faultGapMs: 400 }),
    caughtBy: ['append', 'transaction'],
  },
  {
    name: 'a part that is prepared is dropped with its coordinator',
    plant: () => {
      let isDropping = false;
      return all(
        method(LeaderState.prototype, 'dropParticipants', (dropParticipants) => {
          return function (this: LeaderState, isLost) {
            isDropping = true;
            const areLeft = dropParticipants.call(this, isLost);
            isDropping = false;
            return areLeft;
          };
        }),
        getter(Participant.prototype, 'isPrepared', (isPrepared) => {
          return function (this: object) {
            return !isDropping && isPrepared.call(this);
          };
        }),
      );
    },
    options: aimed({ ...across, faults: ['kill', 'reset', 'isolate'], faultGapMs: 500 }),
    caughtBy: ['append', 'transaction'],
  },
  {
    name: 'an anchor does not look for what it has decided',
    plant: () =>
      method(EvaluationView.prototype, 'find', (find) => {
        return function (this: EvaluationView, namespace, key) {
          return namespace === TRANSACTION_NAMESPACE ? undefined : find.call(this, namespace, key);
        };
      }),
    options: aimed({ ...across, faults: losses, faultGapMs: 400 }),
    caughtBy: 'transaction',
  },
  {
    name: 'a transaction that nobody decided is taken for committed',
    plant: () =>
      method(statusSpec, 'run', () => (view) => encode(OUTCOME, { isDone: true, timestamp: view.timestamp })),
    options: aimed({ ...across, faults: losses, faultGapMs: 400 }),
    caughtBy: ['append', 'transaction'],
  },
  {
    name: 'what was aborted is carried out',
    plant: () =>
      method(resolveSpec, 'run', (run) => {
        return (view, args) => {
          const { id, timestamp } = decode(RESOLVE_REQUEST, args.bytes());
          const payload = encode(RESOLVE_REQUEST, {
            id,
            timestamp: timestamp === 0 ? timestampFromMs(view.nowMs) : timestamp,
          });
          return run(view, new Args().reset([payload, payload], 0));
        };
      }),
    options: aimed({ ...across, faults: losses, faultGapMs: 400 }),
    caughtBy: ['append', 'transaction'],
  },
  {
    name: 'a decision is not carried out',
    plant: () =>
      method(resolveSpec, 'run', (run) => {
        return (view, args) => {
          const { id } = decode(RESOLVE_REQUEST, args.bytes());
          const payload = encode(RESOLVE_REQUEST, { id, timestamp: 0 });
          return run(view, new Args().reset([payload, payload], 0));
        };
      }),
    options: aimed({ ...across, faults: ['transfer'] }),
    caughtBy: ['append', 'transaction'],
  },
  {
    name: 'a snapshot transaction overwrites what it has not seen',
    plant: () => method(FetchedKeys.prototype, 'hasChangedSince', () => () => false),
    options: aimed({ ...across, workloads: ['snapshot'], faults: ['transfer'], retentionMs: 3_000 }),
    caughtBy: 'snapshot',
  },
];
