/**
 * Notifies the other nodes when this node is low on disk space, and stores their reports. A node with plenty of space
 * sends nothing. Neither does a build that does not know the message, which also ignores the reports of others.
 */
import type { NodeId } from '../../../base/ids.ts';
import * as s from '../../../base/schema.ts';
import type { ClusterDisks } from '../../../partition/replica/replica-disk.ts';
import { DISK_LEVELS, type DiskReport, type DiskSpace } from '../../../storage/space/disk-space.ts';
import { defineMessage } from '../../message-table.ts';
import type { Messenger } from '../../messenger.ts';

/** A level that only a later release knows counts as the worst. */
const LEVEL = s.map(
  s.u8,
  (at) => DISK_LEVELS[at] ?? 'critical',
  (level) => DISK_LEVELS.indexOf(level),
);

const DISK_SPACE = defineMessage({
  name: 'diskSpace',
  kind: 90,
  since: 'advisory',
  schema: s.struct({ level: LEVEL, writeBytesMax: s.u32 }),
});

/** No write is that long. */
const PLENTY: DiskReport = { level: 'ok', writeBytesMax: 1024 * 1024 * 1024 };
/** A change of the size by a smaller fraction is not reported. */
const CHANGE_MIN = 1 / 8;

export class DiskReports implements ClusterDisks {
  readonly own: DiskSpace;
  readonly reports = new Map<NodeId, DiskReport>();
  readonly #messenger: Messenger;
  /** By connected node: what it believes about this one. */
  readonly #told = new Map<NodeId, DiskReport>();

  constructor(own: DiskSpace, messenger: Messenger) {
    this.own = own;
    this.#messenger = messenger;
    messenger.on(DISK_SPACE, (from, report) => this.reports.set(from, report));
    messenger.onLinkUp((node) => {
      this.#told.set(node, PLENTY);
      this.tell();
    });
    messenger.onLinkDown((node) => {
      this.reports.delete(node);
      this.#told.delete(node);
    });
  }

  isConnected(node: NodeId): boolean {
    return this.#messenger.isUp(node);
  }

  /** True unless the other node has said that it is below its reserve. */
  hasSpace(node: NodeId): boolean {
    return (this.reports.get(node) ?? PLENTY).level === 'ok';
  }

  /** Sends a report to each node whose knowledge is out of date. */
  tell(): void {
    const { level } = this.own;
    const writeBytesMax = Math.min(this.own.writeBytesMax, PLENTY.writeBytesMax);
    for (const [node, told] of this.#told) {
      const isClose = Math.abs(writeBytesMax - told.writeBytesMax) <= CHANGE_MIN * told.writeBytesMax;
      if (level === told.level && isClose) continue;
      const report = { level, writeBytesMax };
      if (this.#messenger.send(node, DISK_SPACE, report)) this.#told.set(node, report);
    }
  }
}
