/**
 * Three builds for tests of upgrades. They are the real code with other tables of versions, in which real features and
 * messages arrive late. Version 4 brings a data format, all that the real version 4 brings, and all features of
 * commands; version 5 brings only messages.
 */
import { type Feature, type KnownVersions, type Version, VERSIONS } from '../../src/cluster/versions.ts';
import { COMMAND_FEATURES } from '../../src/commands/framework/features.ts';
import { IDENTITY_KEY, openMetadata, STORED_IDENTITY } from '../../src/storage/data/metadata.ts';
import type { MemoryDevice } from './memory-store.ts';

const FOUR: Version = {
  number: 4,
  dataFormat: 7,
  layouts: '',
  features: ['indirectRecords', 'merges', 'ephemeral', ...VERSIONS[1].features, ...COMMAND_FEATURES],
};
const FIVE: Version = {
  number: 5,
  dataFormat: 7,
  layouts: '',
  features: ['quiescence'],
};

const isEarly = (name: Feature): boolean => [FOUR, FIVE].every(({ features }) => !features.includes(name));
const THREE: Version = {
  ...VERSIONS[0],
  features: VERSIONS.flatMap(({ features }) => features).filter(isEarly),
};

export const BUILD_3: KnownVersions = [THREE];
export const BUILD_4: KnownVersions = [THREE, FOUR];
export const BUILD_5: KnownVersions = [THREE, FOUR, FIVE];

/** The data format with which a store is marked. */
export function formatOn(device: MemoryDevice): number {
  return openMetadata(IDENTITY_KEY, STORED_IDENTITY, device.read(IDENTITY_KEY)).format;
}
