/**
 * Waits until every connected node has applied an index of a group. A script that was loaded (SCRIPT LOAD) or forgotten
 * (SCRIPT FLUSH) is then loaded or forgotten on every node that a client may ask next. A node that is cut off or
 * blocked delays this by at most BARRIER_MS; until it has caught up it may still run forgotten scripts. Rejected:
 * asking the leader of the group before each run of a known script, because no script could run while that group elects
 * a leader.
 */
import type { GroupId, LogIndex } from '../../base/ids.ts';
import type { TimerHandle, Timers } from '../../base/platform.ts';
import * as s from '../../base/schema.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import { PeerCalls, type WithId } from '../peer-calls.ts';

const APPLIED_QUERY = defineMessage({
  name: 'appliedQuery',
  kind: 24,
  since: 3,
  schema: s.struct({ id: s.u32, group: s.groupId, index: s.logIndex }),
});

/** The sender has applied the index. */
const APPLIED_ANSWER = defineMessage({ name: 'appliedAnswer', kind: 25, since: 3, schema: s.struct({ id: s.u32 }) });

/** The longest wait, in ms. */
const BARRIER_MS = 1_000;

export interface AppliedBarrierHost {
  readonly timers: Timers;
  readonly messenger: Messenger;
  readonly replicas: Pick<ReadonlyMap<GroupId, { readonly appliedIndex: LogIndex }>, 'get'>;
}

interface Waiting {
  readonly group: GroupId;
  readonly index: LogIndex;
  readonly end: (isApplied: boolean) => void;
  readonly timer: TimerHandle;
}

export class AppliedBarrier {
  readonly #host: AppliedBarrierHost;
  readonly #calls: PeerCalls<WithId>;
  /** Queries that wait until this node has applied more. */
  readonly #waiting = new Set<Waiting>();

  constructor(host: AppliedBarrierHost) {
    this.#host = host;
    this.#calls = new PeerCalls(host.messenger, APPLIED_ANSWER);
    host.messenger.on(APPLIED_QUERY, (from, { id, group, index }) => {
      this.#whenApplied(group, index, (isApplied) => {
        if (isApplied) host.messenger.send(from, APPLIED_ANSWER, { id });
      });
    });
  }

  async wait(group: GroupId, index: LogIndex): Promise<void> {
    const query = { id: this.#calls.nextId(), group, index };
    await Promise.all([
      new Promise((resolve) => this.#whenApplied(group, index, resolve)),
      ...this.#host.messenger.connected.map((node) => this.#calls.call(node, APPLIED_QUERY, query, BARRIER_MS)),
    ]);
  }

  /** Called when the applied index of the group has advanced on this node. */
  applied(): void {
    for (const waiting of this.#waiting) if (this.#hasApplied(waiting.group, waiting.index)) this.#end(waiting, true);
  }

  #whenApplied(group: GroupId, index: LogIndex, end: Waiting['end']): void {
    if (this.#hasApplied(group, index)) {
      end(true);
      return;
    }
    const timer = this.#host.timers.after(BARRIER_MS, () => this.#end(waiting, false));
    const waiting = { group, index, end, timer };
    this.#waiting.add(waiting);
  }

  #end(waiting: Waiting, isApplied: boolean): void {
    this.#waiting.delete(waiting);
    waiting.timer.cancel();
    waiting.end(isApplied);
  }

  /** Nobody waits for a node that has no replica of the group. */
  #hasApplied(group: GroupId, index: LogIndex): boolean {
    return (this.#host.replicas.get(group)?.appliedIndex ?? index) >= index;
  }
}
