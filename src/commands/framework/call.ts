/** What a client asks a leader to evaluate: one command, or the commands of a MULTI/EXEC. */
import type { Timestamp } from '../../base/ids.ts';
import { keyNamesIfValid } from './key-indices.ts';
import type { DataCommand } from './spec.ts';
import type { View } from './view.ts';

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

/**
 * Runs one call of a script or an EXEC. Undefined if it must be repeated after a pause, in which the view fetches what
 * it lacks from other nodes (see `Fetching`).
 */
export function runOrSuspend<T>(view: View, { command, argv, database }: Call, run: () => T): T | undefined {
  // A script suspends its own commands, and a repeated command about all keys could choose other keys each time.
  if (view.fetching === undefined || command.script !== null || command.allKeys !== null) return run();
  return view.fetching.suspendable(run, () => keyNamesIfValid(command, argv, view.namespaceOf(database)));
}
