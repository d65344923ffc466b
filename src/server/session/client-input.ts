/**
 * The input of one client: it turns bytes into requests, and keeps them while the session does not dispatch.
 *
 * The socket is read ahead up to HELD_BYTES_MAX meanwhile, so that the disconnect of a waiting client is noticed, and a
 * client that writes its whole pipeline before it reads is served. A client that is only slowed down needs neither,
 * unless its departure must be noticed in time, as when it keeps leases alive.
 */
import { assert } from '../../base/assert.ts';
import { pooledCopy } from '../../base/buffer-piece.ts';
import type { Connection } from '../../base/platform.ts';
import type { RequestReader } from '../../resp/requests.ts';
import { HELD_BYTES_MAX, PACED_BYTES_MAX } from '../limits.ts';
import { PACING } from './stall.ts';

/** Handles a request, and returns false if the next one must wait. */
type OnRequest = (argv: readonly Buffer[]) => boolean;

export class ClientInput {
  readonly reader: RequestReader;
  /** True while the socket is not read. */
  isReadPaused = false;
  readonly #connection: Pick<Connection, 'pause' | 'resume'>;
  readonly #onRequest: OnRequest;
  #parked: readonly Buffer[] | null = null;
  #lastChunkBytes = 0;

  constructor(connection: Pick<Connection, 'pause' | 'resume'>, reader: RequestReader, onRequest: OnRequest) {
    this.#connection = connection;
    this.reader = reader;
    this.#onRequest = onRequest;
  }

  /** True if `resume` may find a request. */
  get hasRequests(): boolean {
    return this.#parked !== null || this.reader.isPaused;
  }

  /** True if it holds no request, nor a part of one. */
  get isEmpty(): boolean {
    return this.#parked === null && this.reader.bufferedBytes === 0;
  }

  /** True if the request that is being handled, or is parked, has come together with others. */
  get isPipeline(): boolean {
    return Math.max(this.reader.bufferedBytes, this.#lastChunkBytes) > this.reader.requestBytes;
  }

  /** The fields of CLIENT LIST. */
  get sizes(): { readonly qbuf: number; readonly 'qbuf-free': number } {
    const { reader } = this;
    const qbuf = Math.max(reader.bufferedBytes, reader.requestBytes);
    return { qbuf, 'qbuf-free': Math.max(0, reader.heldBytes - qbuf) };
  }

  /** Throws ProtocolError. */
  push(chunk: Buffer): void {
    const { reader } = this;
    this.#lastChunkBytes = chunk.length;
    // Requests outlive this call, the chunk does not. The reader itself copies the bytes that it must keep in any case.
    const isKept = reader.isPaused || reader.bufferedBytes > 0;
    reader.push(isKept ? chunk : pooledCopy(chunk), this.#onRequest);
  }

  /** Continues with the requests that it has kept. Throws ProtocolError. */
  resume(): void {
    const parked = this.#parked;
    if (parked !== null) {
      this.#parked = null;
      const mayContinue = this.#onRequest(parked);
      if (!this.#hasParked()) this.reader.parkedBytes = 0;
      if (!mayContinue) return;
    }
    this.reader.resume(this.#onRequest);
  }

  /** Keeps a request, which `resume` handles first. */
  park(argv: readonly Buffer[]): void {
    assert(this.#parked === null, 'a session parks one request at a time');
    this.#parked = argv;
    this.reader.parkedBytes = this.reader.requestBytes;
  }

  #hasParked(): boolean {
    return this.#parked !== null;
  }

  dropParked(): void {
    this.reader.parkedBytes = 0;
    this.#parked = null;
  }

  /** Back-pressure towards the client. `stall`: the bits of STALL for which its session waits. */
  adjustReading(stall: number, mustReadAhead: boolean): void {
    const bytesMax = (stall & ~PACING) === 0 && !mustReadAhead ? PACED_BYTES_MAX : HELD_BYTES_MAX;
    const mustPause = stall !== 0 && this.reader.bufferedBytes > bytesMax;
    if (mustPause === this.isReadPaused) return;
    this.isReadPaused = mustPause;
    if (mustPause) this.#connection.pause();
    else this.#connection.resume();
  }
}
