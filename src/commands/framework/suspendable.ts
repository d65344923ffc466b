/** Runs one command of a script or an EXEC on a view that may fetch keys from other nodes (see `Fetching`). */
import { keyNamesIfValid } from './key-indices.ts';
import type { DataCommand } from './spec.ts';
import type { View } from './view.ts';

interface Call {
  readonly command: DataCommand;
  readonly argv: readonly Buffer[];
  readonly database: number;
}

/** The result of `run`; undefined if it must be repeated after a pause, in which the view fetches what it lacks. */
export function runOrSuspend<T>(view: View, { command, argv, database }: Call, run: () => T): T | undefined {
  // A script suspends its own commands, and a repeated command about all keys could choose other keys each time.
  if (view.fetching === undefined || command.script !== null || command.allKeys !== null) return run();
  return view.fetching.suspendable(run, () => keyNamesIfValid(command, argv, view.namespaceOf(database)));
}
