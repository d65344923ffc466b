/**
 * Tells the leaders which of this node's cross-partition requests may still renew or fence their leases.
 *
 * A leader stops the clock of a lock while an attempt holds or awaits its key. But a request also waits elsewhere: in
 * the queue of a batch, between two attempts, or for a key in another partition. So each leader regularly gets the list
 * of all slow requests that use its keys, which replaces the previous list. Quick requests cause no message.
 */
import type { GroupId } from '../../base/ids.ts';
import { TransientMap } from '../../base/maps/transient-map.ts';
import { noticeSpec } from '../../partition/evaluate/steps/participant-reads.ts';
import type { NoticedKey } from '../../partition/records/transaction-messages.ts';
import type { TransactionTools } from '../commit/two-phase-client.ts';
import { keysByGroup } from '../keys.ts';
import { MEMBER_KEYS_MAX } from './limits.ts';
import type { Member } from './member.ts';

/** The time between two lists, and the age from which a request is listed, in ms. */
export const NOTICE_INTERVAL_MS = 100;
/** These bound the size of all lists together. The oldest requests come first. */
const KEYS_MAX = 2_048;
const KEY_BYTES_MAX = 1_024;

export class RenewalNotices {
  readonly #tools: TransactionTools;
  /** The requests under way, in order of arrival, each with its number. */
  readonly #members = new TransientMap<Member, number>();
  #memberCount = 0;
  /** The partitions whose last list was not empty. */
  #notified: readonly GroupId[] = [];
  #isScheduled = false;

  constructor(tools: TransactionTools) {
    this.#tools = tools;
  }

  begin(member: Member): void {
    if (!member.mayNeedLease || !this.#tools.host.hasFeature('renewalNotices')) return;
    this.#members.set(member, ++this.#memberCount);
    if (!this.#isScheduled) this.#schedule();
  }

  end(member: Member): void {
    this.#members.delete(member);
  }

  #schedule(): void {
    this.#isScheduled = this.#members.size > 0;
    if (!this.#isScheduled) return;
    this.#tools.host.timers.after(NOTICE_INTERVAL_MS, () => {
      this.#send();
      this.#schedule();
    });
  }

  #send(): void {
    const { clock, partitions, leaders, commandTimeoutMs } = this.#tools.host;
    const nowMs = clock.monotonicMs();
    const lists = keysByGroup(this.#slowKeys(nowMs), partitions);
    for (const group of new Set([...lists.keys(), ...this.#notified])) {
      const notice = { id: this.#tools.twoPhase.newId(), keys: lists.get(group) ?? [] };
      // If it is lost, the next list follows, or the previous one expires.
      void leaders.step(group, noticeSpec, notice, { deadlineMs: nowMs + commandTimeoutMs, mark: leaders.newMark() });
    }
    this.#notified = [...lists.keys()];
  }

  #slowKeys(nowMs: number): readonly NoticedKey[] {
    const keys: NoticedKey[] = [];
    for (const member of this.#members.keys()) {
      const request = this.#members.get(member) ?? 0;
      const ageMs = Math.round(nowMs - member.sinceMs);
      if (ageMs < NOTICE_INTERVAL_MS) continue;
      for (const { namespace, key } of member.keys.names.slice(0, MEMBER_KEYS_MAX))
        if (key.length <= KEY_BYTES_MAX) keys.push({ namespace, key, request, ageMs });
      if (keys.length >= KEYS_MAX) break;
    }
    return keys;
  }
}
