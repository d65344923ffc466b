/** Answers that list entries. */
import { ENTRIES_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import type { Reply } from '../../resp/reply.ts';
import type { AnswerSize } from '../framework/answer-size.ts';
import type { IdRange } from './ids.ts';
import { idOf, showEntry, type Stream } from './stream.ts';

export interface Listing extends IdRange {
  readonly count: number;
  readonly isReverse?: boolean;
}

export function* entrySteps(
  stream: Stream,
  { from, to, count, isReverse = false }: Listing,
  size: AnswerSize,
): InSteps<Reply[]> {
  const found = stream.entries({ from, to, count, isReverse });
  const entries: Reply[] = [];
  for (let i = 0; i < found.count; i++) {
    const at = isReverse ? found.count - 1 - i : i;
    entries.push(showEntry(size, idOf(found.nameAt(at)), found.payloadAt(at)));
    if (i % ENTRIES_PER_STEP === ENTRIES_PER_STEP - 1) yield;
  }
  return entries;
}
