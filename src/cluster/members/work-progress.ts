/**
 * Notices whether long work of a partition makes progress. A deadline is meant for requests that are stuck. A long
 * value takes time: its request travels to the leader, its entry to the disks of a majority, and its reply back. So
 * does a long script. While any of this progresses, no request of that partition reaches its deadline.
 *
 * Each node sees only a part of it: pieces that arrive over its links, and chunks of the log that reach its disk. So a
 * follower tells the leader, and the leader tells all nodes, because any of them may have sent it a request.
 */
import { ByteReader } from '../../base/bytes.ts';
import type { GroupId, NodeId } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import type { Transport } from '../../transport/transport.ts';
import { entryStream } from '../message-streams.ts';
import { MESSAGE_KINDS } from '../message-kinds.ts';
import type { RouteTable } from '../requests/route-table.ts';
import type { Route } from '../route.ts';
import type { LiveTopology } from '../topology.ts';
import type { Peers } from './peers.ts';

/** Minimum time between two checks of the links, and between two messages about one group, in ms. */
const CHECK_GAP_MS = 100;
const TELL_GAP_MS = 500;

export interface WorkProgressOptions {
  readonly clock: Clock;
  readonly topology: Pick<LiveTopology, 'self' | 'others'>;
  readonly transport: Transport;
  readonly engine: Engine;
  readonly routes: RouteTable;
  readonly peers: Peers;
}

interface Seen {
  progressMs: number;
  toldMs: number;
}

export class WorkProgress {
  readonly #options: WorkProgressOptions;
  readonly #seen = new Map<GroupId, Seen>();
  #checkedMs = Number.NEGATIVE_INFINITY;

  constructor(options: WorkProgressOptions) {
    this.#options = options;
  }

  /** Monotonic ms of the last progress that was noticed in the group; -Infinity if there was none. */
  lastProgressMs(group: GroupId): number {
    return this.#seen.get(group)?.progressMs ?? Number.NEGATIVE_INFINITY;
  }

  /** The same, or the last progress on the link to the group's leader if that is later. */
  lastProgressTo({ group, leader }: Route): number {
    return Math.max(this.lastProgressMs(group), this.#options.transport.lastProgressMs(leader));
  }

  /** Pieces of a long message have arrived from this node, or at it. */
  linkProgressed(node: NodeId): void {
    const now = this.#options.clock.monotonicMs();
    if (now - this.#checkedMs < CHECK_GAP_MS) return;
    this.#checkedMs = now;
    for (const group of this.#options.engine.replicas.keys()) {
      if (this.#options.transport.isBusy(node, entryStream(group))) this.noteProgress(group);
    }
  }

  /** There is progress on this node: tells the leader, or all nodes if this one leads. */
  noteProgress(group: GroupId): void {
    const { clock, topology } = this.#options;
    const now = clock.monotonicMs();
    const seen = this.#note(group, now);
    if (now - seen.toldMs < TELL_GAP_MS) return;
    seen.toldMs = now;
    const leader = this.#options.routes.route(group).leader;
    for (const other of leader === topology.self.id ? topology.others : [leader]) this.#tell(other, group);
    this.#options.peers.wake();
  }

  /** Another node reports progress. */
  receive(payload: Uint8Array): void {
    const reader = new ByteReader(payload);
    const group = reader.u32();
    reader.expectEnd();
    if (this.#options.routes.route(group).leader === this.#options.topology.self.id) this.noteProgress(group);
    else this.#note(group, this.#options.clock.monotonicMs());
  }

  #note(group: GroupId, now: number): Seen {
    const present = this.#seen.get(group);
    if (present !== undefined) {
      present.progressMs = now;
      return present;
    }
    const seen = { progressMs: now, toldMs: Number.NEGATIVE_INFINITY };
    this.#seen.set(group, seen);
    return seen;
  }

  /** u32 group. */
  #tell(to: NodeId, group: GroupId): void {
    if (to === this.#options.topology.self.id || to === 0) return;
    const writer = this.#options.transport.begin(to, MESSAGE_KINDS.progress, true);
    if (writer === null) return;
    writer.u32(group);
    this.#options.transport.end(to);
  }
}
