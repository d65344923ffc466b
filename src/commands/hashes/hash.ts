/**
 * A hash: its elements are the fields, with their values as payloads. Its state says which encoding Redis would use,
 * which never reverts (t_hash.c, Redis 7.2; fields that expire are those of 8.8).
 */
import type { Args } from '../framework/args.ts';
import { type Elements, findElements, openElements, readKeyRef } from '../collections/elements.ts';
import type { View } from '../framework/view.ts';

const HASH_TABLE = '\u0001';
/** A listpack that has had fields that expire. */
const LISTPACK_WITH_TTLS = '\u0002';

/** The hash at the key that is the next argument; undefined if it is absent. */
export function findHash(view: View, args: Args): Elements | undefined {
  return findElements(view, readKeyRef(args), 'hash');
}

/** The same, for writing; empty if it is absent. */
export function openHash(view: View, args: Args): Elements {
  return openElements(view, readKeyRef(args), 'hash');
}

/** True if the field is new. `expected`: how many the command adds, which Redis assumes to be all distinct. */
export function setField(hash: Elements, field: string, value: string, expected = 1): boolean {
  const isNew = hash.put(field, value);
  if (hash.state !== HASH_TABLE && isBeyondListpack(hash, Math.max(field.length, value.length), expected))
    hash.setState(HASH_TABLE);
  return isNew;
}

/** As `setField`, for a field that expires at a partition time (ms); 0 = never. */
export function setExpiringField(
  hash: Elements,
  field: string,
  { value, fieldExpiresAtMs }: { readonly value: string; readonly fieldExpiresAtMs: number },
): boolean {
  const isNew = hash.put(field, value, fieldExpiresAtMs);
  if (hash.state === HASH_TABLE) return isNew;
  if (isBeyondListpack(hash, Math.max(field.length, value.length))) hash.setState(HASH_TABLE);
  else if (fieldExpiresAtMs !== 0 && hash.state === '') hash.setState(LISTPACK_WITH_TTLS);
  return isNew;
}

function isBeyondListpack({ heldCount, limits }: Elements, longest: number, expected = 1): boolean {
  return (
    longest > limits['hash-max-listpack-value'] || Math.max(heldCount, expected) > limits['hash-max-listpack-entries']
  );
}

export function hashEncoding({ state }: Pick<Elements, 'state'>): 'listpack' | 'listpackex' | 'hashtable' {
  if (state === HASH_TABLE) return 'hashtable';
  return state === LISTPACK_WITH_TTLS ? 'listpackex' : 'listpack';
}
