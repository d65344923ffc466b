/** Runs in which the record of every free lock is deleted. The other workloads of locks rely on those records. */
import type { SettingValues } from '../../src/config/settings.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import type { Profile } from './profile.ts';

export function withSomeLockCollection(profile: Profile): Profile {
  const isDrawn = new SeededRandom(profile.seed).fork('has lock collection').chance(0.04);
  return isDrawn ? { ...profile, workloads: ['libraryLock'] } : profile;
}

export function lockCollectionSettings({ workloads, seed }: Profile): Partial<SettingValues> {
  if (workloads.join() !== 'libraryLock') return {};
  return { 'lock-max-records': 0, 'lock-keys': seed % 2 === 0 ? 'library:?' : '' };
}
