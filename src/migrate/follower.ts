/** Copies a running Redis and replays its changes. After a lost connection it goes on behind the last whole change. */
import { readChange } from './change-reader.ts';
import { InputEnded } from './input.ts';
import type { Job, Loader } from './loader.ts';
import { ReplicaLink, type SourceAddress, type StreamPlace } from './replica-link.ts';
import { retry } from './retry.ts';

export class Follower {
  /** The target has acknowledged all changes before this place. */
  applied: StreamPlace = { id: '', offset: 0 };
  readonly #job: Job;
  readonly #address: SourceAddress;
  readonly #loader: Loader;
  readonly #closing = new AbortController();
  #link: ReplicaLink;

  constructor(job: Job, address: SourceAddress, loader: Loader) {
    this.#job = job;
    this.#address = address;
    this.#loader = loader;
    this.#link = new ReplicaLink(address);
  }

  /** Loads the snapshot, which has about `keyCount` keys. */
  async copy(keyCount: number): Promise<void> {
    const { progress, signal } = this.#job;
    const interrupt = (): void => this.close();
    signal.throwIfAborted();
    signal.addEventListener('abort', interrupt);
    try {
      progress.say('Waiting for a snapshot from Redis.');
      const place = await this.#link.begin();
      const report = progress.step('Copying', 'key');
      // A Redis that is a replica itself passes its stream on without a first SELECT.
      let streamDatabase = 0;
      for await (const record of this.#link.snapshot()) {
        if (record.kind === 'property' && record.name === 'repl-stream-db')
          streamDatabase = Math.max(0, Number(record.value));
        await this.#loader.load(record);
        report(this.#loader.keyCount, this.#loader.keyCount / keyCount);
      }
      await this.#loader.select(streamDatabase);
      await this.#loader.flush();
      this.applied = place;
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
      if (signal.aborted) return;
      this.#job.progress.say(`${lost.message}. Connecting again.`);
      try {
        this.applied = await retry(() => this.#reconnect(), signal);
      } catch (error) {
        if (this.#closing.signal.aborted) return;
        throw error;
      }
    }
  }

  close(): void {
    this.#closing.abort();
    this.#link.close();
  }

  #reconnect(): Promise<StreamPlace> {
    this.#link.close();
    this.#link = new ReplicaLink(this.#address);
    return this.#link.resume(this.applied);
  }

  /** Until the link ends. That shows only during a wait, and before each wait all whole changes are applied. */
  async #replay(): Promise<InputEnded> {
    const { input } = this.#link;
    let { offset } = this.applied;
    const settle = async (): Promise<void> => {
      await this.#loader.flush();
      this.applied = { id: this.applied.id, offset };
      this.#link.acknowledge(offset);
    };
    try {
      for (;;) {
        const start = input.position;
        await this.#loader.replay(await input.read(readChange(input), settle));
        offset += input.position - start;
      }
    } catch (error) {
      if (error instanceof InputEnded) return error;
      throw error;
    }
  }
}
