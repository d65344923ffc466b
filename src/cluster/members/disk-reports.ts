/**
 * Notifies the other nodes when this node is low on disk space, and stores their reports. A node with plenty of space
 * sends nothing. Neither does a build that does not know the message, which also ignores the reports of others.
 *
 *   diskSpace:  u8 position in DISK_LEVELS | u32 size of the longest write that fits
 */
import { ByteReader } from '../../base/bytes.ts';
import type { NodeId } from '../../base/ids.ts';
import type { ClusterDisks } from '../../partition/replica/replica-disk.ts';
import { DISK_LEVELS, type DiskReport, type DiskSpace } from '../../storage/space/disk-space.ts';
import type { Transport } from '../../transport/transport.ts';
import { MESSAGE_KINDS } from '../message-kinds.ts';

/** No write is that long. */
const PLENTY: DiskReport = { level: 'ok', writeBytesMax: 1024 * 1024 * 1024 };
/** A change of the size by a smaller fraction is not reported. */
const CHANGE_MIN = 1 / 8;

export class DiskReports implements ClusterDisks {
  readonly own: DiskSpace;
  readonly reports = new Map<NodeId, DiskReport>();
  readonly #transport: Pick<Transport, 'begin' | 'end' | 'isUp' | 'flush'>;
  /** By connected node: what it believes about this one. */
  readonly #told = new Map<NodeId, DiskReport>();

  constructor(own: DiskSpace, transport: Pick<Transport, 'begin' | 'end' | 'isUp' | 'flush'>) {
    this.own = own;
    this.#transport = transport;
  }

  isConnected(node: NodeId): boolean {
    return this.#transport.isUp(node);
  }

  /** True unless the other node has said that it is below its reserve. */
  hasSpace(node: NodeId): boolean {
    return (this.reports.get(node) ?? PLENTY).level === 'ok';
  }

  linkUp(node: NodeId): void {
    this.reports.delete(node);
    this.#told.set(node, PLENTY);
    this.tell();
  }

  linkDown(node: NodeId): void {
    this.reports.delete(node);
    this.#told.delete(node);
  }

  /** Sends a report to each node whose knowledge is out of date. */
  tell(): void {
    const { level } = this.own;
    const writeBytesMax = Math.min(this.own.writeBytesMax, PLENTY.writeBytesMax);
    for (const [node, told] of this.#told) {
      const isClose = Math.abs(writeBytesMax - told.writeBytesMax) <= CHANGE_MIN * told.writeBytesMax;
      if (level === told.level && isClose) continue;
      const writer = this.#transport.begin(node, MESSAGE_KINDS.diskSpace, false);
      if (writer === null) continue;
      writer.u8(DISK_LEVELS.indexOf(level));
      writer.u32(writeBytesMax);
      this.#transport.end(node);
      this.#transport.flush();
      this.#told.set(node, { level, writeBytesMax });
    }
  }

  /** Throws KahunaError 'BYTES_MALFORMED'. */
  received(from: NodeId, payload: Uint8Array): void {
    const reader = new ByteReader(payload);
    const level = DISK_LEVELS[reader.u8()] ?? 'critical';
    this.reports.set(from, { level, writeBytesMax: reader.u32() });
  }
}
