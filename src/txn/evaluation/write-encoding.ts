/** Converts a transaction's change of a key to its form in messages. */
import { headOf } from '../../partition/evaluate/overlay/heads.ts';
import type { Written } from '../../partition/evaluate/overlay/write-set.ts';
import type { KeyName, KeyWrite } from '../../partition/records/transaction-parts.ts';
import { LargeCollection } from '../../values/collections/large.ts';

export function writeOf({ namespace, key }: KeyName, { object, forgetsPast, elements }: Written): KeyWrite {
  const write =
    elements === null || !(object?.value instanceof LargeCollection)
      ? { namespace, key, object }
      : { namespace, key, object: { value: headOf(object.value), expiresAtMs: object.expiresAtMs }, elements };
  return forgetsPast ? { ...write, forgetsPast } : write;
}
