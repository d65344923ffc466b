/**
 * Tracks the size of a reply that is built incrementally, so that an oversized reply is stopped before it takes more
 * memory.
 */
import { answerTooLarge } from '../../resp/errors.ts';
import { bulkBytes, type Reply } from '../../resp/reply.ts';
import type { View } from './view.ts';

/** Limit on the size of one reply, in bytes. The longest value fits. */
export const ANSWER_BYTES_MAX = 768 * 1024 * 1024;

/** Even an empty item takes about this much, as a reference in an array or as its encoding. */
const ITEM_BYTES = 8;

type LimitedView = Pick<View, 'abort' | 'readBytesMax'>;

/** Aborts the request if it may not read this many bytes. */
export function mustFitAnswer(view: LimitedView, bytes: number): void {
  const bytesMax = Math.min(ANSWER_BYTES_MAX, view.readBytesMax ?? ANSWER_BYTES_MAX);
  if (bytes > bytesMax) view.abort(answerTooLarge(bytesMax));
}

export class AnswerSize {
  readonly #view: LimitedView;
  #bytes = 0;

  constructor(view: LimitedView) {
    this.#view = view;
  }

  /** Aborts the request if the reply has become too long. */
  add(bytes: number): void {
    this.#bytes += bytes;
    mustFitAnswer(this.#view, this.#bytes);
  }

  /** As `add`, for one item of the reply. */
  addItem(item: Reply): void {
    this.add(ITEM_BYTES + bulkBytes(item, ITEM_BYTES));
  }
}
