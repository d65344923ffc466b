/**
 * One address for all nodes, as a service of Kubernetes or HAProxy gives it: each connection goes to the next node that
 * accepts it. A connection that ends is not moved; the client connects again.
 */
import { connect, createServer, type Server, type Socket } from 'node:net';

import type { Endpoint } from '../../harness/deployment.ts';
import { freePorts } from '../../harness/ports.ts';

export class Balancer implements Endpoint {
  readonly name = 'balancer';
  readonly host = '127.0.0.1';
  readonly port: number;
  /** This node gets no new connections. */
  excluded: Endpoint | null = null;
  readonly #nodes: readonly Endpoint[];
  readonly #server: Server;
  readonly #clients = new Set<Socket>();
  #next = 0;

  private constructor(port: number, nodes: readonly Endpoint[]) {
    this.port = port;
    this.#nodes = nodes;
    this.#server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
      this.#clients.add(client);
      client.on('error', () => undefined).once('close', () => this.#clients.delete(client));
      this.#join(client, this.#nodes.length);
    });
  }

  static async open(nodes: readonly Endpoint[]): Promise<Balancer> {
    const [port = 0] = await freePorts(1);
    const balancer = new Balancer(port, nodes);
    await new Promise<void>((resolve, reject) => {
      balancer.#server.once('error', reject).listen({ host: balancer.host, port }, resolve);
    });
    return balancer;
  }

  #join(client: Socket, attemptsLeft: number): void {
    const nodes = this.#nodes.filter((one) => one !== this.excluded);
    const node = nodes[this.#next++ % nodes.length];
    if (node === undefined || attemptsLeft === 0) {
      client.destroy();
      return;
    }
    const server = connect({ host: node.host, port: node.port, allowHalfOpen: true, noDelay: true });
    const refused = (): void => this.#join(client, attemptsLeft - 1);
    server.once('error', refused);
    server.once('connect', () => {
      server.off('error', refused).on('error', () => client.destroy());
      client.pipe(server).pipe(client);
      client.once('close', () => server.destroy());
    });
  }

  close(): void {
    this.#server.close();
    for (const client of this.#clients) client.destroy();
  }
}
