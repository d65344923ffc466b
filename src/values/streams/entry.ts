/**
 * An entry of a stream: alternating fields and values, each as varint length and bytes. From cluster version 4 on they
 * are preceded by HAS_NODE and the varint number of the entry's node (last-node.ts).
 */
import { varintSize } from '../../base/varint.ts';
import { varint, varintAt } from '../collections/packed.ts';

/** No varint is written in this way. */
const HAS_NODE = '\x80\0';

export function packEntry(texts: readonly string[], node?: number): string {
  let packed = node === undefined ? '' : HAS_NODE + varint(node);
  for (const text of texts) packed += varint(text.length) + text;
  return packed;
}

export function nodeOf(packed: string): number | undefined {
  return packed.startsWith(HAS_NODE) ? varintAt(packed, HAS_NODE.length) : undefined;
}

export function unpackEntry(packed: string): readonly string[] {
  const texts: string[] = [];
  const node = nodeOf(packed);
  for (let at = node === undefined ? 0 : HAS_NODE.length + varintSize(node); at < packed.length;) {
    const length = varintAt(packed, at);
    at += varintSize(length);
    texts.push(packed.slice(at, at + length));
    at += length;
  }
  return texts;
}
