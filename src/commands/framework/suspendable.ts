/** Runs one command of a script or an EXEC on a view that may fetch keys from other nodes (see `Fetching`). */
import type { Call } from './call.ts';
import { keyNamesIfValid } from './key-indices.ts';
import type { View } from './view.ts';

/** The result of `run`; undefined if it must be repeated after a pause, in which the view fetches what it lacks. */
export function runOrSuspend<T>(view: View, { command, argv, database }: Call, run: () => T): T | undefined {
  // A script suspends its own commands, and a repeated command about all keys could choose other keys each time.
  if (view.fetching === undefined || command.script !== null || command.allKeys !== null) return run();
  return view.fetching.suspendable(run, () => keyNamesIfValid(command, argv, view.namespaceOf(database)));
}
