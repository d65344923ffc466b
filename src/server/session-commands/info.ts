/** INFO: chooses the sections and joins them. */
import type { GroupId } from '../../base/ids.ts';
import { within } from '../../base/time/timeouts.ts';
import { many, optional, text } from '../../commands/framework/grammar.ts';
import { type KeyspaceCounts, NO_KEYS } from '../../commands/framework/keyspace-counts.ts';
import { VerbatimReply } from '../../resp/reply.ts';
import type { Reply } from '../../resp/reply.ts';
import { DATABASE_COUNT } from '../../values/value.ts';
import { textAt } from '../arguments.ts';
import { isClusterMode } from '../mode.ts';
import { INFO_SECTIONS, type InfoAsked } from '../observe/info-sections.ts';
import { partitionsFor } from '../own-slots.ts';
import type { ServerComponents } from '../server-components.ts';
import { type AskingScript, sessionCommand } from '../session/session-command.ts';
import type { Session } from '../session/session.ts';

const info = sessionCommand({
  name: 'INFO',
  group: 'server',
  since: '1.0.0',
  summary: 'Describes the server and what it has done.',
  complexity: 'O(1)',
  flags: ['loading', 'stale'],
  categories: ['dangerous'],
  args: [optional(many(text('section')))],
  run: async (session, argv, server) => {
    const chosen = chosenSections(argv);
    const keyspaces = chosen.has('keyspace') ? await countKeys(session, server) : [];
    return infoReply(server, chosen, { isClusterMode: isClusterMode(session), keyspaces, client: session });
  },
  runInScript: (script, argv, server) => {
    const chosen = chosenSections(argv);
    const keyspaces = chosen.has('keyspace') ? countKeysSeen(script) : [];
    const client = { context: server, connection: { localAddress: '?:0' }, isOnRolePort: false };
    return infoReply(server, chosen, { isClusterMode: isClusterMode(script), keyspaces, client });
  },
});

/** Names of the chosen sections, in order of output; unknown names are left out, as in Redis. */
function chosenSections(argv: readonly Buffer[]): ReadonlySet<string> {
  const names = Object.keys(INFO_SECTIONS);
  const defaults = names.filter((name) => INFO_SECTIONS[name]?.isDefault === true);
  if (argv.length === 1) return new Set(defaults);
  const chosen = new Set<string>();
  for (let i = 1; i < argv.length; i++) {
    const word = textAt(argv, i).toLowerCase();
    if (word === 'all' || word === 'everything') for (const name of names) chosen.add(name);
    else if (word === 'default') for (const name of defaults) chosen.add(name);
    else chosen.add(word);
  }
  return chosen;
}

/** A partition without a leader must not delay INFO, so a count leaves out what it lacks after this time, in ms. */
const KEYSPACE_TIMEOUT_MS = 500;
const databases = Array.from({ length: DATABASE_COUNT }, (_, database) => database);

/** By server and list of partitions: the count that is running, and the one that begins after it. */
const counts = new WeakMap<ServerComponents, Map<string, { readonly running: Counting; next?: Counting }>>();
type Counting = Promise<readonly KeyspaceCounts[]>;

/**
 * A count asks each partition once for each database, and clients such as ioredis send INFO whenever they connect. So
 * all requests that arrive during a count share the next one, which sees their earlier writes. They wait for both.
 */
function countKeys(session: Session, server: ServerComponents): Counting {
  if (server.gate.isLoading) return Promise.resolve([]);
  const groups = partitionsFor(session)?.map(({ id }) => id);
  const name = String(groups);
  const byName = counts.getOrInsertComputed(server, () => new Map());
  const begin = (): Counting => {
    const count = { running: askPartitions(server, groups) };
    byName.set(name, count);
    return count.running.finally(() => {
      if (!('next' in count)) byName.delete(name);
    });
  };
  const present = byName.get(name);
  if (present === undefined) return begin();
  return (present.next ??= present.running.then(begin, begin));
}

async function askPartitions(
  { cluster, platform }: ServerComponents,
  groups: readonly GroupId[] | undefined,
): Counting {
  const deadlineMs = platform.clock.monotonicMs() + KEYSPACE_TIMEOUT_MS;
  const counting = Promise.allSettled(
    databases.map((database) => cluster.calls.keyspaceCounts({ database, deadlineMs, groups })),
  );
  const results = await within(platform.timers, KEYSPACE_TIMEOUT_MS, counting, []);
  return results.map((count) => (count.status === 'fulfilled' ? count.value : NO_KEYS));
}

/** A script sees the keys of all partitions only if there is one. */
function countKeysSeen({ context, view }: AskingScript): readonly KeyspaceCounts[] {
  if (context.cluster.partitions().length > 1 || view.ephemeral !== undefined) return [];
  view.beforeAllKeys();
  return databases.map((database) => {
    const namespace = view.namespaceOf(database);
    const { count = 0, averageTtlMs = 0, hashes = 0 } = view.keyspace.expiring?.(namespace) ?? {};
    return { keys: view.keyspace.keyCount(namespace), expiring: count, averageTtlMs, expiringHashes: hashes };
  });
}

function infoReply(server: ServerComponents, chosen: ReadonlySet<string>, asked: InfoAsked): Reply {
  const sections = Object.entries(INFO_SECTIONS)
    .filter(([name]) => chosen.has(name))
    .map(([, { title, fields }]) => {
      const lines = fields(server, asked).map(([field, value]) => `${field}:${value}\r\n`);
      return `# ${title}\r\n${lines.join('')}`;
    });
  return new VerbatimReply('txt', sections.join('\r\n'));
}

export const infoCommands = [info] as const;
