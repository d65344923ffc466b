/**
 * Finds the end of a value in an RDB file, which does not store its length. Nothing is decoded or decompressed: the
 * bytes go to RESTORE as they are. values/rdb/format.ts and stream-form.ts describe the forms.
 */
import {
  COMPRESSED,
  FORMS,
  INT_32,
  INT_8,
  LENGTH_32,
  LENGTH_64,
  METADATA_CLASS_BYTES,
  MODULE_VALUES,
  MODULE_VALUES_END,
  UNSUPPORTED_FORMS,
} from '../../values/rdb/format.ts';
import { malformed } from '../../values/rdb/malformed.ts';
import { ID_BYTES } from '../../values/streams/stream-id.ts';
import type { Input, Parsing } from '../input.ts';

/** A number stands for that many bytes; `each` stands for a count, followed by that many repetitions of its parts. */
type Part = 'length' | 'text' | number | { readonly each: Layout } | ((input: Input) => Parsing<void>);
export type Layout = readonly Part[];

const TIME = 8;
const SCORE = 8;
const ID: Layout = ['length', 'length'];
/** From this value on, the length of a score stands for an infinity or NaN. */
const SCORE_WITHOUT_TEXT = 253;
/** By the tag of an element of an array: a long text, an integer, a double, a short text. */
const ARRAY_ELEMENTS: readonly Part[] = ['text', 8, 8, 'text'];

/** Of records that Kahuna has no use for. That of a module begins after its id. */
export const SKIPPED = {
  module: [skipModuleValues],
  keyMetadata: [each(METADATA_CLASS_BYTES, skipModuleValues)],
  slotImport: ['text', each('length', 'length')],
} as const satisfies Record<string, Layout>;

const LAYOUTS_BY_NAME: Readonly<Record<string, Layout>> = {
  string: ['text'],
  list: [each('text')],
  set: [each('text')],
  zsetOfTexts: [each('text', skipScoreText)],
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
  stream86: streamLayout(FORMS.stream86),
  stream88: streamLayout(FORMS.stream88),
  hashListpack: ['text'],
  zsetListpack: ['text'],
  listOfListpacks: [each('length', 'text')],
  setListpack: ['text'],
  hashEnding: [TIME, each('length', 'text', 'text')],
  hashEndingListpack: [TIME, 'text'],
  hashEndingOfValkey: [each('text', 'text', TIME)],
  module: SKIPPED.module,
  array: [skipArray],
} satisfies Record<keyof typeof FORMS | keyof typeof UNSUPPORTED_FORMS, Layout>;

/** By the number of the form. */
export const LAYOUTS: ReadonlyMap<number, Layout | undefined> = new Map(
  Object.entries({ ...FORMS, ...UNSUPPORTED_FORMS }).map(([name, form]) => [form, LAYOUTS_BY_NAME[name]]),
);

export function* skipParts(input: Input, layout: Layout): Parsing<void> {
  for (const part of layout) {
    if (part === 'text') yield* skipText(input);
    else if (part === 'length') yield* readLength(input);
    else if (typeof part === 'number') yield* input.skip(part);
    else if (typeof part === 'function') yield* part(input);
    else for (let left = yield* readLength(input); left > 0; left--) yield* skipParts(input, part.each);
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

function* skipScoreText(input: Input): Parsing<void> {
  const length = yield* input.u8();
  if (length < SCORE_WITHOUT_TEXT) yield* input.skip(length);
}

function* skipModuleValues(input: Input): Parsing<void> {
  for (let tag = yield* readLength(input); tag !== MODULE_VALUES_END; tag = yield* readLength(input)) {
    yield* skipTagged(input, MODULE_VALUES[tag]);
  }
}

/** The number of elements, whether a cursor follows, the cursor, and for each element its index, tag and value. */
function* skipArray(input: Input): Parsing<void> {
  const count = yield* readLength(input);
  if ((yield* readLength(input)) !== 0) yield* readLength(input);
  for (let i = 0; i < count; i++) {
    yield* readLength(input);
    yield* skipTagged(input, ARRAY_ELEMENTS[yield* readLength(input)]);
  }
}

function skipTagged(input: Input, part: Part | undefined): Parsing<void> {
  if (part === undefined) throw malformed('it is damaged: a value has an unknown tag');
  return skipParts(input, [part]);
}

function each(...parts: Layout): Part {
  return { each: parts };
}

function streamLayout(form: number): Layout {
  const since = (first: number, ...parts: Layout): Layout => (form >= first ? parts : []);
  const pending = each(ID_BYTES, TIME, 'length');
  const consumers = each('text', TIME, ...since(FORMS.stream, TIME), each(ID_BYTES));
  const released = since(FORMS.stream88, each(ID_BYTES));
  const groups = each('text', ...ID, ...since(FORMS.stream7, 'length'), pending, consumers, ...released);
  const producers = since(FORMS.stream86, 'length', 'length', each('text', each('text', ...ID)), 'length', 'length');
  return [each('text', 'text'), 'length', ...ID, ...since(FORMS.stream7, ...ID, ...ID, 'length'), groups, ...producers];
}
