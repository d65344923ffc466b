/**
 * The admin service: GET /metrics (Prometheus text), /healthz (the event loop runs), /readyz (it can serve clients),
 * and the console (console/routes.ts).
 *
 * A small HTTP/1.1 responder over the platform's connections, so that it runs in the simulator too: one request per
 * connection, no body, no keep-alive, a head of at most HTTP_HEAD_BYTES_MAX that must arrive within HTTP_HEAD_MS_MAX.
 *
 * A failed health check restarts the node, so other connections must not keep one out. At HTTP_CONNECTIONS_MAX, a new
 * connection replaces the one that has waited longest for its client. There always is such a connection, because fewer
 * than that may wait for the console.
 */
import { KahunaError, messageOf } from '../../base/errors.ts';
import type { Connection, ConnectionHandler, Listener, TimerHandle } from '../../base/platform.ts';
import { listenAddresses } from '../../config/network-settings.ts';
import { methodsAt, WebConsole } from '../console/routes.ts';
import { HTTP_CONNECTIONS_MAX, HTTP_CONSOLE_REQUESTS_MAX, HTTP_HEAD_BYTES_MAX, HTTP_HEAD_MS_MAX } from '../limits.ts';
import type { ServerComponents } from '../server-components.ts';
import { type Answer, encodeAnswer, type HttpRequest, parseRequest, plain } from './http-messages.ts';
import { renderMetrics } from './metrics.ts';
import { connectedReplicas } from './partition-health.ts';

/** Time for the commands behind a page of the console. */
const ANSWER_MS_MAX = 15_000;

/** Each open connection is in one of these sets, which have the oldest first. */
interface OpenConnections {
  /** The client has yet to send its request, or to read the answer and close. */
  readonly awaitingClient: Set<AdminConnection>;
  readonly awaitingConsole: Set<AdminConnection>;
}

export class AdminService {
  readonly #server: ServerComponents;
  readonly #console: WebConsole;
  readonly #listeners: Listener[] = [];
  readonly #open: OpenConnections = { awaitingClient: new Set(), awaitingConsole: new Set() };

  constructor(server: ServerComponents) {
    this.#server = server;
    this.#console = new WebConsole(server);
  }

  /** The port that was bound; 0 if there is no service. */
  get port(): number {
    return this.#listeners[0]?.port ?? 0;
  }

  /** Does nothing if `admin-port` is 0. Rejects with KahunaError 'LISTEN'. */
  async start(): Promise<void> {
    const { log, platform, settings } = this.#server;
    const port = settings.values['admin-port'];
    if (port === 0) return;
    for (const { host, isOptional } of listenAddresses(settings.values['admin-bind'])) {
      try {
        this.#listeners.push(
          await platform.network.listen({ host, port }, (connection) => {
            this.#accept(connection);
          }),
        );
        log.info('the admin service is up', { host, port });
      } catch (error) {
        if (isOptional) continue;
        await this.close();
        throw new KahunaError(
          'LISTEN',
          `cannot serve the admin service on ${host}:${port}: ${messageOf(error)}`,
          error,
        );
      }
    }
    this.#console.start();
  }

  async close(): Promise<void> {
    this.#console.stop();
    for (const connection of [...this.#open.awaitingClient, ...this.#open.awaitingConsole]) connection.abandon();
    await Promise.all(this.#listeners.splice(0).map((listener) => listener.close()));
  }

  #accept(connection: Connection): void {
    const { awaitingClient, awaitingConsole } = this.#open;
    const [oldest] = awaitingClient;
    if (awaitingClient.size + awaitingConsole.size >= HTTP_CONNECTIONS_MAX) oldest?.abandon();
    connection.attach(new AdminConnection(this.#server, this.#console, connection, this.#open));
  }
}

/** One request and its answer. */
class AdminConnection implements ConnectionHandler {
  readonly #server: ServerComponents;
  readonly #console: WebConsole;
  readonly #connection: Connection;
  readonly #open: OpenConnections;
  /**
   * Limits the time until the request has arrived, then until it is answered, then until the client has closed its end.
   */
  #timer: TimerHandle;
  #head = '';
  #isReceived = false;
  /** Aborted when the answer is sent or the client has left: work for the request ends then. */
  readonly #done = new AbortController();

  constructor(server: ServerComponents, webConsole: WebConsole, connection: Connection, open: OpenConnections) {
    this.#server = server;
    this.#console = webConsole;
    this.#connection = connection;
    this.#open = open;
    this.#moveTo(open.awaitingClient);
    this.#timer = server.platform.timers.after(HTTP_HEAD_MS_MAX, () => {
      this.#answer(plain(408, 'the request did not arrive in time'), true);
    });
  }

  onData(chunk: Buffer): void {
    if (this.#isReceived || this.#done.signal.aborted) return;
    this.#head += chunk.toString('latin1');
    const end = this.#head.indexOf('\r\n\r\n');
    if (end === -1 && this.#head.length <= HTTP_HEAD_BYTES_MAX) return;
    if (end === -1 || end > HTTP_HEAD_BYTES_MAX) {
      this.#answer(plain(431, 'the request head is too large'), true);
      return;
    }
    this.#isReceived = true;
    const request = parseRequest(this.#head.slice(0, end));
    if (request === null) this.#answer(plain(400, 'this is no HTTP/1.1 request'), true);
    else if (methodsAt(request.path).includes(request.method)) void this.#serve(request);
    else this.#answer(plain(405, `only ${methodsAt(request.path).join(' or ')} is served`), request.method !== 'HEAD');
  }

  onDrain(): void {
    // Responses are small, and the connection has already been ended.
  }

  onClose(): void {
    this.#timer.cancel();
    this.#done.abort();
    this.#moveTo(null);
  }

  /** Frees its place at once, although the socket reports its end later. */
  abandon(): void {
    this.onClose();
    this.#connection.destroy();
  }

  /** Never rejects. */
  async #serve(request: HttpRequest): Promise<void> {
    const hasBody = request.method !== 'HEAD';
    try {
      this.#answer(probe(this.#server, request.path) ?? (await this.#askConsole(request)), hasBody);
    } catch (error) {
      this.#server.log.error('the admin service failed', { path: request.path, error: messageOf(error) });
      this.#answer(plain(500, 'the node failed to answer; see its log for the cause'), hasBody);
    }
  }

  async #askConsole(request: HttpRequest): Promise<Answer> {
    const { awaitingConsole } = this.#open;
    if (awaitingConsole.size >= HTTP_CONSOLE_REQUESTS_MAX) return plain(503, 'The console has too many requests.');
    this.#moveTo(awaitingConsole);
    this.#limit(ANSWER_MS_MAX, () => {
      this.#answer(plain(503, 'The node did not answer in time.'), request.method !== 'HEAD');
    });
    const answer = await this.#console.answer(request, { peer: this.#connection, signal: this.#done.signal });
    return answer ?? plain(404, 'there are /metrics, /healthz, /readyz, and the console at /');
  }

  #answer(answer: Answer, hasBody: boolean): void {
    if (this.#done.signal.aborted) return;
    this.#done.abort();
    this.#moveTo(this.#open.awaitingClient);
    this.#limit(HTTP_HEAD_MS_MAX, () => {
      this.#connection.destroy();
    });
    this.#connection.write(encodeAnswer(answer, hasBody));
    this.#connection.end();
  }

  #moveTo(set: Set<AdminConnection> | null): void {
    this.#open.awaitingClient.delete(this);
    this.#open.awaitingConsole.delete(this);
    set?.add(this);
  }

  #limit(ms: number, onOver: () => void): void {
    this.#timer.cancel();
    this.#timer = this.#server.platform.timers.after(ms, onOver);
  }
}

/** The answers for monitoring programs, which need no password; null for other paths. */
function probe(server: ServerComponents, path: string): Answer | null {
  switch (path) {
    case '/metrics':
      return { status: 200, type: 'text/plain; version=0.0.4; charset=utf-8', body: renderMetrics(server) };
    case '/healthz':
      return plain(200, 'ok');
    case '/readyz':
      if (server.port() === 0) return plain(503, 'clients are not accepted');
      if (server.cluster.health.state === 'stalled-disk') return plain(503, 'the disk has stalled');
      if (server.cluster.ephemeral.isRestoring) return plain(503, 'the ephemeral keys and locks are not restored yet');
      if (!server.cluster.isReady) return plain(503, 'a partition on this node has no leader yet');
      // A rolling restart must not stop the next node while this one cannot stand in for it.
      if (server.cluster.isRestoring) return plain(503, 'a replica on this node is not restored yet');
      return server.cluster.hasCaughtUp ? plain(200, 'ready') : plain(503, 'a replica on this node is catching up');
    case '/readyz/replicas':
      return probeReplicas(server);
    default:
      return null;
  }
}

/** It concerns the whole cluster, so it must not decide which nodes get clients. */
function probeReplicas({ cluster }: ServerComponents): Answer {
  const nodes = cluster.nodes();
  if (cluster.partitions().some(({ replicas }) => connectedReplicas(replicas, nodes) < replicas.length))
    return plain(503, 'a replica in the cluster is not connected');
  return cluster.lags.length === 0 ? plain(200, 'ready') : plain(503, 'a replica in the cluster is behind');
}
