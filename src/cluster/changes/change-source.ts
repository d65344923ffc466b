/**
 * The changes that this node commits as a leader, for the nodes that have asked for them. While there is no subscriber,
 * nothing is collected.
 *
 * Bound: a subscription ends if its node consumes reports too slowly, or if an entry has very many changes. The node is
 * notified and subscribes again.
 */
import type { GroupId, LogIndex, NodeId, Timestamp } from '../../base/ids.ts';
import type { Timers } from '../../base/platform.ts';
import { encode } from '../../base/schema.ts';
import type { Authors } from '../../partition/leader/change-authors.ts';
import type { CommittedChanges } from '../../partition/records/changes/committed-changes.ts';
import type { MissedChanges } from '../../partition/replica/missed-changes.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { ENTRY_TYPES, type Entry } from '../../raft/types.ts';
import type { Messenger } from '../messenger.ts';
import {
  FENCE,
  type Fence,
  REPORT,
  REPORT_CONTENT,
  REPORT_HEAD,
  type Report,
  type ReportContent,
  TAKEN,
  WANTED,
  type Wanted,
} from './changes-codec.ts';

/** Reports on their way to one node, in bytes. */
export const UNTAKEN_BYTES_MAX = 16 * 1024 * 1024;
/** Memory of the changes of one entry. */
const ENTRY_CHANGES_BYTES_MAX = 8 * 1024 * 1024;
const ENDED = encode(REPORT_CONTENT, { kind: 'ended' });

/** The members of a replica that are needed to read its changes. */
export interface SourceReplica extends Pick<Replica, 'group' | 'term' | 'isServing' | 'commitIndex'> {
  readonly data: Pick<Replica['data'], 'historyFloor'>;
  readonly leadership: Pick<Replica['leadership'], 'leaderState'>;
  readonly commits: Pick<Replica['commits'], 'handedIndex' | 'onCommit' | 'nextChanges'> & {
    missedChanges(after: Timestamp): Pick<MissedChanges, 'next' | 'isAtEnd'> | null;
  };
}

export interface ChangeSourceHost {
  readonly node: NodeId;
  readonly timers: Timers;
  readonly messenger: Messenger;
  readonly replicas: Pick<ReadonlyMap<GroupId, SourceReplica>, 'get'>;
  /** A report for this node itself. */
  reported(report: Report): void;
}

/**
 * A subscriber that is catching up: it gets the missed changes in batches, in addition to those that commit meanwhile.
 */
interface Late {
  readonly missed: Pick<MissedChanges, 'next' | 'isAtEnd'>;
  /** These are answered after the last batch. */
  readonly fences: Fence[];
}

interface Feed {
  readonly replica: SourceReplica;
  readonly changes: CommittedChanges;
  /** The number of each node's subscription. */
  readonly subscribers: Map<NodeId, number>;
  readonly late: Map<NodeId, Late>;
  /** Fences behind entries that have committed and are not read yet, in order. */
  readonly fences: { readonly index: LogIndex; readonly node: NodeId; readonly fence: Fence }[];
}

export class ChangeSource {
  readonly #host: ChangeSourceHost;
  readonly #feeds = new Map<GroupId, Feed>();
  readonly #untakenBytes = new Map<NodeId, number>();

  constructor(host: ChangeSourceHost) {
    this.#host = host;
    const { messenger } = host;
    messenger.on(WANTED, (from, wanted) => this.wanted(from, wanted));
    messenger.on(FENCE, (from, fence) => this.fence(from, fence));
    messenger.on(TAKEN, (from, bytes) => {
      this.#untakenBytes.set(from, Math.max(0, (this.#untakenBytes.get(from) ?? 0) - bytes));
    });
    messenger.onLinkDown((node) => {
      this.#untakenBytes.delete(node);
      for (const group of [...this.#feeds.keys()]) this.#remove(group, node);
    });
  }

  wanted(from: NodeId, { group, term, number, after }: Wanted): void {
    if (number === 0) {
      this.#remove(group, from);
      return;
    }
    const replica = this.#host.replicas.get(group);
    if (replica?.isServing !== true || replica.term !== term) {
      this.#send(group, [[from, number]], { kind: 'ended' });
      return;
    }
    const feed = this.#feeds.get(group) ?? this.#begin(replica);
    feed.subscribers.set(from, number);
    feed.late.delete(from);
    // The log may begin before the history, as after a restore. The subscriber's revision is then of another history.
    const isKept = after > 0 && after >= replica.data.historyFloor;
    const missed = isKept ? replica.commits.missedChanges(after) : null;
    const floor = after > 0 && !isKept ? replica.data.historyFloor : 0;
    const began = missed === null ? Math.max(floor, feed.changes.lastTimestamp) : after;
    const late = missed === null ? null : { missed, fences: [] };
    if (late !== null) feed.late.set(from, late);
    this.#send(group, [[from, number]], { kind: 'began', from: began });
    if (late !== null) this.#tellMissed(feed, from, late);
  }

  #tellMissed(feed: Feed, node: NodeId, late: Late): void {
    const { group } = feed.replica;
    const number = feed.subscribers.get(node);
    // It may have subscribed again.
    if (number === undefined || feed.late.get(node) !== late || this.#feeds.get(group) !== feed) return;
    const changes = late.missed.next(ENTRY_CHANGES_BYTES_MAX);
    if (changes !== null && changes.length > 0) this.#send(group, [[node, number]], { kind: 'changes', changes });
    if (changes !== null && !late.missed.isAtEnd) {
      this.#host.timers.after(0, () => {
        this.#tellMissed(feed, node, late);
      });
      return;
    }
    // It must look for the rest in the history.
    if (changes === null) this.#send(group, [[node, number]], { kind: 'began', from: feed.changes.lastTimestamp });
    feed.late.delete(node);
    for (const fence of late.fences) this.fence(node, fence);
  }

  /** Answers the fence after reporting all changes that have committed by now. */
  fence(from: NodeId, fence: Fence): void {
    const feed = this.#feeds.get(fence.group);
    // A node whose subscription has ended was told so, or will notice.
    if (feed?.subscribers.get(from) !== fence.number) return;
    const late = feed.late.get(from);
    if (late !== undefined) {
      late.fences.push(fence);
      return;
    }
    const { commitIndex, commits } = feed.replica;
    if (commits.handedIndex >= commitIndex) this.#passed(from, fence);
    else feed.fences.push({ index: commitIndex, node: from, fence });
  }

  #passed(node: NodeId, { group, number, fence }: Fence): void {
    this.#send(group, [[node, number]], { kind: 'fenced', fence });
  }

  #begin(replica: SourceReplica): Feed {
    const feed: Feed = {
      replica,
      changes: replica.commits.nextChanges(replica.leadership.leaderState),
      subscribers: new Map(),
      late: new Map(),
      fences: [],
    };
    this.#feeds.set(replica.group, feed);
    replica.commits.onCommit = (entry, authors) => {
      this.#committed(feed, entry, authors);
    };
    return feed;
  }

  #committed(feed: Feed, { type, data, index }: Entry, authors: Authors | null): void {
    const { replica, changes, subscribers, fences } = feed;
    const told = type === ENTRY_TYPES.normal ? changes.take(data, ENTRY_CHANGES_BYTES_MAX, authors) : [];
    if (told === null) {
      this.ended(replica.group);
      return;
    }
    if (told.length > 0) this.#send(replica.group, subscribers, { kind: 'changes', changes: told });
    while (fences[0] !== undefined && fences[0].index <= index) {
      const [{ node, fence }] = fences.splice(0, 1) as [Feed['fences'][number]];
      if (subscribers.get(node) === fence.number) this.#passed(node, fence);
    }
  }

  /** This node has stopped serving the group, or cannot report its changes. */
  ended(group: GroupId): void {
    const feed = this.#feeds.get(group);
    if (feed === undefined) return;
    this.#close(feed);
    this.#send(group, feed.subscribers, { kind: 'ended' });
  }

  #close({ replica }: Feed): void {
    replica.commits.onCommit = null;
    this.#feeds.delete(replica.group);
  }

  #remove(group: GroupId, node: NodeId): void {
    const feed = this.#feeds.get(group);
    feed?.late.delete(node);
    if (feed?.subscribers.delete(node) === true && feed.subscribers.size === 0) this.#close(feed);
  }

  close(): void {
    this.#feeds.clear();
  }

  // -------------------------------------------------------------------------------------------------------------

  #send(group: GroupId, to: Iterable<readonly [NodeId, number]>, content: ReportContent): void {
    let encoded: Uint8Array | null = null;
    let isHere = 0;
    for (const [node, number] of to) {
      if (node === this.#host.node) isHere = number;
      else {
        encoded ??= encode(REPORT_CONTENT, content);
        this.#sendTo(node, { group, number, content: encoded });
      }
    }
    // Last, because it may ask again.
    if (isHere !== 0) this.#host.reported({ group, number: isHere, content });
  }

  /** The content is encoded once for all subscribers. */
  #sendTo(node: NodeId, report: Omit<Report, 'content'> & { readonly content: Uint8Array }): void {
    const { messenger } = this.#host;
    const untaken = (this.#untakenBytes.get(node) ?? 0) + report.content.length;
    const isTooSlow = untaken > UNTAKEN_BYTES_MAX;
    const writer = messenger.begin(node, REPORT, report.group);
    // If there is no link, its end has removed the subscription, or will.
    if (writer === null) return;
    REPORT_HEAD.write(writer, report);
    writer.bytes(isTooSlow ? ENDED : report.content);
    messenger.end(node);
    if (isTooSlow) this.#remove(report.group, node);
    else this.#untakenBytes.set(node, untaken);
  }
}
