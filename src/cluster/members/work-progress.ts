/**
 * Notices whether long work of a partition makes progress. A deadline is meant for requests that are stuck. A long
 * value takes time: its request travels to the leader, its entry to the disks of a majority, and its reply back. So
 * does a long script. While any of this progresses, no request of that partition reaches its deadline.
 *
 * Each node sees only a part of it: pieces that arrive over its links, and chunks of the log that reach its disk. So a
 * follower tells the leader, and the leader tells all nodes, because any of them may have sent it a request.
 */
import type { GroupId, NodeId } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import * as s from '../../base/schema.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import type { Transport } from '../../transport/transport.ts';
import { entryStream } from '../message-streams.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import type { RouteTable } from '../requests/route-table.ts';
import type { Route } from '../route.ts';
import type { LiveTopology } from '../topology.ts';

const PROGRESS = defineMessage({ name: 'progress', kind: 43, since: 3, mayBeLost: true, schema: s.groupId });

/** Minimum time between two checks of the links, and between two messages about one group, in ms. */
const CHECK_GAP_MS = 100;
const TELL_GAP_MS = 500;

export interface WorkProgressOptions {
  readonly clock: Clock;
  readonly topology: Pick<LiveTopology, 'self' | 'others'>;
  readonly messenger: Messenger;
  readonly engine: Engine;
  readonly routes: RouteTable;
  readonly transport: Pick<Transport, 'isBusy' | 'lastProgressMs'>;
}

interface Seen {
  progressMs: number;
  toldMs: number;
}

export class WorkProgress {
  /** Monotonic ms of the last progress in any group. */
  latestMs = Number.NEGATIVE_INFINITY;
  readonly #options: WorkProgressOptions;
  readonly #seen = new Map<GroupId, Seen>();
  #checkedMs = Number.NEGATIVE_INFINITY;

  constructor(options: WorkProgressOptions) {
    this.#options = options;
    options.messenger.on(PROGRESS, (_, group) => {
      if (options.routes.route(group).leader === options.topology.self.id) this.noteProgress(group);
      else this.#note(group, options.clock.monotonicMs());
    });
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
    const { clock, topology, messenger } = this.#options;
    const now = clock.monotonicMs();
    const seen = this.#note(group, now);
    if (now - seen.toldMs < TELL_GAP_MS) return;
    seen.toldMs = now;
    const leader = this.#options.routes.route(group).leader;
    for (const other of leader === topology.self.id ? topology.others : [leader])
      messenger.send(other, PROGRESS, group);
  }

  #note(group: GroupId, now: number): Seen {
    this.latestMs = now;
    const present = this.#seen.get(group);
    if (present !== undefined) {
      present.progressMs = now;
      return present;
    }
    const seen = { progressMs: now, toldMs: Number.NEGATIVE_INFINITY };
    this.#seen.set(group, seen);
    return seen;
  }
}
