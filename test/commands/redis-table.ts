/**
 * The table of all commands of Redis 7.2 in docs/reference/commands.md. Their names come from COMMAND of Redis 7.2.6
 * (redis-7.2.txt). Whether Kahuna has one follows from its specs, and why it refuses one from the summary of its spec.
 */
import { readFileSync } from 'node:fs';
import type { CommandTable } from '../../src/server/command-table.ts';

const NAMES = new URL('redis-7.2.txt', import.meta.url);
const REFUSED = 'Refused: ';

/** How commands differ that Kahuna has. */
const DIFFERS: Readonly<Record<string, string>> = {
  'acl|deluser': 'applies to all nodes',
  'acl|load': 'replaces the users of all nodes',
  'acl|log': 'covers this node; a command in a script is logged on the node that ran the script',
  'acl|save': 'writes the users of the whole cluster',
  'acl|setuser': 'applies to all nodes; the number of users and rules is [limited](limits.md)',
  asking: 'has no effect, because any node serves any key',
  'client|tracking': 'also invalidates unchanged keys after `SWAPDB` and leader changes',
  'cluster|count-failure-reports': 'always returns 0',
  'cluster|countkeysinslot': 'reads the keys of the slot, whichever node leads it',
  'cluster|getkeysinslot': 'answers for any slot, whichever node leads it',
  'cluster|saveconfig': 'has no effect, because the configuration is already on disk',
  'command|docs': 'the descriptions are worded differently',
  'config|get': 'Kahuna has its own [settings](settings.md)',
  'config|set': 'Kahuna has its own [settings](settings.md)',
  debug: 'supports the subcommands that the test suites of clients use',
  failover: 'transfers the leadership of partitions',
  'function|delete': 'applies to all nodes; inside `MULTI`, it runs after the commands on keys',
  'function|flush': 'applies to all nodes; inside `MULTI`, it runs after the commands on keys',
  'function|load': 'applies to all nodes; inside `MULTI`, it runs after the commands on keys',
  'function|restore': 'applies to all nodes; inside `MULTI`, it runs after the commands on keys',
  'function|stats': 'shows the function that runs on this node',
  georadius: 'also finds members that Redis misses at the poles and the edges of the map',
  georadius_ro: 'as `GEORADIUS`',
  georadiusbymember: 'as `GEORADIUS`',
  georadiusbymember_ro: 'as `GEORADIUS`',
  geosearch: 'as `GEORADIUS`',
  geosearchstore: 'as `GEORADIUS`',
  lolwut: 'shows a different picture',
  'memory|malloc-stats': 'describes the JavaScript heap',
  'memory|stats': 'returns estimates',
  'memory|usage': 'returns estimates',
  'module|list': 'always returns an empty list',
  'object|encoding': 'returns the encoding that Redis would choose',
  'object|freq': 'works under any `maxmemory-policy`',
  pfcount: 'does not cache the count in the value',
  publish: 'counts the subscribers of all nodes',
  readonly: 'has no effect, because reads always see the latest write',
  readwrite: 'has no effect, because reads always see the latest write',
  restore: 'rejects corrupt values that Redis may accept',
  shutdown: 'has nothing to save, and transfers leadership first',
  spublish: 'counts the subscribers of all nodes',
  wait: 'counts replicas that have the writes on disk',
  watch: 'also detects changes to the consumer groups of a stream',
  xadd: '`~` can trim [entries of early releases](../operations/upgrades.md) differently',
  'xinfo|consumers': 'the idle time may be up to 1 s too high',
  xtrim: '`~` can trim [entries of early releases](../operations/upgrades.md) differently',
};

/** Why Kahuna does not have the others. */
const MISSING: Readonly<Record<string, string>> = {
  pfdebug: "a tool for Redis's own tests",
  pfselftest: "a tool for Redis's own tests",
  'restore-asking': 'slots are not migrated key by key',
};

export function renderRedisTable(table: CommandTable): readonly string[] {
  const names = readFileSync(NAMES, 'utf8').trim().split('\n');
  const unknown = [...Object.keys(DIFFERS), ...Object.keys(MISSING)].filter((name) => !names.includes(name));
  if (unknown.length > 0) throw new Error(`no commands of Redis 7.2: ${unknown.join(' ')}`);
  return [
    '## All commands of Redis 7.2',
    '',
    'A supported command can still [differ in details](differences.md).',
    '',
    '| Command | Supported |',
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
