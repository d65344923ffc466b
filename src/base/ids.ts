/**
 * Types for Kahuna's numbers, flavoured so that the compiler refuses to mix them up.
 *
 * A plain number (a literal, the result of arithmetic) is accepted for every flavour, but a `Term` is not accepted as a
 * `LogIndex`. All of them are exact JavaScript integers (at most 2^53 - 1).
 */
declare const flavour: unique symbol;
type Flavoured<Name extends string> = number & { readonly [flavour]?: Name };

/** Raft term, from 1; 0 means "before any term". */
export type Term = Flavoured<'Term'>;
/** Position in one group's Raft log, from 1; 0 means "before the first entry". */
export type LogIndex = Flavoured<'LogIndex'>;
/** A Raft group: 0 is the metadata group; partitions are numbered from 1, and numbers are never reused. */
export type GroupId = Flavoured<'GroupId'>;
/** Redis Cluster hash slot, 0 to 16383. */
export type Slot = Flavoured<'Slot'>;
/** Hybrid logical clock reading: milliseconds since 1970 times 4096, plus a counter. 0 means "none". */
export type Timestamp = Flavoured<'Timestamp'>;
/** Member of the cluster as a small number, from 1; the metadata maps it to the configured name. */
export type NodeId = Flavoured<'NodeId'>;

/** The vote in the hard state of a node that has lost its memory (raft/amnesia.ts); larger than any node id. */
export const FORGOTTEN: NodeId = 2 ** 32;

export const SLOT_COUNT = 16_384;
/**
 * The records of this namespace have no history. They belong to transactions, and a new leader must read all of them
 * before it serves, so they must not leave versions behind. On disk.
 */
export const UNVERSIONED_NAMESPACE = 18;
export const METADATA_GROUP: GroupId = 0;
/** The group that keeps the ephemeral keys and locks in memory. It is not a partition. On the wire. */
export const EPHEMERAL_GROUP: GroupId = 2 ** 32 - 1;
