/**
 * The setting `aclfile`: users in a file of Redis's form, a line `user name rule …` for each (acl.c ACLLoadFromFile).
 *
 * The users belong to the cluster. The file seeds the users of a cluster that has never had any. After that, a start
 * changes only the users whose lines were edited since the node's previous start, and the same holds for `requirepass`.
 * ACL LOAD replaces the cluster's users with those of the file, and ACL SAVE writes them to it.
 */
import { codeOf, KahunaError, messageOf } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { Disk, TimerHandle, Timers } from '../../base/platform.ts';
import { SettingError, type Settings } from '../../config/live.ts';
import type { Section, SettingsRecord } from '../../config/settings-record.ts';
import { readLines } from '../../config/text-file.ts';
import { genericError } from '../../resp/errors.ts';
import { ReplyError } from '../../resp/reply.ts';
import { describeRules, hasBlanks, passwordDigest, type RuleContext, rulesOfWords, type UserRules } from './rules.ts';
import { DEFAULT_USER, type UserEdits, type Users } from './users.ts';

/** Pause before the file's users are offered to the cluster again, in ms. */
const RETRY_MS = 100;

export interface UsersFileOptions {
  readonly disk: Pick<Disk, 'readFile' | 'writeFileAtomically'>;
  readonly timers: Timers;
  readonly log: Logger;
  readonly settings: Pick<Settings, 'values'>;
  readonly record: SettingsRecord;
  readonly users: Users;
}

/** The users of a file, by name. */
interface FileUsers {
  readonly rules: ReadonlyMap<string, UserRules>;
  /** Of their lines. */
  readonly digests: Section;
}

/** The reply has the words of Redis, which name neither a wrong rule nor a wrong layout. The log gets those. */
class InvalidUsers extends ReplyError {
  readonly causes: readonly string[];

  constructor(problems: readonly string[], causes: readonly string[]) {
    super(genericError([...problems, NOTHING_CHANGED].join(' ')));
    this.causes = causes;
  }
}

export class UsersFile {
  readonly #options: UsersFileOptions;
  #retry: TimerHandle | null = null;
  #state: 'starting' | 'idle' | 'comparing' | 'comparing again' | 'closed' = 'starting';

  constructor(options: UsersFileOptions) {
    this.#options = options;
  }

  /** False without the setting. */
  get isThere(): boolean {
    return this.#path() !== '';
  }

  #path(): string {
    return this.#options.settings.values.aclfile;
  }

  /** ACL LOAD: the users in the file replace all others. Rejects with ReplyError, with nothing changed. */
  async load(): Promise<void> {
    const { log, record, users } = this.#options;
    const file = await this.#read().catch((error: unknown) => {
      const causes = causesOf(error);
      if (causes.length > 0) log.warn('aclfile cannot be used', { reason: causes.join('. ') });
      throw error;
    });
    await users.replaceAll(file.rules);
    this.#warnIfOpen(file);
    await record.set('users', file.digests);
  }

  /** Such a file is not refused, because an empty one is the usual start for ACL SETUSER and ACL SAVE. */
  #warnIfOpen({ rules }: FileUsers): void {
    const { log, users } = this.#options;
    if (rules.has(DEFAULT_USER) || !users.default.isForAll) return;
    log.warn('clients need no password, because aclfile has no line for the user default', {
      file: this.#path(),
      users: rules.size,
      advice: 'add "user default off" or a line with a password, or set requirepass',
    });
  }

  /** ACL SAVE. Rejects with the error of the disk. */
  async save(): Promise<void> {
    const { disk, record, users } = this.#options;
    const lines = users.all().map(({ name, rules }) => [name, `user ${name} ${describeRules(rules)}`] as const);
    await disk.writeFileAtomically(this.#path(), Buffer.from(lines.map(([, line]) => `${line}\n`).join(''), 'latin1'));
    await record.set('users', new Map(lines.map(([name, line]) => [name, digestOf(line)])));
  }

  /** CONFIG REWRITE has written `requirepass`, which the next start must not take for an operator's edit. */
  passwordWasRewritten(password: string): Promise<void> {
    return this.#options.record.set('password', passwordSection(password));
  }

  /**
   * Operators edit the file on all nodes, and run ACL LOAD on one. The others record the lines that are in force then, or
   * their next start would apply those again, and undo what has happened to these users since.
   */
  usersChanged(): void {
    if (this.#state === 'comparing') this.#state = 'comparing again';
    if (this.#state !== 'idle' || !this.isThere) return;
    this.#state = 'comparing';
    void this.#recordLinesInForce().then(() => {
      if (this.#state === 'closed') return;
      const isDue = this.#state === 'comparing again';
      this.#state = 'idle';
      if (isDue) this.usersChanged();
    });
  }

  async #recordLinesInForce(): Promise<void> {
    const { record, users } = this.#options;
    // The next start reports a file that cannot be used.
    const file = await this.#read().catch(unlessReplyError);
    const recorded = new Map(record.get('users'));
    if (file === null || record.get('users') === undefined || this.#state === 'closed') return;
    for (const name of editedNames(recorded, file)) {
      const digest = file.digests.get(name);
      if (!isInForce(name, file, users)) continue;
      if (digest === undefined) recorded.delete(name);
      else recorded.set(name, digest);
    }
    await record.set('users', recorded);
  }

  /**
   * The first users and the edits are in force here from now on, and reach the cluster as soon as it has a leader.
   * Rejects with KahunaError.
   */
  async start(): Promise<void> {
    const { record, users } = this.#options;
    const file = await this.#readAtStart();
    users.begin(file?.rules ?? new Map(), this.#editsOf(file));
    if (file !== null) this.#warnIfOpen(file);
    const password = passwordSection(this.#options.settings.values.requirepass);
    this.#publish(() => {
      this.#state = 'idle';
      void record.set('password', password);
      // Without a file, an empty section makes the users of a later one count as edits.
      if (file !== null || !this.isThere) void record.set('users', file?.digests ?? new Map());
    });
  }

  /** Null if there is no file, or if it may be one that an earlier release has ignored for a long time. */
  async #readAtStart(): Promise<FileUsers | null> {
    const { log, record, users } = this.#options;
    if (!this.isThere) return null;
    const isIgnored = !users.areNew && record.get('users') === undefined;
    try {
      const file = await this.#read();
      const names = [...file.rules.keys(), ...users.all().map(({ name }) => name)];
      if (isIgnored && !names.every((name) => isInForce(name, file, users)))
        log.warn('aclfile differs from the users of the cluster; ACL LOAD makes it replace them', {
          file: this.#path(),
        });
      return file;
    } catch (error) {
      if (!(error instanceof ReplyError)) throw error;
      const reason = [...causesOf(error), error.reply.text.replace(/^ERR /, '')].join('. ');
      if (!isIgnored) throw new KahunaError('USERS', reason);
      log.warn('aclfile cannot be used', { reason });
      return null;
    }
  }

  #editsOf(file: FileUsers | null): UserEdits | null {
    const { log, record, settings } = this.#options;
    const recorded = record.get('users');
    const names = file === null || recorded === undefined ? [] : editedNames(recorded, file);
    const users = new Map(names.map((name) => [name, file?.rules.get(name) ?? null]));
    // Neither a missing line nor a missing setting may open the cluster.
    if (users.get(DEFAULT_USER) === null) users.delete(DEFAULT_USER);
    if (users.size > 0)
      log.warn('aclfile was edited, which changes users of the cluster', { users: [...users.keys()] });
    const { requirepass } = settings.values;
    const password = record.get('password');
    const isChanged =
      password !== undefined && password.get(DEFAULT_USER) !== passwordSection(requirepass).get(DEFAULT_USER);
    // As in Redis, a line of the file overrides the setting.
    const hasNewPassword = isChanged && requirepass !== '' && file?.rules.has(DEFAULT_USER) !== true;
    return users.size > 0 || hasNewPassword ? { users, hasNewPassword } : null;
  }

  #publish(then: () => void, isFirstAttempt = true): void {
    const { log, timers, users } = this.#options;
    const again = (error: unknown): void => {
      unlessReplyError(error);
      if (this.#state === 'closed') return;
      if (isFirstAttempt) log.info("the cluster does not have this node's users yet", { reason: messageOf(error) });
      this.#retry = timers.after(RETRY_MS, () => this.#publish(then, false));
    };
    const published = (): void => {
      if (this.#state !== 'closed') then();
    };
    void users.publish().then(published, again);
  }

  close(): void {
    this.#state = 'closed';
    this.#retry?.cancel();
  }

  async #read(): Promise<FileUsers> {
    const path = this.#path();
    let content: Buffer;
    try {
      content = await this.#options.disk.readFile(path);
    } catch (error) {
      const isMissing = codeOf(error) === 'ENOENT';
      const reason = isMissing ? 'No such file or directory' : messageOf(error);
      throw new ReplyError(genericError(`Error loading ACLs, opening file '${path}': ${reason}`));
    }
    return readUsers(linesOf(content, path), path, this.#options.users.context);
  }
}

function digestOf(text: string): string {
  return passwordDigest(Buffer.from(text, 'utf8'));
}

function passwordSection(password: string): Section {
  return new Map([[DEFAULT_USER, digestOf(`requirepass ${password}`)]]);
}

function editedNames(recorded: Section, { digests }: FileUsers): readonly string[] {
  return [...new Set([...recorded.keys(), ...digests.keys()])].filter(
    (name) => recorded.get(name) !== digests.get(name),
  );
}

/** True if the user is as the file says. A file need not name `default`. */
function isInForce(name: string, file: FileUsers, users: Users): boolean {
  const [wanted, present] = [file.rules.get(name), users.get(name)?.rules];
  if (wanted === undefined) return present === undefined || name === DEFAULT_USER;
  return present !== undefined && describeRules(present) === describeRules(wanted);
}

function unlessReplyError(error: unknown): null {
  if (error instanceof ReplyError) return null;
  throw error;
}

function causesOf(error: unknown): readonly string[] {
  return error instanceof InvalidUsers ? error.causes : [];
}

/** They only explain a line that is refused anyway: a password may contain a tab, and a hash begins with `#`. */
const LAYOUT_MISTAKES: readonly (readonly [pattern: RegExp, cause: string])[] = [
  [/\t/, 'contains a tab; separate its words with spaces'],
  [/^user {2}/, 'has several spaces before the name of the user; leave one'],
  [/\s#(?![0-9a-f]{8})/i, 'seems to end with a comment; put that on a line of its own'],
];

const NOTHING_CHANGED = 'WARNING: ACL errors detected, no change to the previously active ACL rules was performed';

function linesOf(content: Buffer, path: string): string[] {
  try {
    return readLines(content, path);
  } catch (error) {
    if (error instanceof SettingError) throw new ReplyError(genericError(`Error loading ACLs: ${error.message}`));
    throw error;
  }
}

/** As in Redis, rules may be aligned with further spaces and tabs. A tab at the end of a password is part of it. */
function withoutPadding(words: readonly string[]): string[] {
  return words
    .map((word) => word.replace(/^\t+/, ''))
    .map((word) => (/^[<>]/.test(word) ? word : word.replace(/\t+$/, '')))
    .filter((word) => word !== '');
}

/** The users in the lines of a file. Throws ReplyError with all problems, each with its line. */
function readUsers(lines: readonly string[], path: string, context: RuleContext): FileUsers {
  const users = new Map<string, UserRules>();
  const digests = new Map<string, string>();
  const problems: string[] = [];
  const causes: string[] = [];
  lines.forEach((line, i) => {
    const location = `${path}:${i + 1}`;
    const trimmed = line.replace(/^[ \t\r]+|[ \t\r]+$/g, '');
    if (trimmed === '' || trimmed.startsWith('#')) return;
    const countBefore = problems.length;
    const [word, name, ...words] = trimmed.split(' ');
    if (word !== 'user' || name === undefined) {
      problems.push(`${location} should start with user keyword followed by the username.`);
    } else if (hasBlanks(name)) {
      problems.push(`'${location}: username '${name}' contains invalid characters.`);
    } else if (users.has(name)) {
      problems.push(`WARNING: Duplicate user '${name}' found on line ${i + 1}.`);
    } else {
      const { rules, problems: wrong, firstWrong } = rulesOfWords(withoutPadding(words), context);
      if (firstWrong !== null)
        causes.push(`${location} has a mistake in rule ${firstWrong} after the name of the user`);
      users.set(name, rules);
      digests.set(name, digestOf(trimmed));
      problems.push(...wrong.map((reason) => `${location}: ${reason}.`));
    }
    if (problems.length === countBefore) return;
    causes.push(
      ...LAYOUT_MISTAKES.flatMap(([pattern, cause]) => (pattern.test(trimmed) ? `${location} ${cause}` : [])),
    );
  });
  if (problems.length > 0) throw new InvalidUsers(problems, causes);
  return { rules: users, digests };
}
