/**
 * The users as this node knows them: those of the cluster's catalogue (TextCatalog in cluster/api.ts), and `default`,
 * whose password is the setting `requirepass` until a rule gives it another one.
 */
import { timingSafeEqual } from 'node:crypto';
import type { TextCatalog } from '../../cluster/api.ts';
import { changeText } from '../../cluster/metadata/shared-text.ts';
import { fail, genericError } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import type { CommandTable } from '../command-table.ts';
import { commandNames } from './command-names.ts';
import { type Rights, rightsOf } from './rights.ts';
import {
  changedRules,
  newRules,
  newSelector,
  passwordDigest,
  type RuleContext,
  RuleError,
  type UserRules,
} from './rules.ts';
import { decodeUser, encodeUser, type StoredUser } from './stored-users.ts';

const USERS_BUSY = new ErrorReply('ERR other clients are changing users; try again');

export const DEFAULT_USER = 'default';
/** Users of the cluster, and bytes of all their rules: one atomic change of the data store holds them. */
const USERS_MAX = 10_000;
const USERS_BYTES_MAX = 900_000;

/** One state of a user; a change makes another object. */
export class User implements StoredUser {
  /** One character per byte. */
  readonly name: string;
  readonly rules: UserRules;
  readonly isFromSetting: boolean;
  /** As in the catalogue. */
  readonly line: string;
  readonly #table: CommandTable;
  #rights: Rights | null | undefined;

  constructor(stored: StoredUser, table: CommandTable, line = encodeUser(stored)) {
    this.name = stored.name;
    this.rules = stored.rules;
    this.isFromSetting = stored.isFromSetting;
    this.line = line;
    this.#table = table;
  }

  /** Null if the user may do everything. */
  get rights(): Rights | null {
    if (this.#rights === undefined) this.#rights = rightsOf(this.rules, this.#table);
    return this.#rights;
  }

  /** True if any client may become this user without a password. */
  get isForAll(): boolean {
    return this.rules.isOn && this.rules.isOpen;
  }
}

export interface UsersOptions {
  readonly catalog: TextCatalog;
  readonly table: CommandTable;
  /** The setting `requirepass`; empty = none. */
  readonly password: () => string;
  /** The setting `acl-pubsub-default` is allchannels. */
  readonly isAllChannels: () => boolean;
}

/** What an operator has changed in `aclfile` and `requirepass` between two starts of a node. */
export interface UserEdits {
  /** By name; null for a user that was removed. */
  readonly users: ReadonlyMap<string, UserRules | null>;
  readonly hasNewPassword: boolean;
}

export class Users {
  readonly #options: UsersOptions;
  readonly context: RuleContext;
  /** The users from `aclfile`, in force until the cluster has users. */
  #first: ReadonlyMap<string, UserRules> = new Map();
  /** They are in force here until the cluster has them, so that a removed user cannot log in meanwhile. */
  #edits: UserEdits | null = null;
  /** In the order of their names. */
  #users: ReadonlyMap<string, User> = new Map();
  #default: User;
  /** Called after users have changed, or the password of `default` has. */
  onChange: () => void = () => undefined;

  constructor(options: UsersOptions) {
    this.#options = options;
    this.context = {
      names: commandNames(options.table),
      get isAllChannels() {
        return options.isAllChannels();
      },
    };
    this.#default = this.#firstDefault();
    this.#read();
    options.catalog.onChange = () => this.refresh();
  }

  get default(): User {
    return this.#default;
  }

  get(name: string): User | undefined {
    return this.#users.get(name);
  }

  all(): readonly User[] {
    return [...this.#users.values()];
  }

  /** Rebuilds the users. Call it when the catalog or `requirepass` has changed. */
  refresh(): void {
    this.#read();
    this.onChange();
  }

  /** Null if nobody may log in with this name and password; the time taken does not reveal why. */
  authenticate(name: string, password: Uint8Array): User | null {
    const user = this.#users.get(name);
    const { isOn, isOpen, passwords } = user?.rules ?? NOBODY;
    const digest = Buffer.from(passwordDigest(password), 'hex');
    let isRight = isOpen;
    for (const one of passwords) if (timingSafeEqual(Buffer.from(one, 'hex'), digest)) isRight = true;
    return user !== undefined && isOn && isRight ? user : null;
  }

  /** ACL SETUSER. Rejects with ReplyError. */
  async set(name: string, words: readonly string[]): Promise<void> {
    await this.#change((users) => {
      const before = users.get(name);
      const old = before?.rules ?? newRules(this.context);
      const rules = changedRules(old, words, this.context);
      const isFromSetting = before?.isFromSetting === true && samePasswords(rules, old);
      users.set(name, new User({ name, rules, isFromSetting }, this.#options.table));
    });
  }

  /** CONFIG SET requirepass: gives `default` this password on all nodes. Rejects with ReplyError. */
  async setDefaultPassword(password: string): Promise<void> {
    await this.#change((users) => users.set(DEFAULT_USER, this.#withPassword(this.#default, password)));
  }

  #withPassword({ name, rules }: User, password: string): User {
    return this.#userWith(name, { ...rules, ...passwordRules(password) });
  }

  /** A user whose passwords are those of its rules. */
  #userWith(name: string, rules: UserRules): User {
    return new User({ name, rules, isFromSetting: false }, this.#options.table);
  }

  /** ACL LOAD. The user `default` gets its initial rules if it is not among them. Rejects with ReplyError. */
  async replaceAll(rules: ReadonlyMap<string, UserRules>): Promise<void> {
    await this.#change((users) => {
      users.clear();
      for (const user of this.#usersOf(rules)) users.set(user.name, user);
    });
  }

  /** The cluster has never had users, as far as this node knows. */
  get areNew(): boolean {
    return this.#options.catalog.revision === 0;
  }

  /** `first` is in force here until the cluster has users, and `edits` until `publish` has ended. */
  begin(first: ReadonlyMap<string, UserRules>, edits: UserEdits | null): void {
    this.#first = first;
    this.#edits = edits;
    this.refresh();
  }

  /** Gives the cluster the edits, or the first users if it still has none. Rejects with ReplyError. */
  async publish(): Promise<void> {
    if (this.#edits !== null) await this.#change(() => undefined);
    else if (this.areNew && this.#first.size > 0) await this.#options.catalog.replace(0, textOf(this.#users));
  }

  #usersOf(rules: ReadonlyMap<string, UserRules>): readonly User[] {
    const named = [...rules].map(([name, one]) => this.#userWith(name, one));
    return rules.has(DEFAULT_USER) ? named : [...named, this.#firstDefault()];
  }

  /** ACL DELUSER. Resolves with the number of users that there were. Rejects with ReplyError. */
  async delete(names: readonly string[]): Promise<number> {
    let count = 0;
    await this.#change((users) => {
      count = names.filter((name) => users.delete(name)).length;
    });
    return count;
  }

  /**
   * If another client has changed users meanwhile, makes the change again on top of that one. So the reply reflects the
   * latest users, even if this node did not have them yet.
   */
  async #change(change: (users: Map<string, User>) => void): Promise<void> {
    await changeText(this.#options.catalog, USERS_BUSY, () => {
      const users = new Map(this.#users);
      try {
        change(users);
      } catch (error) {
        if (error instanceof RuleError) fail(genericError(error.message));
        throw error;
      }
      const text = textOf(users);
      if (users.size > USERS_MAX) fail(genericError(`there are at most ${USERS_MAX} users`));
      if (text.length > USERS_BYTES_MAX)
        fail(genericError(`the rules of all users take at most ${USERS_BYTES_MAX} bytes`));
      return text;
    });
    // Each change is based on the users that are in force here, so it has stored the edits.
    if (this.#edits !== null) this.begin(this.#first, null);
  }

  /** Users whose line is the same stay the same objects. */
  #read(): void {
    const users = new Map<string, User>();
    for (const line of this.#options.catalog.text.split('\n')) {
      if (line === '') continue;
      const known = this.#users.get(line.slice(0, line.indexOf(' ')));
      const user = known?.line === line && !known.isFromSetting ? known : this.#userIn(line);
      users.set(user.name, user);
    }
    if (this.areNew) for (const user of this.#usersOf(this.#first)) users.set(user.name, user);
    for (const [name, rules] of this.#edits?.users ?? []) {
      if (rules === null) users.delete(name);
      else users.set(name, this.#userWith(name, rules));
    }
    this.#default = users.get(DEFAULT_USER) ?? this.#firstDefault();
    if (this.#edits?.hasNewPassword === true && !this.#default.isFromSetting)
      this.#default = this.#withPassword(this.#default, this.#options.password());
    users.set(DEFAULT_USER, this.#default);
    this.#users = inOrder(users);
  }

  #userIn(line: string): User {
    const stored = decodeUser(line);
    const rules = stored.isFromSetting ? { ...stored.rules, ...this.#passwordSetting() } : stored.rules;
    return new User({ ...stored, rules }, this.#options.table, line);
  }

  /** `default` before anyone has changed it. */
  #firstDefault(): User {
    const selectors = [{ ...newSelector(true), isAllKeys: true, isAllCommands: true }] as const;
    const rules: UserRules = { isOn: true, isSanitized: true, selectors, ...this.#passwordSetting() };
    return new User({ name: DEFAULT_USER, rules, isFromSetting: true }, this.#options.table);
  }

  #passwordSetting(): Pick<UserRules, 'isOpen' | 'passwords'> {
    return passwordRules(this.#options.password());
  }
}

function passwordRules(password: string): Pick<UserRules, 'isOpen' | 'passwords'> {
  return password === ''
    ? { isOpen: true, passwords: [] }
    : { isOpen: false, passwords: [passwordDigest(Buffer.from(password, 'utf8'))] };
}

const NOBODY: UserRules = { ...newRules({ isAllChannels: false }), passwords: [passwordDigest(Buffer.alloc(0))] };

function samePasswords(a: UserRules, b: UserRules): boolean {
  return a.isOpen === b.isOpen && a.passwords.join(' ') === b.passwords.join(' ');
}

function textOf(users: ReadonlyMap<string, User>): string {
  return [...inOrder(users).values()].map(({ line }) => `${line}\n`).join('');
}

function inOrder(users: ReadonlyMap<string, User>): ReadonlyMap<string, User> {
  return new Map([...users].sort(([a], [b]) => (a < b ? -1 : 1)));
}
