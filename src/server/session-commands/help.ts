/** HELP subcommands: the table has the syntax and the summary of each subcommand. */
import type { CommandDefinition } from '../../commands/framework/spec.ts';
import { helpLines } from '../../commands/framework/syntax.ts';
import { forScriptsToo, type SessionCommand, sessionCommand } from '../session/session-command.ts';

type HelpSpec = Pick<CommandDefinition, 'group' | 'since'> &
  Partial<Pick<CommandDefinition, 'flags' | 'categories' | 'groupCategory'>>;

export function helpCommand(container: string, spec: HelpSpec): SessionCommand {
  return sessionCommand({
    flags: ['loading', 'stale'],
    ...spec,
    name: `${container}|HELP`,
    summary: 'Lists the subcommands with their arguments.',
    complexity: 'O(1)',
    args: [],
    ...forScriptsToo((_asker, _argv, { table }) => {
      const subcommands = table.findByFullName(container)?.subcommands?.values() ?? [];
      return helpLines(
        container,
        [...subcommands].map(({ spec }) => spec),
      );
    }),
  });
}
