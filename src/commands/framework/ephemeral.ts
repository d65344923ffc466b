/**
 * The ephemeral class, as commands see it. Its keys are those of one database, and its locks are named with the option
 * EPHEMERAL. It has a Raft group of its own (cluster/ephemeral/), so no evaluation sees both classes.
 */
import { DATABASE_COUNT, EPHEMERAL_DATABASE } from '../../values/value.ts';
import type { Features } from './features.ts';
import type { DataCommand } from './spec.ts';
import type { View } from './view.ts';

/**
 * In a call, it says that the client has selected none of the durable databases. Messages take it because it is also a
 * namespace, so a command on locks must read keys through `findKey` (locks/holders.ts).
 */
export const NO_DATABASE = DATABASE_COUNT;

/**
 * The database that a request is sent to. It determines the class, even for locks and sequences, which have no
 * database. A caller that needs only the class may omit `features`.
 */
export function databaseOfCall(
  command: DataCommand,
  argv: readonly Buffer[],
  selected: number,
  features?: Features,
): number {
  if (command.asksEphemeral === null) return selected;
  if (command.asksEphemeral(argv)) return EPHEMERAL_DATABASE;
  if (selected !== EPHEMERAL_DATABASE) return selected;
  return features?.hasFeature('lockScopes') === true ? NO_DATABASE : 0;
}

/** True if a script on this view names a lock or a sequence of the other class. */
export function isOfOtherClass({ ephemeral }: View, command: DataCommand, argv: readonly Buffer[]): boolean {
  return command.asksEphemeral !== null && command.asksEphemeral(argv) !== (ephemeral !== undefined);
}
