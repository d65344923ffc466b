/**
 * The generator's table, one spec per command: its arguments, and its frequency.
 */
import type { Stream } from '../steps.ts';
import type { Words } from './arguments.ts';

export interface CommandGenerator {
  readonly name: string;
  readonly weight: number;
  /** The arguments behind the name. */
  readonly args: Words;
}

/** Redis 8.8 and Valkey 9.1, by their names in compat/harness/conda.ts. */
export const NEWER_SERVERS = ['redis-8', 'valkey-9'] as const;
export type NewerServer = (typeof NEWER_SERVERS)[number];

/** Commands and options that only newer servers have. A stream has one topic, so that a short one reaches its cases. */
export interface Topic {
  readonly name: string;
  readonly servers: readonly NewerServer[];
  /** The servers run as clusters of one node. Such a topic has no transactions, whose keys would have to share a slot. */
  readonly isClusterMode?: true;
  readonly commands: readonly CommandGenerator[];
  /** The names of older commands on keys that are drawn beside them, to create data and to read the effects. */
  readonly companions: readonly string[];
  /** Fixed streams, by the rule that each one checks. */
  readonly regressions?: Readonly<Record<string, Stream>>;
}
