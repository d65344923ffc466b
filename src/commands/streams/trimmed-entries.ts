/**
 * Chooses the entries that trimming removes, and changes nothing. Redis works node by node, which shows in the result
 * with `~` or ACKED, so the entries say which node they would be in (values/streams/last-node.ts). Those from before
 * cluster version 4 do not, and are taken to fill their nodes, beginning with the oldest.
 */
import type { InSteps } from '../../base/in-steps.ts';
import { nodeOf } from '../../values/streams/entry.ts';
import { ID_MAX, ID_MIN, nextStreamId, previousStreamId, type StreamId } from '../../values/streams/stream-id.ts';
import type { ElementList } from '../collections/elements.ts';
import type { ConsumerGroup } from './consumer-group.ts';
import type { ReferencePolicy } from './references.ts';
import { idOf, type Stream, USUAL_NODE_ENTRIES } from './stream.ts';

const USUAL_LIMIT = 10_000;
const USUAL_LIMIT_MAX = 1_000_000;
/** The oldest entries that MINID looks at first. If all of them are too old, it looks at twice as many. */
const COUNTED_MIN = 16;
/** To find out how many entries are acknowledged, ACKED counts up to this many that a consumer group has not read. */
const UNREAD_MAX = 1_000;

export interface Trim {
  readonly threshold: { readonly lengthMax: number } | { readonly minId: StreamId };
  /** Only whole nodes are removed, if the policy is KEEPREF. */
  readonly isApproximate: boolean;
  /** The most entries that may be removed; 0 = no limit, null = the default. */
  readonly limit: number | null;
  readonly policy: ReferencePolicy;
}

interface OldestEntries {
  readonly count: number;
  /** See StreamState; it applies after they are removed. */
  readonly firstNodeCount: number;
}

/** With KEEPREF, the oldest entries are removed. */
export function oldestToTrim(stream: Stream, trim: Trim): OldestEntries {
  const { length, firstNodeCount } = stream;
  const { threshold } = trim;
  const countMax = Math.min(length, limitOf(stream, trim));
  const most =
    'minId' in threshold
      ? countBelow(stream, threshold.minId, countMax)
      : Math.min(countMax, Math.max(0, length - threshold.lengthMax));
  if (most === 0 || (trim.isApproximate && most < firstNodeCount)) return { count: 0, firstNodeCount };
  if (!trim.isApproximate) return { count: most, firstNodeCount: Math.max(0, firstNodeCount - most) };
  if (most === length) return { count: length - keptInLastNode(stream, threshold), firstNodeCount: 0 };
  return wholeNodes(stream, most);
}

function limitOf({ nodeEntriesMax }: Stream, { isApproximate, limit }: Trim): number {
  if (!isApproximate || limit === 0) return Number.POSITIVE_INFINITY;
  return limit ?? (nodeEntriesMax === 0 ? USUAL_LIMIT : Math.min(100 * nodeEntriesMax, USUAL_LIMIT_MAX));
}

/** The number of entries with lower ids, up to `countMax`. */
function countBelow(stream: Stream, id: StreamId, countMax: number): number {
  const before = previousStreamId(id);
  if (before === undefined || countMax === 0) return 0;
  for (let count = Math.min(COUNTED_MIN, countMax); ; count = Math.min(2 * count, countMax)) {
    // This loads entries beyond the id as well, so that the next calls, whose ids are a little higher, need no read.
    stream.countEntries({ from: ID_MIN, to: ID_MAX, count });
    const below = stream.countEntries({ from: ID_MIN, to: before, count });
    if (below < count || count === countMax) return below;
  }
}

/** MINID keeps a node that ends with a deleted entry which is not too old. That is known only of the last node. */
function keptInLastNode({ lastNode, maxDeletedId, lastId }: Stream, threshold: Trim['threshold']): number {
  return 'minId' in threshold && maxDeletedId >= threshold.minId && lastId >= threshold.minId
    ? (lastNode?.liveCount ?? 0)
    : 0;
}

/** The nodes that lie within the oldest `most` entries, which are not all. */
function wholeNodes(stream: Stream, most: number): OldestEntries {
  const usualCount = stream.nodeEntriesMax || USUAL_NODE_ENTRIES;
  if (stream.lastNode === null) return { count: most - (most % usualCount), firstNodeCount: 0 };
  const beginsIn = (oldest: ElementList, at: number): boolean =>
    beginsNode(nodeOf(oldest.payloadAt(at - 1)), nodeOf(oldest.payloadAt(at)), at % usualCount);
  const within = stream.entries({ from: ID_MIN, to: ID_MAX, count: most + 1 });
  let count = most;
  while (count > 0 && !beginsIn(within, count)) count--;
  if (count > 0) return { count, firstNodeCount: 0 };
  // The size of the first node tells the next calls that they need not look.
  const further = stream.entries({ from: ID_MIN, to: ID_MAX, count: most + USUAL_NODE_ENTRIES });
  let firstNodeCount = most + 1;
  while (firstNodeCount < further.count && !beginsIn(further, firstNodeCount)) firstNodeCount++;
  return { count: 0, firstNodeCount };
}

/** `usualPosition`: the position of the entry in its node if all nodes are full. */
function beginsNode(before: number | undefined, node: number | undefined, usualPosition: number): boolean {
  return node !== before || (node === undefined && usualPosition === 0);
}

/** The ids in each node, the oldest first. */
function* nodesOf(stream: Stream): Generator<readonly StreamId[], void> {
  const usualCount = stream.nodeEntriesMax || USUAL_NODE_ENTRIES;
  let ids: StreamId[] = [];
  let before: number | undefined;
  for (const [name, packed] of stream.walkEntries()) {
    const node = nodeOf(packed);
    if (ids.length > 0 && beginsNode(before, node, ids.length % usualCount)) {
      yield ids;
      ids = [];
    }
    ids.push(idOf(name));
    before = node;
  }
  if (ids.length > 0) yield ids;
}

/**
 * With DELREF or ACKED, `~` only limits the work. `keeping`: the consumer groups whose references keep an entry. Like
 * Redis, it stops after the first node that it could not remove as a whole without going below the threshold.
 */
export function* idsToTrim(
  stream: Stream,
  trim: Trim,
  keeping: readonly ConsumerGroup[],
): InSteps<readonly StreamId[]> {
  const { threshold } = trim;
  const limit = limitOf(stream, trim);
  const readId = keeping.reduce((least, { lastId }) => (lastId < least ? lastId : least), ID_MAX);
  const isOld = (id: StreamId): boolean => id <= readId && !('minId' in threshold && id >= threshold.minId);
  const excess = 'lengthMax' in threshold ? stream.length - threshold.lengthMax : stream.length;
  const trimmed: StreamId[] = [];
  if (excess <= 0 || !isOld(stream.firstId ?? ID_MAX)) return trimmed;
  let acknowledgedMax: number | undefined;
  for (const ids of nodesOf(stream)) {
    const countWithNode = trimmed.length + ids.length;
    if (countWithNode > limit) break;
    const old = ids.filter(isOld);
    const free = withoutPending(keeping, old);
    for (const id of free.slice(0, excess - trimmed.length)) trimmed.push(id);
    // Without this bound, each call would pass over the whole backlog of a consumer group.
    if (free.length < old.length)
      acknowledgedMax ??= keeping.reduce((least, group) => Math.min(least, acknowledgedIn(stream, group)), Infinity);
    const isEnd = old.length < ids.length || countWithNode > excess;
    if (isEnd || trimmed.length >= Math.min(excess, acknowledgedMax ?? excess)) break;
    yield;
  }
  return trimmed;
}

function withoutPending(groups: readonly ConsumerGroup[], ids: readonly StreamId[]): readonly StreamId[] {
  const [from] = ids;
  if (from === undefined) return ids;
  const free = new Set(ids);
  for (const group of groups) {
    for (const { id } of group.walkPending({ from, to: ids.at(-1) ?? from })) free.delete(id);
  }
  return [...free];
}

/** An upper bound of the entries in the stream that the consumer group has read and acknowledged. */
function acknowledgedIn(stream: Stream, group: ConsumerGroup): number {
  const { pendingCount } = group;
  if (pendingCount === 0) return stream.length;
  const first = group.pendingEnd('first');
  const areInStream = first > stream.maxDeletedId && first >= (stream.firstId ?? ID_MAX);
  if (!areInStream || group.pendingEnd('last') > group.lastId) return stream.length;
  const from = nextStreamId(group.lastId);
  const unread = from === undefined ? 0 : stream.countEntries({ from, to: ID_MAX, count: UNREAD_MAX });
  return stream.length - pendingCount - unread;
}
