/**
 * What a stream stores besides its elements, in the state of its collection:
 *
 *   last id | greatest deleted id | length, space, entries ever added (decimal numbers)
 *
 * From cluster version 4 on, this may follow:
 *
 *   slash | the numbers of `IdempotenceState` with spaces between them, or nothing
 *   slash | the first id of `LastNode`, its numbers and `firstNodeCount` as varints, or nothing
 *
 * `lowestId` may follow those numbers. Release 0.4.0 ignores it, and drops it whenever it writes the state.
 *
 * A hot path: XADD (benchmark: compat/bench).
 */
import { varintSize } from '../../base/varint.ts';
import { varint, varintAt } from '../collections/packed.ts';
import { type Int64, parseInt64Text } from '../integer.ts';
import type { LastNode } from './last-node.ts';
import { ID_BYTES, ID_MIN, type StreamId } from './stream-id.ts';

/** See commands/streams/producers.ts. */
export interface IdempotenceState {
  readonly durationSeconds: number;
  /** For each producer. */
  readonly recordsMax: number;
  /** These two include those that have expired but have not been deleted yet. */
  readonly producerCount: number;
  readonly recordCount: number;
  readonly addedCount: Int64;
  readonly duplicateCount: Int64;
  /** No record expires before this partition time; 0 if there is none. */
  readonly dueMs: number;
}

interface StreamState {
  readonly lastId: StreamId;
  readonly maxDeletedId: StreamId;
  readonly length: number;
  readonly entriesAdded: Int64;
  readonly idempotence: IdempotenceState | null;
  readonly lastNode: LastNode | null;
  /** The first node has at least this many entries. */
  readonly firstNodeCount: number;
  /** No entry has a lower id. Reads start here, because the store would pass over all retained deletions before it. */
  readonly lowestId: StreamId;
}

/** The state that was read or written last. The next command often uses the same stream. */
let known: { readonly text: string; readonly state: StreamState } | null = null;

export function encodeState(state: StreamState): string {
  const { lastId, maxDeletedId, length, entriesAdded, idempotence, lastNode } = state;
  let text = `${lastId}${maxDeletedId}${length} ${entriesAdded}`;
  if (idempotence !== null || lastNode !== null) text += idempotence === null ? '//' : `/${encodeCounts(idempotence)}/`;
  if (lastNode !== null) {
    const { firstId, number, fieldsHash, addedCount, liveCount, bytes } = lastNode;
    text += firstId + varint(number) + varint(fieldsHash) + varint(addedCount) + varint(liveCount) + varint(bytes);
    text += varint(state.firstNodeCount) + (state.lowestId === ID_MIN ? '' : state.lowestId);
  }
  known = { text, state };
  return text;
}

function encodeCounts(counts: IdempotenceState): string {
  const { durationSeconds, recordsMax, producerCount, recordCount, addedCount, duplicateCount, dueMs } = counts;
  return [durationSeconds, recordsMax, producerCount, recordCount, addedCount, duplicateCount, dueMs].join(' ');
}

export function decodeState(text: string): StreamState {
  if (known?.text === text) return known.state;
  const space = text.indexOf(' ', 2 * ID_BYTES);
  const first = text.indexOf('/', space);
  const second = first === -1 ? -1 : text.indexOf('/', first + 1);
  const hasNode = second !== -1 && second + 1 < text.length;
  let at = second + 1 + ID_BYTES;
  const next = (): number => {
    const number = varintAt(text, at);
    at += varintSize(number);
    return number;
  };
  const state = {
    lastId: text.slice(0, ID_BYTES),
    maxDeletedId: text.slice(ID_BYTES, 2 * ID_BYTES),
    length: Number(text.slice(2 * ID_BYTES, space)),
    entriesAdded: parseInt64Text(text.slice(space + 1, first === -1 ? text.length : first)) ?? 0,
    idempotence: second > first + 1 ? decodeCounts(text.slice(first + 1, second)) : null,
    lastNode: hasNode
      ? {
          firstId: text.slice(second + 1, at),
          number: next(),
          fieldsHash: next(),
          addedCount: next(),
          liveCount: next(),
          bytes: next(),
        }
      : null,
    firstNodeCount: hasNode ? next() : 0,
    lowestId: hasNode && at < text.length ? text.slice(at) : ID_MIN,
  };
  known = { text, state };
  return state;
}

function decodeCounts(text: string): IdempotenceState {
  const [duration, recordsMax, producerCount, recordCount, added = '', duplicates = '', dueMs] = text.split(' ');
  return {
    durationSeconds: Number(duration),
    recordsMax: Number(recordsMax),
    producerCount: Number(producerCount),
    recordCount: Number(recordCount),
    addedCount: parseInt64Text(added) ?? 0,
    duplicateCount: parseInt64Text(duplicates) ?? 0,
    dueMs: Number(dueMs),
  };
}
