/** Some commands replace a collection by building a new one. An owner that is in both still holds its lock. */
import { hasMembers, NO_TOKENS } from '../../values/lock-marks.ts';
import { look } from '../framework/lookup.ts';
import type { View } from '../framework/view.ts';
import { type KeyRef, openElements } from './elements.ts';

/** Call it before the old collection is removed. The returned function gives such owners their tokens back. */
export function beginReplacement(view: View, name: KeyRef): () => void {
  const before = look(view, name);
  const tokens = (before && hasMembers(before.value) ? before.lockMark?.tokens : null) ?? NO_TOKENS;
  return () => {
    const after = tokens.length === 0 ? undefined : look(view, name);
    if (after === undefined || !hasMembers(after.value)) return;
    const elements = openElements(view, name, after.value.type);
    const keptTokens = tokens.filter(({ owner }) => elements.get(owner) !== undefined);
    view.put(name.namespace, name.key, after.value, after.expiresAtMs, { keptTokens });
  };
}
