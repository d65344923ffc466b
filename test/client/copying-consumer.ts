/** A program that appends each change under `in:` to a list. Its arguments are a port, the list and a revision. */
import { Redis } from 'ioredis';
import { Kahuna } from '../../src/client/index.ts';

const [port, list, after] = process.argv.slice(2);
const redis = new Redis(Number(port), '127.0.0.1', { retryStrategy: () => 20 }).on('error', () => undefined);
await new Kahuna(redis).consumeChanges('in:', ({ value }, tx) => tx.rpush(list, value), {
  positionKey: `${list}:position`,
  after,
});
