/** A client that keeps what it has read until the server says that it is outdated. */
import type { Reply } from '../../src/resp/reply.ts';
import type { SimClient } from './client.ts';
import type { CachingConnection, Outcome, Request } from './workloads/stage.ts';

const READ = "return redis.call('GET', KEYS[1])";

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
      if (client.isConnected) await send(key, ++readCount % 3 === 0 ? ['EVAL', READ, 1, key] : ['GET', key]);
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
