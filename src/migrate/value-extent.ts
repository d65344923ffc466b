/**
 * Finds the end of a value in an RDB file, which does not store its length. Nothing is decoded or decompressed: the
 * bytes go to RESTORE as they are. values/rdb/format.ts and stream-form.ts describe the forms.
 */
import { COMPRESSED, FORMS, INT_32, INT_8, LENGTH_32, LENGTH_64 } from '../values/rdb/format.ts';
import { malformed } from '../values/rdb/malformed.ts';
import { ID_BYTES } from '../values/streams/stream-id.ts';
import type { Input, Parsing } from './input.ts';

/** A number stands for that many bytes; `each` stands for a count, followed by that many repetitions of its parts. */
type Part = 'length' | 'text' | 'scoreText' | number | { readonly each: Layout };
type Layout = readonly Part[];

const TIME = 8;
const SCORE = 8;
const ID: Layout = ['length', 'length'];
/** From this value on, the length of a score stands for an infinity or NaN. */
const SCORE_WITHOUT_TEXT = 253;

const LAYOUTS_BY_NAME: Readonly<Record<string, Layout>> = {
  string: ['text'],
  list: [each('text')],
  set: [each('text')],
  zsetOfTexts: [each('text', 'scoreText')],
  hash: [each('text', 'text')],
  zset: [each('text', SCORE)],
  hashZipmap: ['text'],
  listZiplist: ['text'],
  setIntset: ['text'],
  zsetZiplist: ['text'],
  hashZiplist: ['text'],
  listOfZiplists: [each('text')],
  stream5: streamLayout(FORMS.stream5),
  stream7: streamLayout(FORMS.stream7),
  stream: streamLayout(FORMS.stream),
  hashListpack: ['text'],
  zsetListpack: ['text'],
  listOfListpacks: [each('length', 'text')],
  setListpack: ['text'],
  hashEnding: [TIME, each('length', 'text', 'text')],
  hashEndingListpack: [TIME, 'text'],
} satisfies Record<keyof typeof FORMS, Layout>;

/** By the number of the form. */
export const LAYOUTS: ReadonlyMap<number, Layout | undefined> = new Map(
  Object.entries(FORMS).map(([name, form]) => [form, LAYOUTS_BY_NAME[name]]),
);

export function* skipParts(input: Input, layout: Layout): Parsing<void> {
  for (const part of layout) {
    if (part === 'text') yield* skipText(input);
    else if (part === 'length') yield* readLength(input);
    else if (typeof part === 'number') yield* input.skip(part);
    else if (part === 'scoreText') {
      const length = yield* input.u8();
      if (length < SCORE_WITHOUT_TEXT) yield* input.skip(length);
    } else for (let left = yield* readLength(input); left > 0; left--) yield* skipParts(input, part.each);
  }
}

/** Exact below 2^53. */
export function* readLength(input: Input): Parsing<number> {
  const first = yield* input.u8();
  if (first < 0x40) return first;
  if (first < 0x80) return ((first & 0x3f) << 8) | (yield* input.u8());
  if (first === LENGTH_32) return (yield* input.bytes(4)).readUInt32BE();
  if (first === LENGTH_64) return Number((yield* input.bytes(8)).readBigUInt64BE());
  throw malformed(`${first} begins no length`);
}

export function* skipText(input: Input): Parsing<void> {
  const first = yield* input.peek();
  if (first >= INT_8 && first <= INT_32) yield* input.skip(1 + 2 ** (first - INT_8));
  else if (first === COMPRESSED) {
    yield* input.skip(1);
    const stored = yield* readLength(input);
    yield* skipParts(input, ['length', stored]);
  } else yield* input.skip(yield* readLength(input));
}

function each(...parts: Layout): Part {
  return { each: parts };
}

function streamLayout(form: number): Layout {
  const since7 = (...parts: Layout): Layout => (form === FORMS.stream5 ? [] : parts);
  const pending = each(ID_BYTES, TIME, 'length');
  const consumers = each('text', form === FORMS.stream ? 2 * TIME : TIME, each(ID_BYTES));
  const groups = each('text', ...ID, ...since7('length'), pending, consumers);
  return [each('text', 'text'), 'length', ...ID, ...since7(...ID, ...ID, 'length'), groups];
}
