/** What a client asks a leader to evaluate: one command, or the commands of a MULTI/EXEC. */
import type { Timestamp } from '../../base/ids.ts';
import type { DataCommand } from './spec.ts';

/** A command with its arguments. The buffers belong to the call: the server does not reuse them. */
export interface Call {
  readonly command: DataCommand;
  /** argv[0] is the name as the client wrote it. */
  readonly argv: readonly Buffer[];
  readonly database: number;
}

export interface WatchedKey {
  readonly database: number;
  readonly key: Buffer;
  readonly version: Timestamp;
}

export interface TransactionCalls {
  readonly calls: readonly Call[];
  readonly watched: readonly WatchedKey[];
}
