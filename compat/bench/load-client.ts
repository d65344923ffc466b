/**
 * A connection of a load generator: sends requests that were encoded before, and counts replies without building them,
 * because it shares the machine with the measured servers.
 */
import { connect, type Socket } from 'node:net';
import type { Endpoint } from '../harness/deployment.ts';

const CR = 0x0d;
const DIGIT_ZERO = 0x30;
const MINUS = 0x2d;
const TYPE = { error: 0x2d, bulk: 0x24, array: 0x2a } as const;

/** Encoded requests, one after the other, and their number. */
export interface Pipeline {
  readonly text: string;
  readonly count: number;
}

export function encoded(...requests: readonly (readonly string[])[]): Pipeline {
  return {
    text: requests.map((words) => `*${words.length}\r\n${words.map(word).join('')}`).join(''),
    count: requests.length,
  };
}

/** Encodes a word of a request. */
export function word(text: string): string {
  return `$${text.length}\r\n${text}\r\n`;
}

/** Awaits the answers to each pipeline before the next. */
export class LoadClient {
  readonly #socket: Socket;
  /** Beginning of an incomplete reply. */
  #rest: Buffer = Buffer.alloc(0);
  #wanted = 0;
  #error: string | null = null;
  #resolve: ((error: string | null) => void) | null = null;

  constructor(socket: Socket) {
    this.#socket = socket;
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => {
      this.#received(chunk);
    });
    const lost = (): void => {
      this.#finish('CLOSED');
    };
    socket.on('error', lost);
    socket.on('close', lost);
  }

  static open({ host, port }: Endpoint): Promise<LoadClient> {
    return new Promise((resolve, reject) => {
      const socket = connect({ host, port }, () => {
        resolve(new LoadClient(socket));
      });
      socket.once('error', reject);
    });
  }

  /** The first error among the answers; null if there is none. */
  call({ text, count }: Pipeline): Promise<string | null> {
    this.#wanted = count;
    this.#error = null;
    return new Promise((resolve) => {
      this.#resolve = resolve;
      this.#socket.write(text, 'latin1');
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  #received(chunk: Buffer): void {
    const buffer = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    let at = 0;
    while (at < buffer.length) {
      const end = endOfReply(buffer, at);
      if (end === -1) break;
      if (buffer[at] === TYPE.error) this.#error ??= buffer.toString('latin1', at + 1, end - 2);
      this.#wanted--;
      at = end;
    }
    this.#rest = buffer.subarray(at);
    if (this.#wanted === 0) this.#finish(this.#error);
  }

  #finish(error: string | null): void {
    const resolve = this.#resolve;
    this.#resolve = null;
    resolve?.(error);
  }
}

/** Offset of the end of the RESP2 reply that begins here; -1 if it is incomplete. */
export function endOfReply(buffer: Buffer, start: number): number {
  let at = start;
  for (let left = 1; left > 0; left--) {
    const type = buffer[at];
    let number = 0;
    let position = at + 1;
    const isNegative = buffer[position] === MINUS;
    while (position < buffer.length && buffer[position] !== CR) {
      number = number * 10 + (buffer[position] ?? 0) - DIGIT_ZERO;
      position++;
    }
    at = position + 2;
    if (type === TYPE.bulk && !isNegative) at += number + 2;
    if (type === TYPE.array && !isNegative) left += number;
    if (at > buffer.length) return -1;
  }
  return at;
}
