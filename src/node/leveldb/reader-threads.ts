/**
 * Reads records on other threads, so that the server's thread finds them cached (bench: compat/bench/growth).
 *
 * The library's `get` will not do. It registers a snapshot (platform-store.ts says why it must not), takes LevelDB's
 * mutex on the calling thread, and occupies the threads that sync the Raft log. So worker threads share the open
 * database, and call `getSync` (reader.ts).
 *
 * Calls take turns key by key, so that the record of a lock does not wait for all the records of bulk reads.
 *
 * Starting a thread takes a tenth of a second of CPU time. So a further one starts only while reads wait for the others.
 */
import { Worker } from 'node:worker_threads';
import { mustExist } from '../../base/assert.ts';
import { latin1Of } from '../../base/latin1.ts';
import type { Logger } from '../../base/log.ts';
import type { ReadBatch } from './reader.ts';

/** A read waits for the others of its batch, each of which may need the disk. */
const BATCH_KEYS_MAX = 32;

export interface ReaderOptions {
  /** It calls `serveReads`. */
  readonly script: URL;
  readonly directory: string;
  readonly threadCountMax: number;
  readonly log: Logger;
}

/** One call of `prefetch`. */
interface Read {
  readonly keys: readonly string[];
  sentCount: number;
  endedCount: number;
  readonly done: () => void;
}

export class ReaderThreads {
  readonly #options: ReaderOptions;
  /** The calls that have unsent keys. */
  readonly #waiting = new Set<Read>();
  /** The threads that have opened the database, with the call of each key in progress. */
  readonly #ready = new Map<Worker, readonly Read[]>();
  readonly #exits = new Map<Worker, Promise<void>>();
  #isClosed = false;

  constructor(options: ReaderOptions) {
    this.#options = options;
    this.#start();
  }

  get isReady(): boolean {
    return this.#ready.size > 0;
  }

  prefetch(keys: readonly Uint8Array[]): Promise<void> {
    if (keys.length === 0) return Promise.resolve();
    return new Promise((done) => {
      this.#waiting.add({ keys: keys.map((key) => latin1Of(key)), sentCount: 0, endedCount: 0, done });
      if (this.#waiting.size === 1) queueMicrotask(() => this.#dispatch());
    });
  }

  #start(): void {
    const { script, directory, log } = this.#options;
    const worker = new Worker(script, { workerData: directory, resourceLimits: { maxYoungGenerationSizeMb: 1 } });
    worker.on('message', () => {
      this.#ready.get(worker)?.forEach(endKey);
      this.#ready.set(worker, []);
      this.#dispatch();
    });
    worker.on('error', (error) => log.warn('a thread that reads the data store has failed', { error }));
    const exit = new Promise((resolve) => worker.once('exit', resolve)).then(() => {
      this.#ready.get(worker)?.forEach(endKey);
      this.#ready.delete(worker);
      this.#dispatch();
    });
    this.#exits.set(worker, exit);
  }

  #dispatch(): void {
    if (!this.isReady) {
      for (const { done } of this.#waiting) done();
      this.#waiting.clear();
    }
    for (const [worker, running] of this.#ready) if (running.length === 0 && this.#waiting.size > 0) this.#send(worker);
    // No thread follows one that is still starting, or that has failed.
    const mayGrow = this.#ready.size === this.#exits.size && this.#exits.size < this.#options.threadCountMax;
    if (this.#waiting.size > 0 && mayGrow && !this.#isClosed) this.#start();
  }

  #send(worker: Worker): void {
    const reads: Read[] = [];
    const keys: string[] = [];
    // The loop also visits the calls that it puts back.
    for (const read of this.#waiting) {
      this.#waiting.delete(read);
      keys.push(mustExist(read.keys[read.sentCount++], 'a waiting call has unsent keys'));
      if (read.sentCount < read.keys.length) this.#waiting.add(read);
      if (reads.push(read) === BATCH_KEYS_MAX) break;
    }
    this.#ready.set(worker, reads);
    worker.postMessage(keys satisfies ReadBatch);
  }

  /** Resolves when no thread has the database open. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const worker of this.#exits.keys()) worker.postMessage(null satisfies ReadBatch);
    await Promise.all(this.#exits.values());
  }
}

function endKey(read: Read): void {
  if (++read.endedCount === read.keys.length) read.done();
}
