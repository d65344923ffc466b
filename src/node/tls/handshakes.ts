/** TLS handshakes, of accepted connections and of those to other nodes. */
import { createServer, type Socket } from 'node:net';
import type { SecureContext, Server, TlsOptions, TLSSocket } from 'node:tls';
import { withPort } from '../../base/host-port.ts';
import type { AcceptOptions, Connection, Listener, ListenOptions } from '../../base/platform.ts';
import { bindServer, lookupOf, TcpConnection, whenConnected } from '../platform/platform-network.ts';
import { tlsModule } from './credentials.ts';

const HANDSHAKE_MS_MAX = 10_000;
const HANDSHAKES_DEFAULT_MAX = 128;

export type OnFailure = (address: string, reason: string) => void;

interface AcceptorHost {
  /** The same object until certificates change; undefined while there are none. */
  readonly tlsOptions: () => TlsOptions | undefined;
  readonly onConnection: (connection: Connection) => void;
  readonly onFailure: OnFailure;
  /** The last bytes for a peer whose certificate is missing or wrong. */
  readonly refusal: Uint8Array;
}

class TlsConnection extends TcpConnection {
  readonly tls: { readonly commonName: string | null };

  constructor(socket: TLSSocket, keepAliveMs?: number) {
    super(socket, null, keepAliveMs);
    // Only now, so that a peer that leaves during the handshake frees its socket at once.
    socket.allowHalfOpen = true;
    const { subject }: { subject?: { CN?: unknown } } = socket.authorized ? socket.getPeerCertificate() : {};
    // Several common names are an array, and identify no user.
    this.tls = { commonName: typeof subject?.CN === 'string' ? subject.CN : null };
  }
}

/** One TLS port. Handshakes are bounded in number and time, since `maxclients` and `timeout` do not see them. */
export class TlsAcceptor {
  readonly #options: AcceptOptions;
  readonly #host: AcceptorHost;
  /** Oldest first, by the addresses of both ends: node:tls does not report which socket it has wrapped. */
  readonly #pending = new Map<string, { readonly socket: Socket; readonly timer: NodeJS.Timeout }>();
  /** New certificates get a new server, and so new ticket keys: no session outlives the trust in its authority. */
  readonly #servers = new WeakMap<TlsOptions, Server>();

  constructor(options: AcceptOptions, host: AcceptorHost) {
    this.#options = options;
    this.#host = host;
  }

  async listen(): Promise<Listener> {
    const listener = await bindServer(
      createServer((socket) => this.#begin(socket)),
      this.#options,
    );
    return {
      port: listener.port,
      close: () => {
        for (const ends of this.#pending.keys()) this.#take(ends)?.destroy();
        return listener.close();
      },
    };
  }

  #begin(socket: Socket): void {
    const tlsOptions = this.#host.tlsOptions();
    if (tlsOptions === undefined || socket.remoteAddress === undefined) {
      socket.destroy();
      return;
    }
    const ends = endsOf(socket);
    this.#take(ends)?.destroy();
    // The oldest is dropped, so that silent connections cannot lock others out.
    for (const oldest of this.#pending.keys()) {
      if (this.#pending.size < (this.#options.handshakesMax?.() ?? HANDSHAKES_DEFAULT_MAX)) break;
      this.#giveUp(oldest, 'too many handshakes at once');
    }
    const timer = setTimeout(() => this.#giveUp(ends, 'the handshake took too long'), HANDSHAKE_MS_MAX);
    this.#pending.set(ends, { socket, timer });
    socket.once('close', () => {
      if (this.#pending.get(ends)?.socket === socket) this.#take(ends);
    });
    socket.setNoDelay(true);
    (this.#servers.get(tlsOptions) ?? this.#createServer(tlsOptions)).emit('connection', socket);
  }

  #createServer(tlsOptions: TlsOptions): Server {
    // `#finish` refuses certificates: node:tls would close the socket before its address can be logged.
    const server = tlsModule().createServer({ ...tlsOptions, rejectUnauthorized: false }, (socket) => {
      this.#finish(socket, tlsOptions.rejectUnauthorized === true);
    });
    server.on('tlsClientError', (error, socket) => {
      if (!isOfNetwork(error)) this.#host.onFailure(addressOf(socket), reasonOf(error));
      socket.destroy();
    });
    this.#servers.set(tlsOptions, server);
    return server;
  }

  #finish(socket: TLSSocket, needsCertificate: boolean): void {
    // node:tls leaves a socket open after an error of the protocol.
    socket.on('error', () => socket.destroy());
    const ends = endsOf(socket);
    if (!this.#pending.has(ends)) {
      socket.destroy();
      return;
    }
    const objection = objectionTo(socket, needsCertificate);
    if (objection === null) {
      this.#take(ends);
      this.#host.onConnection(new TlsConnection(socket, this.#options.keepAliveMs?.()));
      return;
    }
    this.#host.onFailure(addressOf(socket), objection);
    // After an abrupt close redis-cli exits without a message. The socket stays pending, and so within the bounds.
    socket.resume().end(this.#host.refusal);
  }

  #giveUp(ends: string, reason: string): void {
    const socket = this.#take(ends);
    if (socket === undefined) return;
    this.#host.onFailure(addressOf(socket), reason);
    socket.destroy();
  }

  #take(ends: string): Socket | undefined {
    const pending = this.#pending.get(ends);
    this.#pending.delete(ends);
    clearTimeout(pending?.timer);
    return pending?.socket;
  }
}

/** As in Redis, the other node's certificate needs a trusted authority, but no particular name. */
export async function connectTls(
  options: ListenOptions & { readonly timeoutMs: number },
  secureContext: SecureContext,
  onFailure: OnFailure,
): Promise<Connection> {
  const { host, port } = options;
  const socket = tlsModule().connect({
    host,
    port,
    lookup: await lookupOf(host),
    secureContext,
    rejectUnauthorized: true,
    checkServerIdentity: () => undefined,
  });
  // A node that cannot be reached at all is not a TLS failure.
  socket.once('connect', () => {
    socket.on('error', (error: Error) => {
      if (!socket.authorized) onFailure(withPort(host, port), reasonOf(error));
      socket.destroy();
    });
  });
  await whenConnected(socket, 'secureConnect', options);
  return new TlsConnection(socket);
}

function objectionTo(socket: TLSSocket, needsCertificate: boolean): string | null {
  // Asked first, because a resumed session without a certificate counts as authorized.
  if (!Object.hasOwn(socket.getPeerCertificate(), 'raw')) return needsCertificate ? 'no certificate' : null;
  return socket.authorized ? null : String(socket.authorizationError);
}

const addressOf = (socket: Socket): string => withPort(socket.remoteAddress, socket.remotePort);
const endsOf = (socket: Socket): string => `${addressOf(socket)} ${socket.localAddress ?? ''}`;

/** Health checks connect and leave. */
const isOfNetwork = (error: Error): boolean => 'code' in error && error.code === 'ECONNRESET';

/** OpenSSL's message has addresses and source files around the reason. */
const reasonOf = (error: Error): string =>
  'reason' in error && typeof error.reason === 'string' ? error.reason : error.message;
