/**
 * Tells the leaders which of this node's cross-partition requests may still renew or fence their leases.
 *
 * A leader stops the clock of a lock while an attempt holds or awaits its key. But a request also waits elsewhere: in
 * the queue of a batch, between two attempts, or for a key in another partition. So each leader regularly gets the list
 * of all slow requests that use its keys, which replaces the previous list. Quick requests cause no message.
 */
import type { GroupId } from '../../base/ids.ts';
import { TransientMap } from '../../base/maps/transient-map.ts';
import type { TimerHandle } from '../../base/platform.ts';
import { noticeSpec } from '../../partition/evaluate/steps/participant-reads.ts';
import type { NoticedKey } from '../../partition/records/transaction-messages.ts';
import type { TransactionTools } from '../commit/two-phase-client.ts';
import { keysByGroup, type KeySet } from '../keys.ts';
import { MEMBER_KEYS_MAX } from './limits.ts';
import type { Member } from './member.ts';

/** The time between two lists, and the age from which a request is listed, in ms. */
export const NOTICE_INTERVAL_MS = 100;
/** The size of all lists together. A longer message would travel in pieces, which suspend the timeouts of its link. */
const BYTES_MAX = 60 * 1024;
/** One request must not displace many others. */
const REQUEST_BYTES_MAX = 4 * 1024;
const KEY_OVERHEAD_BYTES = 20;
/** Lists that may wait at a busy leader. They cover the longest script that the default settings allow. */
const UNANSWERED_MAX = 60_000 / NOTICE_INTERVAL_MS;

interface Pending {
  readonly keys: KeySet;
  readonly request: number;
  /** A blocking request begins again when it is woken. */
  readonly beganMs: number;
}

export class RenewalNotices {
  readonly #tools: TransactionTools;
  /** The requests under way, in order of arrival. */
  readonly #members = new TransientMap<Member, Pending>();
  readonly #unanswered = new Map<GroupId, number>();
  #memberCount = 0;
  /** The partitions whose last list was not empty. */
  #notified: readonly GroupId[] = [];
  #timer: TimerHandle | null = null;
  #isClosed = false;

  constructor(tools: TransactionTools) {
    this.#tools = tools;
  }

  begin(member: Member): void {
    const { host } = this.#tools;
    if (this.#isClosed || !member.mayNeedLease || !host.hasFeature('renewalNotices')) return;
    if (member.keys.names.length > MEMBER_KEYS_MAX) return;
    this.#members.set(member, { keys: member.keys, request: ++this.#memberCount, beganMs: host.clock.monotonicMs() });
    this.#timer ??= this.#sendLater();
  }

  end(member: Member): void {
    this.#members.delete(member);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #sendLater(): TimerHandle {
    const { timers, partitions } = this.#tools.host;
    return timers.after(NOTICE_INTERVAL_MS, () => {
      const lists = keysByGroup(this.#slowKeys(), partitions);
      // The empty list of a merged partition would replace that of its successor.
      const before = this.#notified.filter((group) => partitions.groups.includes(group));
      this.#notified = [...lists.keys()];
      for (const group of new Set([...before, ...lists.keys()])) void this.#send(group, lists.get(group) ?? []);
      this.#timer = this.#members.size > 0 ? this.#sendLater() : null;
    });
  }

  /** If the list is lost, the next one follows, or the previous one expires. */
  async #send(group: GroupId, keys: readonly NoticedKey[]): Promise<void> {
    const { clock, leaders, commandTimeoutMs } = this.#tools.host;
    const count = this.#unanswered.get(group) ?? 0;
    if (count === UNANSWERED_MAX) return;
    this.#unanswered.set(group, count + 1);
    const sinceMs = clock.monotonicMs();
    const options = { sinceMs, deadlineMs: sinceMs + commandTimeoutMs, mark: leaders.newMark() };
    await leaders.step(group, noticeSpec, { id: this.#tools.twoPhase.newId(), keys }, options);
    const left = (this.#unanswered.get(group) ?? 1) - 1;
    if (left > 0) this.#unanswered.set(group, left);
    else this.#unanswered.delete(group);
  }

  /** The oldest requests come first. Within a request, its declared keys come first. */
  #slowKeys(): readonly NoticedKey[] {
    const nowMs = this.#tools.host.clock.monotonicMs();
    const listed: NoticedKey[] = [];
    let bytes = 0;
    for (const { keys, request, beganMs } of this.#members.values()) {
      const ageMs = Math.round(nowMs - beganMs);
      if (ageMs < NOTICE_INTERVAL_MS) break;
      const bytesMax = Math.min(BYTES_MAX, bytes + REQUEST_BYTES_MAX);
      for (const { namespace, key } of keys.names) {
        if (bytes + key.length + KEY_OVERHEAD_BYTES > bytesMax) break;
        bytes += key.length + KEY_OVERHEAD_BYTES;
        listed.push({ namespace, key, request, ageMs });
      }
    }
    return listed;
  }
}
