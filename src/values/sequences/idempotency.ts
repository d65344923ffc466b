/**
 * The answers to idempotency ids that a sequence holds in its own value. A window grows only at cluster version 5,
 * because release 0.4.0 looks for ids nowhere else. Later ids are records (commands/sequences/ids.ts), and a stored
 * window answers its ids until they expire.
 *
 * The newest answers are in the open page, which is written with the sequence's own record. A full page is closed,
 * written once, and dropped as a whole when its newest answer is old enough. A full window accepts no new ids.
 *
 * Invariants: answers are in the order of their times; an id occurs only once among them; all closed pages are full and
 * have consecutive numbers.
 */
import { assert } from '../../base/assert.ts';

export const IDEMPOTENCY_RETENTION_MS = 3_600_000;
export const IDEMPOTENCY_IDS_MAX = 65_536;
export const IDEMPOTENCY_ID_BYTES_MAX = 256;
/** Part of the stored format: closed pages hold exactly this many answers. */
export const ANSWERS_PER_PAGE = 64;

/** The request with an id, and the last value of its answer; count and increment give the first. */
export interface Answer {
  /** One character per byte. */
  readonly id: string;
  /** Values reserved, at least 1; null = NEXT. */
  readonly count: bigint | null;
  readonly last: bigint;
  /** The distance between its values, if the sequence was created with another increment. */
  readonly increment?: bigint;
  /** Partition time of the call. */
  readonly atMs: number;
}

/** A closed page. Immutable; compared by reference. */
export class AnswerPage {
  readonly answers: readonly Answer[];
  readonly byId: ReadonlyMap<string, Answer>;

  constructor(answers: readonly Answer[]) {
    assert(answers.length === ANSWERS_PER_PAGE, `a closed page holds ${answers.length} answers`);
    this.answers = answers;
    this.byId = new Map(answers.map((answer) => [answer.id, answer]));
  }

  get newestAtMs(): number {
    return this.answers[ANSWERS_PER_PAGE - 1]?.atMs ?? 0;
  }
}

/** Immutable. */
export class IdempotencyWindow {
  /** Number of the first closed page; starts at 0 and rises as pages are dropped. */
  readonly firstPage: number;
  readonly closed: readonly AnswerPage[];
  /** Fewer than ANSWERS_PER_PAGE, the newest last. */
  readonly open: readonly Answer[];

  constructor(content: Pick<IdempotencyWindow, 'firstPage' | 'closed' | 'open'>) {
    assert(content.open.length < ANSWERS_PER_PAGE, `${content.open.length} answers are too many for the open page`);
    this.firstPage = content.firstPage;
    this.closed = content.closed;
    this.open = content.open;
  }

  get answerCount(): number {
    return this.closed.length * ANSWERS_PER_PAGE + this.open.length;
  }

  get isFull(): boolean {
    return this.answerCount >= IDEMPOTENCY_IDS_MAX;
  }

  find(id: string): Answer | undefined {
    return this.open.find((answer) => answer.id === id) ?? this.closed.find(({ byId }) => byId.has(id))?.byId.get(id);
  }

  /** The window with one more answer, whose id must not be in it yet. */
  add(answer: Answer): IdempotencyWindow {
    const { firstPage, closed } = this;
    const open = [...this.open, answer];
    if (open.length < ANSWERS_PER_PAGE) return new IdempotencyWindow({ firstPage, closed, open });
    return new IdempotencyWindow({ firstPage, closed: [...closed, new AnswerPage(open)], open: [] });
  }

  /** The window without expired answers: whole pages, or the first answers of the open page. */
  dropOld(nowMs: number): IdempotencyWindow {
    const limitMs = nowMs - IDEMPOTENCY_RETENTION_MS;
    const droppedPages = countOld(this.closed, (page) => page.newestAtMs <= limitMs);
    const droppedOpen = droppedPages < this.closed.length ? 0 : countOld(this.open, (answer) => answer.atMs <= limitMs);
    if (droppedPages === 0 && droppedOpen === 0) return this;
    const firstPage = this.firstPage + droppedPages;
    return new IdempotencyWindow({
      firstPage,
      closed: this.closed.slice(droppedPages),
      open: this.open.slice(droppedOpen),
    });
  }
}

export const EMPTY_WINDOW = new IdempotencyWindow({ firstPage: 0, closed: [], open: [] });

function countOld<T>(items: readonly T[], isOld: (item: T) => boolean): number {
  const young = items.findIndex((item) => !isOld(item));
  return young === -1 ? items.length : young;
}
