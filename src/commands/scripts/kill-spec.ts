/** The internal command with which a node asks a leader to kill a script. */
import { NOT_BUSY } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { defineCommand } from '../framework/define.ts';
import type { DataCommand } from '../framework/spec.ts';

/**
 * SCRIPT KILL or FUNCTION KILL at one partition, as its argument says. While a script runs there, nothing else is
 * evaluated, and the leader state answers this command itself.
 */
export const killSpec: DataCommand = defineCommand({
  name: '%KILL',
  group: 'scripting',
  since: '0.1.0',
  summary: 'Ends the script that runs in one partition; internal',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  args: [],
  arity: -1,
  run: (): Reply => NOT_BUSY,
});
