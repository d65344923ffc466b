/**
 * The data formats that the nodes read, and the protocol that they follow. During an upgrade, nodes of two builds run in one
 * cluster. A format that the earlier build cannot read may be written once every node has said that it reads it. Builds that
 * do not know these messages ignore them.
 *
 *   format:    u32 number
 *   protocol:  u32 number
 */
import { ByteReader } from '../../base/bytes.ts';
import type { NodeId } from '../../base/ids.ts';
import { DATA_FORMAT } from '../../storage/data/metadata.ts';
import type { Transport } from '../../transport/transport.ts';
import { MESSAGE_KINDS } from '../message-kinds.ts';

/** The first protocol of nodes that can do something which needs all nodes. Those of earlier builds follow protocol 0. */
export const PROTOCOLS = { leaving: 1, moves: 2, sleep: 3, halts: 3, ephemeral: 3 } as const;
const PROTOCOL = Math.max(...Object.values(PROTOCOLS));

export class DataFormats {
  readonly #transport: Pick<Transport, 'begin' | 'end'>;
  /** Nodes that have not said that they read the newest format. */
  readonly #silent: Set<NodeId>;
  readonly #protocols = new Map<NodeId, number>();

  constructor(transport: Pick<Transport, 'begin' | 'end'>, others: Iterable<NodeId>) {
    this.#transport = transport;
    this.#silent = new Set(others);
  }

  /** Every node reads the newest format. */
  get areNew(): boolean {
    return this.#silent.size === 0;
  }

  /** False if the node runs an earlier build, or has not said anything since it was connected. */
  follows(node: NodeId, protocol: number): boolean {
    return (this.#protocols.get(node) ?? 0) >= protocol;
  }

  /** True if the node has said that it follows an earlier protocol. That is remembered until it is connected again. */
  isBehind(node: NodeId, protocol: number): boolean {
    return (this.#protocols.get(node) ?? protocol) < protocol;
  }

  /** These are the other nodes now. */
  nodesChanged(others: readonly NodeId[]): void {
    for (const node of this.#silent) if (!others.includes(node)) this.#silent.delete(node);
  }

  /** The node may have been started again, with an earlier build. */
  linkUp(node: NodeId): void {
    this.#silent.add(node);
    this.#protocols.delete(node);
    this.#tell(node, MESSAGE_KINDS.format, DATA_FORMAT);
    this.#tell(node, MESSAGE_KINDS.protocol, PROTOCOL);
  }

  #tell(node: NodeId, kind: number, number: number): void {
    const writer = this.#transport.begin(node, kind, false);
    if (writer === null) return;
    writer.u32(number);
    this.#transport.end(node);
  }

  /** Throws KahunaError 'BYTES_MALFORMED'. */
  received(from: NodeId, payload: Uint8Array): void {
    const reader = new ByteReader(payload);
    if (reader.u32() >= DATA_FORMAT) this.#silent.delete(from);
  }

  /** Throws KahunaError 'BYTES_MALFORMED'. */
  protocolTold(from: NodeId, payload: Uint8Array): void {
    this.#protocols.set(from, new ByteReader(payload).u32());
  }
}
