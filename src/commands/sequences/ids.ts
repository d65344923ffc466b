/**
 * The idempotency ids of sequences. Each is a record beside those of KAHUNA.ONCE (once/record.ts). It lies in the slot
 * of its sequence, so that both change in one log entry. Its content is stored, and must never change:
 *
 *   incarnation, count (0 = NEXT), first value and last value, in decimal and separated by spaces
 *
 * DELETE cannot remove millions of records. They stay until they expire, and a later sequence of the same name ignores
 * them because it has another incarnation.
 *
 * Hot path (bench: compat/bench, KAHUNA.SEQ NEXT with ids).
 */
import { type Allocation, allocate, Sequence, type SequenceFields } from '../../values/sequences/sequence.ts';
import { ONCE_NAMESPACE, SEQUENCE_NAMESPACE } from '../../values/value.ts';
import type { View } from '../framework/view.ts';
import { recordKey, SEQUENCES_OWNER } from '../once/record.ts';

export interface Draw {
  readonly name: string;
  /** Null = NEXT. */
  readonly count: bigint | null;
  readonly id: string | null;
  readonly ttlMs: number;
}

/** As `allocate`, and records the answer to a new id. The caller stores the sequence. */
export function allocateOnce(view: View, sequence: Sequence, { name, count, id, ttlMs }: Draw): Allocation {
  const nowMs = view.nowOf(SEQUENCE_NAMESPACE, name);
  if (id === null || belongsToWindow(view, sequence, id, nowMs)) return allocate(sequence, { count, id, nowMs });
  const key = recordKey(SEQUENCES_OWNER, `${name.length} ${name}${id}`, name);
  const record = view.find(ONCE_NAMESPACE, key)?.value;
  if (typeof record === 'string') {
    const [incarnation, recordedCount, first = 0n, last = 0n] = record.split(' ').map(BigInt);
    if (Number(incarnation) === sequence.incarnation)
      return recordedCount === (count ?? 0n) ? { first, last, sequence } : 'mismatch';
  }
  const incarnation = sequence.incarnation ?? (view.random.u32() >>> 11) * 2 ** 32 + view.random.u32();
  const allocation = allocate(withIncarnation(sequence, incarnation), { count, id: null, nowMs });
  if (typeof allocation === 'string') return allocation;
  view.mustHaveRoomForOnceRecord?.(key);
  const content = [incarnation, count ?? 0, allocation.first, allocation.last].join(' ');
  view.put(ONCE_NAMESPACE, key, content, view.nowOf(ONCE_NAMESPACE, key) + ttlMs);
  return allocation;
}

/** An incarnation proves that the cluster has the feature, even if this node has not learned that yet. */
function belongsToWindow(view: View, { incarnation, window }: Sequence, id: string, nowMs: number): boolean {
  if (incarnation === undefined && !view.hasFeature('sequenceIds')) return true;
  return window.answerCount > 0 && window.dropOld(nowMs).find(id) !== undefined;
}

function withIncarnation(sequence: Sequence, incarnation: number): Sequence {
  const fields: SequenceFields = sequence;
  return fields.incarnation === incarnation ? sequence : new Sequence({ ...fields, incarnation });
}
