/**
 * Operations of several requests: each client sends the next request after the replies to the previous one.
 */
import { performance } from 'node:perf_hooks';

import type { Endpoint } from '../harness/deployment.ts';
import { LoadClient } from './load-client.ts';

/** One operation of client `i`; false if it ended in a conflict. */
export type Operation = (client: LoadClient, i: number) => Promise<boolean>;

export interface Sizes {
  readonly clients: number;
  readonly seconds: number;
}

export interface Measured {
  readonly perSecond: number;
  readonly p99Ms: number;
  readonly conflicts: number;
  /** The number of operations of the slowest client. */
  readonly least: number;
}

export async function measure(endpoints: readonly Endpoint[], operation: Operation, options: Sizes): Promise<Measured> {
  const clients = await Promise.all(
    Array.from({ length: options.clients }, (_, i) => LoadClient.open(endpoints[i % endpoints.length] as Endpoint)),
  );
  const latencies: number[] = [];
  const counts = new Array<number>(clients.length).fill(0);
  let conflicts = 0;
  const startMs = performance.now();
  const endMs = startMs + options.seconds * 1_000;
  await Promise.all(
    clients.map(async (client, i) => {
      for (let now = startMs; now < endMs;) {
        const isDone = await operation(client, i);
        const after = performance.now();
        latencies.push(after - now);
        now = after;
        if (isDone) counts[i] = (counts[i] ?? 0) + 1;
        else conflicts++;
      }
    }),
  );
  const tookMs = performance.now() - startMs;
  for (const client of clients) client.close();
  latencies.sort((a, b) => a - b);
  const total = counts.reduce((sum, count) => sum + count, 0);
  return {
    perSecond: (total * 1_000) / tookMs,
    p99Ms: latencies[Math.floor(latencies.length * 0.99)] ?? 0,
    conflicts: conflicts / Math.max(1, total + conflicts),
    least: Math.min(...counts),
  };
}
