/**
 * Reads of a session that has chosen a point in time (KAHUNA.ASOF), at the node that the client called. Requests of any
 * kind, over keys of any partitions, are evaluated here. The leaders return the objects as they were at that timestamp.
 *
 * Each leader makes sure that nothing is committed at or below the timestamp after it has answered
 * (partition/evaluate/past/history-reads.ts). So all answers belong to one state, whenever and in whatever order they are
 * fetched, and the same request gets the same answer as long as the history of that timestamp is retained. There are no
 * locks, no validation and no second round.
 */
import { type GroupId, type Slot, SLOT_COUNT, type Timestamp } from '../../base/ids.ts';
import type { NotResident, ScanPage } from '../../commands/framework/view.ts';
import { keysAtSpec, pageAtSpec } from '../../partition/evaluate/past/as-of-specs.ts';
import { Overlay } from '../../partition/evaluate/overlay/overlay.ts';
import { FOUND_KEYS, OBJECTS_AT } from '../../partition/records/past/as-of-codec.ts';
import { cursorAtSlot, slotOfCursor } from '../../partition/records/scanner.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { fail, tryAgain } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { declaredKeys, hasScript } from '../evaluation/evaluate.ts';
import { Evaluator } from '../evaluation/evaluator.ts';
import { NotFetched, NotListed } from '../evaluation/needs.ts';
import { Reconnaissance } from '../fetch/reconnaissance.ts';
import type { Request, StepOptions, TransactionHost } from '../host.ts';
import { keysByGroup } from '../keys.ts';
import { answerOf, UNREADABLE_ANSWER, replyOfError } from '../step-replies.ts';
import { withTopologyRetry } from '../topology-retry.ts';
import { type PageRequest, PastKeys } from './past-keys.ts';

const LATE = tryAgain('the read at a point in time did not finish before the deadline');
/** Keys in one fetched page; KEYS and DBSIZE fetch many pages. */
const PAGE_KEYS_MAX = 10_000;

/** How the slots are divided among the partitions at present. */
export interface SlotMap {
  groupOfSlot(slot: Slot): GroupId;
  /** In the order of their slots. */
  readonly partitions: readonly { readonly firstSlot: Slot }[];
}

export class AsOfReads {
  readonly #host: TransactionHost;
  readonly #slots: SlotMap;

  constructor(host: TransactionHost, slots: SlotMap) {
    this.#host = host;
    this.#slots = slots;
  }

  /** Answers as if the request had been evaluated at the timestamp. With `mayAskLeader`, it may throw LeaderNeeded. */
  run(request: Request, at: Timestamp, { mayAskLeader = false } = {}): Promise<Reply> {
    return this.#run(request, at, mayAskLeader).catch(replyOfError);
  }

  async #run(request: Request, at: Timestamp, mayAskLeader: boolean): Promise<Reply> {
    const host = this.#host;
    const keys = new PastKeys(at, host.random, host);
    keys.mayAskLeader = mayAskLeader;
    const view = new Overlay(keys);
    const mark = host.leaders.newMark();
    await this.fetch(keys, declaredKeys(request), { deadlineMs: request.deadlineMs, mark });
    const reconnaissance = new Reconnaissance(view, host);
    // A script has a time limit of its own, so each of its rounds gets a new deadline.
    const isScript = hasScript(request);
    const options = (): StepOptions => ({
      deadlineMs: isScript ? host.clock.monotonicMs() + host.commandTimeoutMs : request.deadlineMs,
      mark,
    });
    const isWanted = (): boolean => true;
    const supply = async (need: NotResident, realWork: number): Promise<void> => {
      if (!isScript && host.clock.monotonicMs() >= request.deadlineMs) fail(LATE);
      const run = { requests: [request], earlier: null, realWork, isWanted };
      if (need instanceof NotListed) need.take(await this.#page(at, need.request, options()));
      else if (!(need instanceof NotFetched)) throw need;
      else if (!(await reconnaissance.supply(need, run, (predicted) => this.fetch(keys, predicted.keys, options()))))
        await this.fetch(keys, need.names, options());
    };
    const begin = (): void => view.begin(request.protocol);
    const evaluation = await new Evaluator(request, view, host, { begin, isWanted, supply }).run();
    host.keyspaceStats.count(view);
    return 'reply' in evaluation ? evaluation.reply : null;
  }

  /** Adds the keys to the target, as they were at its timestamp. Throws ReplyError. */
  async fetch(
    target: Pick<PastKeys, 'timestamp' | 'add'>,
    keys: readonly KeyName[],
    options: StepOptions,
  ): Promise<void> {
    const { partitions, leaders } = this.#host;
    const fetchFrom = async ([group, names]: readonly [GroupId, readonly KeyName[]]): Promise<void> => {
      const reply = await leaders.step(group, keysAtSpec, { at: target.timestamp, keys: names }, options);
      const objects = answerOf(OBJECTS_AT, reply);
      if (objects.length !== names.length) fail(UNREADABLE_ANSWER);
      for (const [i, name] of names.entries()) target.add(name, objects[i] ?? null);
    };
    await withTopologyRetry(partitions, () => Promise.all([...keysByGroup(keys, partitions)].map(fetchFrom)));
  }

  /** As many keys as requested. If all are requested, the partitions are read in parallel. */
  async #page(at: Timestamp, request: PageRequest, options: StepOptions): Promise<ScanPage> {
    if (request.count !== Number.POSITIVE_INFINITY) return this.#pageOfPartition(at, request, options);
    const ends = this.#slots.partitions
      .map(({ firstSlot }) => firstSlot)
      .filter((slot) => slot > slotOfCursor(request.cursor));
    const walks = [request.cursor, ...ends.map(cursorAtSlot)].map(async (start, i) => {
      const pages: (readonly string[])[] = [];
      let cursor = start;
      do {
        const page = await this.#pageOfPartition(at, { ...request, cursor }, options);
        pages.push(page.keys);
        cursor = page.next;
      } while (cursor !== 0n && slotOfCursor(cursor) < (ends[i] ?? SLOT_COUNT));
      return pages;
    });
    // After a merge, a page may reach into the slots of the next walk.
    return { keys: [...new Set((await Promise.all(walks)).flat(2))], next: 0n };
  }

  async #pageOfPartition(
    at: Timestamp,
    { namespace, cursor, count, type }: PageRequest,
    options: StepOptions,
  ): Promise<ScanPage> {
    const request = { at, namespace, type: type ?? 0, count: Math.min(count, PAGE_KEYS_MAX), cursor };
    const group = this.#slots.groupOfSlot(slotOfCursor(cursor));
    return answerOf(FOUND_KEYS, await this.#host.leaders.step(group, pageAtSpec, request, options));
  }
}
