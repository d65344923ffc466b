/**
 * Reads the settings at the start: defaults, then the file, then the environment (KAHUNA_NAME), then the command line.
 * A later source overrides an earlier one, whose value is then not checked. Unknown and invalid settings prevent the
 * start, and the error lists all of them with reasons. Unknown variables do not, because applications that use Kahuna
 * have variables with the same prefix, such as KAHUNA_URL.
 */
import { messageOf } from '../base/errors.ts';
import { closestName, didYouMean } from '../base/similar-names.ts';
import { isOfOthers } from './foreign.ts';
import { type FileContext, type FileLine, maybeSetting, readConfigFile } from './file.ts';
import {
  contradictionsIn,
  defaultValues,
  findSetting,
  joinWords,
  SETTING_NAMES,
  specOf,
  SettingError,
  type SettingSource,
  textOf,
  withText,
} from './live.ts';
import { Problems } from './problems.ts';
import type { SettingName, SettingValues } from './settings.ts';
import { decodeUtf8, type ReadFile, readLines } from './text-file.ts';

export interface SettingSources {
  /** The arguments after the program's name. */
  readonly arguments: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly readFile: ReadFile;
}

export type StartRequest =
  | { readonly kind: 'help' }
  | { readonly kind: 'version' }
  | {
      readonly kind: 'start';
      readonly values: SettingValues;
      /** The configuration file, for CONFIG REWRITE; null if there is none. */
      readonly configFile: string | null;
      /** The settings that were given, each with the last source that has it. */
      readonly given: ReadonlyMap<SettingName, SettingSource>;
      /** Ignored settings of other versions of Redis. */
      readonly ignored: ReadonlySet<string>;
      /** The variables with Kahuna's prefix that are no settings, each with the one that it resembles, if any. */
      readonly unknownVariables: ReadonlyMap<string, string | undefined>;
    };

const ENVIRONMENT_PREFIX = 'KAHUNA_';
const SOURCES = ['file', 'environment', 'flag'] as const;
const OWN_FLAGS = ['help', 'version'];

/** Throws a SettingError that lists all problems. */
export function readStartRequest(sources: SettingSources): StartRequest {
  const [first] = sources.arguments;
  if (sources.arguments.some((word) => word === '--help' || word === '-h')) return { kind: 'help' };
  if (sources.arguments.includes('--version') || first === '-v') return { kind: 'version' };
  const configFile = first === undefined || first.startsWith('-') ? null : first;
  const problems = new Problems();
  const context: FileContext = { readFile: sources.readFile, problems, ignored: new Set() };
  const environment = readEnvironment(sources.environment);
  const bySource = [
    configFile === null ? [] : readConfigFile(configFile, context),
    environment.given,
    readFlags(configFile === null ? sources.arguments : sources.arguments.slice(1), context),
  ];
  const read = merged(bySource, problems);
  const values = problems.attempt(() => withSecretFile(read, sources.readFile)) ?? read;
  for (const { between, error } of contradictionsIn(values)) {
    // The value of a setting that could not be read is not the one that was meant.
    if (!between.some((name) => problems.concern(name))) problems.add(error);
  }
  problems.throwIfAny();
  const given = new Map(SOURCES.flatMap((source, i) => bySource[i]?.map(({ name }) => [name, source] as const) ?? []));
  return { kind: 'start', values, configFile, given, ignored: context.ignored, unknownVariables: environment.unknown };
}

/** The text of a setting, and its source for error messages. */
type Given = FileLine;

function merged(bySource: readonly (readonly Given[])[], problems: Problems): SettingValues {
  let values = defaultValues();
  const lastSource = new Map(bySource.flatMap((source, i) => source.map(({ name }) => [name, i] as const)));
  for (const [i, source] of bySource.entries()) {
    const seen = new Set<SettingName>();
    for (const given of source) {
      const { name } = given;
      const { addsUp, isPartial } = specOf(name).kind;
      if (lastSource.get(name) !== i && isPartial !== true) continue;
      const before = addsUp === true && seen.has(name) && given.text !== '' ? `${textOf(values, name)} ` : '';
      seen.add(name);
      values = problems.attempt(() => withGiven(values, { ...given, text: before + given.text })) ?? values;
    }
  }
  return values;
}

function withGiven(values: SettingValues, { name, text, location }: Given): SettingValues {
  try {
    return withText(values, name, text);
  } catch (error) {
    if (error instanceof SettingError)
      throw new SettingError(error.code, name, `${error.reason} (${location})${error.hint}`);
    throw error;
  }
}

/** `--name value…`, `--name=value`; all words up to the next flag belong to the value. */
function readFlags(words: readonly string[], { problems, ignored }: FileContext): Given[] {
  const given: Given[] = [];
  for (let i = 0; i < words.length;) {
    const word = words[i++] ?? '';
    const start = i;
    while (i < words.length && words[i]?.startsWith('--') !== true) i++;
    const flag = problems.attempt(() => readFlag(word, words.slice(start, i), ignored));
    if (flag !== undefined && flag !== null) given.push(flag);
  }
  return given;
}

/** Null for an ignored setting. */
function readFlag(word: string, following: readonly string[], ignored: Set<string>): Given | null {
  const location = 'command line';
  const unexpected = (stray: string, suggestion = ''): SettingError =>
    new SettingError(
      'malformed',
      null,
      `unexpected argument "${stray}": settings are given as --name value${suggestion}`,
    );
  if (!word.startsWith('--') || word === '--') {
    throw unexpected(word, didYouMean(closestName(word.replace(/^-/, ''), [...OWN_FLAGS, ...SETTING_NAMES]), '--'));
  }
  const equals = word.indexOf('=');
  const flag = equals === -1 ? word.slice(2) : word.slice(2, equals);
  const name = settingOfFlag(flag, { ignored });
  if (name === undefined) return null;
  if (equals !== -1) {
    if (following[0] !== undefined) throw unexpected(following[0]);
    return { name, text: word.slice(equals + 1), location };
  }
  if (following.length === 0) throw new SettingError('invalid', flag, 'a value is missing');
  return { name, text: joinWords(name, following, location), location };
}

/** As `maybeSetting`, for a flag without its dashes. `ownFlags` are those of the program that are no settings. */
export function settingOfFlag(
  flag: string,
  { ignored = new Set(), ownFlags = [] }: { readonly ignored?: Set<string>; readonly ownFlags?: readonly string[] },
): SettingName | undefined {
  return maybeSetting(flag, { location: 'see --help', ignored, prefix: '--', others: [...ownFlags, ...OWN_FLAGS] });
}

function readEnvironment(environment: SettingSources['environment']): {
  given: Given[];
  unknown: Map<string, string | undefined>;
} {
  const given: Given[] = [];
  const unknown = new Map<string, string | undefined>();
  for (const [variable, text] of Object.entries(environment).sort(([a], [b]) => (a < b ? -1 : 1))) {
    if (!variable.startsWith(ENVIRONMENT_PREFIX) || text === undefined || isOfOthers(variable, text)) continue;
    const typed = variable.slice(ENVIRONMENT_PREFIX.length).replaceAll('_', '-');
    const name = findSetting(typed);
    if (name === undefined) {
      const meant = closestName(typed, SETTING_NAMES);
      unknown.set(variable, meant && ENVIRONMENT_PREFIX + meant.toUpperCase().replaceAll('-', '_'));
    } else {
      given.push({ name, text, location: `environment variable ${variable}` });
    }
  }
  return { given, unknown };
}

function withSecretFile(values: SettingValues, readFile: ReadFile): SettingValues {
  const path = values['cluster-secret-file'];
  if (path === '') return values;
  if (values['cluster-secret'] !== '') {
    throw new SettingError('invalid', 'cluster-secret-file', 'cannot be given with cluster-secret');
  }
  let content: Uint8Array;
  try {
    content = readFile(path);
  } catch (error) {
    throw new SettingError('unreadable', 'cluster-secret-file', `cannot read ${path}: ${messageOf(error)}`);
  }
  const secret = decodeUtf8(readLines(content, path)[0] ?? '')?.trim();
  if (secret === undefined) throw new SettingError('unreadable', 'cluster-secret-file', `${path} is not UTF-8`);
  if (secret === '') throw new SettingError('invalid', 'cluster-secret-file', `${path} has an empty first line`);
  return withText(values, 'cluster-secret', secret);
}
