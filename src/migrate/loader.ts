/**
 * Writes keys and changes to the target in batches, one at a time, while the next is being read.
 *
 * No request is sent twice unless nothing can follow it on its key. That holds only for the keys of a lone RDB file: a
 * request on a lost connection may still be applied later, and would then undo the changes that were replayed
 * meanwhile.
 */
import { messageOf } from '../base/errors.ts';
import { whenSettled } from '../base/when-settled.ts';
import type { LoggedCommand } from './change-reader.ts';
import { type Connection, type Request, sumOf } from './connection.ts';
import { Suspension } from './expiries.ts';
import type { Progress } from './progress.ts';
import { retryOn } from './retry.ts';
import { dumpOf, type KeyRecord, type SnapshotRecord } from './snapshot-reader.ts';
import { translate } from './translate.ts';
import { counted } from './words.ts';

/** The context of an import or export. */
export interface ImportJob {
  readonly kahuna: Connection;
  readonly progress: Progress;
  /** The user has asked to stop. */
  readonly signal: AbortSignal;
}

interface LoaderOptions {
  readonly expectsChanges: boolean;
  /** Shared by the loaders of one import. */
  readonly suspension?: Suspension;
}

const BATCH_COUNT_MAX = 1000;
const BATCH_BYTES_MAX = 1024 * 1024;

export class Loader {
  readonly suspension: Suspension;
  keyCount = 0;
  changeCount = 0;
  readonly #job: ImportJob;
  readonly #expectsChanges: boolean;
  #database = 0;
  /** Begins with SELECT, so that it can go to a new connection. */
  #batch: Request[] = [];
  #batchSize = 0;
  /** The batch in flight. Once it has failed, nothing more is sent. */
  #sent: Promise<unknown> = Promise.resolve();

  constructor(job: ImportJob, { expectsChanges, suspension = new Suspension() }: LoaderOptions) {
    this.suspension = suspension;
    this.#job = job;
    this.#expectsChanges = expectsChanges;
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
    }
  }

  async replay(commands: readonly LoggedCommand[]): Promise<void> {
    for (const command of commands) {
      if (command.name === 'SELECT') await this.select(Number(String(command.args[0])));
      else {
        this.changeCount++;
        await this.#add(translate(command, this.suspension));
      }
    }
  }

  /** Resolves when the target has acknowledged everything. */
  async flush(): Promise<void> {
    await this.#send();
    await this.#sent;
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

  async #send(): Promise<void> {
    await this.#sent;
    const batch = this.#batch;
    if (batch.length === 0) return;
    this.#batch = [];
    this.#batchSize = 0;
    const { kahuna, signal } = this.#job;
    this.#sent = this.#expectsChanges ? kahuna.pipeline(batch) : retryOn(kahuna, () => kahuna.pipeline(batch), signal);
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
