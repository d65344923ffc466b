/** What the differential test draws for the servers that are newer than its main oracle. */
import { expiringFieldCommands } from './hashes.ts';
import { NEWER_OPTION_TOPICS } from './newer-options.ts';
import { STREAM_TOPICS } from './newer-streams.ts';
import type { Topic } from './table.ts';

export const TOPICS: readonly Topic[] = [
  ...NEWER_OPTION_TOPICS,
  ...STREAM_TOPICS,
  {
    name: 'field-expiry',
    servers: ['redis-8'],
    commands: expiringFieldCommands,
    companions: ['HSET', 'HDEL', 'HGET', 'HGETALL', 'HLEN', 'HINCRBY', 'RENAME', 'COPY', 'SETNX', 'DEL'],
  },
];
