/** Says which requests wait for admission, and which of them go first. */
import { keyNamesIfValid } from '../../commands/framework/key-indices.ts';
import { lockKeysOf } from '../../commands/locks/lock-keys.ts';
import { isByHolder } from '../../commands/locks/keepalive.ts';
import type { SettingValues } from '../../config/settings.ts';
import { tryAgain } from '../../resp/errors.ts';
import { type CommandEntry, ENTRY } from '../command-entry.ts';
import { GATE } from '../session/session-state.ts';

export const OVERLOADED = tryAgain('the cluster is overloaded; nothing was applied');

/**
 * The commands that the node answers itself never wait, so an operator can examine an overloaded node. Neither do those
 * within KAHUNA.TX, because admitted requests may be waiting for its locks. `gate`: the session's bits of GATE.
 */
export function needsAdmission({ data, session, bits }: CommandEntry, gate: number): boolean {
  if ((gate & (GATE.unauthenticated | GATE.open)) !== 0) return false;
  if ((gate & GATE.multi) !== 0) return (bits & ENTRY.exec) !== 0;
  return data !== null || session?.begins === 'KAHUNA.TX' || (bits & (ENTRY.wraps | ENTRY.publishing)) !== 0;
}

/** No library needs more, and the keys of a longer request are not examined. */
const ARGUMENTS_MAX = 32;

/** True if the request appears to renew or release a lock. Only the leader knows which keys are held as locks. */
export function isUrgent({ spec, data }: CommandEntry, argv: readonly Buffer[], settings: SettingValues): boolean {
  if (isByHolder(spec)) return true;
  const isLock = lockKeysOf(settings);
  if (isLock === null) return data?.libraryLockUse === 'renew' || data?.libraryLockUse === 'release';
  return (
    data?.isReadonly === false &&
    argv.length <= ARGUMENTS_MAX &&
    keyNamesIfValid(data, argv, 0).some(({ key }) => isLock(key))
  );
}
