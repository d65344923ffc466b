/**
 * Commands and options that the last release does not know, or whose values it would misread. They are refused until
 * the cluster has the version that brings their feature (cluster/versions.ts): by the client's node, and in scripts.
 */
import { ErrorReply } from '../../resp/reply.ts';

/** What the newest cluster version brings. */
export const COMMAND_FEATURES = [
  /** Keys store the fencing tokens of their owners (values/lock-marks.ts). No command is refused for it. */
  'keyTokens',
  /** LIST takes WITHIN, and a command on a durable lock may name no database (ephemeral.ts). */
  'lockScopes',
  /** Revisions follow real time across partitions (cluster/order/), and the feed marks changes of the expiry alone. */
  'revisionOrder',
  /** KAHUNA.RANGE. */
  'keyRanges',
  /** KAHUNA.LOCK OBSERVE and KAHUNA.SET … KEEPALIVE. */
  'registration',
  /** The idempotency ids of sequences are records like those of KAHUNA.ONCE. */
  'sequenceIds',
  /** Cross-partition requests share the locks of the keys that they only fence. */
  'sharedFences',
  /** A cross-partition KAHUNA.ONCE need not read its record before the commit. */
  'assumedRecords',
  /** All nodes follow `leader-zones`, so none hands a leadership back. */
  'leaderZones',
  /** The leases that a cross-partition request may renew wait for it, wherever it is held up. */
  'renewalNotices',
] as const;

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

export function tooEarly(command: string): ErrorReply {
  return new ErrorReply(
    `ERR This call of ${command.replace('|', ' ')} needs cluster version 6, which begins when the upgrade of all members is finalized`,
  );
}
