/** Copies or moves a value of any type to another key, for COPY, RENAME and MOVE. */
import { ENTRIES_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import type { Reply } from '../../resp/reply.ts';
import { fieldExpiryOf, hasFieldExpired } from '../../values/collections/field-ttl.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import { hasMembers } from '../../values/lock-marks.ts';
import { isStoredApart } from '../../values/stored-ids.ts';
import { ALL_BYTES } from '../../values/string.ts';
import type { KeyRef } from '../collections/elements.ts';
import { beginReplacement } from '../collections/replacement.ts';
import { takeSteps } from '../framework/steps.ts';
import type { KeyObject, View } from '../framework/view.ts';

/**
 * Copies the value of this key and its time to live to another key; then `end` builds the reply. A large collection
 * takes several steps.
 */
export function copyKey(
  view: View,
  from: KeyRef & { readonly object: KeyObject },
  to: KeyRef,
  end: () => Reply,
): Reply {
  const { value, expiresAtMs } = from.object;
  const finish = replacing(view, value, to, end);
  if (value instanceof LargeCollection) return takeSteps(view, copySteps(view, { from, to, expiresAtMs }, finish));
  view.put(to.namespace, to.key, value, expiresAtMs);
  return finish();
}

/** Like `copyKey`, and deletes the first key. A string may be partial. */
export function moveKey(
  view: View,
  from: KeyRef & { readonly object: KeyObject },
  to: KeyRef,
  end: () => Reply,
): Reply {
  const { value } = from.object;
  const finish = replacing(view, value, to, end);
  if (isStoredApart(value) && view.moveElements?.(from, to, value) === true) return finish();
  view.loadBytes?.(from.namespace, from.key, ALL_BYTES);
  return copyKey(view, from, to, () => {
    view.remove(from.namespace, from.key);
    return end();
  });
}

function replacing(view: View, value: KeyObject['value'], to: KeyRef, end: () => Reply): () => Reply {
  if (!hasMembers(value)) return end;
  const endReplacement = beginReplacement(view, to);
  return () => {
    endReplacement();
    return end();
  };
}

function* copySteps(
  view: View,
  { from, to, expiresAtMs }: { readonly from: KeyRef; readonly to: KeyRef; readonly expiresAtMs: number },
  end: () => Reply,
): InSteps<Reply> {
  const source = view.allElements(from.namespace, from.key);
  const nowMs = view.endedUntilMs;
  const { type, seed, state } = source;
  view.put(to.namespace, to.key, new LargeCollection(type, { id: '', seed, count: 0, bytes: 0, state }), expiresAtMs);
  for (let at = 0; at < source.count; at++) {
    const payload = source.payloadAt(at);
    if (!hasFieldExpired(fieldExpiryOf(payload), nowMs))
      view.setElement(to.namespace, to.key, source.nameAt(at), payload);
    if (at % ENTRIES_PER_STEP === 0) yield;
  }
  return end();
}
