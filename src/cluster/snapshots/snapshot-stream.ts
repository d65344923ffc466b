/** The sender's end of a snapshot's connection. The receiver answers once, usually after the last message. */
import type { Platform } from '../../base/platform.ts';
import { decode } from '../../base/schema.ts';
import type { Channel } from '../../transport/channel.ts';
import { KeepAlive } from '../members/keep-alive.ts';
import { type MessageSpec, sendOver } from '../message-table.ts';
import { SNAPSHOT_RESULT } from './snapshot-format.ts';

/** Unsent bytes at which the sender waits for the connection. */
const UNSENT_BYTES_MAX = 4 * 1024 * 1024;

export class SnapshotStream {
  readonly #channel: Channel;
  readonly #keepAlive: KeepAlive;
  #wake: (() => void) | null = null;
  #result: boolean | null = null;
  #error: Error | null = null;

  constructor(channel: Channel, platform: Platform) {
    this.#channel = channel;
    this.#keepAlive = new KeepAlive(channel, platform);
    channel.attach({
      heard: () => {
        this.#keepAlive.heard();
      },
      message: (kind, payload) => {
        if (kind === SNAPSHOT_RESULT.kind) this.#result = decode(SNAPSHOT_RESULT.schema, payload);
        this.#wake?.();
      },
      closed: (error) => {
        this.#error = error ?? new Error('the connection was closed');
        this.#wake?.();
      },
      drained: () => {
        this.#wake?.();
      },
    });
  }

  /** The receiver has decided. */
  get isAnswered(): boolean {
    return this.#result !== null;
  }

  /** Resolves when the connection can take more, or the receiver has decided. */
  async send<T>(spec: MessageSpec<T>, message: T): Promise<void> {
    sendOver(this.#channel, spec, message);
    await this.#until(() => this.#channel.bufferedBytes < UNSENT_BYTES_MAX || this.isAnswered);
  }

  async result(): Promise<boolean> {
    await this.#until(() => this.#result !== null);
    return this.#result === true;
  }

  stop(): void {
    this.#keepAlive.stop();
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) {
      if (this.#error !== null) throw this.#error;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    if (this.#error !== null && this.#result === null) throw this.#error;
  }
}
