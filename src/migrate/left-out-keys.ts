/**
 * The keys that an import has left out although Kahuna knows their type, because they are too large.
 *
 * Replayed at Kahuna, a change of such a key would create a part of it, and a command that reads it would store a wrong
 * result. So these commands are left out, and so are the other keys that they change. A key is imported again from the
 * command that deletes or replaces it. Keys of unknown types need none of this: known commands cannot read or change
 * parts of them.
 */
import type { LoggedCommand } from './change-reader.ts';
import type { Connection, Request } from './connection.ts';
import { replacedKeyOf } from './translate.ts';
import { wordOf } from './words.ts';

export interface KeyAt {
  readonly database: number;
  readonly key: Buffer;
}

interface KeyUse extends KeyAt {
  /** The flag of COMMAND GETKEYSANDFLAGS: read only, read and written, overwritten, or removed. */
  readonly flag: 'RO' | 'RW' | 'OW' | 'RM';
}

const FLAGS = ['RO', 'RW', 'OW', 'RM'] as const;
const HEAD_WORDS = 4;
const WORDS_MAX = 16_000;
/** They delete their first key. */
const MOVING: readonly string[] = ['RENAME', 'RENAMENX', 'MOVE'];

export class LeftOutKeys {
  /** By name, in latin1: the databases in which that key is left out. */
  readonly #databases = new Map<string, Set<number>>();

  has(database: number, key: Buffer): boolean {
    return this.#databases.size > 0 && this.#databases.get(key.toString('latin1'))?.has(database) === true;
  }

  add({ database, key }: KeyAt): void {
    const name = key.toString('latin1');
    this.#databases.getOrInsert(name, new Set()).add(database);
  }

  /** The source has deleted these keys. */
  forget(isChosen: (key: Buffer, database: number) => boolean): void {
    for (const [name, databases] of this.#databases) {
      const key = Buffer.from(name, 'latin1');
      for (const database of databases) if (isChosen(key, database)) this.#delete({ database, key });
    }
  }

  /**
   * Takes note of a command that Kahuna knows. Returns null if it can be replayed. Otherwise it is left out, and the
   * result has the keys that are left out because of that, and which the caller must delete.
   */
  async follow(kahuna: Connection, database: number, command: LoggedCommand): Promise<readonly KeyAt[] | null> {
    if (this.#databases.size === 0) return null;
    const { name, args } = command;
    if (name === 'FLUSHALL' || name === 'FLUSHDB') this.forget((_, one) => name === 'FLUSHALL' || one === database);
    else if (name === 'SWAPDB') this.#swap(Number(wordOf(args[0])), Number(wordOf(args[1])));
    else if (name !== 'FUNCTION' && args.some((word) => this.#databases.has(word.toString('latin1'))))
      return this.#followUses(name, await usesOf(kahuna, database, command));
    return null;
  }

  #followUses(name: string, uses: readonly KeyUse[]): readonly KeyAt[] | null {
    const isLeftOut = ({ database, key }: KeyAt): boolean => this.has(database, key);
    if (!uses.some((use) => isLeftOut(use) && (use.flag === 'RO' || use.flag === 'RW'))) {
      for (const use of uses) this.#delete(use);
      return null;
    }
    const [source, ...others] = uses;
    const added = uses.filter((use) => use.flag !== 'RO' && !isLeftOut(use));
    for (const use of added) this.add(use);
    if (source !== undefined && MOVING.includes(name) && !others.some((other) => isSame(source, other)))
      this.#delete(source);
    return added;
  }

  #delete({ database, key }: KeyAt): void {
    const name = key.toString('latin1');
    const databases = this.#databases.get(name);
    if (databases?.delete(database) === true && databases.size === 0) this.#databases.delete(name);
  }

  #swap(a: number, b: number): void {
    const swapped = (database: number): number => (database === a ? b : database === b ? a : database);
    for (const [name, databases] of this.#databases) this.#databases.set(name, new Set([...databases].map(swapped)));
  }
}

function isSame(a: KeyAt, b: KeyAt): boolean {
  return a.database === b.database && a.key.equals(b.key);
}

/** The source comes first if the command moves or copies a key. */
async function usesOf(kahuna: Connection, database: number, command: LoggedCommand): Promise<readonly KeyUse[]> {
  const { name, args } = command;
  const [key = Buffer.alloc(0), second = key] = args;
  if (name === 'MOVE') {
    return [
      { database, key, flag: 'RW' },
      { database: Number(wordOf(second)), key, flag: 'OW' },
    ];
  }
  const replaced = name === 'COPY' || name.startsWith('RESTORE') ? replacedKeyOf(command, database) : null;
  if (replaced !== null) {
    return [...(name === 'COPY' ? [{ database, key, flag: 'RO' } as const] : []), { ...replaced, flag: 'OW' }];
  }
  // COMMAND takes only so many words. A longer command repeats its last one or two arguments, so it can be divided.
  const requests: Request[] = [];
  for (let at = HEAD_WORDS; at === HEAD_WORDS || at < args.length; at += WORDS_MAX)
    requests.push([
      'COMMAND',
      'GETKEYSANDFLAGS',
      name,
      ...args.slice(0, HEAD_WORDS),
      ...args.slice(at, at + WORDS_MAX),
    ]);
  const rows = (await kahuna.pipeline<[Buffer, Buffer[]][]>(requests)).flat();
  return rows.map(([one, flags]) => {
    return { database, key: one, flag: FLAGS.find((flag) => flags.map(String).includes(flag)) ?? 'RW' };
  });
}
