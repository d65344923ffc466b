/** What a client reads of a server, with commands that Redis 6.0 has too. */
import { createHash } from 'node:crypto';
import type { Redis } from 'ioredis';

const HOUR_MS = 3_600_000;

const READS: Readonly<Record<string, (client: Redis, key: Buffer) => Promise<unknown>>> = {
  string: async (client, key) =>
    String(key).startsWith('hll') ? client.pfcount(key) : (await client.getBuffer(key))!.toString('latin1'),
  list: (client, key) => client.lrange(key, 0, -1),
  set: async (client, key) => (await client.smembers(key)).sort(),
  hash: hashOf,
  // Versions differ in the digits that they print.
  zset: async (client, key) =>
    ((await client.call('ZRANGE', key, 0, -1, 'WITHSCORES')) as string[]).map((word, i) =>
      i % 2 === 0 || word.includes('inf') ? word : Number(word),
    ),
  stream: streamOf,
};

/** By database and key: type, hour of expiry, and the value, or its hash if it is long. */
export async function contentsOf(client: Redis): Promise<Record<string, string>> {
  const contents: Record<string, string> = {};
  for (const database of [15, 3, 0]) {
    await client.select(database);
    for (const key of (await client.keysBuffer('*')).sort(Buffer.compare)) {
      const [type, ttlMs] = await Promise.all([client.type(key), client.pttl(key)]);
      const hour = ttlMs < 0 ? 'never' : Math.round((Date.now() + ttlMs) / HOUR_MS);
      const value = JSON.stringify(await READS[type]!(client, key));
      const shown = value.length > 100 ? createHash('sha1').update(value).digest('hex') : value;
      contents[`${database} ${key.toString('latin1')}`] = `${type} ${hour} ${shown}`;
    }
  }
  return contents;
}

/** Fields expire only in the hashes that say so in their name, because Redis before 7.4 cannot be asked. */
export async function hashOf(client: Redis, key: Buffer): Promise<unknown> {
  const fields = Object.entries(await client.hgetall(key)).sort();
  if (!String(key).includes('expiring')) return fields;
  const times = (await client.call(
    'HPEXPIRETIME',
    key,
    'FIELDS',
    fields.length,
    ...fields.map(([name]) => name),
  )) as number[];
  return [fields, times.map((atMs) => Math.round(atMs / HOUR_MS))];
}

async function streamOf(client: Redis, key: Buffer): Promise<unknown> {
  const field = (reply: any, name: string) => reply[reply.indexOf(name) + 1];
  const found = [await client.xrange(key, '-', '+'), field(await client.xinfo('STREAM', key), 'last-generated-id')];
  for (const group of (await client.xinfo('GROUPS', key)) as unknown[]) {
    const name = field(group, 'name');
    const consumers = (await client.xinfo('CONSUMERS', key, name)) as unknown[];
    const pending = (await client.xpending(key, name, '-', '+', 1000)) as unknown[][];
    found.push([
      name,
      field(group, 'last-delivered-id'),
      consumers.map((consumer) => field(consumer, 'name')),
      pending.map(([id, consumer, , deliveries]) => [id, consumer, deliveries]),
    ]);
  }
  return found;
}
