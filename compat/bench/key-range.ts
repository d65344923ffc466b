/** Listing the 20,000 keys of a prefix among two million: KAHUNA.RANGE against KAHUNA.SCAN. */
import { RespClient } from '../harness/client.ts';
import { startKahuna } from '../harness/kahuna.ts';
import { itemsOf, textOf } from '../harness/resp.ts';
import { fill } from './load.ts';
import { atMost, durationMs, type Figure, type Trial, withServers } from './trial.ts';
import { median } from '../harness/report.ts';

const KEYS = 2_000_000;
const LISTED = 20_000;
const PAIRS = 5;
const FILTER = ['PREFIX', 'config:', 'COUNT', 1_000];
const VALUE = 'v'.repeat(100);

/** `request` gets null for the first page. Both commands end their replies with the next position and the keys. */
function listingMs(client: RespClient, request: (position: string | null) => (string | number)[]): Promise<number> {
  return durationMs(async () => {
    let count = 0;
    let position: string | null = null;
    do {
      const [next, keys] = itemsOf(await client.must(...request(position))).slice(-2);
      position = next === undefined ? null : textOf(next);
      count += keys === undefined ? 0 : itemsOf(keys).length;
    } while (position !== null && position !== '0');
    if (count !== LISTED) throw new Error(`${request(null).join(' ')} has listed ${count} keys`);
  });
}

function measure(nodes: number, partitions: number): Promise<Figure> {
  return withServers(startKahuna({ nodes, partitions }), async (_, endpoint) => {
    await fill(endpoint, KEYS, (i) => ['SET', `${i % (KEYS / LISTED) === 0 ? 'config' : 'key'}:${i}`, VALUE]);
    const client = await RespClient.connect(endpoint);
    const [ranges, scans]: number[][] = [[], []];
    for (let i = 0; i < PAIRS; i++) {
      ranges.push(await listingMs(client, (key) => ['KAHUNA.RANGE', ...FILTER, ...(key ? ['AFTER', key] : [])]));
      scans.push(await listingMs(client, (cursor) => ['KAHUNA.SCAN', cursor ?? 0, ...FILTER]));
    }
    client.close();
    const [rangeMs, scanMs] = [median(ranges), median(scans)];
    return {
      goal: atMost(`time of KAHUNA.RANGE / KAHUNA.SCAN, nodes: ${nodes}, partitions: ${partitions}`, 1 / 20, '×'),
      value: rangeMs / scanMs,
      note: `${rangeMs.toFixed(0)} / ${scanMs.toFixed(0)} ms; at first ${ranges[0].toFixed(0)} / ${scans[0].toFixed(0)} ms`,
    };
  });
}

export const KEY_RANGE_TRIAL: Trial = {
  name: 'key range',
  measure: async () => [await measure(1, 1), await measure(3, 8)],
};
