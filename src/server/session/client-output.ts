/**
 * The output of one client: it collects the replies of a tick, writes them at its end, and checks the limits on unread
 * output. (Hot path: `buffer` runs once per reply.)
 */
import type { Connection } from '../../base/platform.ts';
import type { OutputLimit } from '../../config/kinds.ts';
import type { ReplyBuffer } from '../../resp/encode.ts';
import type { ServerContext } from '../context.ts';
import {
  MONITOR_OUTPUT_BYTES_MAX,
  OUTPUT_CEILING_BYTES,
  OUTPUT_UNAUTHENTICATED_BYTES,
  REPLY_PEAK_MS,
} from '../limits.ts';
import type { SessionState } from './session-state.ts';

const UNAUTHENTICATED: OutputLimit = { hardBytes: OUTPUT_UNAUTHENTICATED_BYTES, softBytes: 0, softSeconds: 0 };

export class ClientOutput {
  readonly #context: ServerContext;
  readonly #connection: Connection;
  /** Monotonic ms since which the soft limit is exceeded; -1 = it is not. */
  #softSinceMs = -1;
  /** Borrowed from the first reply of a tick to its end. */
  #buffer: ReplyBuffer | null = null;
  /** Most bytes that one flush of the last seconds has sent. */
  #peakBytes = 0;
  #peakSinceMs = 0;

  constructor(context: ServerContext, connection: Connection) {
    this.#context = context;
    this.#connection = connection;
  }

  /** Bytes that were sent and that the client has not read. */
  get bytes(): number {
    return this.#connection.bufferedBytes + (this.#buffer?.byteLength ?? 0);
  }

  /**
   * The fields of CLIENT LIST: capacity and peak of the reply buffer, bytes in it, and bytes that were sent and not
   * read.
   */
  get sizes(): { readonly rbs: number; readonly rbp: number; readonly obl: number; readonly sent: number } {
    const buffer = this.#buffer;
    const sent = this.#connection.bufferedBytes;
    return { rbs: buffer?.capacity ?? 0, rbp: this.#peakBytes, obl: buffer?.byteLength ?? 0, sent };
  }

  /** Resets the peak after REPLY_PEAK_MS. */
  forgetPeak(nowMs: number): void {
    if (nowMs - this.#peakSinceMs < REPLY_PEAK_MS) return;
    this.#peakSinceMs = nowMs;
    this.#peakBytes = 0;
  }

  get isEmpty(): boolean {
    return this.#buffer === null;
  }

  /** Takes replies until the next `flush`. */
  get buffer(): ReplyBuffer {
    return (this.#buffer ??= this.#context.tickQueue.borrowBuffer());
  }

  /** Writes the collected replies. Returns the number of bytes that the client has not read. */
  flush(): number {
    const connection = this.#connection;
    const output = this.#buffer;
    if (output !== null) {
      this.#buffer = null;
      const bytes = output.byteLength;
      this.#context.stats.outputBytes += bytes;
      if (bytes > this.#peakBytes) this.#peakBytes = bytes;
      const chunks = output.take();
      this.#context.tickQueue.returnBuffer(output);
      const first = chunks[0];
      if (chunks.length === 1 && first !== undefined) {
        connection.write(first);
      } else if (chunks.length > 1) {
        connection.cork();
        for (const chunk of chunks) connection.write(chunk);
        connection.uncork();
      }
    }
    return connection.bufferedBytes;
  }

  /** Drops the collected replies. */
  drop(): void {
    if (this.#buffer === null) return;
    this.#buffer.take();
    this.#context.tickQueue.returnBuffer(this.#buffer);
    this.#buffer = null;
  }

  /** The client has read everything. */
  drained(): void {
    this.#softSinceMs = -1;
  }

  /**
   * The limit that `bytes` of unread output exceed, or null. A limit of `client-output-buffer-limit` that is 0 does not
   * apply. The soft one is broken if `softBytes` are exceeded for `softSeconds` without a break.
   */
  brokenLimit(bytes: number, client: SessionState, nowMs: number): 'hard' | 'soft' | 'ceiling' | null {
    const { normal, pubsub } = this.#context.settings.values['client-output-buffer-limit'];
    const ordinary = client.subscriptions === null ? normal : pubsub;
    const limit = client.isAuthenticated ? ordinary : UNAUTHENTICATED;
    if (limit.hardBytes > 0 && bytes > limit.hardBytes) return 'hard';
    if (bytes > (client.isMonitor ? MONITOR_OUTPUT_BYTES_MAX : OUTPUT_CEILING_BYTES)) return 'ceiling';
    if (limit.softBytes === 0 || bytes <= limit.softBytes) {
      this.#softSinceMs = -1;
      return null;
    }
    if (this.#softSinceMs === -1) this.#softSinceMs = nowMs;
    return nowMs - this.#softSinceMs > limit.softSeconds * 1000 ? 'soft' : null;
  }
}
