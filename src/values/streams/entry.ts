/** An entry of a stream: alternating fields and values, each as varint length and bytes. */
import { varintSize } from '../../base/varint.ts';
import { varint, varintAt } from '../collections/packed.ts';

export function packEntry(texts: readonly string[]): string {
  let packed = '';
  for (const text of texts) packed += varint(text.length) + text;
  return packed;
}

export function unpackEntry(packed: string): readonly string[] {
  const texts: string[] = [];
  for (let at = 0; at < packed.length; ) {
    const length = varintAt(packed, at);
    at += varintSize(length);
    texts.push(packed.slice(at, at + length));
    at += length;
  }
  return texts;
}
