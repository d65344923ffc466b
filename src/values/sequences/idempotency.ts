/**
 * The answers that a sequence keeps for idempotency ids.
 *
 * The problem: a client that lost the answer asks again with the same id and must get the same values. So answers are
 * kept for at least IDEMPOTENCY_RETENTION_MS, but their number must be limited. Dropping an id early would allow two
 * answers for one id. So a window that is full of younger ids accepts no new ones (IDEMPOTENCY_IDS_MAX in an hour is
 * about 18 per second and sequence).
 *
 * The idea: answers are appended in order of time. The newest are in the open page, which is written with the
 * sequence's own record. A page with ANSWERS_PER_PAGE answers is closed, written once, and dropped as a whole when its
 * newest answer is old enough. So a call writes a few kilobytes at most, for any length of the window. Ids of closed
 * pages are found through maps from id to page number: one for each of the newest pages, and one for every
 * PAGES_PER_MERGE before them. So a full window needs about eighty look-ups, and no call builds a large map.
 *
 * Invariants: answers are in the order of their times; an id occurs only once among them; all closed pages are full and
 * have consecutive numbers. Rejected: dropping the oldest answers of a full window (breaks the promise), and one record
 * with everything (each call would rewrite it).
 */
import { assert } from '../../base/assert.ts';

export const IDEMPOTENCY_RETENTION_MS = 3_600_000;
export const IDEMPOTENCY_IDS_MAX = 65_536;
export const IDEMPOTENCY_ID_BYTES_MAX = 256;
/** Part of the stored format: closed pages hold exactly this many answers. */
export const ANSWERS_PER_PAGE = 64;

const PAGES_PER_MERGE = 16;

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

  constructor(answers: readonly Answer[]) {
    assert(answers.length === ANSWERS_PER_PAGE, `a closed page holds ${answers.length} answers`);
    this.answers = answers;
  }

  get newestAtMs(): number {
    return this.answers[ANSWERS_PER_PAGE - 1]?.atMs ?? 0;
  }
}

/** Page numbers by id, for consecutive pages. May still contain ids of dropped pages. */
interface PageIndex {
  readonly endPage: number;
  readonly pageCount: number;
  readonly pageOf: ReadonlyMap<string, number>;
}

/** Immutable. */
export class IdempotencyWindow {
  /** Number of the first closed page; starts at 0 and rises as pages are dropped. */
  readonly firstPage: number;
  readonly closed: readonly AnswerPage[];
  /** Fewer than ANSWERS_PER_PAGE, the newest last. */
  readonly open: readonly Answer[];
  readonly #indices: readonly PageIndex[];

  /** `indices` is for internal calls only: they must cover the closed pages. */
  constructor(
    content: Pick<IdempotencyWindow, 'firstPage' | 'closed' | 'open'>,
    indices: readonly PageIndex[] = indexAll(content.firstPage, content.closed),
  ) {
    assert(content.open.length < ANSWERS_PER_PAGE, `${content.open.length} answers are too many for the open page`);
    this.firstPage = content.firstPage;
    this.closed = content.closed;
    this.open = content.open;
    this.#indices = indices;
  }

  get answerCount(): number {
    return this.closed.length * ANSWERS_PER_PAGE + this.open.length;
  }

  get isFull(): boolean {
    return this.answerCount >= IDEMPOTENCY_IDS_MAX;
  }

  find(id: string): Answer | undefined {
    const open = this.open.find((answer) => answer.id === id);
    if (open !== undefined) return open;
    for (const index of this.#indices) {
      const number = index.pageOf.get(id);
      if (number === undefined || number < this.firstPage) continue;
      return this.closed[number - this.firstPage]?.answers.find((answer) => answer.id === id);
    }
    return undefined;
  }

  /** The window with one more answer, whose id must not be in it yet. */
  add(answer: Answer): IdempotencyWindow {
    const { firstPage, closed } = this;
    const open = [...this.open, answer];
    if (open.length < ANSWERS_PER_PAGE) return new IdempotencyWindow({ firstPage, closed, open }, this.#indices);
    const page = new AnswerPage(open);
    const indices = merged([...this.#indices, indexPage(page, firstPage + closed.length)]);
    return new IdempotencyWindow({ firstPage, closed: [...closed, page], open: [] }, indices);
  }

  /** The window without expired answers: whole pages, or the first answers of the open page. */
  dropOld(nowMs: number): IdempotencyWindow {
    const limitMs = nowMs - IDEMPOTENCY_RETENTION_MS;
    const droppedPages = countOld(this.closed, (page) => page.newestAtMs <= limitMs);
    const droppedOpen = droppedPages < this.closed.length ? 0 : countOld(this.open, (answer) => answer.atMs <= limitMs);
    if (droppedPages === 0 && droppedOpen === 0) return this;
    const firstPage = this.firstPage + droppedPages;
    return new IdempotencyWindow(
      { firstPage, closed: this.closed.slice(droppedPages), open: this.open.slice(droppedOpen) },
      this.#indices.filter((index) => index.endPage > firstPage),
    );
  }
}

export const EMPTY_WINDOW = new IdempotencyWindow({ firstPage: 0, closed: [], open: [] });

function countOld<T>(items: readonly T[], isOld: (item: T) => boolean): number {
  const young = items.findIndex((item) => !isOld(item));
  return young === -1 ? items.length : young;
}

function indexAll(firstPage: number, pages: readonly AnswerPage[]): readonly PageIndex[] {
  let indices: readonly PageIndex[] = [];
  for (const [offset, page] of pages.entries()) indices = merged([...indices, indexPage(page, firstPage + offset)]);
  return indices;
}

function indexPage(page: AnswerPage, number: number): PageIndex {
  return { endPage: number + 1, pageCount: 1, pageOf: new Map(page.answers.map((answer) => [answer.id, number])) };
}

/** Joins the last single-page maps into one once there are enough of them. */
function merged(indices: readonly PageIndex[]): readonly PageIndex[] {
  const singles = indices.slice(-PAGES_PER_MERGE);
  const last = singles[PAGES_PER_MERGE - 1];
  if (last === undefined || singles.some((index) => index.pageCount !== 1)) return indices;
  // An id can occur twice if its first page was dropped since: then the later page counts.
  const pageOf = new Map(singles.flatMap((index) => [...index.pageOf]));
  return [...indices.slice(0, -PAGES_PER_MERGE), { endPage: last.endPage, pageCount: PAGES_PER_MERGE, pageOf }];
}
