/** The answer of OBJECT ENCODING: the encoding that Redis 7.2 would use. */
import { isCollection, typeOf } from '../../values/codec.ts';
import { parseInt64Text } from '../../values/integer.ts';
import type { StringValue, Value } from '../../values/value.ts';
import { REDIS_FORMS } from '../dumps/forms.ts';
import { isString } from '../framework/lookup.ts';

const EMBEDDED_BYTES_MAX = 44;

export function encodingOf(value: Value): string {
  if (isString(value)) return stringEncoding(value);
  return isCollection(value) ? REDIS_FORMS[value.type].encoding(value) : typeOf(value);
}

/** The encoding of a newly set string; one that was changed in place stays "raw" in Redis. */
function stringEncoding(value: StringValue): string {
  if (typeof value !== 'string') return 'raw';
  if (parseInt64Text(value) !== undefined) return 'int';
  return value.length <= EMBEDDED_BYTES_MAX ? 'embstr' : 'raw';
}
