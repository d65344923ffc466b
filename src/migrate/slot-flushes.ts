/** The logged commands by which a node of a cluster deletes all keys of some hash slots. Kahuna has none of them. */
import { malformed } from '../values/rdb/malformed.ts';
import type { LoggedCommand } from './change-reader.ts';
import { wordOf } from './words.ts';

/** A test for the slots that the command empties; null for any other command. */
export function flushedSlotsOf({ name, args }: LoggedCommand): ((slot: number) => boolean) | null {
  if (name !== 'TRIMSLOTS' && name !== 'CLUSTER') return null;
  const words = args.map(wordOf);
  // TRIMSLOTS RANGES count first last … of Redis; CLUSTER FLUSHSLOT slot of Valkey.
  if (name === 'TRIMSLOTS') return inRanges(words.slice(2));
  const [subcommand, slot = ''] = words;
  return subcommand === 'FLUSHSLOT' ? inRanges([slot, slot]) : null;
}

function inRanges(words: readonly string[]): (slot: number) => boolean {
  if (words.length % 2 !== 0 || !words.every((word) => /^\d{1,5}$/.test(word))) {
    throw malformed('it is damaged: a range of slots was expected');
  }
  const bounds = words.map(Number);
  return (slot) => bounds.some((first, at) => at % 2 === 0 && slot >= first && slot <= (bounds[at + 1] ?? 0));
}
