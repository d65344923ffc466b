/** The type of a setting's row, and functions that build one. */
import type { ValueKind } from './kinds.ts';

export type SettingGroup =
  | 'network'
  | 'tls'
  | 'memory'
  /** How values appear to be stored. */
  | 'values'
  | 'cluster'
  | 'storage'
  | 'scripts'
  | 'monitoring'
  /** Only one value is possible, and any other is refused. */
  | 'fixed'
  /** Accepted and read back as in Redis, but without effect. */
  | 'inert';

export interface SettingRow<T> {
  readonly kind: ValueKind<T>;
  readonly default: T;
  readonly group: SettingGroup;
  /** CONFIG SET may change it while the node runs. */
  readonly isLive: boolean;
  /** Redis has a setting of this name. */
  readonly isRedis: boolean;
  /** Other names of the same setting. */
  readonly aliases: readonly string[];
  /** Never displayed: CONFIG GET prints stars, and logs and errors omit the value. */
  readonly isSecret: boolean;
  /** One or two sentences. */
  readonly doc: string;
  /**
   * Logged if the setting is changed from its default, because that would require something that Kahuna does not do.
   */
  readonly instead: string;
}

export type Row<T> = Pick<SettingRow<T>, 'kind' | 'default' | 'doc'> & Partial<SettingRow<T>>;

const row = <T>(group: SettingGroup, isRedis: boolean, isLive: boolean, given: Row<T>): SettingRow<T> => ({
  aliases: [],
  isSecret: false,
  instead: '',
  ...given,
  group,
  isRedis,
  isLive,
});

export const redis = <T>(group: SettingGroup, given: Row<T>): SettingRow<T> => row(group, true, false, given);
export const redisLive = <T>(group: SettingGroup, given: Row<T>): SettingRow<T> => row(group, true, true, given);
export const own = <T>(group: SettingGroup, given: Row<T>): SettingRow<T> => row(group, false, false, given);
export const ownLive = <T>(group: SettingGroup, given: Row<T>): SettingRow<T> => row(group, false, true, given);
