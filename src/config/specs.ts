/** The type of a setting's spec, and functions that build one. */
import type { ValueKind } from './kinds.ts';

export type SettingTopic =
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

export interface SettingSpec<T> {
  readonly kind: ValueKind<T>;
  readonly default: T;
  readonly topic: SettingTopic;
  /** CONFIG SET may change it while the node runs. */
  readonly isLive: boolean;
  /** A cluster setting has one value on all nodes (cluster/metadata/shared-settings.ts). */
  readonly scope: 'node' | 'cluster';
  /**
   * Combines the values of two nodes that disagree when their cluster begins to share its settings. The result must not
   * delete data, or turn off what one of the nodes relies on. Absent: the first value that a node names applies.
   */
  reconcile?(a: T, b: T): T;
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

export type Spec<T> = Pick<SettingSpec<T>, 'kind' | 'default' | 'doc'> & Partial<SettingSpec<T>>;

const spec = <T>(topic: SettingTopic, isRedis: boolean, isLive: boolean, given: Spec<T>): SettingSpec<T> => ({
  aliases: [],
  isSecret: false,
  instead: '',
  scope: 'node',
  ...given,
  topic,
  isRedis,
  isLive,
});

export const redis = <T>(topic: SettingTopic, given: Spec<T>): SettingSpec<T> => spec(topic, true, false, given);
export const redisLive = <T>(topic: SettingTopic, given: Spec<T>): SettingSpec<T> => spec(topic, true, true, given);
export const own = <T>(topic: SettingTopic, given: Spec<T>): SettingSpec<T> => spec(topic, false, false, given);
export const ownLive = <T>(topic: SettingTopic, given: Spec<T>): SettingSpec<T> => spec(topic, false, true, given);

/** Cluster settings are always live. */
export const redisShared = <T>(topic: SettingTopic, given: Spec<T>): SettingSpec<T> =>
  redisLive(topic, { ...given, scope: 'cluster' });
export const ownShared = <T>(topic: SettingTopic, given: Spec<T>): SettingSpec<T> =>
  ownLive(topic, { ...given, scope: 'cluster' });

/** The first of two values that does not turn its feature off, as 0 and the empty text do. */
export const firstEnabled = <T extends number | string>(a: T, b: T): T => (a === 0 || a === '' ? b : a);

/** The looser of two limits for which 0 means that there is none. */
export const looserLimit = (a: number, b: number): number => (a === 0 || b === 0 ? 0 : Math.max(a, b));
