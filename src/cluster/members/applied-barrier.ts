/**
 * Waits until every connected node has applied an index of a group. A script that was loaded (SCRIPT LOAD) or forgotten
 * (SCRIPT FLUSH) is then loaded or forgotten on every node that a client may ask next. A node that is cut off or
 * blocked delays this by at most BARRIER_MS; until it has caught up it may still run forgotten scripts. Rejected:
 * asking the leader of the group before each run of a known script, because no script could run while that group elects
 * a leader.
 */
import { ByteReader } from '../../base/bytes.ts';
import type { GroupId, LogIndex, NodeId } from '../../base/ids.ts';
import type { TimerHandle, Timers } from '../../base/platform.ts';
import type { Transport } from '../../transport/transport.ts';
import { MESSAGE_KINDS } from '../message-kinds.ts';

/** The longest wait, in ms. */
const BARRIER_MS = 1_000;

export interface AppliedBarrierHost {
  readonly timers: Timers;
  readonly transport: Transport;
  readonly nodes: readonly NodeId[];
  /** Applied index of the group on this node; Infinity if it has no replica of it. */
  appliedIndexOf(group: GroupId): LogIndex;
  wake(): void;
}

interface Waiting {
  readonly group: GroupId;
  readonly index: LogIndex;
  readonly reached: () => void;
  timer: TimerHandle | null;
}

export class AppliedBarrier {
  readonly #host: AppliedBarrierHost;
  /** Queries of this node that are not answered, by number. */
  readonly #queries = new Map<number, () => void>();
  #lastQuery = 0;
  /** Queries of other nodes that wait until this node has applied more, for at most BARRIER_MS. */
  readonly #waiting = new Set<Waiting>();

  constructor(host: AppliedBarrierHost) {
    this.#host = host;
  }

  async wait(group: GroupId, index: LogIndex): Promise<void> {
    const { transport, nodes, timers } = this.#host;
    const here = new Promise<void>((resolve) => {
      this.#whenApplied({ group, index, reached: resolve, timer: null });
    });
    const others = nodes.filter((node) => transport.isUp(node)).map((node) => this.#ask(node, group, index));
    let timer: TimerHandle | undefined;
    const late = new Promise<void>((resolve) => {
      timer = timers.after(BARRIER_MS, resolve);
    });
    await Promise.race([Promise.all([here, ...others]), late]);
    timer?.cancel();
  }

  #ask(node: NodeId, group: GroupId, index: LogIndex): Promise<void> {
    const writer = this.#host.transport.begin(node, MESSAGE_KINDS.appliedQuery, false);
    if (writer === null) return Promise.resolve();
    this.#lastQuery++;
    const query = this.#lastQuery;
    writer.u32(query);
    writer.u32(group);
    writer.u64(index);
    this.#host.transport.end(node);
    this.#host.wake();
    return new Promise<void>((resolve) => {
      this.#queries.set(query, resolve);
      this.#host.timers.after(BARRIER_MS, () => {
        this.#queries.delete(query);
      });
    });
  }

  queried(from: NodeId, payload: Buffer): void {
    const reader = new ByteReader(payload);
    const query = reader.u32();
    const group = reader.u32();
    this.#whenApplied({
      group,
      index: reader.u64(),
      reached: () => {
        const writer = this.#host.transport.begin(from, MESSAGE_KINDS.appliedAnswer, false);
        if (writer === null) return;
        writer.u32(query);
        this.#host.transport.end(from);
        this.#host.wake();
      },
      timer: null,
    });
  }

  answered(payload: Buffer): void {
    const query = new ByteReader(payload).u32();
    this.#queries.get(query)?.();
    this.#queries.delete(query);
  }

  /** Called when the applied index of the group has advanced on this node. */
  applied(): void {
    for (const one of this.#waiting) {
      if (!this.#isApplied(one)) continue;
      this.#waiting.delete(one);
      one.timer?.cancel();
      one.reached();
    }
  }

  #whenApplied(waiting: Waiting): void {
    if (this.#isApplied(waiting)) {
      waiting.reached();
      return;
    }
    this.#waiting.add(waiting);
    waiting.timer = this.#host.timers.after(BARRIER_MS, () => {
      this.#waiting.delete(waiting);
    });
  }

  #isApplied({ group, index }: Waiting): boolean {
    return this.#host.appliedIndexOf(group) >= index;
  }
}
