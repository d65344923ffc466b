import { atOnce } from '../../src/base/in-steps.ts';
import { FORMS } from '../../src/values/rdb/format.ts';
import { StreamNodes } from '../../src/values/rdb/stream-form.ts';
import { DumpWriter } from '../../src/values/rdb/writer.ts';
import { ID_BYTES, streamId } from '../../src/values/streams/stream-id.ts';

const VERSION_OF_REDIS_6 = 9;

/** A stream as Redis 5 and 6 dump it, with the group `g`. The numbers are the times of ids, in ascending order. */
export function oldStreamDump(entries: readonly number[], last: number, delivered: number): Buffer {
  const nodes = new StreamNodes();
  for (const ms of entries) nodes.add({ id: streamId(ms, 0), texts: ['f', 'v'] });
  nodes.end();
  const writer = new DumpWriter(FORMS.stream5, 0, VERSION_OF_REDIS_6);
  writer.length(nodes.nodes.length);
  for (const { id, listpack } of nodes.nodes) {
    writer.length(ID_BYTES);
    writer.raw(id);
    writer.blob(listpack);
  }
  for (const number of [entries.length, last, 0, 1]) writer.length(number);
  writer.text('g');
  // The group has neither pending entries nor consumers.
  for (const number of [delivered, 0, 0, 0]) writer.length(number);
  return Buffer.from(atOnce(writer.finish()));
}
