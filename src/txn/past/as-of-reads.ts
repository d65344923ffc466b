/**
 * Reads of a session that has chosen a point in time (KAHUNA.ASOF), at the node that the client called. Requests of any
 * kind, over keys of any partitions, are evaluated here. The leaders return the objects as they were at that timestamp.
 *
 * Each leader makes sure that nothing is committed at or below the timestamp after it has answered
 * (partition/evaluate/history-reads.ts). So all answers belong to one state, whenever and in whatever order they are
 * fetched, and the same request gets the same answer as long as the history of that timestamp is retained. There are no
 * locks, no validation and no second round.
 */
import { type GroupId, type Slot, SLOT_COUNT, type Timestamp } from '../../base/ids.ts';
import type { ScanPage } from '../../commands/framework/view.ts';
import { keysAtSpec, pageAtSpec } from '../../partition/evaluate/as-of-specs.ts';
import { callsOf } from '../../partition/evaluate/job.ts';
import { Overlay } from '../../partition/evaluate/overlay/overlay.ts';
import { FOUND_KEYS, type ObjectAt, OBJECTS_AT } from '../../partition/records/as-of-codec.ts';
import { cursorAtSlot, slotOfCursor } from '../../partition/records/scanner.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { tryAgain } from '../../resp/errors.ts';
import { type Reply, ReplyError } from '../../resp/reply.ts';
import { declaredKeys } from '../evaluation/evaluate.ts';
import { Evaluator } from '../evaluation/evaluator.ts';
import { keysByGroup } from '../keys.ts';
import { PageNotFetched, type PageRequest, PastKeys } from './past-keys.ts';
import type { Participants, Request, StepOptions } from '../host.ts';
import { Reconnaissance, roundsBeforeReconnaissance } from '../fetch/reconnaissance.ts';
import { answerOf } from '../step-replies.ts';

const LATE = tryAgain('the read at a point in time did not finish before the deadline');
const UNREADABLE = tryAgain('what a partition answered cannot be read');
/** Keys in one fetched page; KEYS and DBSIZE fetch many pages. */
const PAGE_KEYS_MAX = 10_000;

/** How the slots are divided among the partitions at present. */
export interface SlotMap {
  groupOfSlot(slot: Slot): GroupId;
  /** In the order of their slots. */
  readonly partitions: readonly { readonly firstSlot: Slot }[];
}

export class AsOfReads {
  readonly #participants: Participants;
  readonly #slots: SlotMap;

  constructor(participants: Participants, slots: SlotMap) {
    this.#participants = participants;
    this.#slots = slots;
  }

  /** Answers as if the request had been evaluated at the timestamp. */
  async run(request: Request, at: Timestamp): Promise<Reply> {
    try {
      return await this.#run(request, at);
    } catch (thrown) {
      if (thrown instanceof ReplyError) return thrown.reply;
      throw thrown;
    }
  }

  async #run(request: Request, at: Timestamp): Promise<Reply> {
    const participants = this.#participants;
    const keys = new PastKeys(at, participants.random, participants);
    const view = new Overlay(keys);
    const mark = participants.newMark();
    await this.#fetch(keys, declaredKeys(request), { deadlineMs: request.deadlineMs, mark });
    const hooks = { begin: () => view.begin(request.protocol), isWanted: () => true };
    const evaluator = new Evaluator(request, view, participants, hooks);
    const reconnaissance = new Reconnaissance(view, participants, roundsBeforeReconnaissance(request));
    // A script has a time limit of its own, so each of its rounds gets a new deadline.
    const hasScript = callsOf(request).some(({ command }) => command.script !== null);
    const options = (): StepOptions => ({
      deadlineMs: hasScript ? participants.clock.monotonicMs() + participants.commandTimeoutMs : request.deadlineMs,
      mark,
    });
    try {
      for (;;) {
        const outcome = await evaluator.next().catch(pageNotFetched);
        if (outcome instanceof PageNotFetched) {
          keys.addPage(outcome.request, await this.#page(at, outcome.request, options()));
        } else if ('missing' in outcome) {
          await this.#fetch(keys, outcome.missing, options());
          const run = { requests: [request], realWork: evaluator.work, goesOn: () => undefined };
          const predicted = (await reconnaissance.predict(run))?.keys ?? [];
          // The request may not need these keys, so a failure only ends the predictions.
          await this.#fetch(keys, predicted, options()).catch((thrown: unknown) => {
            if (!(thrown instanceof ReplyError)) throw thrown;
            reconnaissance.stop();
          });
        } else {
          participants.keyspaceStats.count(view);
          return 'reply' in outcome ? outcome.reply : null;
        }
        if (!hasScript && participants.clock.monotonicMs() >= request.deadlineMs) return LATE;
      }
    } finally {
      evaluator.close();
    }
  }

  /** Keys as they were at a timestamp; null = absent. Throws ReplyError. */
  async fetch(
    keys: readonly KeyName[],
    { at, deadlineMs }: { readonly at: Timestamp; readonly deadlineMs: number },
  ): Promise<readonly ObjectAt[]> {
    const found = new Map<KeyName, ObjectAt>();
    const target = { timestamp: at, add: (name: KeyName, object: ObjectAt) => found.set(name, object) };
    await this.#fetch(target, keys, { deadlineMs, mark: this.#participants.newMark() });
    return keys.map((name) => found.get(name) ?? null);
  }

  async #fetch(
    target: Pick<PastKeys, 'timestamp' | 'add'>,
    keys: readonly KeyName[],
    options: StepOptions,
  ): Promise<void> {
    const present = this.#participants.groups;
    const groups = keysByGroup(keys, (key) => this.#participants.groupOf(key));
    const fetched = Promise.all(
      [...groups].map(async ([group, names]) => {
        const request = { at: target.timestamp, keys: names };
        const reply = await this.#participants.step(group, keysAtSpec, request, options);
        const objects = answerOf(OBJECTS_AT, reply, UNREADABLE);
        if (objects.length !== names.length) throw new ReplyError(UNREADABLE);
        names.forEach((name, i) => {
          target.add(name, objects[i] ?? null);
        });
      }),
    );
    await fetched.catch((thrown: unknown) => {
      // A partition was split, and its keys are in another partition now.
      if (!(thrown instanceof ReplyError) || present === this.#participants.groups) throw thrown;
      return this.#fetch(target, keys, options);
    });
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
    return answerOf(FOUND_KEYS, await this.#participants.step(group, pageAtSpec, request, options), UNREADABLE);
  }
}

function pageNotFetched(thrown: unknown): PageNotFetched {
  if (thrown instanceof PageNotFetched) return thrown;
  throw thrown;
}
