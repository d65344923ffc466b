/**
 * What the commands of a group usually have in common, so that their definitions need not repeat it. A definition may
 * override each value, and only define.ts reads this table.
 */
import type { CommandGroup, DataCommand } from './spec.ts';

interface GroupDefaults {
  /** The ACL category (server.c, ACLCommandCategories). */
  readonly category?: string;
  readonly worksOn?: DataCommand['worksOn'];
  /** Its commands belong to no data type of Redis: they count no hits or misses, and take values only with a key. */
  readonly isOutsideDataTypes?: true;
}

export const GROUP_DEFAULTS: Readonly<Record<CommandGroup, GroupDefaults>> = {
  string: { category: 'string', worksOn: 'strings' },
  bitmap: { category: 'bitmap' },
  generic: { category: 'keyspace', worksOn: 'keys' },
  transactions: { category: 'transaction' },
  connection: { category: 'connection' },
  server: { isOutsideDataTypes: true },
  scripting: { category: 'scripting' },
  cluster: {},
  sentinel: {},
  list: { category: 'list', worksOn: 'collections' },
  set: { category: 'set', worksOn: 'collections' },
  'sorted-set': { category: 'sortedset', worksOn: 'collections' },
  hash: { category: 'hash', worksOn: 'collections' },
  stream: { category: 'stream', worksOn: 'collections' },
  hyperloglog: { category: 'hyperloglog' },
  geo: { category: 'geo', worksOn: 'collections' },
  pubsub: { category: 'pubsub' },
  kahuna: { category: 'kahuna', isOutsideDataTypes: true },
};
