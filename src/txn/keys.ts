import type { GroupId } from '../base/ids.ts';
import type { KeyName } from '../partition/records/transaction-parts.ts';

/** Sorts keys by partition, in order of first mention. */
export function keysByGroup<T extends KeyName>(
  keys: readonly T[],
  groupOf: (key: string) => GroupId,
): ReadonlyMap<GroupId, readonly T[]> {
  const groups = new Map<GroupId, T[]>();
  for (const key of keys) {
    const group = groupOf(key.key);
    const present = groups.get(group);
    if (present === undefined) groups.set(group, [key]);
    else present.push(key);
  }
  return groups;
}
