/** Finds and decodes the subrecords of a key: the pages of a long value, and the elements of a large collection. */
import { KahunaError } from '../../base/errors.ts';
import { u32Text } from '../../base/u32-text.ts';
import { encodeElementKey, encodePageKey, slotOfRecord } from '../../storage/data/keys.ts';
import { type DecodedKey, readPayload } from '../../values/codec.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import { fieldExpiryAt } from '../../values/collections/stored-field-ttls.ts';

/** Decodes an element's payload as record-writer.ts wrote it. */
export function elementPayload(payload: Uint8Array): string {
  const [flags = -1] = payload;
  if (flags !== 0 && flags !== 1) throw new KahunaError('VALUE_MALFORMED', `an element has the flags ${flags}`);
  return readPayload(payload.subarray(1), flags === 1);
}

/** When the element whose payload begins at `offset` expires; 0 = never. */
export function elementExpiryIn(bytes: Uint8Array, offset: number): number {
  return bytes[offset] === 1 ? fieldExpiryAt(bytes, offset + 1) : 0;
}

/** The id under which the pages are stored; '' if that is the key's record. */
export function pagesIdOf({ header }: DecodedKey): string {
  return header !== undefined && 'id' in header ? header.id : '';
}

/** The id under which the elements or pages are stored; '' if there is none. */
export function subrecordsIdOf(decoded: DecodedKey): string {
  return decoded.value instanceof LargeCollection ? decoded.value.id : pagesIdOf(decoded);
}

export function pageKeyOf(recordKey: Uint8Array, decoded: DecodedKey, page: number): Uint8Array {
  return pageKeyUnder(recordKey, pagesIdOf(decoded), page);
}

export function pageKeysIn(recordKey: Uint8Array, decoded: DecodedKey, first: number, count: number): Uint8Array[] {
  return Array.from({ length: count }, (_, i) => pageKeyOf(recordKey, decoded, first + i));
}

/** `id` is '' if the pages are stored under the key. */
export function pageKeyUnder(recordKey: Uint8Array, id: string, page: number): Uint8Array {
  return id === '' ? encodePageKey(recordKey, page) : encodeElementKey(slotOfRecord(recordKey), id, u32Text(page));
}

/** The page in a record as record-writer.ts wrote it. */
export function pageIn(payload: Uint8Array, decoded: DecodedKey): Uint8Array {
  return pageUnder(payload, pagesIdOf(decoded));
}

export function pageUnder(payload: Uint8Array, id: string): Uint8Array {
  return id === '' ? payload : payload.subarray(1);
}

export function missingPage(recordKey: Uint8Array, page: number, type: string): KahunaError<'DATA_DAMAGED'> {
  const shown = Buffer.from(recordKey.subarray(0, 64)).toString('hex');
  return new KahunaError('DATA_DAMAGED', `page ${page} of the ${type} ${shown} is missing`);
}
