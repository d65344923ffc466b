/** Makes dumps from other dumps. The footer of the given dump must be correct. Errors are 'BYTES_MALFORMED'. */
import { assert } from '../../base/assert.ts';
import { atOnce } from '../../base/in-steps.ts';
import { ID_MIN } from '../streams/stream-id.ts';
import { FORMS, VERSION_OF_FIELD_TTL } from './format.ts';
import { openDump, readDump } from './reader.ts';
import { StreamNodes, writeStream } from './stream-form.ts';
import { DumpWriter } from './writer.ts';

/** Redis 7.0. */
export const VERSION_7_0 = 10;

const FORMS_WITH_EXPIRING_FIELDS: readonly number[] = [
  FORMS.hashEnding,
  FORMS.hashEndingListpack,
  FORMS.hashEndingOfValkey,
];

export function hasExpiringFields(dump: Uint8Array): boolean {
  return FORMS_WITH_EXPIRING_FIELDS.includes(openDump(dump).form);
}

/** The same hash with other times for the fields that expire. */
export function withFieldExpiries(dump: Uint8Array, change: (atMs: number) => number): Uint8Array {
  const hash = atOnce(readDump(dump));
  assert(hash.type === 'hash', 'only hashes have fields');
  const fields = Array.from(hash.fields, ([name, value, atMs = 0]) => ({
    name,
    value,
    atMs: atMs === 0 ? 0 : change(atMs),
  }));
  const firstMs = fields.reduce(
    (first, { atMs }) => (atMs === 0 ? first : Math.min(first, atMs)),
    Number.MAX_SAFE_INTEGER,
  );
  const writer = new DumpWriter(FORMS.hashEnding, dump.length, VERSION_OF_FIELD_TTL);
  writer.time(firstMs);
  writer.length(fields.length);
  for (const { name, value, atMs } of fields) {
    writer.length(atMs === 0 ? 0 : atMs - firstMs + 1);
    writer.text(name);
    writer.text(value);
  }
  return atOnce(writer.finish());
}

/** Replaces the two forms that Redis 7.2 added. Consumers of a stream lose the time at which they were last active. */
export function inFormsOf7_0(dump: Uint8Array): Uint8Array {
  if (dump[0] !== FORMS.setListpack && dump[0] !== FORMS.stream) return dump;
  const value = atOnce(readDump(dump));
  if (value.type === 'set') {
    const members = [...value.members];
    const writer = new DumpWriter(FORMS.set, dump.length, VERSION_7_0);
    writer.length(members.length);
    for (const member of members) writer.text(member);
    return atOnce(writer.finish());
  }
  assert(value.type === 'stream', 'the form is that of a stream');
  const packed = new StreamNodes();
  let length = 0;
  for (const entry of value.stream.entries) {
    packed.add(entry);
    length++;
  }
  packed.end();
  const writer = new DumpWriter(FORMS.stream7, dump.length, VERSION_7_0);
  const firstId = packed.nodes[0]?.id ?? ID_MIN;
  writeStream(writer, packed.nodes, { ...value.stream, length, firstId, form: FORMS.stream7 });
  return atOnce(writer.finish());
}
