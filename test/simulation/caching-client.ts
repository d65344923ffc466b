/** A client that keeps what it has read until the server says that it is outdated. */
import { ErrorReply, type Reply } from '../../src/resp/reply.ts';
import { numberAtNode } from '../../src/server/clients/client-ids.ts';
import type { SimClient } from './client.ts';
import type { CachingConnection, Outcome, Request } from './workloads/stage.ts';
import type { World } from './world.ts';

const READ = "return redis.call('GET', KEYS[1])";

/** Every third read is that of a script. */
const readOf = (key: string, count: number): Request => (count % 3 === 0 ? ['EVAL', READ, 1, key] : ['GET', key]);

export async function openCache(client: SimClient, options: Request): Promise<CachingConnection | null> {
  const values = new Map<string, Reply>();
  /** The keys of the requests that are not answered; null for those that read none. */
  const asked: (string | null)[] = [];
  let readCount = 0;
  client.cache = {
    answered: (outcome) => {
      const key = asked.shift() ?? null;
      if (key !== null && outcome.kind === 'ok') values.set(key, outcome.reply);
    },
    outdated: (keys) => {
      if (Array.isArray(keys)) for (const key of keys) values.delete(String(key));
      else values.clear();
    },
  };
  const send = async (key: string | null, request: Request): Promise<Outcome | undefined> => {
    asked.push(key);
    const [outcome] = await client.pipeline([request]);
    if (!client.isConnected) values.clear();
    return outcome;
  };
  const greetings = [await send(null, ['HELLO', 3]), await send(null, ['CLIENT', 'TRACKING', 'ON', ...options])];
  if (!client.isConnected || greetings.some((outcome) => outcome?.kind !== 'ok')) {
    client.disconnect();
    return null;
  }
  return {
    get values() {
      if (!client.isConnected) values.clear();
      return values;
    },
    read: async (key) => {
      if (client.isConnected) await send(key, readOf(key, ++readCount));
      return client.isConnected;
    },
    ping: async () => {
      if (client.isConnected) await send(null, ['PING']);
      return client.isConnected;
    },
    disconnect: () => {
      client.disconnect();
    },
  };
}

interface Connections {
  readonly reader: SimClient;
  /** The target of REDIRECT. */
  readonly listener: SimClient;
}

/**
 * The reader speaks RESP2, so it gets no `tracking-redir-broken`: only the end of a connection tells this cache that it
 * may have missed an invalidation. An invalidation may overtake the reply that it concerns, which is then not kept.
 */
export async function openRedirectedCache(
  world: World,
  { reader, listener }: Connections,
  options: Request,
): Promise<CachingConnection | null> {
  const values = new Map<string, Reply>();
  const reading = new Set<string>();
  let readCount = 0;
  listener.cache = {
    answered: () => undefined,
    outdated: (keys) => {
      for (const key of Array.isArray(keys) ? keys.map(String) : [...values.keys(), ...reading]) {
        values.delete(key);
        reading.delete(key);
      }
    },
  };
  const disconnect = (): void => {
    reader.disconnect();
    listener.disconnect();
    values.clear();
  };
  const isOpen = (): boolean => {
    if (!reader.isConnected || !listener.isConnected) disconnect();
    return reader.isConnected;
  };
  const [, target] = await listener.pipeline([
    ['HELLO', 3],
    ['CLIENT', 'ID'],
  ]);
  const targetId = Number(resultOf(target));
  const [source, tracking] = Number.isNaN(targetId)
    ? []
    : await reader.pipeline([
        ['CLIENT', 'ID'],
        ['CLIENT', 'TRACKING', 'ON', 'REDIRECT', targetId, ...options],
      ]);
  if (resultOf(tracking) === undefined) disconnect();
  if (!isOpen()) return null;
  const isRemote = rangeOf(Number(resultOf(source))) !== rangeOf(targetId);
  if (isRemote) world.mark('caches with a target at another node');
  return {
    get values() {
      isOpen();
      return values;
    },
    read: async (key) => {
      if (!isOpen()) return false;
      reading.add(key);
      const [outcome] = await reader.pipeline([readOf(key, ++readCount)]);
      if (reading.delete(key) && outcome?.kind === 'ok') values.set(key, outcome.reply);
      return isOpen();
    },
    ping: async () => {
      for (const client of [reader, listener]) if (isOpen()) await client.pipeline([['PING']]);
      return isOpen();
    },
    disconnect,
  };
}

/** Equal for the clients of one node. */
const rangeOf = (id: number): number => id - numberAtNode(id);

/** Undefined for any error. The target is refused while there is no link to its node. */
function resultOf(outcome: Outcome | undefined): Reply | undefined {
  return outcome?.kind === 'ok' && !(outcome.reply instanceof ErrorReply) ? outcome.reply : undefined;
}
