/** The commands and categories that the rules of users may name. */
import { ACL_CATEGORIES } from './acl-categories.ts';
import type { CommandTable } from '../command-table.ts';
import type { CommandNames } from './rules.ts';

/**
 * Commands of Redis, of its bundled modules and of Valkey that Kahuna lacks. Rules that were written for those servers
 * may name them, without effect. compat/comparisons/migrate/settings.ts and compat/comparisons/oracle/coverage.ts
 * compare the list with real servers.
 */
export const MISSING_COMMANDS: readonly RegExp[] = [
  // They serve the servers' own tests and replication.
  /^(pfdebug|pfselftest|client\|import-source)$/,
  // redis-cli --hotkeys finds the keys that are used most.
  /^hotkeys(\|(get|help|reset|start|stop))?$/,
  // Slots belong to partitions, and move with them.
  /^(restore-asking|trimslots)$/,
  /^cluster\|(cancelslotmigrations|flushslot|getslotmigrations|migrateslots|migration|syncslots)$/,
  // Arrays, vector sets and the types of modules.
  /^ar(count|del|delrange|get|getrange|grep|info|insert|lastitems|len|mget|mset|next|op|ring|scan|seek|set)$/,
  /^v(add|card|dim|emb|getattr|info|ismember|links|randmember|range|rem|setattr|sim)$/,
  /^(bf|cf|cms|ft|json|tdigest|topk|ts)\.\w{1,32}$/,
];
const MISSING_CATEGORIES = ['array', 'bloom', 'cms', 'cuckoo', 'json', 'search', 'tdigest', 'timeseries', 'topk'];

export function commandNames(table: CommandTable): CommandNames {
  return {
    has: (name) => table.findByFullName(name) !== undefined || MISSING_COMMANDS.some((names) => names.test(name)),
    hasSubcommands: (name) => (table.findByFullName(name)?.subcommands ?? null) !== null,
    hasCategory: (name) => [...ACL_CATEGORIES, ...MISSING_CATEGORIES].some((category) => category === name),
  };
}
