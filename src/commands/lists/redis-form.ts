import { FORMS, NODE_LISTPACK } from '../../values/rdb/format.ts';
import { ELEMENTS_PER_STEP } from '../../base/in-steps.ts';
import { ListpackWriter } from '../../values/rdb/listpack.ts';
import { DumpWriter } from '../../values/rdb/writer.ts';
import { addEach, type RedisForm } from '../dumps/redis-form.ts';
import { List, listEncoding, openList } from './list.ts';
import { LISTPACK_BYTES_MAX } from './packed-size.ts';

/** Redis's estimate for an element of a list besides its text (quicklist.c). */
const NODE_SLACK_BYTES = 8;

export const listForm: RedisForm<'list'> = {
  encoding: listEncoding,
  *dump(elements, size) {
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
  },
  restore(view, keyRef, { elements }) {
    const list = openList(view, keyRef);
    return addEach(elements, (element) => {
      list.push('RIGHT', element);
      return true;
    });
  },
};
