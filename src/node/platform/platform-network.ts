/** TCP connections as an implementation of `Network`. */
import { writeSync } from 'node:fs';
import {
  connect as connectSocket,
  createServer,
  type LookupFunction,
  type OnReadOpts,
  type Server,
  Socket,
  type SocketConstructorOpts,
} from 'node:net';
import { pieceOf, pooledCopy } from '../../base/buffer-piece.ts';
import { withPort } from '../../base/host-port.ts';
import type {
  AcceptOptions,
  Connection,
  ConnectionHandler,
  Listener,
  ListenOptions,
  Network,
} from '../../base/platform.ts';
import { LookupProcess } from '../lookup-process.ts';
import { NameResolver } from '../name-resolver.ts';
import { NodeTimers } from './platform-time.ts';
import { UnansweredSockets } from './unanswered-sockets.ts';

/** Default idle time after which TCP checks whether the other side still exists, in ms. */
const KEEP_ALIVE_MS = 300_000;

/** All connections read into this buffer: handlers copy what they keep. Without it, each read allocates 64 KiB. */
const READ_MEMORY = new ArrayBuffer(64 * 1024);
const READ_BUFFER = Buffer.from(READ_MEMORY);
/** For a longer chunk, the cost of a stream does not matter. */
const DIRECT_BYTES_MAX = 16 * 1024;

const unanswered = new UnansweredSockets();

/** Receives the bytes of one socket. The socket needs it when it is made, the handler comes later. */
class Reader implements OnReadOpts {
  readonly buffer = READ_BUFFER;
  handler: ConnectionHandler | null = null;

  readonly callback = (bytes: number): boolean => {
    this.handler?.onData(pieceOf(READ_MEMORY, 0, bytes));
    return true;
  };
}

export class TcpConnection implements Connection {
  readonly remoteAddress: string;
  readonly localAddress: string;
  readonly #socket: Socket;
  /** Null for a socket that delivers its bytes as events, as those of TLS do. */
  readonly #reader: Reader | null;
  /** Negative if all bytes must pass through the stream, as those of TLS must. */
  readonly #descriptor: number;
  /** False if the stream is known to hold no bytes. Asking it touches several objects, and costs cache misses. */
  #mayHaveQueue = false;
  #corkCount = 0;
  #isProbed = false;

  constructor(socket: Socket, reader: Reader | null, keepAliveMs = KEEP_ALIVE_MS) {
    this.#socket = socket;
    this.#reader = reader;
    this.#descriptor = reader === null ? -1 : descriptorOf(socket);
    this.remoteAddress = withPort(socket.remoteAddress, socket.remotePort);
    this.localAddress = withPort(socket.localAddress, socket.localPort);
    socket.setNoDelay(true);
    socket.setKeepAlive(keepAliveMs > 0, keepAliveMs);
  }

  get bufferedBytes(): number {
    const bytes = this.#mayHaveQueue ? this.#socket.writableLength : 0;
    this.#mayHaveQueue = bytes > 0;
    return bytes;
  }

  attach(handler: ConnectionHandler): void {
    const socket = this.#socket;
    let failure: Error | undefined;
    if (this.#reader === null) socket.on('data', (chunk: Buffer) => handler.onData(chunk));
    else this.#reader.handler = handler;
    socket.on('drain', () => {
      handler.onDrain();
    });
    // Without a listener, an error would end the process. 'close' follows and informs the handler.
    socket.on('error', (error) => {
      failure = error;
    });
    socket.on('end', () => {
      if (handler.onEnd === undefined) socket.end();
      else handler.onEnd();
    });
    socket.on('close', () => {
      handler.onClose(failure);
    });
  }

  /**
   * Hot path (bench: compat/bench, SET without a pipeline). A stream creates a request object and schedules a callback
   * for each write, even if the kernel takes the bytes at once. So it gets only the bytes that must wait.
   */
  write(chunk: Uint8Array, isBorrowed = false): void {
    const written = this.#mayWriteDirectly(chunk) ? writeDirectly(this.#descriptor, chunk) : 0;
    if (written === chunk.length && written > 0) return;
    this.#mayHaveQueue = true;
    const rest = written === 0 ? chunk : chunk.subarray(written);
    this.#socket.write(isBorrowed ? pooledCopy(rest) : rest);
  }

  writeBorrowed(chunk: Uint8Array): void {
    this.write(chunk, true);
  }

  #mayWriteDirectly(chunk: Uint8Array): boolean {
    if (this.#descriptor < 0 || chunk.length > DIRECT_BYTES_MAX) return false;
    // A socket stops being writable before it closes its descriptor, whose number another file may get then.
    return this.#corkCount === 0 && this.bufferedBytes === 0 && this.#socket.writable;
  }

  cork(): void {
    this.#corkCount++;
    this.#socket.cork();
  }

  uncork(): void {
    this.#corkCount = Math.max(0, this.#corkCount - 1);
    this.#socket.uncork();
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  probeWhenIdle(idleMs: number): void {
    const socket = this.#socket;
    socket.setKeepAlive(true, idleMs);
    const descriptor = descriptorOf(socket);
    if (this.#isProbed || descriptor < 0) return;
    this.#isProbed = true;
    const stopWatching = unanswered.watch(descriptor, () => socket.destroy());
    socket.once('close', stopWatching);
  }

  end(): void {
    this.#socket.end();
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

/** Node.js has no public way to get it. Negative if the system has no descriptors for sockets. */
function descriptorOf(socket: Socket): number {
  return (socket as unknown as { _handle: { fd?: number } | null })._handle?.fd ?? -1;
}

/** Returns the number of bytes that the kernel has taken. Never blocks, because the socket does not. */
function writeDirectly(descriptor: number, chunk: Uint8Array): number {
  try {
    return writeSync(descriptor, chunk, 0, chunk.length, null);
  } catch (error) {
    if (!(error instanceof Error && 'syscall' in error)) throw error;
    // The socket is full or broken. The stream waits for space, or fails too and closes the connection.
    return 0;
  }
}

/**
 * Rewraps an accepted socket so that it calls the reader. Node.js has no public option for that on accepted sockets,
 * but the socket constructor takes the handle of another socket.
 */
function withReader(accepted: Socket, reader: Reader): Socket {
  const owner = accepted as unknown as { _handle: object | null };
  const handle = owner._handle;
  owner._handle = null;
  accepted.destroy();
  return new Socket({ handle, allowHalfOpen: true, onread: reader } as SocketConstructorOpts);
}

class TcpListener implements Listener {
  readonly port: number;
  readonly #server: Server;

  constructor(server: Server) {
    this.#server = server;
    const address = server.address();
    this.port = typeof address === 'object' && address !== null ? address.port : 0;
  }

  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.close(() => {
        resolve();
      });
    });
  }
}

const BACKLOG = 511;

const lookups = new LookupProcess();
const names = new NameResolver((host) => lookups.lookUp(host), new NodeTimers());

/** Rejects with KahunaError 'NAME' if the name has none. */
export async function addressesOf(host: string): Promise<string[]> {
  return (await names.resolve(host)).map(({ address }) => address);
}

/**
 * Resolves the name now, and returns the `lookup` option of a socket: the time for its connection excludes the look-up.
 */
export async function lookupOf(host: string): Promise<LookupFunction> {
  const addresses = await names.resolve(host);
  const [{ address, family }] = addresses;
  return (_host, { all }, done) => {
    // Asynchronous, like a real look-up: a connection error must find its listeners.
    setImmediate(() => (all === true ? done(null, [...addresses]) : done(null, address, family)));
  };
}

export async function bindServer(server: Server, { host: name, port }: ListenOptions): Promise<Listener> {
  const addresses = await names.resolve(name);
  // A link-local address cannot be bound without its interface.
  const host = (addresses.find(({ address }) => !address.startsWith('fe80:')) ?? addresses[0]).address;
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    // Each address family is bound separately, so `*` and `::*` can be used together.
    server.listen({ host, port, backlog: BACKLOG, ipv6Only: host.includes(':') }, () => {
      server.off('error', reject);
      // A failed accept (no descriptors) must not end the listener.
      server.on('error', () => undefined);
      resolve(new TcpListener(server));
    });
  });
}

/** Resolves at `event`; rejects with the socket's error, or when the time is over. */
export function whenConnected(
  socket: Socket,
  event: 'connect' | 'secureConnect',
  options: ListenOptions & { readonly timeoutMs: number },
): Promise<void> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      socket.destroy(new Error(`no connection to ${options.host}:${options.port} within ${options.timeoutMs} ms`));
    }, options.timeoutMs);
    const fail = (error: Error): void => {
      clearTimeout(timer);
      reject(error);
    };
    socket.once('error', fail);
    socket.once(event, () => {
      clearTimeout(timer);
      socket.off('error', fail);
      resolve();
    });
  });
}

export const nodeNetwork: Network = {
  listen(options: AcceptOptions, onConnection: (connection: Connection) => void): Promise<Listener> {
    const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, (socket) => {
      const reader = new Reader();
      onConnection(new TcpConnection(withReader(socket, reader), reader, options.keepAliveMs?.()));
    });
    return bindServer(server, options);
  },

  async connect(options: ListenOptions & { readonly timeoutMs: number }): Promise<Connection> {
    const reader = new Reader();
    const { host, port } = options;
    const socket = connectSocket({ host, port, lookup: await lookupOf(host), allowHalfOpen: true, onread: reader });
    await whenConnected(socket, 'connect', options);
    return new TcpConnection(socket, reader);
  },
};
