/** Reads a dump (format.ts). Errors are 'BYTES_MALFORMED', also while elements are read. */
import type { InSteps } from '../../base/in-steps.ts';
import { latin1Of } from '../../base/latin1.ts';
import { checkScore, DumpReader, readScore } from './dump-reader.ts';
import { FOOTER_BYTES, FORMS, hasForm, hasValkeyNumbers, NODE_LISTPACK, NODE_TEXT, VERSION_MAX } from './format.ts';
import { readIntset } from './intset.ts';
import { readForm } from './key-metadata.ts';
import { readListpack } from './listpack.ts';
import { malformed } from './malformed.ts';
import { type DumpedStream, readStream } from './stream-form.ts';
import { readZiplist } from './ziplist.ts';
import { readZipmap } from './zipmap.ts';
import { Crc64 } from '../../base/hashes.ts';

type Pair = readonly [string, string];
/** When a field expires, in ms since 1970; 0 or left out: never. */
type Field = readonly [field: string, value: string, expiresAtMs?: number];

/**
 * The value in a dump. Its elements are read during the iteration, which is possible only once; there is at least one.
 * They may repeat, although no value of Redis has an element twice.
 */
export type DumpedValue =
  | { readonly type: 'string'; readonly bytes: Uint8Array }
  | { readonly type: 'list'; readonly elements: Iterable<string> }
  | { readonly type: 'set'; readonly members: Iterable<string> }
  | { readonly type: 'hash'; readonly fields: Iterable<Field> }
  | { readonly type: 'zset'; readonly members: Iterable<readonly [member: string, score: number]> }
  | { readonly type: 'stream'; readonly stream: DumpedStream };

/** The latest time at which a field of Redis can expire. */
const FIELD_TIME_MS_MAX = 2 ** 46 - 1;
const CHECKED_PER_STEP = 256 * 1024;

/** What is wrong with the checksum or the version; null if nothing is. Long dumps take several steps. */
export function* footerProblemOf(dump: Uint8Array): InSteps<'damaged' | 'newer' | null> {
  const end = dump.length - FOOTER_BYTES;
  if (end < 0) return 'damaged';
  const sum = new Crc64();
  for (let at = 0; at < end + 2; at += CHECKED_PER_STEP) {
    if (at > 0) yield;
    sum.add(dump.subarray(at, Math.min(end + 2, at + CHECKED_PER_STEP)));
  }
  if (Buffer.compare(sum.digest(), dump.subarray(end + 2)) !== 0) return 'damaged';
  return newerVersionOf(dump) === null ? null : 'newer';
}

/** The version of the dump if it is of a later Redis; otherwise null. */
export function newerVersionOf(dump: Uint8Array): number | null {
  const version = dump.length < FOOTER_BYTES ? 0 : versionOf(dump);
  return version > VERSION_MAX && !hasValkeyNumbers(version) ? version : null;
}

export function versionOf(dump: Uint8Array): number {
  const end = dump.length - FOOTER_BYTES;
  return (dump[end] ?? 0) + 0x100 * (dump[end + 1] ?? 0);
}

/** The form of a dump, and a reader of the value after it. */
export function openDump(dump: Uint8Array): { readonly form: number; readonly reader: DumpReader } {
  const reader = new DumpReader(dump.subarray(0, -FOOTER_BYTES));
  const version = versionOf(dump);
  const form = readForm(reader, version);
  if (!hasForm(version, form)) throw malformed(`unknown form ${form} in version ${version}`);
  return { form, reader };
}

/** The value in a dump with a correct footer. Shares its memory. A long text takes several steps. */
export function* readDump(dump: Uint8Array): InSteps<DumpedValue> {
  const { form, reader } = openDump(dump);
  if (form !== FORMS.string) return readCollection(reader, form);
  const text = reader.textOrSteps();
  return { type: 'string', bytes: text instanceof Uint8Array ? text : yield* text };
}

function readCollection(reader: DumpReader, form: number): DumpedValue {
  switch (form) {
    case FORMS.list:
      return { type: 'list', elements: reader.texts(reader.count()) };
    case FORMS.listZiplist:
      return { type: 'list', elements: some(readZiplist(reader.text())) };
    case FORMS.listOfZiplists:
    case FORMS.listOfListpacks:
      return { type: 'list', elements: some(listNodes(reader, form === FORMS.listOfListpacks)) };
    case FORMS.set:
      return { type: 'set', members: reader.texts(reader.count()) };
    case FORMS.setIntset:
      return { type: 'set', members: some(readIntset(reader.text())) };
    case FORMS.setListpack:
      return { type: 'set', members: some(readListpack(reader.text())) };
    case FORMS.hash:
      return { type: 'hash', fields: pairs(reader.texts(2 * reader.count())) };
    case FORMS.hashZipmap:
      return { type: 'hash', fields: pairs(some(readZipmap(reader.text()))) };
    case FORMS.hashZiplist:
      return { type: 'hash', fields: pairs(some(readZiplist(reader.text()))) };
    case FORMS.hashListpack:
      return { type: 'hash', fields: pairs(some(readListpack(reader.text()))) };
    case FORMS.hashEnding:
      return { type: 'hash', fields: endingFields(reader) };
    case FORMS.hashEndingListpack:
      reader.time();
      return { type: 'hash', fields: triples(some(readListpack(reader.text()))) };
    case FORMS.hashEndingOfValkey:
      return { type: 'hash', fields: fieldsOfValkey(reader) };
    case FORMS.zset:
    case FORMS.zsetOfTexts:
      return { type: 'zset', members: scored(reader, form === FORMS.zset) };
    case FORMS.zsetZiplist:
      return { type: 'zset', members: scoredTexts(pairs(some(readZiplist(reader.text())))) };
    case FORMS.zsetListpack:
      return { type: 'zset', members: scoredTexts(pairs(some(readListpack(reader.text())))) };
    case FORMS.stream5:
    case FORMS.stream7:
    case FORMS.stream:
    case FORMS.stream86:
    case FORMS.stream88:
      return { type: 'stream', stream: readStream(reader, form) };
    default:
      throw malformed(`unknown form ${form}`);
  }
}

/** Redis has no empty collections. */
function* some(texts: Iterable<string>): Generator<string, void, undefined> {
  let isEmpty = true;
  for (const text of texts) {
    isEmpty = false;
    yield text;
  }
  if (isEmpty) throw malformed('an empty collection');
}

function* pairs(texts: Iterable<string>): Generator<Pair, void, undefined> {
  let name: string | undefined;
  for (const text of texts) {
    if (name === undefined) name = text;
    else {
      yield [name, text];
      name = undefined;
    }
  }
  if (name !== undefined) throw malformed('a name without its value');
}

function* endingFields(reader: DumpReader): Generator<Field, void, undefined> {
  const firstMs = reader.time();
  const count = reader.count();
  for (let i = 0; i < count; i++) {
    const after = reader.length();
    const field = latin1Of(reader.text());
    yield [field, latin1Of(reader.text()), after === 0 ? 0 : checkTime(firstMs + after - 1)];
  }
}

function* fieldsOfValkey(reader: DumpReader): Generator<Field, void, undefined> {
  const count = reader.count();
  for (let i = 0; i < count; i++) {
    const field = latin1Of(reader.text());
    const value = latin1Of(reader.text());
    const atMs = reader.time();
    // Valkey allows any time of 63 bits.
    yield [field, value, atMs === -1 ? 0 : Math.max(1, checkTime(Math.min(atMs, FIELD_TIME_MS_MAX)))];
  }
}

function* triples(texts: Iterable<string>): Generator<Field, void, undefined> {
  const triple: string[] = [];
  for (const text of texts) {
    if (triple.push(text) < 3) continue;
    const [field = '', value = '', time = ''] = triple.splice(0);
    yield [field, value, checkTime(Number(time))];
  }
  if (triple.length > 0) throw malformed('a field without its time');
}

function checkTime(ms: number): number {
  if (!Number.isSafeInteger(ms) || ms < 0) throw malformed('a field expires at no time');
  return ms;
}

function* listNodes(reader: DumpReader, hasListpacks: boolean): Generator<string, void, undefined> {
  const count = reader.count();
  for (let i = 0; i < count; i++) {
    const node = hasListpacks ? reader.length() : NODE_LISTPACK;
    if (node !== NODE_TEXT && node !== NODE_LISTPACK) throw malformed(`unknown node ${node} in a list`);
    const bytes = reader.text();
    if (node === NODE_TEXT) yield latin1Of(bytes);
    else yield* hasListpacks ? readListpack(bytes) : readZiplist(bytes);
  }
}

function* scored(reader: DumpReader, isBinary: boolean): Generator<readonly [string, number], void, undefined> {
  const count = reader.count();
  for (let i = 0; i < count; i++) {
    const member = latin1Of(reader.text());
    yield [member, checkScore(isBinary ? reader.double() : reader.doubleText())];
  }
}

function* scoredTexts(members: Iterable<Pair>): Generator<readonly [string, number], void, undefined> {
  for (const [member, score] of members) yield [member, readScore(score)];
}
