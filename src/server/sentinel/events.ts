/**
 * The events of a sentinel. Each node publishes what it has seen to its own subscribers only, with the addresses at
 * which the subscriber reaches the nodes. ioredis, go-redis, Jedis and Lettuce wait for `+switch-master`. node-redis
 * does not subscribe to it, and reacts to `+slave` and `+sdown`.
 */
import { withPort } from '../../base/host-port.ts';
import type { NodeId } from '../../base/ids.ts';
import type { NodeDescription } from '../../cluster/status.ts';
import { matchesGlob } from '../../resp/glob.ts';
import { PushReply } from '../../resp/reply.ts';
import type { AddressedClient } from '../node-address.ts';
import type { Session } from '../session/session.ts';
import { mainEndpoint, replicaEndpoint } from './endpoints.ts';

export const SWITCH_CHANNEL = '+switch-master';

/** The state that subscribers have been told. */
export interface Published {
  readonly master: NodeDescription;
  readonly nodes: readonly NodeDescription[];
  readonly healthy: ReadonlySet<NodeId>;
}

export interface SentinelEvent {
  readonly channel: string;
  readonly textFor: (client: AddressedClient) => string;
}

export function eventsBetween(before: Published, after: Published, name: string): readonly SentinelEvent[] {
  const { master } = after;
  const addressOf = (client: AddressedClient, node: NodeDescription): string => {
    const { host, port } = mainEndpoint(client, node);
    return `${host} ${port}`;
  };
  const about = (channel: string, node: NodeDescription): SentinelEvent => ({
    channel,
    textFor: (client) => {
      if (node.id === master.id) return `master ${name} ${addressOf(client, master)}`;
      const { host, port } = replicaEndpoint(client, node);
      return `slave ${withPort(host, port)} ${host} ${port} @ ${name} ${addressOf(client, master)}`;
    },
  });
  const events: SentinelEvent[] = [];
  const hasSwitched = master.id !== before.master.id;
  if (hasSwitched) {
    const textFor = (client: AddressedClient): string =>
      `${name} ${addressOf(client, before.master)} ${addressOf(client, master)}`;
    events.push({ channel: SWITCH_CHANNEL, textFor });
  }
  for (const node of after.nodes) {
    const isNew = !before.nodes.some(({ id }) => id === node.id);
    const isHealthy = after.healthy.has(node.id);
    if ((hasSwitched || isNew) && node.id !== master.id) events.push(about('+slave', node));
    if (!isNew && isHealthy !== before.healthy.has(node.id)) events.push(about(isHealthy ? '-sdown' : '+sdown', node));
  }
  return events;
}

/** An application that subscribes to `*` expects only its own messages, unless the cluster has Sentinel clients. */
export function publishTo(session: Session, { channel, textFor }: SentinelEvent, isInUse: boolean): void {
  const { subscriptions } = session;
  if (subscriptions === null) return;
  if (subscriptions.channels.has(channel)) session.push(new PushReply(['message', channel, textFor(session)]));
  for (const pattern of subscriptions.patterns) {
    if (!isInUse && pattern.startsWith('*')) continue;
    if (matchesGlob(pattern, channel)) session.push(new PushReply(['pmessage', pattern, channel, textFor(session)]));
  }
}
