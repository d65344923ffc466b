/**
 * Errors for records whose checksum does not match. Such a record is never served, and the replica leaves service until
 * its data has been rebuilt from another replica (cluster/members/quarantine.ts). If there is no other replica, the
 * process exits.
 */
import { codeOf, KahunaError } from '../base/errors.ts';

/** Aborts an evaluation that has found damage; the damage has already been reported. */
export class ReplicaDamaged extends Error {
  override readonly name = 'ReplicaDamaged';
}

/** True for errors that a read of damaged data throws, whether our checksum or LevelDB's has found the damage. */
export function isDamage(error: unknown): boolean {
  if (error instanceof KahunaError) return error.code === 'DATA_DAMAGED';
  return codeOf(error) === 'LEVEL_CORRUPTION';
}
