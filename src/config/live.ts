/**
 * The settings in force: a snapshot of values that is replaced as a whole. Implements CONFIG SET and CONFIG GET.
 * Reading is a property access: `settings.values['command-timeout']`.
 */
import { KahunaError } from '../base/errors.ts';
import { InvalidValue } from './kinds.ts';
import type { SettingSpec } from './specs.ts';
import { SETTINGS, type SettingName, type SettingValues } from './settings.ts';
import { MB } from './units.ts';

export type SettingErrorCode =
  'unknown' | 'immutable' | 'invalid' | 'duplicate' | 'malformed' | 'unreadable' | 'several';

/** An invalid setting; nothing was changed. */
export class SettingError extends KahunaError<SettingErrorCode> {
  /** The name as it was given; null if no single setting is the cause. */
  readonly setting: string | null;
  /** The reason without the name; never contains the value of a secret. */
  readonly reason: string;
  /** See InvalidValue. */
  readonly hint: string;

  constructor(code: SettingErrorCode, setting: string | null, reason: string, hint = '') {
    super(code, setting === null ? reason : `${setting}: ${reason}`);
    this.setting = setting;
    this.reason = reason;
    this.hint = hint;
  }
}

/** Shown in place of a secret. */
export const SECRET_STARS = '********';

/** A spec of any type. Its own kind reads and writes its values, so the value type does not matter here. */
type AnySpec = SettingSpec<unknown>;

export const SETTING_NAMES: readonly SettingName[] = Object.keys(SETTINGS).filter(isSettingName);

export const CLUSTER_SETTING_NAMES = SETTING_NAMES.filter((name) => specOf(name).scope === 'cluster');

const NAMES_BY_ALIAS = new Map<string, SettingName>(
  SETTING_NAMES.flatMap((name) => [name, ...specOf(name).aliases].map((alias) => [alias, name] as const)),
);

function isSettingName(name: string): name is SettingName {
  return Object.hasOwn(SETTINGS, name);
}

export function specOf(name: SettingName): AnySpec {
  // Each spec pairs a kind with values of its own type; the table's type keeps them together (see SettingValues).
  return SETTINGS[name];
}

/** The setting for a name or alias, in any letter case. */
export function findSetting(given: string): SettingName | undefined {
  return NAMES_BY_ALIAS.get(given.toLowerCase());
}

export function defaultValues(): SettingValues {
  const entries = SETTING_NAMES.map((name) => [name, specOf(name).default] as const);
  return Object.fromEntries(entries) as unknown as SettingValues;
}

/**
 * Joins the words of a setting into one text; `place` is for the message. Throws SettingError if there are several
 * words for a setting that takes one: `dir data # comment` is not a directory.
 */
export function joinWords(name: SettingName, words: readonly string[], location: string): string {
  if (words.length > 1 && specOf(name).kind.isList !== true) {
    throw new SettingError('invalid', name, `takes one value, quoted if it has blanks (${location})`);
  }
  return words.join(' ');
}

/** `values` with one setting read from text. Throws SettingError ('invalid'). */
export function withText(values: SettingValues, name: SettingName, text: string): SettingValues {
  try {
    return { ...values, [name]: specOf(name).kind.read(text, values[name]) };
  } catch (error) {
    if (error instanceof InvalidValue) throw new SettingError('invalid', name, error.message, error.hint);
    throw error;
  }
}

/** The value as text, even for secrets: for files, not for display. */
export function textOf(values: SettingValues, name: SettingName): string {
  return specOf(name).kind.write(values[name]);
}

/** The value as CONFIG GET shows it. */
export function shownTextOf(values: SettingValues, name: SettingName): string {
  const { kind, isSecret } = specOf(name);
  const text = kind.show?.(values[name]) ?? textOf(values, name);
  return isSecret && text !== '' ? SECRET_STARS : text;
}

/** As `withText`, but null if the text is invalid. */
export function withValidText(values: SettingValues, name: SettingName, text: string): SettingValues | null {
  if (text === textOf(values, name)) return values;
  try {
    return withText(values, name, text);
  } catch (error) {
    if (error instanceof SettingError) return null;
    throw error;
  }
}

interface Contradiction {
  readonly between: readonly SettingName[];
  readonly error: SettingError;
}

/** The conditions between settings that the values break. */
export function contradictionsIn(values: SettingValues): readonly Contradiction[] {
  const found: Contradiction[] = [];
  const add = (between: readonly [SettingName, SettingName], reason: string): void => {
    found.push({ between, error: new SettingError('invalid', between[0], reason) });
  };
  if (values['heartbeat-interval'] * 3 > values['election-timeout']) {
    add(['heartbeat-interval', 'election-timeout'], 'must be at most a third of election-timeout');
  }
  const members = values['initial-cluster'];
  const hasContacts = values.join.length > 0;
  if (members.length > 0 && !hasContacts && !members.some(({ name }) => name === values['node-id'])) {
    add(['initial-cluster', 'node-id'], `does not name this node (node-id ${values['node-id']})`);
  }
  if (values['node-memory'] !== 0 && values['node-memory'] < 256 * MB)
    add(['node-memory', 'node-memory'], 'must be 0, or at least 256mb');
  if (values['rejoin-token'] !== '' && !hasContacts) add(['rejoin-token', 'join'], 'needs join');
  return found;
}

/** Throws the first contradiction. */
function checkTogether(values: SettingValues): void {
  const [first] = contradictionsIn(values);
  if (first !== undefined) throw first.error;
}

type Listener = (values: SettingValues) => void;
export type Changes = readonly (readonly [name: string, text: string])[];

/** `command` is CONFIG SET. */
export type SettingSource = 'file' | 'environment' | 'flag' | 'command';

/** Where a value comes from. Only cluster settings have a node and a time. */
export interface Origin {
  readonly source: SettingSource;
  /** The name of the node that had the value first. */
  readonly node?: string;
  /** The wall-clock time of that node. */
  readonly atMs?: number;
}

/** A value that an operator has chosen. */
export interface Choice extends Origin {
  readonly text: string;
}

/** By the name of the setting. */
export type Choices = Readonly<Record<string, Choice>>;

/** Redis allows changes of these only if it was started with that option; in Kahuna they are always fixed. */
const PROTECTED: ReadonlySet<SettingName> = new Set(['dir', 'dbfilename']);

/** The settings that a component reads. It reads `values` at each use, because CONFIG SET replaces them. */
export interface CurrentSettings<Name extends SettingName = SettingName> {
  readonly values: Pick<SettingValues, Name>;
}

/** One per node. */
export class Settings {
  /** `set` replaces the object, so a reference to it keeps the earlier values. */
  private current: SettingValues;
  private readonly listeners = new Map<SettingName, Listener[]>();
  private currentDefaults = defaultValues();
  /** The settings that the operator has chosen, which no change of a default affects. */
  private readonly origins: Map<SettingName, Origin>;

  /** Without `given`, the settings that differ from their defaults count as flags. */
  constructor(values: SettingValues = defaultValues(), given?: ReadonlyMap<SettingName, SettingSource>) {
    checkTogether(values);
    this.current = values;
    const names = given?.keys() ?? SETTING_NAMES.filter((name) => values[name] !== this.currentDefaults[name]);
    this.origins = new Map(Array.from(names, (name) => [name, { source: given?.get(name) ?? 'flag' }]));
  }

  /** Undefined if nobody has chosen a value. */
  originOf(name: SettingName): Origin | undefined {
    return this.origins.get(name);
  }

  /** The values that the settings would have if none were given. */
  get defaults(): SettingValues {
    return this.currentDefaults;
  }

  /** For defaults that depend on the cluster or the machine. Listeners are not called. */
  setDefaults(defaults: Partial<SettingValues>): void {
    this.currentDefaults = { ...this.currentDefaults, ...defaults };
    const adopted = Object.entries(defaults).filter(([name]) => isSettingName(name) && !this.origins.has(name));
    this.current = { ...this.current, ...Object.fromEntries(adopted) };
  }

  get values(): SettingValues {
    return this.current;
  }

  /**
   * The values after CONFIG SET name text …, or a SettingError for the first invalid setting; names are checked before
   * values (config.c configSetCommand).
   */
  after(changes: Changes): SettingValues {
    const named = new Map<SettingName, (typeof changes)[number]>();
    for (const change of changes) {
      const [given] = change;
      const name = findSetting(given);
      if (name === undefined) throw new SettingError('unknown', given, 'no such setting');
      if (!specOf(name).isLive) {
        const kind = PROTECTED.has(name) ? 'protected' : 'immutable';
        throw new SettingError('immutable', given, `can't set ${kind} config`);
      }
      if (named.has(name)) throw new SettingError('duplicate', given, 'duplicate parameter');
      named.set(name, change);
    }
    let values = this.current;
    for (const [name, [given, text]] of named) {
      try {
        values = withText(values, name, text);
      } catch (error) {
        if (!(error instanceof SettingError)) throw error;
        // A setting of Redis gets exactly the reply of Redis.
        throw new SettingError(error.code, given, error.reason + (specOf(name).isRedis ? '' : error.hint));
      }
    }
    checkTogether(values);
    return values;
  }

  /**
   * CONFIG SET: applies all changes, or none and throws a SettingError. Calls the listeners of changed settings before
   * it returns.
   */
  set(changes: Changes): void {
    const values = this.after(changes);
    const names = changes.flatMap(([given]) => findSetting(given) ?? []);
    for (const name of names) this.origins.set(name, { source: 'command' });
    this.replace(values, names);
  }

  /**
   * Gives the cluster settings these values, and the others among them their defaults. A value that this build cannot
   * read, such as one in the backup of a later release, counts as absent.
   */
  adopt(choices: Choices): void {
    let values = this.current;
    for (const name of CLUSTER_SETTING_NAMES) {
      const choice = choices[name];
      const chosen = choice === undefined ? null : withValidText(values, name, choice.text);
      if (choice !== undefined && chosen !== null) {
        values = chosen;
        this.origins.set(name, choice);
      } else if (this.origins.delete(name)) {
        values = { ...values, [name]: this.currentDefaults[name] };
      }
    }
    this.replace(values, CLUSTER_SETTING_NAMES);
  }

  private replace(values: SettingValues, names: readonly SettingName[]): void {
    const before = this.current;
    this.current = values;
    for (const name of names) {
      if (textOf(before, name) === textOf(values, name)) continue;
      for (const listener of this.listeners.get(name) ?? []) listener(values);
    }
  }

  /** Calls `listener` after each change of the setting, with all values; the listener must not throw. */
  onChange(name: SettingName, listener: Listener): void {
    const listeners = this.listeners.get(name);
    if (listeners === undefined) this.listeners.set(name, [listener]);
    else listeners.push(listener);
  }

  /**
   * CONFIG GET: name and text of the settings that `matches` accepts (called with names and aliases in lower case);
   * secrets are replaced by stars.
   */
  shown(matches: (name: string) => boolean): [name: string, text: string][] {
    const shown: [string, string][] = [];
    for (const [alias, name] of NAMES_BY_ALIAS) {
      if (matches(alias)) shown.push([alias, shownTextOf(this.current, name)]);
    }
    return shown;
  }
}
