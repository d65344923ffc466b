/**
 * Tracks the size of a reply that is built incrementally, so that an oversized reply is stopped before it takes more
 * memory.
 */
import { answerTooLarge } from '../../resp/errors.ts';
import type { View } from './view.ts';

/** Limit on the strings in one reply, in bytes. The longest value fits. */
export const ANSWER_BYTES_MAX = 768 * 1024 * 1024;

const TOO_LARGE = answerTooLarge(ANSWER_BYTES_MAX);

export class AnswerSize {
  readonly #view: Pick<View, 'abort'>;
  #bytes = 0;

  constructor(view: Pick<View, 'abort'>) {
    this.#view = view;
  }

  /** Aborts the request if the reply has become too long. */
  add(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes > ANSWER_BYTES_MAX) this.#view.abort(TOO_LARGE);
  }
}
