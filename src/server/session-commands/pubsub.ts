/** Publishing and subscribing. The messages of any node reach the subscribers of all nodes. */
import type { Subscribed } from '../../cluster/api.ts';
import type { CommandDefinition } from '../../commands/framework/spec.ts';
import { many, optional, pattern, text } from '../../commands/framework/grammar.ts';
import { NO_KEY } from '../../commands/framework/key-uses.ts';
import { encodeReply } from '../../resp/encode.ts';
import { fail, unknownSubcommandOrArity } from '../../resp/errors.ts';
import { compileGlob } from '../../resp/glob.ts';
import { EncodedReply, PushReply, type Reply } from '../../resp/reply.ts';
import { textAt } from '../arguments.ts';
import { publicationOf, publish } from '../pubsub/publish.ts';
import type { ServerComponents } from '../server-components.ts';
import { type SessionCommand, sessionCommand } from '../session/session-command.ts';
import { sessionContainer } from '../session/session-container.ts';
import { NO_REPLY, type SessionReply } from '../session/session-reply.ts';
import type { Session } from '../session/session.ts';
import { helpCommand } from './help.ts';

type Spec = Pick<CommandDefinition, 'name' | 'since' | 'summary' | 'complexity' | 'args'>;

/**
 * Redis Cluster sends the commands of a shard channel to the node of its slot, so its name stands where a key would.
 */
const SHARD_CHANNELS = { keys: { first: 1, last: -1, step: 1 }, keyUses: [NO_KEY] } as const;

// ---------------------------------------------------------------------------------------------------------------
// Subscribing

function specFor(of: Subscribed, spec: Spec): Spec & Pick<CommandDefinition, 'group' | 'flags' | 'keys' | 'keyUses'> {
  const keys = of === 'shardChannels' ? SHARD_CHANNELS : {};
  return { ...spec, ...keys, group: 'pubsub', flags: ['pubsub', 'noscript', 'loading', 'stale'] };
}

function subscribing(of: Subscribed, spec: Spec): SessionCommand {
  return sessionCommand({
    ...specFor(of, spec),
    runsWhileSubscribed: true,
    channels: of === 'patterns' ? 'patterns' : 'all',
    run: (session, argv, { subscribers }) => {
      const names = argv.slice(1).map((_, i) => textAt(argv, i + 1));
      subscribers.mustTake(session, of, names);
      return confirm(session, spec.name, names, (name) => {
        subscribers.add(session, of, name);
        return session.subscriptions?.countWith(of) ?? 0;
      });
    },
  });
}

function unsubscribing(of: Subscribed, spec: Spec): SessionCommand {
  return sessionCommand({
    ...specFor(of, spec),
    runsWhileSubscribed: true,
    run: (session, argv, { subscribers }) => {
      const named = argv.slice(1).map((_, i) => textAt(argv, i + 1));
      const names = named.length > 0 ? named : [...(session.subscriptions?.[of] ?? [])];
      return confirm(session, spec.name, names.length > 0 ? names : [null], (name) => {
        if (name !== null) subscribers.delete(session, of, name);
        return session.subscriptions?.countWith(of) ?? 0;
      });
    },
  });
}

/** One push for each name, also for a client that wants no replies. In EXEC they stand where the reply would. */
function confirm<Name extends string | null>(
  session: Session,
  command: string,
  names: readonly Name[],
  change: (name: Name) => number,
): SessionReply {
  const pushes = names.map((name) => new PushReply([command.toLowerCase(), name, change(name)]));
  const { protocol } = session;
  const all = new EncodedReply(Buffer.concat(pushes.map((push) => encodeReply(push, protocol))));
  if (session.isInExec) return all;
  session.push(all);
  return NO_REPLY;
}

const subscribe = subscribing('channels', {
  name: 'SUBSCRIBE',
  since: '2.0.0',
  summary: 'Receives the messages of these channels from now on.',
  complexity: 'O(N) for N channels',
  args: [many(text('channel'))],
});

const psubscribe = subscribing('patterns', {
  name: 'PSUBSCRIBE',
  since: '2.0.0',
  summary: 'Receives the messages of all channels whose names match a pattern.',
  complexity: 'O(N) for N patterns',
  args: [many(pattern())],
});

const ssubscribe = subscribing('shardChannels', {
  name: 'SSUBSCRIBE',
  since: '7.0.0',
  summary: 'Receives the messages of these shard channels from now on.',
  complexity: 'O(N) for N channels',
  args: [many(text('shardchannel'))],
});

const unsubscribe = unsubscribing('channels', {
  name: 'UNSUBSCRIBE',
  since: '2.0.0',
  summary: 'Ends the subscription to these channels, or to all.',
  complexity: 'O(N) for N channels',
  args: [optional(many(text('channel')))],
});

const punsubscribe = unsubscribing('patterns', {
  name: 'PUNSUBSCRIBE',
  since: '2.0.0',
  summary: 'Ends the subscription to these patterns, or to all.',
  complexity: 'O(N) for N patterns',
  args: [optional(many(pattern()))],
});

const sunsubscribe = unsubscribing('shardChannels', {
  name: 'SUNSUBSCRIBE',
  since: '7.0.0',
  summary: 'Ends the subscription to these shard channels, or to all.',
  complexity: 'O(N) for N channels',
  args: [optional(many(text('shardchannel')))],
});

// ---------------------------------------------------------------------------------------------------------------
// Publishing

function publishing(isSharded: boolean, spec: Spec): SessionCommand {
  return sessionCommand({
    ...spec,
    ...(isSharded ? { ...SHARD_CHANNELS, keys: { first: 1, last: 1, step: 1 } } : {}),
    group: 'pubsub',
    flags: ['pubsub', 'loading', 'stale', 'fast'],
    isPublishing: true,
    channels: 'first',
    run: (session, argv, server) => publish(session, argv, server, isSharded),
    // The message leaves after the commit, so nobody knows yet who will get it.
    runInScript: ({ view }, argv, { subscribers }) => {
      const publication = publicationOf(argv, isSharded);
      view.publish(publication);
      return subscribers.countFor(publication);
    },
  });
}

const publishSpec = publishing(false, {
  name: 'PUBLISH',
  since: '2.0.0',
  summary: 'Sends a message to all subscribers of a channel, and counts them.',
  complexity: 'O(N+M) for N subscribers, and M patterns that begin like the channel',
  args: [text('channel'), text('message')],
});

const spublish = publishing(true, {
  name: 'SPUBLISH',
  since: '7.0.0',
  summary: 'Sends a message to all subscribers of a shard channel, and counts them.',
  complexity: 'O(N) for N subscribers',
  args: [text('shardchannel'), text('message')],
});

// ---------------------------------------------------------------------------------------------------------------
// PUBSUB

/**
 * A client of Redis Cluster asks each node and adds up the replies. Other clients get the totals of all nodes; scripts
 * get only those of this node.
 */
function reporting(
  spec: Spec,
  report: (
    argv: readonly Buffer[],
    source: Pick<ServerComponents['cluster']['pubsub'], 'names' | 'counts'>,
  ) => Promise<Reply>,
  here: (argv: readonly Buffer[], server: ServerComponents) => Reply,
): SessionCommand {
  return sessionCommand({
    ...spec,
    group: 'pubsub',
    flags: ['pubsub', 'loading', 'stale'],
    run: (session, argv, server) =>
      session.isClusterClient ? here(argv, server) : report(argv, server.cluster.pubsub),
    runInScript: (_script, argv, server) => here(argv, server),
  });
}

function matching(argv: readonly Buffer[], names: Iterable<string>): Reply {
  if (argv.length > 3) return fail(unknownSubcommandOrArity('PUBSUB', argv[1] ?? Buffer.alloc(0)));
  return argv.length === 2 ? [...names] : [...names].filter(compileGlob(textAt(argv, 2)));
}

function listing(of: Subscribed, spec: Spec): SessionCommand {
  return reporting(
    spec,
    async (argv, pubsub) => matching(argv, await pubsub.names(of)),
    (argv, { subscribers }) => matching(argv, subscribers.names(of)),
  );
}

function counting(of: Subscribed, spec: Spec): SessionCommand {
  const namesIn = (argv: readonly Buffer[]): readonly string[] => argv.slice(2).map((_, i) => textAt(argv, i + 2));
  const pairs = (argv: readonly Buffer[], counts: readonly number[]): Reply =>
    counts.flatMap((count, i) => [argv[i + 2] ?? null, count]);
  return reporting(
    spec,
    async (argv, pubsub) => pairs(argv, await pubsub.counts(of, namesIn(argv))),
    (argv, { subscribers }) => pairs(argv, subscribers.counts(of, namesIn(argv))),
  );
}

const channels = listing('channels', {
  name: 'PUBSUB|CHANNELS',
  since: '2.8.0',
  summary: 'Names the channels that have subscribers.',
  complexity: 'O(N) for N channels',
  args: [optional(pattern())],
});

const shardChannels = listing('shardChannels', {
  name: 'PUBSUB|SHARDCHANNELS',
  since: '7.0.0',
  summary: 'Names the shard channels that have subscribers.',
  complexity: 'O(N) for N channels',
  args: [optional(pattern())],
});

const numsub = counting('channels', {
  name: 'PUBSUB|NUMSUB',
  since: '2.8.0',
  summary: 'Counts the subscribers of channels, without those of patterns.',
  complexity: 'O(N) for N channels',
  args: [optional(many(text('channel')))],
});

const shardNumsub = counting('shardChannels', {
  name: 'PUBSUB|SHARDNUMSUB',
  since: '7.0.0',
  summary: 'Counts the subscribers of shard channels.',
  complexity: 'O(N) for N channels',
  args: [optional(many(text('shardchannel')))],
});

const numpat = reporting(
  {
    name: 'PUBSUB|NUMPAT',
    since: '2.8.0',
    summary: 'Counts the different patterns that have subscribers.',
    complexity: 'O(N) for N patterns',
    args: [],
  },
  async (_argv, pubsub) => (await pubsub.names('patterns')).size,
  (_argv, { subscribers }) => subscribers.countOf('patterns'),
);

const help = helpCommand('PUBSUB', { group: 'pubsub', since: '6.2.0', groupCategory: null });

export const pubsubCommands = [
  psubscribe,
  publishSpec,
  sessionContainer({ name: 'PUBSUB', group: 'pubsub', since: '2.8.0', summary: 'Commands about subscriptions.' }, [
    channels,
    help,
    numpat,
    numsub,
    shardChannels,
    shardNumsub,
  ]),
  punsubscribe,
  spublish,
  ssubscribe,
  subscribe,
  sunsubscribe,
  unsubscribe,
] as const;
