/** What large collections cost on one node: memory for each element, and the waits of other clients. */
import { RespClient } from '../harness/client.ts';
import type { Endpoint } from '../harness/deployment.ts';
import { startKahuna } from '../harness/kahuna.ts';
import { fillCollections } from './collections.ts';
import { output } from './load.ts';
import { atMost, type Figure, longestWait, startDurableRedis, type Trial, waitsDuring, withServers } from './trial.ts';

const SIZE = 300_000;
const TYPES = ['hash', 'set', 'zset', 'list', 'stream'] as const;
const SET = `set:${SIZE}`;

const LONG_COMMANDS: Readonly<Record<string, readonly string[]>> = {
  SMEMBERS: ['SMEMBERS', SET],
  SINTERSTORE: ['SINTERSTORE', 'copy', SET, SET],
  ZUNIONSTORE: ['ZUNIONSTORE', 'copy', '1', `zset:${SIZE}`],
  SORT: ['SORT', SET, 'ALPHA', 'LIMIT', '0', '10'],
  'SORT BY': ['SORT', SET, 'BY', 'weight:*', 'LIMIT', '0', '10'],
  'a script with SMEMBERS': ['EVAL', "return #redis.call('smembers', KEYS[1])", '1', SET],
  DEL: ['DEL', SET],
};

export const LARGE_COLLECTION_TRIAL: Trial = {
  name: 'large collections',
  async measure(binary) {
    const redis = await withServers(startDurableRedis(), (_, endpoint) => elementBytes(endpoint));
    return withServers(startKahuna({ nodes: 1, args: ['--maxmemory', '2gb'] }), async (_, endpoint) => {
      const own = await elementBytes(endpoint);
      const figures = TYPES.map((type, i): Figure => {
        const [ours = 0, theirs = 0] = [own[i], redis[i]];
        const goal = atMost(`MEMORY USAGE for an element of a ${type} / Redis`, 2, '×');
        return { goal, value: ours / theirs, note: `${ours.toFixed(0)} / ${theirs.toFixed(0)} bytes` };
      });
      const once = ['-h', endpoint.host, '-p', String(endpoint.port), '-c', '1', '-n', '1', '--csv'];
      for (const [name, request] of Object.entries(LONG_COMMANDS)) {
        const waits = await waitsDuring(endpoint, () => output(binary, [...once, ...request]));
        figures.push(longestWait(`beside ${name} of ${SIZE} elements, longest wait`, 50, waits));
      }
      return figures;
    });
  },
};

/** Makes a collection of each type. */
async function elementBytes(endpoint: Endpoint): Promise<readonly number[]> {
  await fillCollections(endpoint, SIZE);
  const client = await RespClient.connect(endpoint);
  // Kahuna orders a sorted set when it is first asked to.
  await client.must('ZRANGE', `zset:${SIZE}`, 0, 0);
  const frames = await client.pipeline(TYPES.map((type) => ['MEMORY', 'USAGE', `${type}:${SIZE}`, 'SAMPLES', 0]));
  client.close();
  return frames.map(({ value }) => (value.type === 'integer' ? Number(value.text) / SIZE : Number.NaN));
}
