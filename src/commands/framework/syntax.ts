/**
 * Syntax lines from the argument grammar: what HELP and the documentation show. `SET key value [NX | XX] [EX seconds]`
 */
import { type Reply, Status } from '../../resp/reply.ts';
import { defineCommand, defineContainer } from './define.ts';
import type { ArgSpec, CommandSpec, DataCommand, Heading, CommandDefinition } from './spec.ts';

/** The name as users type it, and its arguments. */
export function syntaxOf(command: CommandSpec): string {
  return [command.name.replace('|', ' '), ...command.args.map(syntaxOfArgument)].join(' ');
}

function syntaxOfArgument(arg: ArgSpec): string {
  const one = arg.type === 'pure-token' ? (arg.token ?? '') : [arg.token, contentOf(arg)].filter(Boolean).join(' ');
  const all = arg.multiple === true ? `${one} [${one} ...]` : one;
  return arg.optional === true ? `[${all}]` : all;
}

function contentOf(arg: ArgSpec): string {
  const parts = (arg.args ?? []).map(syntaxOfArgument);
  if (arg.type === 'block') return parts.join(' ');
  if (arg.type !== 'oneof') return arg.name;
  // An optional choice has its brackets already; a mandatory one needs something to hold it together.
  const choice = parts.join(' | ');
  return arg.optional === true && arg.multiple !== true && arg.token === undefined ? choice : `<${choice}>`;
}

/** The answer to `container HELP`: the syntax and the summary of each subcommand. */
export function helpLines(container: string, subcommands: readonly CommandSpec[]): Reply {
  return [
    `${container} has these subcommands:`,
    ...subcommands.flatMap((spec) => [syntaxOf(spec).slice(container.length + 1), `    ${spec.summary}`]),
  ].map((line) => new Status(line));
}

/** A container whose subcommands are all data commands, with `HELP` as the last one. */
export function defineContainerWithHelp(
  container: Heading & Pick<CommandDefinition, 'group' | 'groupCategory'>,
  subcommands: readonly DataCommand[],
  helpSince = container.since,
): DataCommand {
  const reply = helpLines(container.name, subcommands);
  const help = defineCommand({
    name: `${container.name}|HELP`,
    group: container.group,
    since: helpSince,
    summary: 'Lists the subcommands with their arguments.',
    complexity: 'O(1)',
    flags: ['loading', 'stale'],
    args: [],
    run: () => reply,
  });
  return defineContainer({ ...container, complexity: 'That of the subcommand.' }, [...subcommands, help]);
}
