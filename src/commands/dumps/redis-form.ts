/** How a collection type appears to Redis's tools. Each type has its form beside its commands; forms.ts lists them. */
import { ENTRIES_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { fail } from '../../resp/errors.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import type { ListpackWriter } from '../../values/rdb/listpack.ts';
import type { DumpedValue } from '../../values/rdb/reader.ts';
import { DumpWriter } from '../../values/rdb/writer.ts';
import type { Collection } from '../../values/value.ts';
import type { Elements, KeyRef } from '../collections/elements.ts';
import type { AnswerSize } from '../framework/answer-size.ts';
import type { View } from '../framework/view.ts';
import { BAD_DUMPED_VALUE } from './errors.ts';

export type Writing = InSteps<DumpWriter>;
export type Dumped<Type extends CollectionType> = DumpedValue & { readonly type: Type };

export interface RedisForm<Type extends CollectionType> {
  /** The reply of OBJECT ENCODING: the encoding that Redis 7.2 would use. */
  encoding(collection: Collection): string;
  /** `wallAheadMs`: the wall clock minus `nowMs`, the time of the key's partition. A dump has wall-clock times. */
  dump(elements: Elements, size: AnswerSize, wallAheadMs: number, nowMs: number): Writing;
  /** Fills a key that is absent. */
  restore(view: View, keyRef: KeyRef, dumped: Dumped<Type>): InSteps<void>;
}

export function packedDump(form: number, packed: ListpackWriter): DumpWriter {
  const writer = new DumpWriter(form, packed.byteLength);
  writer.blob(packed.finish());
  return writer;
}

/** `add` returns true if the element is new: no valid dump has one twice. */
export function* addEach<T>(elements: Iterable<T>, add: (element: T) => boolean): InSteps<void> {
  let count = 0;
  for (const element of elements) {
    if (!add(element)) fail(BAD_DUMPED_VALUE);
    if (++count % ENTRIES_PER_STEP === 0) yield;
  }
}
