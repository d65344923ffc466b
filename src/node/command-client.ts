/**
 * A client for the programs of this project, such as kahuna-cli: one connection, with commands and replies in
 * order. It retries nothing and does not reconnect by itself.
 */
import { createConnection, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { KahunaError } from '../base/errors.ts';
import { ReplyDecoder } from '../resp/decode.ts';
import { PushReply, type Reply } from '../resp/reply.ts';

export interface CommandClientOptions {
  readonly host: string;
  readonly port: number;
  /** Time limit for connecting, in ms. */
  readonly connectTimeoutMs: number;
  /** Absent: the connection is not encrypted. */
  readonly tls?: ConnectionOptions | undefined;
  /** Ends the connection, or the attempt to make it. Its reason must be an Error. */
  readonly signal?: AbortSignal | undefined;
  /** Receives replies that do not answer a command: pushes, and the output of MONITOR. */
  readonly onUnsolicited?: (reply: Reply) => void;
  /** The connection has ended; called once. */
  readonly onClose?: () => void;
}

interface Waiting {
  /** The command's name in lower case. */
  readonly name: string;
  readonly resolve: (reply: Reply) => void;
  readonly reject: (error: Error) => void;
}

export class CommandClient {
  readonly #socket: Socket;
  readonly #options: CommandClientOptions;
  readonly #decoder = new ReplyDecoder();
  #waiting: Waiting[] = [];
  #isClosed = false;

  private constructor(socket: Socket, options: CommandClientOptions) {
    this.#socket = socket;
    this.#options = options;
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => this.#received(chunk));
    socket.on('error', (error) => this.#ended(reasonOf(error)));
    socket.on('close', () => this.#ended('the server closed the connection'));
  }

  /** Rejects with KahunaError 'CONNECTION' if no connection can be made in time. */
  static connect(options: CommandClientOptions): Promise<CommandClient> {
    const { host, port, connectTimeoutMs, tls, signal } = options;
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const socket = tls === undefined ? createConnection({ host, port }) : connectTls({ ...tls, host, port });
      signal?.addEventListener('abort', () => socket.destroy(signal.reason as Error), { once: true });
      const timer = setTimeout(
        () => socket.destroy(new Error(`no answer within ${connectTimeoutMs} ms`)),
        connectTimeoutMs,
      );
      socket.once('error', (error: Error) => {
        clearTimeout(timer);
        reject(new KahunaError('CONNECTION', `cannot connect to ${host}:${port}: ${reasonOf(error)}`, error));
      });
      socket.once(tls === undefined ? 'connect' : 'secureConnect', () => {
        clearTimeout(timer);
        socket.removeAllListeners('error');
        resolve(new CommandClient(socket, options));
      });
    });
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /**
   * `words` have one character per byte. Rejects with KahunaError 'CONNECTION' if the connection ends before the reply.
   */
  call(words: readonly string[]): Promise<Reply> {
    if (this.#isClosed) return Promise.reject(new KahunaError('CONNECTION', 'not connected'));
    return new Promise((resolve, reject) => {
      this.#waiting.push({ name: words[0]?.toLowerCase() ?? '', resolve, reject });
      this.#socket.write(encodeRequest(words));
    });
  }

  close(): void {
    this.#ended('closed');
    this.#socket.destroy();
  }

  #received(chunk: Buffer): void {
    let replies: Reply[];
    try {
      replies = this.#decoder.push(chunk);
    } catch (error) {
      this.#ended(error instanceof Error ? `what the server sent is no reply: ${error.message}` : String(error));
      this.#socket.destroy();
      return;
    }
    for (const reply of replies) {
      const isAnswer = !(reply instanceof PushReply) || isConfirmation(reply, this.#waiting[0]);
      const waiting = isAnswer ? this.#waiting.shift() : undefined;
      if (waiting === undefined) this.#options.onUnsolicited?.(reply);
      else waiting.resolve(reply);
    }
  }

  #ended(reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { reject } of waiting) reject(new KahunaError('CONNECTION', reason));
    this.#options.onClose?.();
  }
}

/** In RESP3, the only reply to SUBSCRIBE and similar commands is a push that begins with the command's name. */
function isConfirmation({ items }: PushReply, waiting: Waiting | undefined): boolean {
  return waiting !== undefined && waiting.name.endsWith('subscribe') && items[0] === waiting.name;
}

export function encodeRequest(words: readonly string[]): Buffer {
  const parts = words.map((word) => `$${word.length}\r\n${word}\r\n`);
  return Buffer.from(`*${words.length}\r\n${parts.join('')}`, 'latin1');
}

/** An error that covers several addresses (localhost) has no message of its own. */
function reasonOf(error: Error): string {
  // OpenSSL's own message is mostly a location in its source code.
  if ('library' in error && 'reason' in error) return `TLS: ${String(error.reason)}`;
  if (error.message !== '') return error.message;
  return 'code' in error ? String(error.code) : error.name;
}
