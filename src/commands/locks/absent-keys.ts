/**
 * Finds the locks that libraries take without NX: a script or a transaction finds a key absent, and creates it with a
 * TTL and one owner. The owner is a word of the caller, stored as a string, or as the only field of a hash.
 *
 * Such an owner gets a token, however it is spelled. But rate limiters and caches create keys in the same way, and a
 * bounded cache must be able to evict those. So the key gets the lock hint only if its owner looks like an identifier.
 */
import type { Reply } from '../../resp/reply.ts';
import { PackedCollection } from '../../values/collections/packed.ts';
import { DATABASE_COUNT } from '../../values/value.ts';
import type { KeyRef } from '../collections/elements.ts';
import type { Args } from '../framework/args.ts';
import type { Call } from '../framework/call.ts';
import { keyNamesIfValid } from '../framework/key-indices.ts';
import { look } from '../framework/lookup.ts';
import type { DataCommand } from '../framework/spec.ts';
import type { View } from '../framework/view.ts';
import { KEY_OWNER_BYTES_MAX } from './holders.ts';
import { isLockKey, lockKeysOf } from './lock-keys.ts';

/** Random texts, UUIDs and host names, but no JSON, sentences or binary data. */
const WORD = /^[\w.:@/+=#|-]{1,96}$/;
/** Numbers, a URL or a path. It matches neither 16 random bytes in hex, nor base64 that begins with a slash. */
const DATA = /^(-?\d[\d.:/|e+-]{0,30}$|\w+:\/\/|\/(?!(?=.*[A-Z])[A-Za-z\d+/]{19,}=*$))/;
/** The replies by which reads say that a key is absent: those of GET, EXISTS and TTL. */
const ABSENT_REPLIES: readonly Reply[] = [null, 0, -2];

/** Runs a command. `absent` belongs to the enclosing script or transaction. */
export function runNotingAbsence(view: View, command: DataCommand, args: Args, absent: AbsentKeys | null): Reply {
  const { argv, database } = args;
  const reply = view.run(command, args);
  if (lockKeysOf(view.encodingLimits) === null) absent?.afterCommand(view, { command, argv, database }, reply);
  return reply;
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
    if (created === undefined || created.expiresAtMs === 0 || isLockKey(null, name.key, created)) return;
    const { value, expiresAtMs } = created;
    const isField =
      this.#scriptArgs !== null && value instanceof PackedCollection && value.type === 'hash' && value.count === 1;
    const owner = isField ? value.nameAt(0) : value;
    if (typeof owner !== 'string' || owner.length > KEY_OWNER_BYTES_MAX) return;
    if (this.#scriptArgs?.some((word) => word.length === owner.length && word.toString('latin1') === owner) === false)
      return;
    // The field of a lock counts the holds of its owner.
    const hasLockHint = WORD.test(owner) && !DATA.test(owner) && (!isField || Number(value.payloadAt(0)) >= 0);
    view.put(name.namespace, name.key, value, expiresAtMs, { hasLockHint, issuesTokens: true });
  }
}

function idOf({ namespace, key }: KeyRef): string {
  return `${namespace} ${key}`;
}
