/**
 * The keys and commands of a source that Kahuna has no type for: arrays, vector sets and the types of modules. Each is
 * named when it is found, so that there may be any number of them.
 */
import { createHash } from 'node:crypto';
import type { LoggedCommand } from './change-reader.ts';
import type { Connection } from './connection.ts';
import type { KeyAt } from './left-out-keys.ts';
import type { Progress } from './progress.ts';
import { type SnapshotRecord, unsupportedTypeOf } from './snapshot-reader.ts';
import { counted, printable } from './words.ts';

/** Redis logs these, although they have no flag `write`. */
const LOGGED_WITHOUT_FLAG: readonly string[] = ['FUNCTION', 'XGROUP', 'PFCOUNT'];
/** A key that was not remembered is named again at each of its changes. */
const REMEMBERED_MAX = 100_000;
const COMMANDS_MAX = 10_000;
const NOTES_MAX = 100;

export class UnsupportedData {
  /** The user has allowed the import to leave such data out. */
  readonly isSkipped: boolean;
  readonly #progress: Progress;
  readonly #named = new Set<string>();
  readonly #knownCommands = new Map<string, boolean>();
  readonly #notes = new Set<string>();
  #keyCount = 0;
  #isReadAgain = false;

  constructor(progress: Progress, { isSkipped }: { readonly isSkipped: boolean }) {
    this.isSkipped = isSkipped;
    this.#progress = progress;
  }

  /** What the user must know about the data that was left out. */
  get warnings(): string[] {
    const skipped = `Left out ${counted(this.#keyCount, 'unsupported key')}.`;
    return [...(this.#keyCount > 0 ? [skipped] : []), ...this.#notes];
  }

  /** The source is read once more. Its keys are named already, except for those that depend on others. */
  readAgain(): void {
    this.#isReadAgain = true;
  }

  noteRecord(database: number, record: SnapshotRecord): void {
    if (record.kind === 'unsupported') this.#name(database, record.name, record.reason);
    else if (record.kind === 'remark' && this.#notes.size < NOTES_MAX) this.#notes.add(record.text);
  }

  /** The command has written this key, using the value of a key that was left out. */
  noteDependent({ database, key }: KeyAt, { name }: LoggedCommand): void {
    this.#nameOnce(database, key, `was written by ${printable(name)}, which read an unsupported key`);
  }

  /** False, after naming its key, if Kahuna cannot replay the command. Throws if it is not about data, like CONFIG. */
  async admits(kahuna: Connection, database: number, { name, args }: LoggedCommand): Promise<boolean> {
    // Nearly all commands of modules have their key first.
    const [key = Buffer.alloc(0), , dump] = args;
    if (name === 'RESTORE' || name === 'RESTORE-ASKING') {
      const type = dump === undefined ? null : unsupportedTypeOf(dump);
      if (type !== null) this.#name(database, key, type);
      return type === null;
    }
    if (this.#knownCommands.get(name) ?? (await this.#knows(kahuna, name))) return true;
    this.#name(database, key, `is changed by the unknown command ${printable(name)}`);
    return false;
  }

  /** Throws if keys have been named that the user has not allowed to leave out. */
  mustBeAllowed(): void {
    if (this.isSkipped || this.#keyCount === 0) return;
    const keys = counted(this.#keyCount, 'key');
    throw new Error(`Kahuna does not support ${keys} of the source, named above; --skip-unsupported imports the rest`);
  }

  async #knows(kahuna: Connection, name: string): Promise<boolean> {
    type Row = [name: Buffer, arity: string, flags: Buffer[]] | null;
    const [row = null] = await kahuna.call<Row[]>('COMMAND', 'INFO', name);
    if (row !== null && !row[2].map(String).includes('write') && !LOGGED_WITHOUT_FLAG.includes(name)) {
      throw new Error(`The source has the command ${printable(name)}, which writes no data in Kahuna`);
    }
    if (this.#knownCommands.size < COMMANDS_MAX) this.#knownCommands.set(name, row !== null);
    return row !== null;
  }

  #name(database: number, key: Buffer, reason: string): void {
    if (!this.#isReadAgain) this.#nameOnce(database, key, reason);
  }

  #nameOnce(database: number, key: Buffer, reason: string): void {
    const id = `${database} ${createHash('sha1').update(key).digest('base64')}`;
    if (this.#named.has(id)) return;
    if (this.#named.size < REMEMBERED_MAX) this.#named.add(id);
    this.#keyCount++;
    this.#progress.say(`Unsupported: key "${printable(key)}" of database ${database} ${reason}.`);
  }
}
