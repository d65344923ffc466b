/**
 * The versions of a cluster, and what each brings: a data format, kinds of messages, and features. A build knows a
 * range of versions. A cluster has one version at a time, and uses nothing of a later one
 * (members/versions/cluster-version.ts).
 *
 * To add something that the last release would misread:
 * 1. Add an entry to `VERSIONS`, unless the last entry is unreleased. A released entry never changes.
 * 2. Ask `ClusterVersion.has` for the feature wherever the new data is written or the new message is sent. A message
 *    names its version (message-table.ts), and sending it earlier fails an assertion.
 */
import { mustExist } from '../base/assert.ts';
import { COMMAND_FEATURES, type CommandFeature } from '../commands/framework/features.ts';

export type Feature = CommandFeature;

export interface Version {
  readonly number: number;
  /** A directory is marked with this format when the cluster reaches the version; earlier builds then refuse it. */
  readonly dataFormat: number;
  /** Backups and archives of this version are marked with it, so that earlier builds refuse what they would misread. */
  readonly backupFormat: number;
  /** A digest of the examples of its messages in test/cluster/wire.txt, so that none changes unnoticed. */
  readonly layouts: string;
  readonly features: readonly Feature[];
}

/** The versions at which a build can run, in ascending order. The first includes all that earlier versions brought. */
export type KnownVersions = readonly [Version, ...Version[]];

/** A build runs beside the last release only. At each release, drop the first entry and the checks of the second. */
export const VERSIONS: KnownVersions = [
  {
    // Release 0.4.0.
    number: 5,
    dataFormat: 8,
    backupFormat: 1,
    layouts: '9e4715cfc11e672c',
    features: [],
  },
  {
    number: 6,
    dataFormat: 9,
    backupFormat: 2,
    layouts: '53922333c8668971',
    features: COMMAND_FEATURES,
  },
];

export function newestOf(known: KnownVersions): Version {
  return known.at(-1) ?? known[0];
}

export function backupFormatAt(version: number): number {
  return (VERSIONS.findLast(({ number }) => number <= version) ?? VERSIONS[0]).backupFormat;
}

export function versionNumbered(known: KnownVersions, number: number): Version {
  return mustExist(
    known.find((version) => version.number === number),
    `this build knows version ${number}`,
  );
}
