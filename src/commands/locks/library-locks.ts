/**
 * Finds the locks that libraries take with ordinary commands, so that they get a token and are not evicted.
 *
 * Problem. Many libraries do not use NX: a script finds the key absent, and creates it with a TTL. Rate limiters and
 * caches do the same, and a bounded cache must be able to evict their keys.
 *
 * Idea. A lock names its owner. So such a key is a lock if it holds nothing but an identifier that the caller has
 * supplied: as its string, or as the only field of a hash that counts the holds. A counter holds numbers, and the names
 * of its fields stand in the script. The sorted sets of semaphores look like those of sliding windows, so they never
 * count. If `lock-keys` is set, it replaces this rule and the one about NX.
 *
 * Invariant: a key that gains an owner gets a new token in the same evaluation.
 *
 * Hot path (bench: compat/bench, SET and EVALSHA): without the setting, a single command costs one comparison.
 */
import { ErrorReply, type Reply } from '../../resp/reply.ts';
import { isCollection } from '../../values/codec.ts';
import { PackedCollection } from '../../values/collections/packed.ts';
import { DATABASE_COUNT, type Namespace, type Value } from '../../values/value.ts';
import { type KeyRef, openElements } from '../collections/elements.ts';
import type { Args } from '../framework/args.ts';
import { keyNamesIfValid } from '../framework/key-indices.ts';
import { look } from '../framework/lookup.ts';
import type { DataCommand } from '../framework/spec.ts';
import { WITH_LOCK_HINT, type View } from '../framework/view.ts';
import { type LockKeys, lockKeysOf } from './lock-keys.ts';
import { grantByKey, isGranted, mayHaveBeenKeyLock } from './lock-tokens.ts';

/** Random texts, UUIDs and host names, but no JSON, sentences or binary data. */
const IDENTIFIER = /^[\w.:@/+=#|-]{1,96}$/;
/** A path or a URL. */
const LOCATION = /^(\/|\w+:\/\/)/;
/** One in 64 random base64 strings begins with a slash. A few paths match too, which is better than a missed lock. */
const BASE64 = /^(?=.*[A-Z])[A-Za-z\d+/]{20,}={0,2}$/;
/** One number or several. It is shorter than 16 random bytes in hex, which may happen to be all digits. */
const NUMBERS = /^-?\d[\d.:/|e+-]{0,30}$/;
/** The replies by which reads say that a key is absent: those of GET, EXISTS and TTL. */
const ABSENT_REPLIES: readonly Reply[] = [null, 0, -2];

/**
 * Runs a client's command, and issues a token for each lock that it takes. `absent` holds the keys that the enclosing
 * script or transaction has found absent.
 */
export function runWithTokens(view: View, command: DataCommand, args: Args, absent: AbsentKeys | null): Reply {
  const lockKeys = lockKeysOf(view.encodingLimits);
  if (lockKeys !== null) return runOnLockKeys(view, command, args, lockKeys);
  if (absent === null) return view.run(command, args);
  const { argv, database } = args;
  const reply = view.run(command, args);
  absent.afterCommand(view, { command, argv, database }, reply);
  return reply;
}

// ---------------------------------------------------------------------------------------------------------------
// Without the setting

interface Call {
  readonly command: DataCommand;
  readonly argv: readonly Buffer[];
  readonly database: Namespace;
}

/** The keys that one script or transaction has found absent. */
export class AbsentKeys {
  readonly #learnsFromReads: boolean;
  /** The arguments of the script, among which the owner must be. Null in a transaction, where any value may be one. */
  readonly #scriptArgs: readonly Buffer[] | null;
  #names: Set<string> | null = null;

  private constructor(learnsFromReads: boolean, scriptArgs: readonly Buffer[] | null) {
    this.#learnsFromReads = learnsFromReads;
    this.#scriptArgs = scriptArgs;
  }

  static ofScript(args: readonly Buffer[]): AbsentKeys {
    return new AbsentKeys(true, args);
  }

  static ofInteractive(): AbsentKeys {
    return new AbsentKeys(true, null);
  }

  /** The commands of MULTI cannot depend on each other's replies, but they do depend on the watched keys. */
  static ofWatched(view: View, watched: readonly KeyRef[]): AbsentKeys {
    const absent = new AbsentKeys(false, null);
    absent.#note(view, watched);
    return absent;
  }

  afterCommand(view: View, { command, argv, database }: Call, reply: Reply): void {
    // Only these can give a key a TTL. Reads of fields or members do not count, because rate limiters use them.
    if (command.worksOn !== 'strings' && command.worksOn !== 'keys') return;
    if (command.isReadonly) {
      if (this.#learnsFromReads && ABSENT_REPLIES.includes(reply))
        this.#note(view, keyNamesIfValid(command, argv, database));
      return;
    }
    if (this.#names === null) return;
    for (const name of keyNamesIfValid(command, argv, database)) {
      if (this.#names.has(idOf(name))) this.#markIfLock(view, name);
    }
  }

  #note(view: View, names: readonly KeyRef[]): void {
    for (const name of names) {
      if (name.namespace < DATABASE_COUNT && look(view, name) === undefined)
        (this.#names ??= new Set()).add(idOf(name));
    }
  }

  #markIfLock(view: View, name: KeyRef): void {
    const created = look(view, name);
    if (created === undefined || created.expiresAtMs === 0 || created.hasLockHint === true) return;
    const { value, expiresAtMs } = created;
    const owner = typeof value === 'string' ? value : this.#onlyField(view, name, value);
    if (owner === null || !IDENTIFIER.test(owner) || !view.hasFeature('libraryLocks')) return;
    if (this.#scriptArgs?.some((word) => word.length === owner.length && word.toString('latin1') === owner) === false)
      return;
    // Numbers, paths and URLs are usually cached data. But a random owner can look like one, so it still gets a token
    // if the name has been a lock before. Otherwise the token of the previous owner would stay valid.
    const looksLikeData = NUMBERS.test(owner) || (LOCATION.test(owner) && !BASE64.test(owner));
    if (looksLikeData && !mayHaveBeenKeyLock(view, name.key)) return;
    // A holder of KAHUNA.LOCK may keep its data under the name of its lock, and a new token would fence it.
    if (isGranted(view, name.key)) return;
    view.put(name.namespace, name.key, value, expiresAtMs, WITH_LOCK_HINT);
    grantByKey(view, name.key);
  }

  #onlyField(view: View, name: KeyRef, value: Value): string | null {
    if (this.#scriptArgs === null || !(value instanceof PackedCollection)) return null;
    if (value.type !== 'hash' || value.count !== 1) return null;
    const fields = openElements(view, name, 'hash').all();
    return NUMBERS.test(fields.payloadAt(0)) ? fields.nameAt(0) : null;
  }
}

function idOf({ namespace, key }: KeyRef): string {
  return `${namespace} ${key}`;
}

// ---------------------------------------------------------------------------------------------------------------
// With the setting

/**
 * What shows whether a lock has got a new owner: its string, or the size of its collection. The collection itself
 * cannot be compared, because commands change it in place.
 */
type Owners = Value | number;

function runOnLockKeys(view: View, command: DataCommand, args: Args, isLock: LockKeys): Reply {
  // A script is skipped as a whole, because each of its commands passes through this function.
  if (command.isReadonly || command.script !== null || command.origin !== 'client') return view.run(command, args);
  const names = keyNamesIfValid(command, args.argv, args.database).filter(
    ({ namespace, key }) => namespace < DATABASE_COUNT && isLock(key),
  );
  if (names.length === 0) return view.run(command, args);
  const before = new Map(names.map((name) => [name.key, { name, owners: ownersOf(view, name) }]));
  const { mayPause } = view;
  // A paused command is resumed outside this function, which would skip the tokens below.
  view.mayPause = false;
  try {
    const reply = view.run(command, args);
    if (reply instanceof ErrorReply) return reply;
    for (const { name, owners } of before.values()) {
      if (hasNewOwner(owners, ownersOf(view, name))) grantByKey(view, name.key);
    }
    return reply;
  } finally {
    view.mayPause = mayPause;
  }
}

function ownersOf(view: View, name: KeyRef): Owners | undefined {
  const value = look(view, name)?.value;
  return value !== undefined && isCollection(value) ? value.count : value;
}

function hasNewOwner(before: Owners | undefined, after: Owners | undefined): boolean {
  if (after === undefined) return false;
  return typeof before === 'number' && typeof after === 'number' ? after > before : after !== before;
}
