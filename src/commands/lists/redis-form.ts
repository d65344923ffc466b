import { FORMS, NODE_LISTPACK, NODE_TEXT } from '../../values/rdb/format.ts';
import { ELEMENTS_PER_STEP } from '../../base/in-steps.ts';
import { isPortable, ListpackWriter } from '../../values/rdb/listpack.ts';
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
    const nodes: (Uint8Array | string)[] = [];
    const node = new ListpackWriter();
    const isOneNode = elements.isSmall;
    let count = 0;
    for (const text of list.values()) {
      if (++count % ELEMENTS_PER_STEP === 0) yield;
      size.add(text.length);
      const isFull = !isOneNode && node.byteLength + text.length + NODE_SLACK_BYTES > LISTPACK_BYTES_MAX;
      if (node.count > 0 && (isFull || !isPortable(text))) {
        nodes.push(Buffer.from(node.finish()));
        node.reset();
      }
      if (isPortable(text)) node.add(text);
      else nodes.push(text);
    }
    if (node.count > 0) nodes.push(node.finish());
    const writer = new DumpWriter(FORMS.listOfListpacks, 0);
    writer.length(nodes.length);
    for (const each of nodes) {
      writer.length(typeof each === 'string' ? NODE_TEXT : NODE_LISTPACK);
      if (typeof each === 'string') writer.text(each);
      else writer.blob(each);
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
