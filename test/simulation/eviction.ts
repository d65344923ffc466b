/** Runs of a cluster that is used as a cache. */
import type { SettingValues } from '../../src/config/settings.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import type { Profile } from './profile.ts';
import { DATA_BYTES_MAX } from './workloads/eviction.ts';

const POLICIES = ['allkeys-lru', 'allkeys-lfu', 'allkeys-random', 'volatile-lru', 'volatile-ttl'] as const;

export function withEviction(profile: Profile): Profile {
  return { ...profile, workloads: ['eviction', 'sequence'] };
}

export function withSomeEviction(profile: Profile): Profile {
  const isDrawn = new SeededRandom(profile.seed).fork('has eviction').chance(0.04);
  return isDrawn ? withEviction(profile) : profile;
}

export function evictionSettings({ workloads, seed }: Profile): Partial<SettingValues> {
  if (!workloads.includes('eviction')) return {};
  return { 'max-data-size': DATA_BYTES_MAX, 'maxmemory-policy': POLICIES[seed % POLICIES.length] ?? 'allkeys-lru' };
}
