/**
 * The interface between the components of a node and its links. A component sends the messages that it has defined
 * (message-table.ts), and registers its handlers when it is created. An error that a decoder or a handler throws closes
 * the link.
 *
 * Hot path: every message of another node passes `received`.
 */
import { assert } from '../base/assert.ts';
import type { ByteWriter } from '../base/bytes.ts';
import type { NodeId } from '../base/ids.ts';
import type { Clock, Timers } from '../base/platform.ts';
import { decode } from '../base/schema.ts';
import type { Transport } from '../transport/transport.ts';
import type { MessageSpec } from './message-table.ts';

/** The payload is valid during the call only, unless `isOwned`: then it belongs to the handler. */
type PayloadHandler = (from: NodeId, payload: Buffer, isOwned: boolean) => void;
type LinkListener = (node: NodeId) => void;
type Links = Pick<Transport, 'begin' | 'end' | 'flush'>;

export class Messenger {
  readonly platform: { readonly clock: Clock; readonly timers: Timers };
  readonly #links: Links;
  /** By kind. */
  readonly #handlers = new Array<PayloadHandler | null>(256).fill(null);
  readonly #upListeners: LinkListener[] = [];
  readonly #downListeners: LinkListener[] = [];
  #connected: readonly NodeId[] = [];
  #isFlushScheduled = false;

  constructor(platform: Messenger['platform'], links: Links) {
    this.platform = platform;
    this.#links = links;
  }

  /** The nodes to which there is a link. */
  get connected(): readonly NodeId[] {
    return this.#connected;
  }

  isUp(node: NodeId): boolean {
    return this.#connected.includes(node);
  }

  /**
   * Sends the message at the end of this tick. Returns false if there is no link, or if a congested link has dropped
   * it. `streamKey` selects one of the streams of the spec.
   */
  send<T>(to: NodeId, spec: MessageSpec<T>, message: NoInfer<T>, streamKey = 0): boolean {
    const writer = this.begin(to, spec, streamKey);
    if (writer === null) return false;
    spec.schema.write(writer, message);
    this.end(to);
    return true;
  }

  /** Like `send`, for a payload that is written by hand. Unless the result is null, write to it and call `end`. */
  begin(to: NodeId, { kind, mayBeLost, stream }: MessageSpec<unknown>, streamKey = 0): ByteWriter | null {
    return this.#links.begin(to, kind, mayBeLost === true, stream === undefined ? 0 : stream(streamKey));
  }

  end(to: NodeId): void {
    this.#links.end(to);
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    this.platform.timers.endOfTick(this.#flushScheduled, true);
  }

  readonly #flushScheduled = (): void => {
    this.#isFlushScheduled = false;
    this.flush();
  };

  /** Sends the messages of this tick now. */
  flush(): void {
    this.#links.flush();
  }

  /** Sends the messages of `write` right after it, which saves an idle node another tick of the event loop. */
  sendAtOnce(write: () => void): void {
    const wasScheduled = this.#isFlushScheduled;
    this.#isFlushScheduled = true;
    write();
    this.#isFlushScheduled = wasScheduled;
    this.flush();
  }

  /** Byte arrays in the message are valid during the call only, unless its schema copies them. */
  on<T>(spec: MessageSpec<T>, handle: (from: NodeId, message: T) => void): void {
    this.onPayload(spec, (from, payload) => handle(from, decode(spec.schema, payload)));
  }

  /** Like `on`, for a handler that decodes the payload itself. */
  onPayload({ kind, name }: MessageSpec<unknown>, handle: PayloadHandler): void {
    assert(this.#handlers[kind] === null, `the message ${name} has two handlers`);
    this.#handlers[kind] = handle;
  }

  /** Listeners are called in the order of their registration. */
  onLinkUp(listener: LinkListener): void {
    this.#upListeners.push(listener);
  }

  onLinkDown(listener: LinkListener): void {
    this.#downListeners.push(listener);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Events of the transport

  /** Ignores kinds without a handler: those of later releases, of the greeting, and of the link itself. */
  received(from: NodeId, kind: number, payload: Buffer, isOwned = false): void {
    this.#handlers[kind]?.(from, payload, isOwned);
  }

  linkUp(node: NodeId): void {
    this.#connected = [...this.#connected, node];
    for (const listener of this.#upListeners) listener(node);
  }

  linkDown(node: NodeId): void {
    this.#connected = this.#connected.filter((other) => other !== node);
    for (const listener of this.#downListeners) listener(node);
  }
}
