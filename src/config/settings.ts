/**
 * All settings. The command line, the environment, the configuration file, CONFIG GET/SET/REWRITE, `--help` and
 * docs/reference/settings.md are derived from these specs. A new setting is a new spec.
 *
 * Settings that exist in Redis keep their name, unit and meaning. Times of Kahuna's own settings are in milliseconds.
 */
import { CLUSTER_SETTINGS } from './cluster-settings.ts';
import { FIXED_SETTINGS } from './fixed-settings.ts';
import { INERT_SETTINGS } from './inert-settings.ts';
import { MEMORY_SETTINGS } from './memory-settings.ts';
import { MONITORING_SETTINGS } from './monitoring-settings.ts';
import { NETWORK_SETTINGS } from './network-settings.ts';
import { SCRIPT_SETTINGS } from './script-settings.ts';
import type { SettingSpec } from './specs.ts';
import { STORAGE_SETTINGS } from './storage-settings.ts';
import { TLS_SETTINGS } from './tls-settings.ts';
import { VALUE_SETTINGS } from './value-settings.ts';

export const SETTINGS = {
  ...NETWORK_SETTINGS,
  ...MEMORY_SETTINGS,
  ...VALUE_SETTINGS,
  ...CLUSTER_SETTINGS,
  ...STORAGE_SETTINGS,
  ...SCRIPT_SETTINGS,
  ...MONITORING_SETTINGS,
  ...FIXED_SETTINGS,
  ...TLS_SETTINGS,
  ...INERT_SETTINGS,
} as const satisfies Readonly<Record<string, { readonly kind: object; readonly doc: string }>>;

export type SettingName = keyof typeof SETTINGS;

type ValueOf<R> = R extends SettingSpec<infer T> ? T : never;

/** All values in force, by name; replaced as a whole when one changes. */
export type SettingValues = { readonly [Name in SettingName]: ValueOf<(typeof SETTINGS)[Name]> };
