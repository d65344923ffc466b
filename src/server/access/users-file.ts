/**
 * The setting `aclfile`: users in a file of Redis's form, a line `user name rule …` for each (acl.c ACLLoadFromFile).
 *
 * The users belong to the cluster, so the file is not read at every start. It seeds the users of a cluster that has
 * never had any. After that, ACL LOAD replaces the cluster's users with those of the file, and ACL SAVE writes them to
 * it.
 */
import { KahunaError } from '../../base/errors.ts';
import type { Disk, TimerHandle, Timers } from '../../base/platform.ts';
import { SettingError } from '../../config/live.ts';
import { readLines } from '../../config/text-file.ts';
import { genericError } from '../../resp/errors.ts';
import { ReplyError } from '../../resp/reply.ts';
import { describeRules, hasBlanks, type RuleContext, rulesOfWords, type UserRules } from './rules.ts';
import type { Users } from './users.ts';

/** Pause before the file's users are offered to the cluster again, in ms. */
const RETRY_MS = 100;

export interface UsersFileOptions {
  readonly disk: Pick<Disk, 'readFile' | 'writeFileAtomically'>;
  readonly timers: Timers;
  /** Empty = there is none. */
  readonly path: () => string;
  readonly users: Users;
}

export class UsersFile {
  readonly #options: UsersFileOptions;
  #retry: TimerHandle | null = null;
  #isClosed = false;

  constructor(options: UsersFileOptions) {
    this.#options = options;
  }

  /** False without the setting. */
  get isThere(): boolean {
    return this.#options.path() !== '';
  }

  /** ACL LOAD: the users in the file replace all others. Rejects with ReplyError, with nothing changed. */
  async load(): Promise<void> {
    await this.#options.users.replaceAll(await this.#read());
  }

  /** ACL SAVE. Rejects with the error of the disk. */
  async save(): Promise<void> {
    const lines = this.#options.users.all().map(({ name, rules }) => `user ${name} ${describeRules(rules)}\n`);
    await this.#options.disk.writeFileAtomically(this.#options.path(), Buffer.from(lines.join(''), 'latin1'));
  }

  /**
   * If the cluster has never had users, as far as this node knows, these are in force here from now on, and become the
   * cluster's as soon as it has a leader, unless another node was faster. Rejects with KahunaError.
   */
  async start(): Promise<void> {
    const { users } = this.#options;
    if (!this.isThere || !users.areNew) return;
    try {
      users.begin(await this.#read());
    } catch (error) {
      if (error instanceof ReplyError) throw new KahunaError('USERS', error.reply.text.replace(/^ERR /, ''));
      throw error;
    }
    this.#seed();
  }

  #seed(): void {
    const again = (): void => {
      if (this.#isClosed) return;
      this.#retry = this.#options.timers.after(RETRY_MS, () => {
        this.#seed();
      });
    };
    this.#options.users.seed().catch(again);
  }

  close(): void {
    this.#isClosed = true;
    this.#retry?.cancel();
  }

  async #read(): Promise<ReadonlyMap<string, UserRules>> {
    const path = this.#options.path();
    let content: Buffer;
    try {
      content = await this.#options.disk.readFile(path);
    } catch (error) {
      const isMissing = error instanceof Error && 'code' in error && error.code === 'ENOENT';
      const reason = isMissing ? 'No such file or directory' : error instanceof Error ? error.message : String(error);
      throw new ReplyError(genericError(`Error loading ACLs, opening file '${path}': ${reason}`));
    }
    return readUsers(linesOf(content, path), path, this.#options.users.context);
  }
}

const NOTHING_CHANGED = 'WARNING: ACL errors detected, no change to the previously active ACL rules was performed';

function linesOf(content: Buffer, path: string): string[] {
  try {
    return readLines(content, path);
  } catch (error) {
    if (error instanceof SettingError) throw new ReplyError(genericError(`Error loading ACLs: ${error.message}`));
    throw error;
  }
}

/** The users in the lines of a file. Throws ReplyError with all problems, each with its line. */
function readUsers(lines: readonly string[], path: string, context: RuleContext): ReadonlyMap<string, UserRules> {
  const users = new Map<string, UserRules>();
  const problems: string[] = [];
  lines.forEach((line, i) => {
    const location = `${path}:${i + 1}`;
    const trimmed = line.replace(/^[ \t\r]+|[ \t\r]+$/g, '');
    if (trimmed === '') return;
    const [word, name, ...words] = trimmed.split(' ');
    if (word !== 'user' || name === undefined) {
      problems.push(`${location} should start with user keyword followed by the username.`);
    } else if (hasBlanks(name)) {
      problems.push(`'${location}: username '${name}' contains invalid characters.`);
    } else if (users.has(name)) {
      problems.push(`WARNING: Duplicate user '${name}' found on line ${i + 1}.`);
    } else {
      const { rules, problems: wrong } = rulesOfWords(words, context);
      users.set(name, rules);
      problems.push(...wrong.map((reason) => `${location}: ${reason}.`));
    }
  });
  if (problems.length > 0) throw new ReplyError(genericError([...problems, NOTHING_CHANGED].join(' ')));
  return users;
}
