/**
 * LATENCY: events that blocked the node, and the run times of commands.
 */
import { many, optional, text } from '../../commands/framework/grammar.ts';
import { cString, fail, genericError } from '../../resp/errors.ts';
import { MapReply, VerbatimReply } from '../../resp/reply.ts';
import type { Reply } from '../../resp/reply.ts';
import { textAt } from '../arguments.ts';
import type { CommandEntry } from '../command-entry.ts';
import type { LatencyEvent } from '../observe/latency.ts';
import { STALL_ADVICE, STALL_MS, type StallTotal } from '../observe/stall-recorder.ts';
import { sessionCommand } from '../session/session-command.ts';
import { sessionContainer } from '../session/session-container.ts';
import { helpCommand } from './help.ts';

const LATENCY = { group: 'server', since: '2.8.13', flags: ['admin', 'noscript', 'loading', 'stale'] } as const;

const latencyLatest = sessionCommand({
  ...LATENCY,
  name: 'LATENCY|LATEST',
  summary: 'Shows the newest and the longest sample of each event.',
  complexity: 'O(1)',
  args: [],
  isAudited: false,
  run: (session) =>
    session.context.latency.events().map((event) => {
      const last = event.samples.at(-1);
      return [event.name, last?.wallSeconds ?? 0, last?.latencyMs ?? 0, event.maxMs];
    }),
});

const latencyHistory = sessionCommand({
  ...LATENCY,
  name: 'LATENCY|HISTORY',
  summary: 'Lists the samples of an event.',
  complexity: 'O(1)',
  args: [text('event')],
  isAudited: false,
  run: (session, argv) => {
    const event = session.context.latency.event(textAt(argv, 2));
    return event === undefined ? [] : event.samples.map((sample) => [sample.wallSeconds, sample.latencyMs]);
  },
});

const latencyReset = sessionCommand({
  ...LATENCY,
  name: 'LATENCY|RESET',
  summary: 'Forgets the samples of events.',
  complexity: 'O(1)',
  args: [optional(many(text('event')))],
  run: (session, argv) => session.context.latency.reset(argv.slice(2).map((_, i) => textAt(argv, i + 2))),
});

const latencyGraph = sessionCommand({
  ...LATENCY,
  name: 'LATENCY|GRAPH',
  summary: 'Draws the samples of an event.',
  complexity: 'O(1)',
  args: [text('event')],
  run: (session, argv) => {
    const name = textAt(argv, 2);
    const event = session.context.latency.event(name);
    if (event === undefined) return fail(genericError(`No samples available for event '${cString(name)}'`));
    return new VerbatimReply('txt', latencyBars(event));
  },
});

const GRAPH_COLUMNS = 60;

/** The samples as lines of bars: the numbers of LATENCY HISTORY, as a chart. */
function latencyBars(event: LatencyEvent): string {
  const lowest = Math.min(...event.samples.map((sample) => sample.latencyMs));
  let lines = `${event.name} - high ${event.maxMs} ms, low ${lowest} ms (all time high ${event.maxMs} ms)\n`;
  lines += `${'-'.repeat(80)}\n`;
  for (const sample of event.samples) {
    const bar = '#'.repeat(Math.max(1, Math.round((sample.latencyMs / Math.max(1, event.maxMs)) * GRAPH_COLUMNS)));
    lines += `${sample.wallSeconds} ${String(sample.latencyMs).padStart(6)} ms ${bar}\n`;
  }
  return lines;
}

const latencyDoctor = sessionCommand({
  ...LATENCY,
  name: 'LATENCY|DOCTOR',
  summary: 'Explains in words what took long.',
  complexity: 'O(1)',
  args: [],
  run: ({ context: { latency, live, stalls, platform } }) => {
    const spikes = live.latencyThresholdMs === 0 ? [MONITOR_DISABLED] : latency.events().map(describeSpikes);
    const parts = [describeStalls(stalls.totals, platform.clock.monotonicMs()), spikes];
    const report = parts.flatMap((lines) => (lines.length === 0 ? [] : [lines.join('\n')])).join('\n\n');
    return new VerbatimReply('txt', `${report === '' ? NO_SPIKES : report}\n`);
  },
});

const MONITOR_DISABLED =
  'Latency monitoring is disabled in this instance. You may use "CONFIG SET latency-monitor-threshold ' +
  '<milliseconds>." in order to enable it.';
const NO_SPIKES = 'No latency spike was observed during the lifetime of this instance.';
const COMMAND_ADVICE =
  'A write waits for the disks of a majority: look at their latency and at the network between the nodes first, ' +
  'then at SLOWLOG.';

function describeSpikes({ name, samples, maxMs }: LatencyEvent, i: number): string {
  const average = samples.reduce((sum, sample) => sum + sample.latencyMs, 0) / samples.length;
  return (
    `${i + 1}. ${name}: ${samples.length} latency spikes (average ${average.toFixed(0)}ms, ` +
    `worst all time event ${maxMs}ms). ${adviceFor(name)}`
  );
}

/** The events that have cost the most time come first. */
function describeStalls(totals: readonly StallTotal[], nowMs: number): string[] {
  const lines = totals
    .filter(({ count }) => count > 0)
    .sort((a, b) => b.sumMs - a.sumMs)
    .map(
      ({ event, count, sumMs, maxMs, endedMs }) =>
        `- ${event}: ${count} (total ${sumMs.toFixed(0)}ms, worst ${maxMs.toFixed(0)}ms, ` +
        `latest ${((nowMs - endedMs) / 1000).toFixed(0)}s ago). ${adviceFor(event)}`,
    );
  return lines.length === 0 ? [] : [`Stalls of at least ${STALL_MS}ms since this node started:`, ...lines];
}

function adviceFor(event: string): string {
  return STALL_ADVICE[event] ?? COMMAND_ADVICE;
}

const latencyHistogram = sessionCommand({
  ...LATENCY,
  name: 'LATENCY|HISTOGRAM',
  since: '7.0.0',
  summary: 'Shows how the times of commands are distributed.',
  complexity: 'O(N) where N is the number of commands with latency information being retrieved.',
  args: [optional(many(text('command')))],
  isAudited: false,
  run: (_session, argv, { table }) => {
    const named = argv.slice(2).flatMap((_, i) => {
      const entry = table.findByFullName(textAt(argv, i + 2));
      return entry === undefined ? [] : [entry, ...(entry.subcommands?.values() ?? [])];
    });
    const entries = argv.length === 2 ? [...table.all()] : [...new Set(named)];
    return new MapReply(
      entries.flatMap((entry) => (entry.stats.isTimed ? [[entry.fullName, histogramReply(entry)] as const] : [])),
    );
  },
});

/** Cumulative counts at powers of two, from the first bucket in use to the one that completes the count. */
function histogramReply(entry: CommandEntry): Reply {
  const buckets: (readonly [Reply, Reply])[] = [];
  let total = 0;
  entry.stats.histogram?.forEach((count, i) => {
    if (count === 0) return;
    total += count;
    buckets.push([2 ** i, total]);
  });
  return new MapReply([
    ['calls', total],
    ['histogram_usec', new MapReply(buckets)],
  ]);
}

const latencyHelp = helpCommand('LATENCY', { group: 'server', since: '2.8.13' });

export const latencyCommands = [
  sessionContainer({ name: 'LATENCY', group: 'server', since: '2.8.13', summary: 'Commands about slow events.' }, [
    latencyDoctor,
    latencyGraph,
    latencyHelp,
    latencyHistogram,
    latencyHistory,
    latencyLatest,
    latencyReset,
  ]),
] as const;
