/** DUMP (cluster.c, rdb.c rdbSaveObject, Redis 7.2): a value in Redis's own format, which RESTORE accepts. */
import type { InSteps } from '../../base/in-steps.ts';
import { WRONG_TYPE, fail } from '../../resp/errors.ts';
import { formatDouble } from '../../resp/double.ts';
import type { Reply } from '../../resp/reply.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import { parseInt64Text } from '../../values/integer.ts';
import { FORMS, NODE_LISTPACK, VERSION_OF_FIELD_TTL } from '../../values/rdb/format.ts';
import { intsetOf } from '../../values/rdb/intset.ts';
import { ListpackWriter } from '../../values/rdb/listpack.ts';
import { DumpWriter } from '../../values/rdb/writer.ts';
import type { StringValue } from '../../values/value.ts';
import { isCollection } from '../../values/codec.ts';
import { AnswerSize } from '../framework/answer-size.ts';
import { defineCommand } from '../framework/define.ts';
import { type Elements, findElements, type KeyRef, readKeyRef } from '../collections/elements.ts';
import { key } from '../framework/grammar.ts';
import { hashEncoding } from '../hashes/hash.ts';
import { LISTPACK_BYTES_MAX } from '../lists/packed-size.ts';
import { isString } from '../framework/lookup.ts';
import { List } from '../lists/list.ts';
import { membersOf, setEncoding } from '../sets/set.ts';
import { membersInOrder, sortedSetEncoding } from '../sorted-sets/sorted-set.ts';
import { takeSteps } from '../framework/steps.ts';
import type { KeyObject, View } from '../framework/view.ts';
import { dumpStream } from './streams.ts';

const SCORE_BYTES = 8;
/** Redis's estimate for an element of a list besides its text (quicklist.c). */
const NODE_SLACK_BYTES = 8;
/** Elements per step; the evaluation may pause between steps. */
const ELEMENTS_PER_STEP = 500;

/** Pages of a string per step. */
const PAGES_PER_STEP = 256;

/** Yields where the evaluation may pause. */
type Writing = InSteps<DumpWriter>;

const dump = defineCommand({
  name: 'DUMP',
  group: 'generic',
  since: '2.6.0',
  summary: "Returns a value in Redis's format, for RESTORE.",
  complexity: 'O(N) where N is the number of bytes of the value.',
  flags: ['readonly'],
  args: [key()],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const object = view.find(keyRef.namespace, keyRef.key);
    return object === undefined ? null : takeSteps(view, dumpSteps(view, keyRef, object));
  },
});

function* dumpSteps(view: View, keyRef: KeyRef, { value }: KeyObject): InSteps<Reply> {
  const writer = yield* isString(value) ? writeString(value) : writeCollection(view, keyRef, value);
  return yield* writer.finish();
}

function* writeString(value: StringValue): Writing {
  if (typeof value === 'string') {
    const writer = new DumpWriter(FORMS.string, value.length);
    writer.text(value);
    return writer;
  }
  const writer = new DumpWriter(FORMS.string, value.byteLength);
  writer.length(value.byteLength);
  for (const [at, page] of value.pages.entries()) {
    if (at % PAGES_PER_STEP === 0) yield;
    writer.bytes(page);
  }
  return writer;
}

function writeCollection(view: View, keyRef: KeyRef, value: KeyObject['value']): Writing {
  const type = isCollection(value) ? value.type : fail(WRONG_TYPE);
  // The key is looked up for the second time here, which must not count.
  view.countsLookups = false;
  const elements = findElements(view, keyRef, type) ?? fail(WRONG_TYPE);
  const size = new AnswerSize(view);
  const wallAheadMs = view.wallAheadOf(keyRef.namespace, keyRef.key);
  if (type === 'stream') return dumpStream(elements, size, wallAheadMs);
  return WRITERS[type](elements, size, wallAheadMs);
}

type Writer = (elements: Elements, size: AnswerSize, wallAheadMs: number) => Writing;

const WRITERS: Readonly<Record<Exclude<CollectionType, 'stream'>, Writer>> = {
  list: writeList,
  hash: writeHash,
  set: writeSet,
  zset: writeSortedSet,
};

function* writeList(elements: Elements, size: AnswerSize): Writing {
  const list = new List(elements);
  const nodes: Uint8Array[] = [];
  const node = new ListpackWriter();
  const isOneNode = elements.isSmall;
  let count = 0;
  for (const text of list.values()) {
    if (++count % ELEMENTS_PER_STEP === 0) yield;
    size.add(text.length);
    if (!isOneNode && node.count > 0 && node.byteLength + text.length + NODE_SLACK_BYTES > LISTPACK_BYTES_MAX) {
      nodes.push(Buffer.from(node.finish()));
      node.reset();
    }
    node.add(text);
  }
  nodes.push(node.finish());
  const writer = new DumpWriter(FORMS.listOfListpacks, 0);
  writer.length(nodes.length);
  for (const each of nodes) {
    writer.length(NODE_LISTPACK);
    writer.blob(each);
  }
  return writer;
}

function* writeHash(hash: Elements, size: AnswerSize, wallAheadMs: number): Writing {
  const fields = hash.all();
  const firstEndMs = hash.nextEndMs;
  if (firstEndMs === 0 && hashEncoding(hash) !== 'hashtable') {
    const packed = new ListpackWriter();
    for (let at = 0; at < fields.count; at++) {
      packed.add(fields.nameAt(at));
      packed.add(fields.payloadAt(at));
    }
    return packedDump(FORMS.hashListpack, packed);
  }
  const writer =
    firstEndMs === 0 ? new DumpWriter(FORMS.hash, 0) : new DumpWriter(FORMS.hashEnding, 0, VERSION_OF_FIELD_TTL);
  if (firstEndMs !== 0) writer.time(firstEndMs + wallAheadMs);
  writer.length(fields.count);
  for (let at = 0; at < fields.count; at++) {
    if (at % ELEMENTS_PER_STEP === 0) yield;
    const name = fields.nameAt(at);
    const payload = fields.payloadAt(at);
    size.add(name.length + payload.length);
    if (firstEndMs !== 0) {
      const fieldExpiresAtMs = hash.fieldExpiryOf(name) ?? 0;
      writer.length(fieldExpiresAtMs === 0 ? 0 : fieldExpiresAtMs - firstEndMs + 1);
    }
    writer.text(name);
    writer.text(payload);
  }
  return writer;
}

function* writeSet(set: Elements, size: AnswerSize): Writing {
  const members = membersOf(set);
  const encoding = setEncoding(set);
  if (encoding === 'intset') {
    const numbers = Array.from({ length: members.count }, (_, at) => parseInt64Text(members.nameAt(at)) ?? 0);
    const packed = intsetOf(numbers);
    const writer = new DumpWriter(FORMS.setIntset, packed.length);
    writer.blob(packed);
    return writer;
  }
  if (encoding === 'listpack') {
    const packed = new ListpackWriter();
    for (let at = 0; at < members.count; at++) packed.add(members.nameAt(at));
    return packedDump(FORMS.setListpack, packed);
  }
  const writer = new DumpWriter(FORMS.set, 0);
  writer.length(members.count);
  for (let at = 0; at < members.count; at++) {
    if (at % ELEMENTS_PER_STEP === 0) yield;
    const member = members.nameAt(at);
    size.add(member.length);
    writer.text(member);
  }
  return writer;
}

function* writeSortedSet(zset: Elements, size: AnswerSize): Writing {
  const members = yield* membersInOrder(zset);
  if (sortedSetEncoding(zset) === 'listpack') {
    const packed = new ListpackWriter();
    for (let at = 0; at < members.size; at++) {
      packed.add(members.textAt(at));
      packed.add(formatDouble(members.numberAt(at)));
    }
    return packedDump(FORMS.zsetListpack, packed);
  }
  const writer = new DumpWriter(FORMS.zset, 0);
  writer.length(members.size);
  // Starts with the last one, since Redis adds each at the head of its list.
  for (let at = members.size - 1; at >= 0; at--) {
    if (at % ELEMENTS_PER_STEP === 0) yield;
    const member = members.textAt(at);
    size.add(member.length + SCORE_BYTES);
    writer.text(member);
    writer.double(members.numberAt(at));
  }
  return writer;
}

function packedDump(form: number, packed: ListpackWriter): DumpWriter {
  const writer = new DumpWriter(form, packed.byteLength);
  writer.blob(packed.finish());
  return writer;
}

export const dumpCommands = [dump];
