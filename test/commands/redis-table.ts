/**
 * The table of all commands of Redis 7.2 in docs/commands.md. Their names come from COMMAND of Redis 7.2.6 (redis-7.2.txt).
 * Whether Kahuna has one follows from its rows, and why it refuses one from the summary of its row.
 */
import { readFileSync } from 'node:fs';
import type { CommandTable } from '../../src/server/command-table.ts';

const NAMES = new URL('redis-7.2.txt', import.meta.url);
const REFUSED = 'Refused: ';

/** How commands differ that Kahuna has. */
const DIFFERS: Readonly<Record<string, string>> = {
  'acl|deluser': 'on all nodes',
  'acl|load': 'replaces the users of all nodes',
  'acl|log': 'of this node; a command in a script is logged where the script ran',
  'acl|save': 'writes the users of all nodes',
  'acl|setuser': 'on all nodes; the number of users and rules has limits',
  asking: 'changes nothing: any node serves any key',
  'client|tracking': 'after `SWAPDB` and changes of leaders, all keys are outdated',
  'cluster|count-failure-reports': 'always 0',
  'cluster|saveconfig': 'does nothing: all is on disk',
  'command|docs': 'in its own words',
  'config|get': 'has [settings](configuration.md) of its own',
  'config|set': 'has [settings](configuration.md) of its own',
  debug: 'has what tests of clients use',
  failover: 'hands over the leadership of partitions',
  'function|delete': 'on all nodes; within `MULTI`, after the commands on keys',
  'function|flush': 'on all nodes; within `MULTI`, after the commands on keys',
  'function|load': 'on all nodes; within `MULTI`, after the commands on keys',
  'function|restore': 'on all nodes; within `MULTI`, after the commands on keys',
  'function|stats': 'shows the function that runs on this node',
  georadius: 'also finds members that Redis misses at the poles and the edges of the map',
  georadius_ro: 'as `GEORADIUS`',
  georadiusbymember: 'as `GEORADIUS`',
  georadiusbymember_ro: 'as `GEORADIUS`',
  geosearch: 'as `GEORADIUS`',
  geosearchstore: 'as `GEORADIUS`',
  lolwut: 'another picture',
  'memory|malloc-stats': 'tells of the JavaScript heap',
  'memory|stats': 'estimates',
  'memory|usage': 'estimates',
  'module|list': 'always empty',
  'object|encoding': 'the encoding that Redis would choose',
  pfcount: 'only reads',
  publish: 'counts the subscribers of all nodes',
  readonly: 'changes nothing: reads see the latest write',
  readwrite: 'changes nothing: reads see the latest write',
  restore: 'refuses damaged values that Redis may take',
  shutdown: 'has nothing to save, and hands over leaderships',
  spublish: 'counts the subscribers of all nodes',
  wait: 'counts replicas that have the writes on disk',
  watch: 'also sees what consumer groups of a stream change',
  xadd: 'trims with `~` by whole hundreds',
  'xinfo|consumers': 'the idle time may be 1 s more',
  xtrim: 'trims with `~` by whole hundreds',
};

/** Why Kahuna does not have the others. */
const MISSING: Readonly<Record<string, string>> = {
  migrate: '`DUMP` and `RESTORE` move keys',
  pfdebug: "a tool for Redis's own tests",
  pfselftest: "a tool for Redis's own tests",
  replconf: "replication is Kahuna's own",
  'restore-asking': 'slots do not move between nodes',
};

export function renderRedisTable(table: CommandTable): readonly string[] {
  const names = readFileSync(NAMES, 'utf8').trim().split('\n');
  const unknown = [...Object.keys(DIFFERS), ...Object.keys(MISSING)].filter((name) => !names.includes(name));
  if (unknown.length > 0) throw new Error(`no commands of Redis 7.2: ${unknown.join(' ')}`);
  return [
    '## All commands of Redis 7.2',
    '',
    '| command | in Kahuna |',
    '|---|---|',
    ...names.map((name) => `| \`${name.toUpperCase().replace('|', ' ')}\` | ${answerFor(name, table)} |`),
    '',
  ];
}

function answerFor(name: string, table: CommandTable): string {
  const entry = table.findByFullName(name);
  const missing = MISSING[name];
  const differs = DIFFERS[name];
  if (entry === undefined) {
    if (missing === undefined || differs !== undefined) throw new Error(`${name}: say in MISSING why it is not there`);
    return `no: ${missing}`;
  }
  if (missing !== undefined) throw new Error(`${name} is there, but also in MISSING`);
  const { summary } = entry.spec;
  if (!summary.startsWith(REFUSED)) return differs === undefined ? 'yes' : `differs: ${differs}`;
  if (differs !== undefined) throw new Error(`${name} is refused, but also in DIFFERS`);
  return `no: ${summary.slice(REFUSED.length).replace(/\.$/, '')}`;
}
