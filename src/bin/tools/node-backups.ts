/** `backup on-node`: the backups that a node stores itself, in the targets of its setting `backup-place`. */
import type { Command } from 'commander';
import { fieldsOf } from '../../resp/reply.ts';
import { addTool, given } from './arguments.ts';
import { type ToolContext, unlessDeclined } from './context.ts';
import { fieldTable, mapOf, rowOf, rowsOf } from './tables.ts';

const BACKUP = 'KAHUNA.BACKUP';

export function addNodeBackupCommands(backup: Command, context: ToolContext): void {
  const parent = backup.command('on-node').description('let the node store backups in a target named in backup-place');
  addTool(parent, 'create <target>', 'store a consistent snapshot of the whole cluster')
    .option('--incremental', 'store only what differs from the newest backup in the target')
    .option('--rate <size>', 'bytes to read per second; 0 = no limit (default: backup-rate)')
    .action(async (target: string, { incremental, rate }: { incremental?: true; rate?: string }) => {
      const options = given({ INCREMENTAL: incremental, RATE: rate });
      context.showFields(await context.call(BACKUP, 'CREATE', target, ...options));
    });
  addTool(parent, 'list <target>', 'show the backups and archives in a target').action(async (target: string) => {
    context.showRows(rowsOf(await context.call(BACKUP, 'LIST', target)), ['id', 'state', 'base', 'keys', 'bytes']);
  });
  addTool(parent, 'verify <target> [id]', 'check all checksums of a backup; default: the newest one').action(
    async (target: string, id: string | undefined) => {
      context.showFields(await context.call(BACKUP, 'VERIFY', target, ...(id === undefined ? [] : [id])));
    },
  );
  addTool(parent, 'delete <target> <id>', 'delete a backup that is not the base of another').action(
    async (target: string, id: string) => {
      context.showFields(await context.call(BACKUP, 'DELETE', target, id));
    },
  );
  addTool(parent, 'status', 'show the running backup command, and the last one').action(async () => {
    const jobs = [...fieldsOf(await context.call(BACKUP, 'STATUS'))].map(
      ([name, job]) => [name, job === null ? null : fieldsOf(job)] as const,
    );
    const facts = rowOf(Object.fromEntries(jobs.map(([name, job]) => [name, job === null ? null : mapOf(job)])));
    context.show(mapOf(facts), () =>
      jobs.map(([name, job]) => (job === null ? `${name}: none\n` : `${name}:\n${fieldTable(job)}`)).join('\n'),
    );
  });
  addTool(parent, 'cancel', 'cancel the running backup command').action(async () => {
    context.show(unlessDeclined(await context.call(BACKUP, 'CANCEL'), 'no backup command runs on this node'));
  });
}
