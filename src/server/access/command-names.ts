/** The commands and categories that the rules of users may name. */
import { ACL_CATEGORIES } from '../acl-categories.ts';
import type { CommandTable } from '../command-table.ts';
import type { CommandNames } from './rules.ts';

/** Commands of Redis 7.2 that Kahuna lacks: rules written for Redis may name them, without effect. */
const OTHER_COMMANDS: ReadonlySet<string> = new Set(
  (
    'fcall fcall_ro function function|delete function|dump function|flush function|help function|kill function|list function|load ' +
    'function|restore function|stats migrate pfdebug pfselftest replconf restore-asking'
  ).split(' '),
);
const OTHER_CONTAINERS: ReadonlySet<string> = new Set(['function']);

export function commandNames(table: CommandTable): CommandNames {
  return {
    has: (name) => table.findByFullName(name) !== undefined || OTHER_COMMANDS.has(name),
    hasSubcommands: (name) => (table.findByFullName(name)?.subcommands ?? null) !== null || OTHER_CONTAINERS.has(name),
    hasCategory: (name) => ACL_CATEGORIES.some((category) => category === name),
  };
}
