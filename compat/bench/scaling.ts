/**
 * `node compat/bench/scaling.ts`: what a cluster sends between its nodes, by nodes and partitions, in simulated
 * clusters of complete nodes (test/simulation). Times are virtual, so the figures are the same on every machine.
 * docs/reference/benchmarks.md has them.
 */
import type { Profile } from '../../test/simulation/profile.ts';
import { runSeed } from '../../test/simulation/run.ts';
import { SIZES } from '../../test/simulation/sizes.ts';

/** Two runs of these lengths, in ms: their difference leaves out the start and the end. */
const SHORT_MS = 10_000;
const LONG_MS = 40_000;
const SIZES_MEASURED: readonly (readonly [nodes: number, partitions: number])[] = [
  [3, 1],
  [3, 16],
  [3, 64],
  [5, 16],
  [10, 16],
  [20, 32],
  [50, 64],
];

interface Counts {
  readonly messages: number;
  readonly requests: number;
}

async function countsOf(change: Partial<Profile>): Promise<Counts> {
  let messages = 0;
  const report = await runSeed(1, {
    adjust: (profile) => ({ ...profile, ...SIZES['quiet'], ...change }),
    onEnd: ({ network }) => {
      messages = network.latencyCount;
    },
  });
  if (report.violations.length > 0) throw new Error(report.violations.join('\n'));
  return { messages, requests: report.marks.get('acknowledged by counter') ?? 0 };
}

async function between(change: Partial<Profile>): Promise<Counts> {
  const short = await countsOf({ ...change, faultTimeMs: SHORT_MS });
  const long = await countsOf({ ...change, faultTimeMs: LONG_MS });
  return { messages: long.messages - short.messages, requests: long.requests - short.requests };
}

console.log('nodes  partitions  messages a second and node, idle  messages for a request');
for (const [nodeCount, partitions] of SIZES_MEASURED) {
  const size = { nodeCount, partitions };
  const idle = await between({ ...size, workloads: [] });
  const busy = await between({ ...size, workloads: ['counter'], clientCount: 8, thinkMs: 20 });
  const perNode = (idle.messages / ((LONG_MS - SHORT_MS) / 1_000) / nodeCount).toFixed(1);
  const perRequest = ((busy.messages - idle.messages) / busy.requests).toFixed(1);
  console.log(`${nodeCount}`.padStart(5), `${partitions}`.padStart(11), perNode.padStart(34), perRequest.padStart(23));
}
