/**
 * Writes keys and changes to the target in batches, one at a time, while the next is being read.
 *
 * No request is sent twice unless nothing can follow it on its key. That holds only for the keys of a lone RDB file: a
 * request on a lost connection may still be applied later, and would then undo the changes that were replayed
 * meanwhile.
 */
import { messageOf } from '../base/errors.ts';
import { slotOfKey } from '../base/slots.ts';
import { whenSettled } from '../base/when-settled.ts';
import type { LoggedCommand } from './change-reader.ts';
import { type Connection, type Request, sumOf } from './connection.ts';
import type { Suspension } from './expiries.ts';
import { type KeyAt, LeftOutKeys } from './left-out-keys.ts';
import type { Progress } from './progress.ts';
import { retryOn } from './retry.ts';
import { dumpOf, type KeyRecord, type SnapshotRecord } from './snapshot-reader.ts';
import { flushedSlotsOf } from './slot-flushes.ts';
import { replacedKeyOf, translate } from './translate.ts';
import type { UnsupportedData } from './unsupported.ts';
import { counted } from './words.ts';

/** The context of an import or export. */
export interface ImportJob {
  readonly kahuna: Connection;
  readonly progress: Progress;
  /** The user has asked to stop. */
  readonly signal: AbortSignal;
}

/** Shared by the loaders of one import. */
export interface SharedState {
  readonly suspension: Suspension;
  readonly unsupported: UnsupportedData;
}

const BATCH_COUNT_MAX = 1000;
const BATCH_BYTES_MAX = 1024 * 1024;

export class Loader {
  readonly suspension: Suspension;
  readonly leftOut = new LeftOutKeys();
  keyCount = 0;
  changeCount = 0;
  readonly #job: ImportJob;
  readonly #expectsChanges: boolean;
  readonly #unsupported: UnsupportedData;
  #database = 0;
  /** Begins with SELECT, so that it can go to a new connection. */
  #batch: Request[] = [];
  #batchSize = 0;
  /** The batch in flight. Once it has failed, nothing more is sent. */
  #sent: Promise<unknown> = Promise.resolve();

  constructor(job: ImportJob, options: SharedState & { readonly expectsChanges: boolean }) {
    this.suspension = options.suspension;
    this.#unsupported = options.unsupported;
    this.#job = job;
    this.#expectsChanges = options.expectsChanges;
  }

  /** The database to which keys and changes go at present. */
  get database(): number {
    return this.#database;
  }

  async select(database: number): Promise<void> {
    this.#database = database;
    await this.#add(['SELECT', database]);
  }

  async load(record: SnapshotRecord): Promise<void> {
    if (record.kind === 'database') await this.select(record.database);
    else if (record.kind === 'library') await this.#add(['FUNCTION', 'LOAD', 'REPLACE', record.code]);
    else if (record.kind === 'key') {
      this.keyCount++;
      await this.#add(this.#restoring(record));
    } else {
      this.#unsupported.noteRecord(this.#database, record);
      this.#unsupported.mustBeAllowed();
      if (record.kind === 'unsupported' && record.isTooLarge === true)
        this.leftOut.add({ database: this.#database, key: record.name });
    }
  }

  async replay(commands: readonly LoggedCommand[]): Promise<void> {
    for (const command of commands) {
      const isFlushed = flushedSlotsOf(command);
      if (command.name === 'SELECT') await this.select(Number(String(command.args[0])));
      else if (isFlushed !== null) await this.deleteKeys((key) => isFlushed(slotOfKey(key.toString('latin1'))));
      else await this.#change(command);
    }
  }

  /** Resolves when the target has acknowledged everything. */
  async flush(): Promise<void> {
    await this.#send();
    await this.#sent;
  }

  /** Counts as one change. */
  protected async deleteKeys(isChosen: (key: Buffer, database: number) => boolean): Promise<void> {
    const { kahuna } = this.#job;
    this.changeCount++;
    this.leftOut.forget(isChosen);
    await this.flush();
    for (const [database, size] of (await kahuna.databaseSizes()).entries()) {
      if (size === 0) continue;
      await kahuna.call('SELECT', database);
      for await (const keys of kahuna.scan(['SCAN'])) {
        await kahuna.pipeline(keys.filter((key) => isChosen(key, database)).map((key) => ['UNLINK', key]));
      }
    }
  }

  async #change(command: LoggedCommand): Promise<void> {
    const database = this.#database;
    const isAdmitted = await this.#unsupported.admits(this.#job.kahuna, database, command);
    this.#unsupported.mustBeAllowed();
    this.changeCount++;
    const dependents = isAdmitted ? await this.leftOut.follow(this.#job.kahuna, database, command) : null;
    for (const dependent of dependents ?? []) {
      this.#unsupported.noteDependent(dependent, command);
      await this.#unlink(dependent);
    }
    if (dependents !== null) return;
    // If the new value is one that was left out, nothing else removes the old one.
    const replaced = this.#unsupported.isSkipped ? replacedKeyOf(command, database) : null;
    if (replaced !== null) await this.#unlink(replaced);
    if (isAdmitted) for (const request of translate(command, this.suspension)) await this.#add(request);
  }

  async #unlink({ database, key }: KeyAt): Promise<void> {
    const selected = this.#database;
    await this.select(database);
    await this.#add(['UNLINK', key]);
    await this.select(selected);
  }

  #restoring(record: KeyRecord): Request {
    const { name, expiresAtMs } = record;
    const dump = this.#expectsChanges ? this.suspension.ofDump(dumpOf(record)) : dumpOf(record);
    if (expiresAtMs === null) return ['RESTORE', name, 0, dump, 'REPLACE'];
    // To RESTORE, 0 means never.
    const atMs = expiresAtMs > 0n ? expiresAtMs : 1n;
    return [
      'RESTORE',
      name,
      this.#expectsChanges ? this.suspension.ofKey(atMs) : String(atMs),
      dump,
      'REPLACE',
      'ABSTTL',
    ];
  }

  async #add(request: Request): Promise<void> {
    if (this.#batch.length === 0) this.#batch.push(['SELECT', this.#database]);
    this.#batch.push(request);
    for (const argument of request) if (typeof argument !== 'number') this.#batchSize += argument.length;
    if (this.#batch.length >= BATCH_COUNT_MAX || this.#batchSize >= BATCH_BYTES_MAX) await this.#send();
  }

  #isHarmless(command: string | undefined, { message }: Error): boolean {
    // Redis had forgotten this idempotent id and has used it again. Kahuna's settings or clock may keep it for longer.
    if (command === 'XIDMPRECORD') return message.startsWith('ERR IID already exists');
    const isRename = command === 'RENAME' || command === 'RENAMENX';
    return isRename && this.#unsupported.isSkipped && message === 'ERR no such key';
  }

  async #send(): Promise<void> {
    await this.#sent;
    const batch = this.#batch;
    if (batch.length === 0) return;
    this.#batch = [];
    this.#batchSize = 0;
    const { kahuna, signal } = this.#job;
    const send = (): Promise<unknown> => kahuna.pipeline(batch, (error, at) => this.#isHarmless(batch[at]?.[0], error));
    this.#sent = this.#expectsChanges ? send() : retryOn(kahuna, send, signal);
    // The next batch, or flush, reports the failure.
    void whenSettled(this.#sent);
  }
}

/** Throws unless the target has that database, and, without `merge`, no keys and functions. */
export async function checkTarget(
  kahuna: Connection,
  needs: { readonly lastDatabase: number; readonly merge: boolean },
): Promise<void> {
  const sizes = await kahuna.databaseSizes();
  if (needs.lastDatabase >= sizes.length) {
    throw new Error(
      `The data use database ${needs.lastDatabase}, and Kahuna has ${counted(sizes.length, 'database')}.`,
    );
  }
  if (needs.merge) return;
  if (sumOf(sizes) > 0 || (await kahuna.call<unknown[]>('FUNCTION', 'LIST')).length > 0) {
    throw new Error(
      'Kahuna is not empty. FLUSHALL and FUNCTION FLUSH delete what it has; --merge adds an RDB file to it.',
    );
  }
}

/** The error for an import that has begun to write. */
export function incomplete(error: unknown, { merge } = { merge: false }): Error {
  const advice = merge
    ? 'Run it again.'
    : 'Empty Kahuna (FLUSHALL, FUNCTION FLUSH), and run it again. If the source is lost, keep what has arrived: import --resume-expiries.';
  return new Error(`${messageOf(error)}. The import is incomplete. ${advice}`, { cause: error });
}
