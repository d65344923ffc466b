/** The commands and categories that the rules of users may name. */
import { MISSING_COMMANDS } from '../../commands/index.ts';
import { ACL_CATEGORIES } from '../acl-categories.ts';
import type { CommandTable } from '../command-table.ts';
import type { CommandNames } from './rules.ts';

export function commandNames(table: CommandTable): CommandNames {
  return {
    has: (name) => table.findByFullName(name) !== undefined || MISSING_COMMANDS.includes(name),
    hasSubcommands: (name) => (table.findByFullName(name)?.subcommands ?? null) !== null,
    hasCategory: (name) => ACL_CATEGORIES.some((category) => category === name),
  };
}
