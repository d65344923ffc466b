/**
 * Copies a running Redis and replays its changes. After a lost connection it continues after the last complete change.
 */
import { mustExist } from '../base/assert.ts';
import { retry } from '../base/retry.ts';
import { type LoggedCommand, readChange } from './change-reader.ts';
import { InputEnded } from './input.ts';
import type { ImportJob, Loader } from './loader.ts';
import { ReplicaLink, type SourceAddress, type ReplicationPosition } from './replica-link.ts';
import { REAL_TIME } from './retry.ts';

export interface ChangeSink {
  replay(commands: readonly LoggedCommand[]): Promise<void>;
  /** Resolves when all changes so far have taken effect. */
  flush(): Promise<void>;
}

export class Follower {
  /** The sink has taken all changes before this position. */
  applied: ReplicationPosition = { id: '', offset: 0 };
  /** The end of the last change that was given to the sink. Redis's PINGs advance `applied`, but not this. */
  changedOffset = 0;
  readonly #job: ImportJob;
  readonly #address: SourceAddress;
  readonly #loader: Loader;
  readonly #closing = new AbortController();
  /** Null before the copy, so that Redis's `timeout` finds no idle connection to close. */
  #link: ReplicaLink | null = null;
  #sink: ChangeSink;
  #offsetMax = Infinity;
  #wake: (() => void) | null = null;

  constructor(job: ImportJob, address: SourceAddress, loader: Loader) {
    this.#job = job;
    this.#address = address;
    this.#loader = loader;
    this.#sink = loader;
  }

  /** Loads the snapshot, and calls `onRecord` after each of its records. */
  async copy(onRecord: () => void): Promise<void> {
    const { signal } = this.#job;
    const interrupt = (): void => this.close();
    signal.throwIfAborted();
    signal.addEventListener('abort', interrupt);
    try {
      const link = this.#connect();
      const position = await link.begin();
      // A Redis that is a replica itself passes its stream on without a first SELECT.
      let streamDatabase = 0;
      for await (const record of link.snapshot()) {
        if (record.kind === 'property' && record.name === 'repl-stream-db')
          streamDatabase = Math.max(0, Number(record.value));
        await this.#loader.load(record);
        onRecord();
      }
      await this.#loader.select(streamDatabase);
      await this.#loader.flush();
      this.applied = position;
    } finally {
      signal.removeEventListener('abort', interrupt);
      signal.throwIfAborted();
    }
  }

  /** Replays changes until `close`. */
  async follow(): Promise<void> {
    const { signal } = this.#closing;
    for (;;) {
      const lost = await this.#replay();
      if (lost === null || signal.aborted) return;
      this.#job.progress.say(`${lost.message}. Connecting again.`);
      try {
        this.applied = await retry({ ...REAL_TIME, signal }, () => this.#connect().resume(this.applied));
      } catch (error) {
        if (this.#closing.signal.aborted) return;
        throw error;
      }
    }
  }

  /** Changes that end after this offset wait. Another sink may be given once `applied` has reached the former limit. */
  limitTo(offsetMax: number, sink: ChangeSink = this.#sink): void {
    this.#offsetMax = offsetMax;
    this.#sink = sink;
    this.#wake?.();
  }

  close(): void {
    this.#closing.abort();
    this.#link?.close();
    this.#wake?.();
  }

  #connect(): ReplicaLink {
    this.#link?.close();
    this.#link = new ReplicaLink(this.#address);
    return this.#link;
  }

  /**
   * Replays until the link closes. That is noticed only during a wait, and all complete changes are applied before each
   * wait. Returns null if the follower is closed at its limit.
   */
  async #replay(): Promise<InputEnded | null> {
    const link = mustExist(this.#link, 'the copy comes first');
    const { input } = link;
    let { offset } = this.applied;
    const settle = async (): Promise<void> => {
      await this.#sink.flush();
      this.applied = { id: this.applied.id, offset };
      link.acknowledge(offset);
    };
    try {
      for (;;) {
        const start = input.position;
        const commands = await input.read(readChange(input), settle);
        const end = offset + input.position - start;
        if (end > this.#offsetMax) await settle();
        while (end > this.#offsetMax) {
          if (this.#closing.signal.aborted) return null;
          await new Promise<void>((resolve) => (this.#wake = resolve));
        }
        if (commands.some(({ name }) => name !== 'SELECT')) this.changedOffset = end;
        await this.#sink.replay(commands);
        offset = end;
      }
    } catch (error) {
      if (error instanceof InputEnded) return error;
      throw error;
    }
  }
}
