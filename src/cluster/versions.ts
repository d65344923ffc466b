/**
 * The versions of a cluster, and what each brings: a data format, kinds of messages, and features. A build knows a
 * range of versions. A cluster has one version at a time, and uses nothing of a later one (members/cluster-version.ts).
 *
 * To add something that the last release would misread:
 * 1. Add an entry to `VERSIONS`, unless the last entry is unreleased. A released entry never changes.
 * 2. Ask `ClusterVersion.has` for the feature wherever the new data is written or the new message is sent. Sending a
 *    message before its version fails an assertion.
 * 3. A message never changes its layout: give the new layout a new kind, and add its example to
 *    test/cluster/wire.test.ts.
 */
import { mustExist } from '../base/assert.ts';
import { MESSAGE_KINDS } from './message-kinds.ts';

export type MessageName = keyof typeof MESSAGE_KINDS;

export type Feature =
  /** Long strings are stored under an id, and large sorted sets with their order. */
  | 'indirectRecords'
  /** Operators and the balancer change the list of members. */
  | 'moves'
  | 'splits'
  | 'merges'
  /** Idle groups stop their heartbeats. */
  | 'quiescence'
  /** `EXEC` and scripts lock all partitions for a command about all keys. */
  | 'globalLocks'
  | 'ephemeral';

export interface Version {
  readonly number: number;
  /** A directory is marked with this format when the cluster reaches the version; earlier builds then refuse it. */
  readonly dataFormat: number;
  readonly messages: readonly MessageName[];
  /** A digest of the examples of these messages in test/cluster/wire.txt, so that none changes unnoticed. */
  readonly layouts: string;
  readonly features: readonly Feature[];
}

/** The versions at which a build can run, in ascending order. The first includes all that earlier versions brought. */
export type KnownVersions = readonly [Version, ...Version[]];

/** Release 0.1.0 has version 0, and versions 1 and 2 were never released. This build cannot run beside any of them. */
export const VERSIONS: KnownVersions = [
  {
    // Release 0.2.0.
    number: 3,
    dataFormat: 6,
    messages: [
      ...(['raft', 'request', 'answer', 'cancel', 'serving', 'unblock', 'unblockAnswer', 'progress'] as const),
      ...(['reads', 'readAnswers', 'waitQuery', 'waitAnswer', 'appliedQuery', 'appliedAnswer'] as const),
      ...(['address', 'tlsPort', 'blank', 'format', 'protocol', 'shuttingDown'] as const),
      ...(['joinRequest', 'joinAnswer', 'members', 'loads', 'mergeStage'] as const),
      ...(['snapshotHeader', 'snapshotRecords', 'snapshotEnd', 'snapshotResult', 'rebuildRequest'] as const),
      ...(['scrubRequest', 'scrubFinding', 'scrubVerdict'] as const),
      ...(['publication', 'publicationTaken', 'subscriptionQuery', 'subscriptionAnswer', 'eventDemand'] as const),
      ...(['changesWanted', 'changes', 'changesTaken', 'changesFence'] as const),
      ...(['ephemeralQuery', 'ephemeralAnswer', 'quiesced', 'awake', 'coalescedHeartbeat'] as const),
    ],
    layouts: '467762318230d92c',
    features: ['indirectRecords', 'moves', 'splits', 'merges', 'quiescence', 'globalLocks', 'ephemeral'],
  },
];

/**
 * Messages that need no version, because the cluster is correct if a receiver ignores them, as every release does with
 * kinds that it does not know. Their layouts never change either.
 */
export const ADVISORY_MESSAGES: readonly MessageName[] = ['diskSpace'];

export function newestOf(known: KnownVersions): Version {
  return known.at(-1) ?? known[0];
}

export function versionNumbered(known: KnownVersions, number: number): Version {
  return mustExist(
    known.find((version) => version.number === number),
    `this build knows version ${number}`,
  );
}

/** By kind of message, the version that brings it; 0 for the kinds of the link itself, and for advisory ones. */
export function versionsByKind(known: KnownVersions): Uint16Array {
  const byKind = new Uint16Array(256);
  for (const kind of Object.values(MESSAGE_KINDS)) byKind[kind] = newestOf(known).number + 1;
  for (const { number, messages } of known) for (const name of messages) byKind[MESSAGE_KINDS[name]] = number;
  for (const name of ADVISORY_MESSAGES) byKind[MESSAGE_KINDS[name]] = 0;
  return byKind;
}
