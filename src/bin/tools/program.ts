/** All sub-commands of kahuna-cli, in the order of its help. */
import { Command } from 'commander';
import { addBackupCommands } from './backup.ts';
import { addCompletionCommand } from './completion.ts';
import type { ToolContext } from './context.ts';
import { addDoctorCommand } from './doctor.ts';
import { addLockCommands, addSemaphoreCommands, addSequenceCommands } from './locks-and-sequences.ts';
import { addMigrateCommands } from './migrate.ts';
import { addNodeBackupCommands } from './node-backups.ts';
import { addHoldCommands, addVersionCommands } from './past.ts';
import { addRecoverCommand } from './recover.ts';
import { addTopologyCommands } from './topology.ts';
import { addSlowlogCommand } from './slowlog.ts';
import { addStatusCommand } from './status.ts';
import { addTopCommand } from './top.ts';
import { addTransactionCommand } from './transaction.ts';
import { addWatchCommand } from './watch.ts';

export function createProgram(context: ToolContext): Command {
  const program = new Command('kahuna-cli').enablePositionalOptions();
  addStatusCommand(program, context);
  addDoctorCommand(program, context);
  addTopCommand(program, context);
  addSlowlogCommand(program, context);
  addTopologyCommands(program, context);
  addLockCommands(program, context);
  addSemaphoreCommands(program, context);
  addSequenceCommands(program, context);
  addVersionCommands(program, context);
  addHoldCommands(program, context);
  addWatchCommand(program, context);
  addTransactionCommand(program, context);
  addMigrateCommands(program, context.reachServer);
  const backup = addBackupCommands(program, context.reachServer, () => context.host.signal());
  addNodeBackupCommands(backup, context);
  addRecoverCommand(program, context);
  addCompletionCommand(program, context);
  return program;
}
