/**
 * The versions of a cluster, and what each brings: a data format, kinds of messages, and features. A build knows a
 * range of versions. A cluster has one version at a time, and uses nothing of a later one (members/cluster-version.ts).
 *
 * To add something that the last release would misread:
 * 1. Add an entry to `VERSIONS`, unless the last entry is unreleased. A released entry never changes.
 * 2. Ask `ClusterVersion.has` for the feature wherever the new data is written or the new message is sent. A message
 *    names its version (message-table.ts), and sending it earlier fails an assertion.
 */
import { mustExist } from '../base/assert.ts';
import type { CommandFeature } from '../commands/framework/features.ts';

export type Feature =
  | CommandFeature
  /** Long strings are stored under an id, and large sorted sets with their order. */
  | 'indirectRecords'
  /** Operators and the balancer change the list of members. */
  | 'moves'
  | 'splits'
  | 'merges'
  /** Idle groups stop their heartbeats. */
  | 'quiescence'
  /**
   * Cross-partition requests that contend for keys go to one coordinator, whose decision logs their answers. A
   * participant may be told to log a decision with its next entry.
   */
  | 'forwardedTransactions'
  /** The elements or pages of a key may be in another slot of its partition, which their id then names. */
  | 'idSlots'
  /** Stored orders have counts, and streams store the order of their pending entries. */
  | 'storedCounts'
  /** Coordinators fetch predicted keys together with parts of large collections. */
  | 'collectionParts'
  /** Leaders move to the coordinator of their contended transactions. */
  | 'colocatedLeaders'
  /** The answer to a script names the keys that it has read, if its client tracks them. */
  | 'scriptReads'
  /** Records mark the strings that were created with NX, and leaders report their sizes for `max-data-size`. */
  | 'eviction'
  /** A node answers queries for its health report, whatever the version of the cluster is. */
  | 'nodeReports'
  /** The metadata group stores the cluster settings. */
  | 'sharedSettings'
  /** Commands about clients reach those of other nodes. */
  | 'remoteClients'
  /** A node passes on who the Sentinel master is, whatever the version of the cluster is. */
  | 'appointments'
  /** Leaders tell coordinators which transactions wait for each other. */
  | 'deadlockDetection'
  /** A coordinator may choose the commit timestamp, and then prepares the anchor too. */
  | 'chosenTimestamps'
  /** The answer to a forwarded request has the steps that its coordinator took. */
  | 'forwardedTraces'
  /** Leaders keep the order of a pipeline: they return its later requests, and log its earlier replies. */
  | 'pipelineOrder'
  /** The metadata group stores which keys requests use together. */
  | 'keyRelations'
  | 'ephemeral';

export interface Version {
  readonly number: number;
  /** A directory is marked with this format when the cluster reaches the version; earlier builds then refuse it. */
  readonly dataFormat: number;
  /** A digest of the examples of its messages in test/cluster/wire.txt, so that none changes unnoticed. */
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
    layouts: '467762318230d92c',
    features: ['indirectRecords', 'moves', 'splits', 'merges', 'quiescence', 'ephemeral'],
  },
  {
    // Release 0.3.0.
    number: 4,
    dataFormat: 7,
    layouts: '79c17504219a21a8',
    features: [
      'forwardedTransactions',
      'idSlots',
      'storedCounts',
      'collectionParts',
      'colocatedLeaders',
      'streamState',
      'throttle',
      'sequenceUpdates',
      'onceRecords',
      'newerOptions',
      'scriptReads',
      'sharedLocks',
      'eviction',
      'nodeReports',
    ],
  },
  {
    // Release 0.4.0.
    number: 5,
    dataFormat: 8,
    layouts: 'c6b54aa0b8b61131',
    features: [
      'sharedSettings',
      'remoteClients',
      'appointments',
      'lockPages',
      'tokenFloors',
      'keyRelations',
      'libraryLocks',
      'leaseClocks',
      'onceAccounting',
      'remoteScans',
      'deadlockDetection',
      'chosenTimestamps',
      'forwardedTraces',
      'pipelineOrder',
    ],
  },
  {
    number: 6,
    dataFormat: 9,
    layouts: 'e3b0c44298fc1c14',
    features: ['keyTokens', 'lockScopes'],
  },
];

export function newestOf(known: KnownVersions): Version {
  return known.at(-1) ?? known[0];
}

/** True if a build whose newest version has this number knows the feature. */
export function knowsFeature(newestVersion: number, feature: Feature): boolean {
  return VERSIONS.some(({ number, features }) => number <= newestVersion && features.includes(feature));
}

export function versionNumbered(known: KnownVersions, number: number): Version {
  return mustExist(
    known.find((version) => version.number === number),
    `this build knows version ${number}`,
  );
}
