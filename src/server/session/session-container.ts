/** Specs that hold subcommands which the client's node runs. */
import { deriveSpec } from '../../commands/framework/define.ts';
import type { CommandDefinition, CommandSpec } from '../../commands/framework/spec.ts';
import type { OwnCommand } from '../command-entry.ts';

export type ContainerSpec = Omit<CommandDefinition, 'args' | 'flags' | 'complexity'> & {
  /** What holds for each of its subcommands. */
  readonly shared?: Omit<OwnCommand, keyof CommandSpec>;
};

/** A spec that only holds subcommands: a request that names none of them is answered before the container would run. */
export function sessionContainer(definition: ContainerSpec, subcommands: readonly CommandSpec[]): CommandSpec {
  const spec = deriveSpec({
    arity: -2,
    groupCategory: null,
    ...definition,
    flags: [],
    args: [],
    complexity: 'That of the subcommand.',
  });
  return { ...spec, subcommands: subcommands.map((subcommand) => ({ ...subcommand, ...definition.shared })) };
}
