/** `slowlog`: the slow commands of all nodes in one table. */
import type { Command } from 'commander';
import { itemsOf, type Reply } from '../../resp/reply.ts';
import type { ToolContext } from './context.ts';
import { limitOption } from './listing.ts';
import { addSurveyTool, type SurveyFlags, survey } from './survey.ts';
import { type Row, rowOf } from './tables.ts';

export function addSlowlogCommand(program: Command, context: ToolContext): void {
  addSurveyTool(program, 'slowlog', 'list the slow commands of all nodes, newest first')
    .addOption(limitOption(20))
    .option('--slowest', 'the slowest first')
    .action(async (flags: SurveyFlags & { limit: number; slowest?: true }) => {
      const count = flags.slowest ? '-1' : String(flags.limit);
      const { answers, failures } = await survey(context, flags, (node) => node.call('SLOWLOG', 'GET', count));
      const rows = [...answers].flatMap(([node, entries]) => itemsOf(entries).map((entry) => entryRow(node, entry)));
      const order = flags.slowest ? 'microseconds' : 'time';
      rows.sort((a, b) => Number(b.get(order)) - Number(a.get(order)));
      context.showRows(rows.slice(0, flags.limit), ['time', 'node', 'microseconds', 'client', 'command']);
      if (failures.size > 0)
        throw new Error([...failures].map(([node, why]) => `${node} is missing: ${why}`).join('; '));
    });
}

function entryRow(node: string, entry: Reply): Row {
  const [id = null, seconds, microseconds = null, command = null, client = null, name = null] = itemsOf(entry);
  return rowOf({ node, id, time: Number(seconds) * 1000, microseconds, command, client, 'client-name': name });
}
