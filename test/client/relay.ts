/** A relay between clients and nodes that loses or replaces replies. A new connection goes to the port given then. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

export class Relay {
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer({ noDelay: true }, (client) => this.#serve(client));
  readonly #target: () => number;
  #trap: { word: string; instead: string } | null = null;
  lostReplies = 0;
  /** Requests vanish. */
  isSilent = false;
  /** Requests with this word vanish. */
  ignoredWord: string | null = null;
  /** The answer to all requests, which do not reach the node. */
  refusal: string | null = null;

  constructor(target: () => number) {
    this.#target = target;
  }

  async listen(): Promise<number> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  /** The server runs the next request with this word. The client gets `instead`, and its connection ends. */
  loseReplyTo(word: string, instead = ''): void {
    this.#trap = { word, instead };
  }

  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    this.#server.close();
    this.cut();
  }

  #serve(client: Socket): void {
    const node = connect({ host: '127.0.0.1', port: this.#target(), noDelay: true });
    let instead: string | null = null;
    client.on('data', (bytes) => {
      if (this.#trap !== null && bytes.includes(this.#trap.word)) {
        instead = this.#trap.instead;
        this.#trap = null;
      }
      if (this.ignoredWord !== null && bytes.includes(this.ignoredWord)) return;
      if (this.refusal !== null) client.write(this.refusal);
      else if (!this.isSilent) node.write(bytes);
    });
    node.on('data', (bytes) => {
      client.write(instead ?? bytes);
      if (instead === null) return;
      this.lostReplies++;
      node.destroy();
    });
    for (const [socket, other] of [
      [client, node],
      [node, client],
    ]) {
      this.#sockets.add(socket);
      socket.on('error', () => other.end()).on('close', () => other.end());
    }
  }
}
