/**
 * Reads records on other threads, so that the server's thread finds them cached (bench: compat/bench/growth).
 *
 * The library's `get` will not do. It registers a snapshot (platform-store.ts says why it must not), takes LevelDB's
 * mutex on the calling thread, and occupies the threads that sync the Raft log. So worker threads share the open
 * database, and call `getSync` (reader.ts).
 *
 * Starting a thread takes a tenth of a second of CPU time. So a further one starts only while reads wait for the others.
 */
import { Worker } from 'node:worker_threads';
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

interface Read {
  readonly key: string;
  readonly done: () => void;
}

export class ReaderThreads {
  readonly #options: ReaderOptions;
  readonly #waiting: Read[] = [];
  /** The threads that have opened the database, with their reads in progress. */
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

  prefetch(key: Uint8Array): Promise<void> {
    return new Promise((done) => {
      const read = { key: Buffer.from(key).toString('latin1'), done };
      if (this.#waiting.push(read) === 1) queueMicrotask(() => this.#dispatch());
    });
  }

  #start(): void {
    const { script, directory, log } = this.#options;
    const worker = new Worker(script, { workerData: directory, resourceLimits: { maxYoungGenerationSizeMb: 1 } });
    worker.on('message', () => {
      for (const { done } of this.#ready.get(worker) ?? []) done();
      this.#ready.set(worker, []);
      this.#dispatch();
    });
    worker.on('error', (error) => log.warn('a thread that reads the data store has failed', { error }));
    const exit = new Promise((resolve) => worker.once('exit', resolve)).then(() => {
      for (const { done } of this.#ready.get(worker) ?? []) done();
      this.#ready.delete(worker);
      this.#dispatch();
    });
    this.#exits.set(worker, exit);
  }

  #dispatch(): void {
    if (!this.isReady) for (const { done } of this.#waiting.splice(0)) done();
    for (const [worker, running] of this.#ready) {
      if (running.length > 0 || this.#waiting.length === 0) continue;
      const reads = this.#waiting.splice(0, BATCH_KEYS_MAX);
      this.#ready.set(worker, reads);
      worker.postMessage(reads.map(({ key }) => key) satisfies ReadBatch);
    }
    // No thread follows one that is still starting, or that has failed.
    const mayGrow = this.#ready.size === this.#exits.size && this.#exits.size < this.#options.threadCountMax;
    if (this.#waiting.length > 0 && mayGrow && !this.#isClosed) this.#start();
  }

  /** Resolves when no thread has the database open. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const worker of this.#exits.keys()) worker.postMessage(null satisfies ReadBatch);
    await Promise.all(this.#exits.values());
  }
}
