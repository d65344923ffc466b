/**
 * The connection of one MIGRATE to its target. It sends requests whose replies are single lines, and fails as soon as
 * the target has made no progress for the timeout, or sends anything else. Failures are thrown as ReplyError.
 */
import { codeOf } from '../../base/errors.ts';
import type { Connection, ListenOptions, Network, TimerHandle, Timers } from '../../base/platform.ts';
import { Waiters } from '../../base/time/timeouts.ts';
import { encodeReply } from '../../resp/encode.ts';
import { fail } from '../../resp/errors.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import { TARGET_NOT_READABLE, TARGET_NOT_WRITABLE, TARGET_UNREACHABLE } from './errors.ts';

export interface LinkOptions extends ListenOptions {
  readonly timeoutMs: number;
  readonly network: Network;
  readonly timers: Timers;
  /** True once nobody waits for the result. */
  readonly isAbandoned: () => boolean;
}

/** A long value is written in pieces, so that its progress shows, and the socket buffers little. */
const PIECE_BYTES = 256 * 1024;
const LINE_BYTES_MAX = 4096;
const ABANDON_CHECK_MS = 1000;

export class TargetLink {
  /** The replies so far, in the order of the requests: null for OK, and otherwise the text of the error. */
  readonly refusals: (string | null)[] = [];
  readonly #options: LinkOptions;
  #connection: Connection | null = null;
  #isClosed = false;
  #abandonCheck: TimerHandle | null = null;
  #sentCount = 0;
  #partialLine = '';
  readonly #progress = new Waiters();

  /** `close` must follow. */
  constructor(options: LinkOptions) {
    this.#options = options;
  }

  async open(): Promise<void> {
    const { network, host, port, timeoutMs } = this.#options;
    this.#closeWhenAbandoned();
    // The wait below also covers the look-up of the name, which the timeout of `connect` does not.
    let isRefused = false;
    network.connect({ host, port, timeoutMs }).then(
      (connection) => this.#adopt(connection),
      (error: unknown) => {
        isRefused = codeOf(error) === 'ECONNREFUSED';
        this.close();
      },
    );
    // Redis reports a refused connection as the failure of its first write.
    await this.#until(() => this.#connection !== null || isRefused, TARGET_UNREACHABLE);
  }

  /** Resolves when the network has taken nearly all of the request. */
  async send(words: readonly (Uint8Array | string)[]): Promise<void> {
    const request = encodeReply(words, 2);
    this.#sentCount++;
    for (let at = 0; at < request.length; at += PIECE_BYTES) {
      await this.#until(
        () => !this.#isClosed && (this.#connection?.bufferedBytes ?? 0) < PIECE_BYTES,
        TARGET_NOT_WRITABLE,
      );
      this.#connection?.write(request.subarray(at, at + PIECE_BYTES));
    }
  }

  /** Resolves when each request has its reply. */
  receiveAll(): Promise<void> {
    return this.#until(() => this.refusals.length === this.#sentCount, TARGET_NOT_READABLE);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#abandonCheck?.cancel();
    this.#connection?.destroy();
    this.#progress.wakeAll();
  }

  /** The requests of a closed session are never answered, so the owner of the link may never get to close it. */
  #closeWhenAbandoned(): void {
    if (this.#options.isAbandoned()) this.close();
    else this.#abandonCheck = this.#options.timers.after(ABANDON_CHECK_MS, () => this.#closeWhenAbandoned());
  }

  #adopt(connection: Connection): void {
    connection.attach({
      onData: (chunk) => this.#receive(chunk),
      onDrain: () => this.#progress.wakeAll(),
      onClose: () => this.close(),
    });
    if (this.#isClosed) connection.destroy();
    else this.#connection = connection;
    this.#progress.wakeAll();
  }

  #receive(chunk: Buffer): void {
    const lines = (this.#partialLine + chunk.toString('latin1')).split('\r\n');
    this.#partialLine = lines.pop() ?? '';
    for (const line of lines) {
      // A key is deleted on the strength of a reply, so that of any other kind of server must not count as one.
      const isReply = line === '+OK' || (line.startsWith('-') && line.length <= LINE_BYTES_MAX);
      if (!isReply || this.refusals.length === this.#sentCount) this.close();
      if (this.#isClosed) return;
      this.refusals.push(line === '+OK' ? null : line.slice(1));
    }
    if (this.#partialLine.length > LINE_BYTES_MAX) this.close();
    else if (lines.length > 0) this.#progress.wakeAll();
  }

  async #until(isDone: () => boolean, failure: ErrorReply): Promise<void> {
    const { timers, timeoutMs } = this.#options;
    while (!isDone()) {
      if (this.#isClosed || !(await this.#progress.wait(timers, timeoutMs))) fail(failure);
    }
  }
}
