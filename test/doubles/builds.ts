/** Builds for tests of upgrades: the real code with the versions of the last release, its own, and one more. */
import { type KnownVersions, VERSIONS } from '../../src/cluster/versions.ts';
import { IDENTITY_KEY, openMetadata, STORED_IDENTITY } from '../../src/storage/data/metadata.ts';
import type { MemoryDevice } from './memory-store.ts';

export const BUILD_5: KnownVersions = [VERSIONS[0]];
export const BUILD_6: KnownVersions = VERSIONS;
/** Its version brings no data format. */
export const BUILD_7: KnownVersions = [...VERSIONS, { ...VERSIONS[1], number: 7, features: [] }];

/** The data format with which a store is marked. */
export function formatOn(device: MemoryDevice): number {
  return openMetadata(IDENTITY_KEY, STORED_IDENTITY, device.read(IDENTITY_KEY)).format;
}
