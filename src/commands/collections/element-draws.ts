/**
 * HRANDFIELD, SRANDMEMBER and ZRANDMEMBER: random elements of a collection (t_hash.c, t_set.c, t_zset.c, Redis 7.2).
 */
import { fail, rangeError, SYNTAX_ERROR } from '../../resp/errors.ts';
import { ErrorReply, type Reply } from '../../resp/reply.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import { INT64_MAX } from '../../values/integer.ts';
import { AnswerSize } from '../framework/answer-size.ts';
import type { Args } from '../framework/args.ts';
import { type Elements, findElements, readKeyRef } from './elements.ts';
import { randomElements, randomName } from './random-elements.ts';
import { takeEach } from '../framework/steps.ts';
import { TextList } from '../framework/text-list.ts';
import type { View } from '../framework/view.ts';

const OUT_OF_RANGE = new ErrorReply('ERR value is out of range');

/** Estimated size of an element in the answer without its text: a negative count may ask for any number of elements. */
export const DRAWN_BYTES = 64;

interface ElementDraw {
  readonly type: CollectionType;
  /** The word that asks for payloads; null: the command has none. */
  readonly token: string | null;
  readonly shownPayload: (payload: string) => Reply;
}

/** Reads `key [count [token]]` and replies with one element, or with some. */
export function drawElements(view: View, args: Args, draw: ElementDraw): Reply {
  const keyRef = readKeyRef(args);
  if (args.remaining === 0) {
    const elements = findElements(view, keyRef, draw.type);
    return elements === undefined ? null : randomName(view, elements);
  }
  const count = args.integer();
  if (count < -INT64_MAX) fail(rangeError(-INT64_MAX, INT64_MAX));
  const withPayloads = draw.token !== null && args.maybeToken(draw.token);
  if (args.remaining > 0) fail(SYNTAX_ERROR);
  if (withPayloads && (count < -INT64_MAX / 2n || count > INT64_MAX / 2n)) fail(OUT_OF_RANGE);
  const elements = findElements(view, keyRef, draw.type);
  if (elements === undefined) return [];
  return someElements(view, elements, { count: Number(count), shownPayload: withPayloads ? draw.shownPayload : null });
}

/** Draws elements for a negative count: exactly that number, perhaps with repetitions. */
function someElements(
  view: View,
  elements: Elements,
  { count, shownPayload }: { readonly count: number; readonly shownPayload: ElementDraw['shownPayload'] | null },
): Reply {
  const drawn = randomElements(view, elements, count);
  const { list } = drawn;
  const reply = new TextList(view, 'array', drawn.count * (shownPayload !== null && view.protocol === 2 ? 2 : 1));
  const size = new AnswerSize(view);
  const take = (): void => {
    const at = drawn.next();
    const name = list.nameAt(at);
    size.add(DRAWN_BYTES + name.length + (shownPayload === null ? 0 : list.payloadAt(at).length));
    if (shownPayload === null) reply.add(name);
    else if (view.protocol === 3) reply.add([name, shownPayload(list.payloadAt(at))]);
    else {
      reply.add(name);
      reply.add(shownPayload(list.payloadAt(at)));
    }
  };
  return takeEach(view, drawn.count, take, () => reply.end());
}
