/**
 * The small record that the metadata group stores about the ephemeral class, and the rules by which it changes.
 *
 * Problem: a Raft group without a log on disk cannot elect a leader once a majority has restarted (raft/amnesia.ts).
 * The class must then continue, empty. But no two groups may serve at once, and fencing tokens must not start over.
 *
 * Idea: each incarnation of the group is a *generation*. Every step is a compare-and-swap on this record:
 *
 * 1. A node that finds that the group has lost its state ends the generation. Each node that learns of that drops its
 *    replica for good.
 * 2. A node with a waiting request begins the next one, once enough voters know of the end that the others cannot form
 *    a majority.
 *
 * Invariants:
 * - The voters of the group are `voters` or `nextVoters`, or both in a joint change: a change is stored before it is
 *   proposed.
 * - A generation grants only tokens above those that earlier ones may have granted.
 * - A generation has its own range of terms, so routes prefer its leaders, and the term of a message identifies its
 *   generation.
 */
import type { LogIndex, NodeId, Term } from '../../base/ids.ts';
import { isMajority } from '../topology.ts';

export interface Generation {
  /** From 1; 0 = the class was never used. */
  readonly number: number;
  readonly isEnded: boolean;
  /** Wall clock at the beginning, in ms. */
  readonly begunAtMs: number;
  /**
   * The voters that were connected then, each with its boot epoch: only these processes know that the log is empty. The
   * name is part of the stored JSON.
   */
  readonly founders: readonly (readonly [NodeId, number])[];
  readonly firstVoters: readonly NodeId[];
  readonly voters: readonly NodeId[];
  /** A committed index at which these were the voters. */
  readonly votersIndex: LogIndex;
  /** Set while the voters are being changed. */
  readonly nextVoters?: readonly NodeId[] | undefined;
  /** The generation may grant the fencing tokens above the first, up to the second. */
  readonly tokensAfter: number;
  readonly tokensUpTo: number;
}

const UNUSED: Generation = {
  number: 0,
  isEnded: true,
  begunAtMs: 0,
  founders: [],
  firstVoters: [],
  voters: [],
  votersIndex: 0,
  tokensAfter: 0,
  tokensUpTo: 0,
};

const TERMS_PER_GENERATION = 2 ** 28;
/** Fencing tokens that one write reserves. They stay exact for nine million generations. */
export const TOKEN_BLOCK = 1_000_000_000;

export function decodeGeneration(text: string): Generation {
  return text === '' ? UNUSED : (JSON.parse(text) as Generation);
}

export function firstTermOf({ number }: Generation): Term {
  return number * TERMS_PER_GENERATION;
}

export function isTermOf({ number }: Generation, term: Term): boolean {
  return Math.floor(term / TERMS_PER_GENERATION) === number;
}

/** The nodes that may have a vote. */
export function holdersOf({ voters, nextVoters = [] }: Generation): readonly NodeId[] {
  return [...new Set([...voters, ...nextVoters])];
}

export function following(
  ended: Generation,
  { voters, founders, begunAtMs }: Pick<Generation, 'voters' | 'founders' | 'begunAtMs'>,
): Generation {
  return {
    number: ended.number + 1,
    isEnded: false,
    begunAtMs,
    founders,
    firstVoters: voters,
    voters,
    votersIndex: 0,
    tokensAfter: ended.tokensUpTo,
    tokensUpTo: ended.tokensUpTo + TOKEN_BLOCK,
  };
}

/** A voter's report on its replica, made after it has read the record. */
export interface Testimony {
  readonly node: NodeId;
  readonly bootEpoch: number;
  /** It remembers the log and its votes. False: it has restarted, and no leader has restored it. */
  readonly hasMemory: boolean;
  readonly hasLeader: boolean;
}

/** True if the other voters cannot form a majority, whichever set of voters is in force. */
export function blockEveryMajority(nodes: readonly NodeId[], generation: Generation): boolean {
  return voterSetsOf(generation).every((set) => !isMajority(set, (id) => !nodes.includes(id)));
}

/**
 * lost: the voters that may still have their state are not a majority. waiting: some have lost it, and the others are a
 * majority only with a voter that is down; the generation is given up unless that one returns soon. `removed`: voters
 * that have left the cluster.
 */
export function verdictOn(
  generation: Generation,
  testimonies: readonly Testimony[],
  removed: readonly NodeId[],
): 'alive' | 'waiting' | 'lost' {
  if (testimonies.some(({ hasLeader }) => hasLeader)) return 'alive';
  const sound = testimonies.filter(({ hasMemory }) => hasMemory).map(({ node }) => node);
  const empty = [...removed, ...testimonies.filter(({ hasMemory }) => !hasMemory).map(({ node }) => node)];
  if (blockEveryMajority(empty, generation)) return 'lost';
  const canElect = voterSetsOf(generation).every((set) => isMajority(set, (id) => sound.includes(id)));
  return empty.length > 0 && !canElect && blockEveryMajority([...sound, ...empty], generation) ? 'waiting' : 'alive';
}

function voterSetsOf({ voters, nextVoters }: Generation): readonly (readonly NodeId[])[] {
  return nextVoters === undefined ? [voters] : [voters, nextVoters];
}
