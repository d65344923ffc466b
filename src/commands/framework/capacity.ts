/**
 * Refuses writes for lack of disk space or of memory in the ephemeral class, and at `max-data-size`. Redis does so for
 * the commands with the flag `denyoom`. A lack of replicas refuses all writes of clients.
 */
import { fail } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import type { DataCommand } from './spec.ts';
import type { View } from './view.ts';

const NO_REPLICAS = new ErrorReply('NOREPLICAS Not enough good replicas to write.');
const EPHEMERAL_FULL = new ErrorReply("OOM command not allowed when used memory > 'ephemeral-memory'.");

/** Throws ReplyError if the command needs more headroom than is left, or NotResident if it must wait for eviction. */
export function mustHaveHeadroom(view: View, command: DataCommand): void {
  const { ephemeral, disks, dataLimit } = view;
  if (command.origin === 'client' && command.flags.includes('write')) mustHaveReplicas(view);
  if (ephemeral?.isFull === true && command.flags.includes('denyoom')) fail(EPHEMERAL_FULL);
  const refusal = disks?.refusalOf(command, view.nowMs) ?? null;
  if (refusal !== null) fail(refusal);
  if (dataLimit?.isFull === true && mayAddKeys(command)) dataLimit.mustHaveRoom();
}

/**
 * The same before a request runs. As in Redis, a script that declares flags needs enough replicas unless it has the flag
 * `no-writes`. Its need for space is judged by the commands that it runs, so that it can release a lock in a full database.
 */
export function mustAdmit(view: View, call: { readonly command: DataCommand; readonly argv: readonly Buffer[] }): void {
  const { command } = call;
  mustHaveHeadroom(view, command);
  if (command.scriptRequests === null || view.lacksReplicas !== true) return;
  const flags = command.scriptRequests.flagsOf(call.argv);
  if (flags !== null && !flags.includes('no-writes')) mustHaveReplicas(view);
}

/** Locks and sequences do not count towards `max-data-size`, and KAHUNA.ONCE has a check of its own. */
function mayAddKeys({ flags, origin, namespace }: DataCommand): boolean {
  return flags.includes('denyoom') && origin !== 'node' && namespace === null;
}

/**
 * The same for a script that has already written and must not stop halfway. Redis lets it finish, and so do the
 * ephemeral class and `max-data-size`. A full disk cannot be overcommitted, so then the whole request is rolled back.
 */
export function mustHaveHeadroomToGoOn(view: View, command: DataCommand): void {
  const { disks } = view;
  const refusal = disks?.refusalOf(command, view.nowMs) ?? null;
  if (refusal !== null) disks?.abort(refusal);
}

/** Throws ReplyError if `min-replicas-to-write` forbids writes. */
export function mustHaveReplicas(view: View): void {
  if (view.lacksReplicas === true) fail(NO_REPLICAS);
}
