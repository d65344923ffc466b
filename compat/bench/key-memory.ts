/** The memory that a cached key takes: by how much a node grows from one million keys to three million. */
import { RespClient } from '../harness/client.ts';
import { startKahuna } from '../harness/kahuna.ts';
import { fill } from './load.ts';
import { atMost, type Figure, type Trial, withServers } from './trial.ts';

/** By then the caches and buffers that do not depend on the number of keys have their full size. */
const FIRST_KEYS = 1_000_000;
const MORE_KEYS = 2_000_000;
const VALUE = 'v'.repeat(100);

function measure(what: string, options: readonly string[]): Promise<Figure> {
  return withServers(startKahuna({ nodes: 1, args: ['--maxmemory', '2gb'] }), async ({ processes }, endpoint) => {
    const add = async (first: number, count: number): Promise<number> => {
      await fill(endpoint, count, (i) => ['SET', `key:${String(first + i).padStart(12, '0')}`, VALUE, ...options]);
      return processes[0]?.memory().own ?? 0;
    };
    const before = await add(0, FIRST_KEYS);
    const after = await add(FIRST_KEYS, MORE_KEYS);
    const client = await RespClient.connect(endpoint);
    const usage = await client.must('MEMORY', 'USAGE', 'key:000000000000').finally(() => client.close());
    const note = `MEMORY USAGE reports ${usage.type === 'integer' ? usage.text : usage.type}`;
    return { goal: atMost(what, 300, 'bytes'), value: (after - before) / MORE_KEYS, note };
  });
}

export const KEY_MEMORY_TRIAL: Trial = {
  name: 'memory of a key',
  measure: async () => [
    await measure('memory of a key with 100 bytes', []),
    await measure('memory of a key with 100 bytes and a TTL', ['EX', '3600']),
  ],
};
