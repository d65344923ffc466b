/**
 * Commands and options that an earlier release does not know, or whose values it would misread. They are refused until
 * the cluster has the version that brings their feature (cluster/versions.ts): by the client's node, and in scripts.
 */
import { ErrorReply } from '../../resp/reply.ts';

const VERSION_4_FEATURES = [
  /** Options of Redis 8 and Valkey for bitmaps, hashes, sorted sets and geo searches. */
  'newerOptions',
  /** KAHUNA.ONCE keeps records in a namespace of their own. */
  'onceRecords',
  /** KAHUNA.THROTTLE and CL.THROTTLE. */
  'throttle',
  /** The stream commands and options of Redis 8, and what streams store for them and for their nodes. */
  'streamState',
  /** KAHUNA.SEQ UPDATE, and what it adds to the records of a sequence. */
  'sequenceUpdates',
  /** Records mark the strings that were created with NX (values/lock-marks.ts). No command is refused for it. */
  'eviction',
  /** Locks with several holders, semaphores, and the order of waiters in the record of a lock. */
  'sharedLocks',
] as const;

const VERSION_5_FEATURES = [
  /** The holders of a lock may be stored in pages (values/locks/grants.ts). No command is refused for it. */
  'lockPages',
  /** The records of free locks are deleted, and leave a floor for the tokens of their slot (locks/lock-tokens.ts). */
  'tokenFloors',
  /** Fences and tokens by OWNER, the lock hint on a hash, BREAK, the clients of holders, and `lease_expired`. */
  'libraryLocks',
  /** A lease does not end while its renewal waits at the leader. No command is refused for it. */
  'leaseClocks',
  /** The records of KAHUNA.ONCE count towards `max-data-size`, and KAHUNA.FORGET deletes them. */
  'onceAccounting',
  /** A leader accepts KAHUNA.SCAN with ASOF in a remote call. */
  'remoteScans',
] as const;

const VERSION_6_FEATURES = [
  /** Keys store the fencing tokens of their owners (values/lock-marks.ts). No command is refused for it. */
  'keyTokens',
  /** LIST takes WITHIN, and a command on a durable lock may name no database (ephemeral.ts). */
  'lockScopes',
] as const;

/** The features of cluster versions that commands ask for. */
export const COMMAND_FEATURES = [...VERSION_4_FEATURES, ...VERSION_5_FEATURES, ...VERSION_6_FEATURES] as const;

export type CommandFeature = (typeof COMMAND_FEATURES)[number];

/** A cluster that has this feature has all of them. A feature of a later cluster version must take its place here. */
export const NEWEST_COMMAND_FEATURE: CommandFeature = 'lockScopes';

export interface Features {
  hasFeature(feature: CommandFeature): boolean;
}

/** The feature that a request needs; null if it needs none. */
export type FeatureOf = (argv: readonly Buffer[]) => CommandFeature | null;

/** Hot path: `featureOf` may parse the whole request, so it runs only during an upgrade. */
export function lacksFeature(features: Features, featureOf: FeatureOf | null, argv: readonly Buffer[]): boolean {
  if (featureOf === null || features.hasFeature(NEWEST_COMMAND_FEATURE)) return false;
  const feature = featureOf(argv);
  return feature !== null && !features.hasFeature(feature);
}

/** The error for a request that needs this feature, or one of version 4 if none is given. */
export function tooEarly(command: string, feature?: CommandFeature | null): ErrorReply {
  const isAmong = (features: readonly CommandFeature[]): boolean => features.some((one) => one === feature);
  const version = isAmong(VERSION_6_FEATURES) ? 6 : isAmong(VERSION_5_FEATURES) ? 5 : 4;
  return new ErrorReply(
    `ERR This call of ${command.replace('|', ' ')} needs cluster version ${version}, which begins when all members are upgraded and connected`,
  );
}
