/** The options of `npm run simulate` that, together with the seed, determine a run. */
import { withSomeEviction } from './eviction.ts';
import { withSomeSmallDisks } from './faults/space.ts';
import { withSomeLockCollection } from './lock-collection.ts';
import type { Profile } from './profile.ts';
import { withMerges, withSomeColocation, withSomeMerges, withSomeSlowSnapshots } from './topology.ts';
import { SIZES } from './sizes.ts';
import { withIdlePhases, withSomeIdlePhases } from './quiescence.ts';
import { withSomeUpgrades } from './upgrades.ts';

/** Each field has the name and the meaning of an option. */
export interface Variant {
  readonly merges?: boolean;
  readonly idle?: boolean;
  readonly profile?: string;
  readonly with?: Partial<Profile>;
}

/** The `adjust` option of `runSeed` that gives the same run as the command line. */
export function adjustmentOf({
  merges,
  idle,
  profile: size = '',
  with: changes,
}: Variant): (drawn: Profile) => Profile {
  const merging = merges
    ? withMerges
    : (drawn: Profile) =>
        withSomeColocation(
          withSomeMerges(withSomeSlowSnapshots(withSomeSmallDisks(withSomeEviction(withSomeLockCollection(drawn))))),
        );
  const idling = idle ? withIdlePhases : withSomeIdlePhases;
  return (drawn) => ({
    ...(size === '' ? withSomeUpgrades(idling(merging(drawn))) : { ...drawn, ...SIZES[size] }),
    ...changes,
  });
}

/** The options as text for a shell, each with a space before it. */
export function flagsOf({ merges, idle, profile = '', with: changes = {} }: Variant): string {
  return [
    merges ? ' --merges' : '',
    idle ? ' --idle' : '',
    profile === '' ? '' : ` --profile ${profile}`,
    Object.keys(changes).length === 0 ? '' : ` --with '${JSON.stringify(changes)}'`,
  ].join('');
}
