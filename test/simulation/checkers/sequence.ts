/**
 * Checks sequences: no value is allocated twice, a request that ended before another began got smaller values, and a
 * repeated id gets the same answer. Missing values were taken by requests with an unknown outcome.
 */
import { afterWhatEnded, when } from './history.ts';

export interface Allocation {
  readonly first: number;
  readonly last: number;
  readonly startMs: number;
  readonly endMs: number;
  /** Idempotency id; null without one. */
  readonly id: string | null;
}

export function checkSequence(name: string, allocations: readonly Allocation[]): readonly string[] {
  const broken: string[] = [];
  const originals: Allocation[] = [];
  const byId = new Map<string, Allocation>();
  for (const allocation of allocations) {
    const known = allocation.id === null ? undefined : byId.get(allocation.id);
    if (known === undefined) {
      originals.push(allocation);
      if (allocation.id !== null) byId.set(allocation.id, allocation);
    } else if (known.first !== allocation.first || known.last !== allocation.last) {
      broken.push(`sequence ${name}: id ${allocation.id ?? ''} got ${told(known)} and ${told(allocation)}`);
    }
  }
  const byFirst = [...originals].sort((a, b) => a.first - b.first);
  for (let i = 1; i < byFirst.length; i++) {
    const before = byFirst[i - 1] as Allocation;
    const after = byFirst[i] as Allocation;
    if (after.first <= before.last) broken.push(`sequence ${name}: ${told(before)} and ${told(after)} overlap`);
  }
  return [...broken, ...checkOrder(name, originals)];
}

/** An acknowledged KAHUNA.SEQ UPDATE with AFTER. */
export interface Move {
  readonly after: number;
  readonly endMs: number;
}

/** A request without an id gets values beyond every move that was acknowledged before it began. */
export function checkMoves(
  name: string,
  allocations: readonly Allocation[],
  moves: readonly Move[],
): readonly string[] {
  return allocations.flatMap((allocation) => {
    if (allocation.id !== null) return [];
    const lost = moves.find(({ after, endMs }) => endMs < allocation.startMs && after >= allocation.first);
    return lost === undefined ? [] : [`sequence ${name}: ${told(allocation)} after a move to ${lost.after}`];
  });
}

/** The final state of the sequence, and the number of values that unknown requests may have taken. */
export interface SequenceEnd {
  readonly current: number;
  readonly unknownCount: number;
}

/** For sequences with increment 1 that start at 0 and are never deleted. */
export function checkGaps(name: string, allocations: readonly Allocation[], end: SequenceEnd): readonly string[] {
  const given = new Map(allocations.map((allocation) => [allocation.first, allocation]));
  let count = 0;
  let highest = 0;
  for (const { first, last } of given.values()) {
    count += last - first + 1;
    highest = Math.max(highest, last);
  }
  if (highest > end.current) return [`sequence ${name}: ${highest} was given out, but it stands at ${end.current}`];
  const missing = end.current - count;
  if (missing <= end.unknownCount) return [];
  return [`sequence ${name}: ${missing} values are missing, ${end.unknownCount} may have been taken unseen`];
}

/**
 * A repetition may be answered before the original, so only allocations without an id are checked against real time.
 */
function checkOrder(name: string, allocations: readonly Allocation[]): readonly string[] {
  const broken: string[] = [];
  const plain = allocations.filter(({ id }) => id === null);
  const isGreater = (one: Allocation, other: Allocation): boolean => one.last > other.last;
  afterWhatEnded(plain, isGreater, (later, greatest) => {
    if (later.first <= greatest.last) {
      broken.push(`sequence ${name}: ${told(later)} after ${told(greatest)} had been answered`);
    }
  });
  return broken;
}

function told(allocation: Allocation): string {
  return `[${allocation.first}, ${allocation.last}] (${when(allocation)})`;
}
