/**
 * Finds the cluster version (cluster/versions.ts) at which a node starts, before its log and its database are opened.
 */
import { type BuildCheck, checkBuilds } from '../cluster/members/versions/build-check.ts';
import type { StartingVersion } from '../cluster/members/versions/cluster-version.ts';
import { tooOldFor } from '../cluster/members/greeting.ts';
import { loadVersion } from '../cluster/members/versions/version-file.ts';
import type { MemberList } from '../cluster/topology.ts';
import { newestOf } from '../cluster/versions.ts';
import type { SettingValues } from '../config/settings.ts';

/** Ends the process if this build does not fit the directory or the other members. The directory must be locked. */
export async function findStartingVersion(
  check: BuildCheck,
  list: MemberList,
  { dir: directory, 'finalize-upgrades': isAutomatic }: SettingValues,
): Promise<StartingVersion> {
  const { platform, known } = check;
  const stored = await loadVersion(platform, directory);
  const newest = newestOf(known).number;
  const reached = Math.max(stored ?? 0, list.version ?? 0);
  if (reached > newest) platform.process.fatal('wrongDirectory', `${directory}: ${tooOldFor(known, reached)}`);
  // A later start changes nothing that the previous start has not already changed, so an outdated member must not block
  // it.
  if (stored === null || stored < known[0].number) await checkBuilds(check);
  // A single node needs only its own consent.
  const risesNow = list.nodes.length === 1 && (isAutomatic || stored === null);
  return { known, stored, current: risesNow ? newest : Math.max(reached, known[0].number) };
}
