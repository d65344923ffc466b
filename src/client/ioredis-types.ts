/**
 * The connections of ioredis, described by their shape. The classes of ioredis have private members, so TypeScript
 * takes those of two installed versions for unrelated types.
 */

/** A `Redis` or `Cluster` of ioredis 5 or later. */
export interface RedisConnection {
  readonly isCluster: boolean;
  readonly status: string;
  readonly options: object;
  call(command: string, ...args: (string | number)[]): Promise<unknown>;
  duplicate(): unknown;
}

/** The type of a connection to one node. */
export type NodeOf<Connection> = Connection extends { nodes(): (infer Node extends RedisConnection)[] }
  ? Node
  : Connection & RedisConnection;
