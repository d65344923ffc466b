/** GET /metrics: renders metric-table.ts and the histograms in Prometheus's text format (version 0.0.4). */
import { DURATION_BOUNDS_MS, type Durations, type LockCounts } from '../../commands/locks/lock-stats.ts';
import { LOCK_KINDS, type LockKind } from '../../values/locks/grant.ts';
import type { ServerComponents } from '../server-components.ts';
import { HISTOGRAM_BUCKETS } from './stats.ts';
import { type Metric, METRICS, type Sample } from './metric-table.ts';

const typeOf = ({ name }: Metric): string => (name.endsWith('_total') ? 'counter' : 'gauge');

const COMMAND_LATENCY = {
  name: 'kahuna_command_seconds',
  type: 'histogram',
  help: 'Time from the dispatch of a command to its reply, including replication.',
} as const;

interface LockHistogram {
  readonly name: string;
  readonly help: string;
  readonly kinds: readonly LockKind[];
  readonly read: (counts: LockCounts) => Durations;
}

const LOCK_HISTOGRAMS: readonly LockHistogram[] = [
  {
    name: 'kahuna_lock_wait_seconds',
    help: 'Time until a request with WAIT from a client of this node was granted or refused, by kind.',
    kinds: ['lock', 'semaphore'],
    read: ({ waited }) => waited,
  },
  {
    name: 'kahuna_lock_hold_seconds',
    help: 'Time from an acquisition to the release or the end of the lease, at leaders on this node, by kind.',
    kinds: LOCK_KINDS,
    read: ({ held }) => held,
  },
];

/** Every metric, for docs/reference/metrics.md. */
export const METRIC_DESCRIPTIONS: readonly Readonly<Record<'name' | 'type' | 'help', string>>[] = [
  ...METRICS.map((metric) => ({ ...metric, type: typeOf(metric) })),
  ...LOCK_HISTOGRAMS.map(({ name, help }) => ({ name, help, type: 'histogram' })),
  COMMAND_LATENCY,
];

export function renderMetrics(server: ServerComponents): string {
  let lines = '';
  for (const metric of METRICS) {
    const read = metric.read(server);
    const samples = typeof read === 'number' ? [{ value: read }] : read;
    if (samples.length === 0) continue;
    lines += header(metric.name, typeOf(metric), metric.help);
    for (const sample of samples) lines += line(metric.name, sample);
  }
  for (const histogram of LOCK_HISTOGRAMS) lines += lockDurations(server, histogram);
  return lines + commandLatencies(server);
}

function lockDurations({ cluster }: ServerComponents, { name, help, kinds, read }: LockHistogram): string {
  let lines = header(name, 'histogram', help);
  for (const kind of kinds) {
    const { buckets, count, sumMs } = read(cluster.keyspaceStats.locks[kind]);
    let total = 0;
    for (const [i, boundMs] of DURATION_BOUNDS_MS.entries()) {
      total += buckets[i] ?? 0;
      lines += line(`${name}_bucket`, { labels: { kind, le: boundMs / 1000 }, value: total });
    }
    lines += line(`${name}_bucket`, { labels: { kind, le: '+Inf' }, value: count });
    lines += line(`${name}_sum`, { labels: { kind }, value: sumMs / 1000 });
    lines += line(`${name}_count`, { labels: { kind }, value: count });
  }
  return lines;
}

/** All buckets of each command that was called, filled or not: quantiles are computed from rates of each bucket. */
function commandLatencies(server: ServerComponents): string {
  const { name, type, help } = COMMAND_LATENCY;
  let lines = '';
  for (const { fullName: command, stats } of server.table.all()) {
    if (stats.histogram === null) continue;
    let total = 0;
    for (let i = 0; i < HISTOGRAM_BUCKETS; i++) {
      total += stats.histogram[i] ?? 0;
      lines += line(`${name}_bucket`, { labels: { command, le: 2 ** i / 1e6 }, value: total });
    }
    lines += line(`${name}_bucket`, { labels: { command, le: '+Inf' }, value: total });
    lines += line(`${name}_sum`, { labels: { command }, value: stats.usec / 1e6 });
    lines += line(`${name}_count`, { labels: { command }, value: total });
  }
  return lines === '' ? '' : header(name, type, help) + lines;
}

function header(name: string, type: string, help: string): string {
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
}

function line(name: string, { labels = {}, value }: Sample): string {
  const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escapeLabel(String(text))}"`);
  return `${name}${pairs.length === 0 ? '' : `{${pairs.join(',')}}`} ${value}\n`;
}

function escapeLabel(text: string): string {
  return text.replace(/\\/g, '\\\\').replace(/"/g, '\\"').replace(/\n/g, '\\n');
}
