/** Connections that each keep a number of operations in flight, and cost their own process very little. */
import { connect, type Socket } from 'node:net';
import type { Endpoint } from '../harness/deployment.ts';
import { type Argument, encodeRequest } from '../harness/resp.ts';

/** The requests of one operation. They have the same size for every key. */
export type Operation = (key: string) => readonly (readonly Argument[])[];

const KEY_COUNT = 100_000;
const [NEWLINE, ERROR, UNCERTAIN] = Buffer.from('\n-U');
const INPUT = Buffer.alloc(64 * 1024);

export class Flood {
  successCount = 0;
  uncertainCount = 0;
  errorCount = 0;
  readonly #endpoints: readonly Endpoint[];
  readonly #requests: Buffer;
  /** The first byte of the line that shows the success of an operation. */
  readonly #success: number;
  readonly #sockets: Socket[] = [];

  constructor(endpoints: readonly Endpoint[], operation: Operation, success: '+' | '*') {
    this.#endpoints = endpoints;
    this.#success = success.charCodeAt(0);
    const all = Array.from({ length: KEY_COUNT }, (_, i) => operation(`load:${String(i).padStart(6, '0')}`));
    const once = Buffer.concat(all.flat().map(encodeRequest));
    this.#requests = Buffer.concat([once, once]);
  }

  start(connections: number, depth: number): void {
    const size = this.#requests.length / 2 / KEY_COUNT;
    for (let i = 0; i < connections; i++) {
      let next = Math.floor((i * KEY_COUNT) / connections);
      const send = (count: number): void => {
        socket.write(this.#requests.subarray(next * size, (next + count) * size));
        next = (next + count) % KEY_COUNT;
      };
      const { host, port } = this.#endpoints[i % this.#endpoints.length];
      const socket = connect({ host, port, noDelay: true, onread: { buffer: INPUT, callback: this.#reader(send) } });
      this.#sockets.push(socket.on('error', () => this.errorCount++));
      send(depth);
    }
  }

  stop(): void {
    for (const socket of this.#sockets.splice(0)) socket.destroy();
  }

  #reader(answered: (count: number) => void): (length: number) => boolean {
    let [beforeLast, last] = [0, NEWLINE];
    return (length) => {
      const before = this.successCount + this.errorCount;
      for (let at = 0; at < length; at++) {
        const byte = INPUT[at];
        if (last === NEWLINE && byte === this.#success) this.successCount++;
        else if (last === NEWLINE && byte === ERROR) this.errorCount++;
        else if (beforeLast === NEWLINE && last === ERROR && byte === UNCERTAIN) this.uncertainCount++;
        beforeLast = last;
        last = byte;
      }
      const count = this.successCount + this.errorCount - before;
      if (count > 0) answered(count);
      return true;
    };
  }
}
