/** `backup on-node`: the backups that a node stores itself, in the places of its setting `backup-place`. */
import type { Command } from 'commander';
import { fieldsOf } from '../cli-docs.ts';
import { addTool, given } from './arguments.ts';
import { type ToolContext, unlessDeclined } from './context.ts';
import { fieldTable, mapOf, rowOf, rowsOf } from './tables.ts';

const BACKUP = 'KAHUNA.BACKUP';

export function addNodeBackupCommands(backup: Command, context: ToolContext): void {
  const group = backup.command('on-node').description('let the node store backups in a place of backup-place');
  addTool(group, 'create <place>', 'store one moment of the whole cluster')
    .option('--incremental', 'store only what differs from the newest backup in the place')
    .option('--rate <size>', 'bytes to read in a second; 0 = no limit (default: backup-rate)')
    .action(async (target: string, { incremental, rate }: { incremental?: true; rate?: string }) => {
      const options = given({ INCREMENTAL: incremental, RATE: rate });
      context.showFields(await context.call(BACKUP, 'CREATE', target, ...options));
    });
  addTool(group, 'list <place>', 'show the backups and archives in a place').action(async (target: string) => {
    context.showRows(rowsOf(await context.call(BACKUP, 'LIST', target)), ['id', 'state', 'base', 'keys', 'bytes']);
  });
  addTool(group, 'verify <place> [id]', 'check all checksums of a backup; default: the newest one').action(
    async (target: string, id: string | undefined) => {
      context.showFields(await context.call(BACKUP, 'VERIFY', target, ...(id === undefined ? [] : [id])));
    },
  );
  addTool(group, 'delete <place> <id>', 'delete a backup that is not the base of another').action(
    async (target: string, id: string) => {
      context.showFields(await context.call(BACKUP, 'DELETE', target, id));
    },
  );
  addTool(group, 'status', 'show the command that runs, and the last one').action(async () => {
    const jobs = [...fieldsOf(await context.call(BACKUP, 'STATUS'))].map(
      ([name, job]) => [name, job === null ? null : fieldsOf(job)] as const,
    );
    const facts = rowOf(Object.fromEntries(jobs.map(([name, job]) => [name, job === null ? null : mapOf(job)])));
    context.show(mapOf(facts), () =>
      jobs.map(([name, job]) => (job === null ? `${name}: none\n` : `${name}:\n${fieldTable(job)}`)).join('\n'),
    );
  });
  addTool(group, 'cancel', 'stop the command that runs').action(async () => {
    context.show(unlessDeclined(await context.call(BACKUP, 'CANCEL'), 'no backup command runs on this node'));
  });
}
