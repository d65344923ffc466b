/** Logs once which settings have no effect, and for which ones Kahuna does something else. */
import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from '../../base/log.ts';
import { didYouMean } from '../../base/similar-names.ts';
import { specOf, SETTING_NAMES, type Settings, textOf } from '../../config/live.ts';
import { SETTINGS, type SettingName, type SettingValues } from '../../config/settings.ts';

/** Warns at a node's first start in `dir` if a Redis has its files there, as with an existing redis.conf: the node is empty. */
export function noticeDataOfRedis(values: SettingValues, log: Logger): void {
  const { appenddirname, appendfilename, dbfilename, dir } = values;
  if (existsSync(join(dir, 'data'))) return;
  const names = [dbfilename, join(appenddirname, `${appendfilename}.manifest`), appendfilename];
  const files = names.filter((name) => isFile(join(dir, name)));
  if (files.length === 0) return;
  log.warn(
    'the data of Redis in this directory are not read; copy the keys over (docs/guides/migrating-from-redis.md)',
    { directory: dir, files: files.join(' ') },
  );
}

const isFile = (path: string): boolean => existsSync(path) && statSync(path).isFile();

/** A misspelt variable leaves its setting at the default, so it must be seen. The values may be secrets. */
export function noticeUnknownVariables(unknown: ReadonlyMap<string, string | undefined>, log: Logger): void {
  for (const [variable, meant] of unknown) {
    log.warn(`an environment variable is ignored, because it is no setting${didYouMean(meant)}`, { variable });
  }
}

export interface GivenSettings {
  readonly given: ReadonlyMap<SettingName, unknown>;
  /** Names that were ignored because they are not settings of Kahuna. */
  readonly ignored: ReadonlySet<string>;
}

/** Reports the settings given at the start, and later changes by CONFIG SET. */
export function noticeSettings(settings: Settings, { given, ignored }: GivenSettings, log: Logger): void {
  const idle = [...given.keys()].filter((name) => specOf(name).topic === 'inert' && specOf(name).instead === '');
  const names = [...idle, ...ignored].sort();
  if (names.length > 0) log.info('settings without effect here', { settings: names.join(' ') });
  for (const name of SETTING_NAMES) {
    const { instead, kind } = specOf(name);
    if (instead === '') continue;
    const harmless = kind.write(SETTINGS[name].default);
    let isTold = false;
    const tell = (): void => {
      const value = textOf(settings.values, name);
      if (isTold || value === harmless) return;
      isTold = true;
      log.warn('Kahuna does something else than this setting says', { setting: name, value, instead });
    };
    tell();
    settings.onChange(name, tell);
  }
  noticePolicyWithoutBound(settings, log);
}

/** In Redis the policy applies at `maxmemory`, so a cache that has moved in with its redis.conf would grow forever. */
function noticePolicyWithoutBound(settings: Settings, log: Logger): void {
  let isTold = false;
  const tell = (): void => {
    const value = settings.values['maxmemory-policy'];
    const isIdle = value !== 'noeviction' && settings.values['max-data-size'] === 0;
    if (isIdle && !isTold) {
      const fields = { setting: 'maxmemory-policy', value };
      log.warn('no key is evicted until max-data-size is set, because maxmemory never deletes data', fields);
    }
    isTold = isIdle;
  };
  tell();
  settings.onChange('maxmemory-policy', tell);
  settings.onChange('max-data-size', tell);
}
