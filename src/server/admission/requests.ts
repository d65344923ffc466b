/** Says which requests wait for admission. */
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
