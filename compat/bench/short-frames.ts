/**
 * `node compat/bench/short-frames.ts`: what the shortcut in front of redis-parser (src/resp/short-frames.ts) gains. It
 * builds the server with and without the shortcut, and runs the same loads against both in turn. The shortcut is worth
 * keeping only while it wins more than 5 % under one of the loads; otherwise the exit code is 1.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Plugin } from 'esbuild';

import { bundle, COMMON_JS } from '../../tools/bundle.js';
import { type KahunaCluster, PROJECT_FOLDER, startKahuna } from '../harness/kahuna.ts';
import { readOptions } from '../harness/options.ts';
import { median, table } from '../harness/report.ts';
import { requireTool } from '../harness/tools.ts';
import { type Load, LoadGenerator, type Rate } from './load.ts';

const OPTIONS = {
  starts: { default: 3, doc: 'starts of both servers; the speed of a process varies from start to start' },
  pairs: { default: 5, doc: 'pairs of runs for each start and load' },
  seconds: { default: 2, doc: 'length of a run' },
} as const;
const GAIN_PERCENT_MIN = 5;
/** SET comes first, so that GET finds its keys. */
const LOADS: readonly Load[] = [
  { operation: 'SET', clients: 50, pipeline: 16, keys: 10_000 },
  { operation: 'GET', clients: 50, pipeline: 16, keys: 10_000 },
  { operation: 'GET', clients: 50, pipeline: 128, keys: 10_000 },
];

const WITHOUT_SHORTCUT: Plugin = {
  name: 'without-shortcut',
  setup(builder) {
    builder.onLoad({ filter: /resp\/short-frames\.ts$/ }, () => ({
      contents: 'export function cutShortFrame() { return null; }',
    }));
  },
};

/** The bundle lies in the project, where it finds its packages. Both builds run as embedded servers do. */
const bundleOf = (name: string): string => join(PROJECT_FOLDER, `dist/bin/kahuna-server-${name}.cjs`);

async function start(name: string, plugins: Plugin[]): Promise<KahunaCluster> {
  await bundle({
    entryPoints: [join(PROJECT_FOLDER, 'src/bin/server-program.ts')],
    outfile: bundleOf(name),
    plugins,
    ...COMMON_JS,
  });
  process.env['COMPAT_SERVER'] = bundleOf(name);
  return startKahuna({ nodes: 1 }).finally(() => rmSync(bundleOf(name)));
}

const options = readOptions('node compat/bench/short-frames.ts', OPTIONS, process.argv.slice(2));
const binary = requireTool('redis-benchmark');
const generator = new LoadGenerator(binary, options.seconds);
const results = LOADS.map((load) => ({ load, pairs: [] as { readonly parser: Rate; readonly shortcut: Rate }[] }));

for (let round = 0; round < options.starts; round++) {
  const servers = { parser: await start('parser', [WITHOUT_SHORTCUT]), shortcut: await start('shortcut', []) };
  for (const { load, pairs } of results) {
    const measure = ({ endpoints, nodes }: KahunaCluster): Promise<Rate> =>
      generator.measure(
        endpoints[0]!,
        load,
        nodes.map((node) => node.process),
      );
    for (let pair = 0; pair < options.pairs; pair++) {
      // The order alternates, so that a drift of the machine favours neither.
      if (pairs.length % 2 === 0) {
        pairs.push({ parser: await measure(servers.parser), shortcut: await measure(servers.shortcut) });
      } else pairs.push({ shortcut: await measure(servers.shortcut), parser: await measure(servers.parser) });
    }
  }
  await Promise.all([servers.parser.stop(), servers.shortcut.stop()]);
}

const summaries = results.map(({ load, pairs }) => {
  const savedPercent = 100 * median(pairs.map(({ parser, shortcut }) => 1 - shortcut.cpuMicros / parser.cpuMicros));
  const row = [
    `${load.operation}, ${load.clients} clients, pipeline ${load.pipeline}`,
    `${median(pairs.map(({ parser }) => parser.cpuMicros)).toFixed(2)} µs`,
    `${median(pairs.map(({ shortcut }) => shortcut.cpuMicros)).toFixed(2)} µs`,
    `${savedPercent.toFixed(1)} %`,
    `${(100 * median(pairs.map(({ parser, shortcut }) => shortcut.rps / parser.rps - 1))).toFixed(1)} %`,
    `${pairs.filter(({ parser, shortcut }) => shortcut.cpuMicros < parser.cpuMicros).length} of ${pairs.length}`,
  ];
  return { savedPercent, row };
});
console.log(
  table(
    ['load', 'CPU, redis-parser', 'CPU, shortcut', 'CPU saved', 'more throughput', 'pairs won'],
    summaries.map(({ row }) => row),
  ),
);
process.exit(summaries.some(({ savedPercent }) => savedPercent > GAIN_PERCENT_MIN) ? 0 : 1);
