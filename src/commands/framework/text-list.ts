/**
 * An answer of texts that is collected over many steps. A long one is encoded piece by piece, since encoding it at its
 * end would block all other requests.
 */
import { ReplyBuffer } from '../../resp/encode.ts';
import { EncodedReply, MapReply, type Reply, SetReply } from '../../resp/reply.ts';
import { AnswerSize } from './answer-size.ts';
import type { View } from './view.ts';

/** An answer with this many texts or more is long. */
const LONG_COUNT = 20_000;

/** The form of the answer in RESP3: a map has names and values alternating. In RESP2 every list is an array. */
export type ListShape = 'array' | 'set' | 'map';

/** Texts that are collected at once at most. */
export const SHORT_COUNT_MAX = 500;

/** An answer of a few texts. Aborts the request if it is too long. */
export function shortList(view: View, texts: readonly string[]): Reply {
  let bytes = 0;
  for (const { length } of texts) bytes += length;
  new AnswerSize(view).add(bytes);
  return texts;
}

export class TextList {
  readonly #view: View;
  readonly #shape: ListShape;
  readonly #size: AnswerSize;
  readonly #texts: Reply[] = [];
  readonly #encoded: ReplyBuffer | null;

  /** `count` texts will be added. */
  constructor(view: View, shape: ListShape, count: number) {
    this.#view = view;
    this.#shape = shape;
    this.#size = new AnswerSize(view);
    // A script wants the texts themselves; it cannot pause either.
    this.#encoded = view.mayPause && count >= LONG_COUNT ? new ReplyBuffer() : null;
    this.#encoded?.write(new EncodedReply(Buffer.from(this.#header(count))), view.protocol);
  }

  /** A text, or a text with what belongs to it. Aborts the request if the answer has become too long. */
  add(text: Reply): void {
    this.#size.addItem(text);
    if (this.#encoded === null) this.#texts.push(text);
    else this.#encoded.write(text, this.#view.protocol);
  }

  end(): Reply {
    if (this.#encoded !== null) return new EncodedReply(this.#encoded.takeBuffer());
    const texts = this.#texts;
    if (this.#view.protocol === 2 || this.#shape === 'array') return texts;
    if (this.#shape === 'set') return new SetReply(texts);
    const entries: (readonly [Reply, Reply])[] = [];
    for (let i = 0; i < texts.length; i += 2) entries.push([texts[i] ?? '', texts[i + 1] ?? '']);
    return new MapReply(entries);
  }

  #header(count: number): string {
    if (this.#view.protocol === 2 || this.#shape === 'array') return `*${count}\r\n`;
    return this.#shape === 'set' ? `~${count}\r\n` : `%${count / 2}\r\n`;
  }
}
