/** The first view: this node's counters, and the health of nodes and partitions. None of its commands needs a majority. */
import { ErrorReply, type Reply } from '../../resp/reply.ts';
import type { CommandTable } from '../command-table.ts';
import { missingReplicas } from '../observe/partition-health.ts';
import { HISTOGRAM_BUCKETS } from '../observe/stats.ts';
import { errorIn, fieldsOf, itemsOf, shown, shownDuration, shownSize, textOf } from './cells.ts';
import type { Cell, Table, ConsoleView, ViewSources } from './view.ts';

type Fields = ReadonlyMap<string, Reply>;

/** The charts leave these out, so that they do not show the console's own refreshes. */
const OWN_COMMANDS = ['hello', 'info', 'latency|histogram', 'kahuna.cluster|nodes', 'kahuna.cluster|partitions'];

export async function overview({ client, table, clock }: ViewSources): Promise<ConsoleView> {
  const [report, histograms, nodes, partitions] = await Promise.all([
    client.call(['INFO', 'server', 'clients', 'memory', 'stats', 'commandstats', 'kahuna']),
    client.call(['LATENCY', 'HISTOGRAM']),
    client.call(['KAHUNA.CLUSTER', 'NODES']),
    client.call(['KAHUNA.CLUSTER', 'PARTITIONS']),
  ]);
  const lines = [...textOf(report).matchAll(/^([^:\r\n]+):(.*)$/gm)];
  const facts: Fields = new Map(lines.map(([, name = '', value = '']) => [name, value]));
  const tables = [
    ownTable(facts, errorIn([report, histograms]) ?? ''),
    nodeTable(nodes),
    partitionTable(partitions, itemsOf(nodes).map(fieldsOf)),
  ];
  if (report instanceof ErrorReply) return { tables };
  const counters = {
    atMs: clock.monotonicMs(),
    commands: commandCount(facts),
    errors: Number(facts.get('total_error_replies')),
    latencies: histograms instanceof ErrorReply ? null : latencies(fieldsOf(histograms), table),
  };
  return { tables, counters };
}

function ownTable(facts: Fields, note: string): Table {
  const row = [
    shown(facts.get('node_name')),
    shown(facts.get('kahuna_version')),
    shownDuration(Number(facts.get('uptime_in_seconds')) * 1000),
    shown(facts.get('connected_clients')),
    shownSize(Number(facts.get('used_memory_rss'))),
  ];
  const columns = ['Node', 'Version', 'Up for', 'Clients', 'Memory'];
  return { title: 'This node', columns, rows: facts.size === 0 ? [] : [row], note };
}

function nodeTable(reply: Reply): Table {
  const rows = itemsOf(reply)
    .map(fieldsOf)
    .map((node) => [
      shown(node.get('name')),
      nodeHealth(node),
      shown(node.get('client')),
      shown(node.get('zone')),
      String(itemsOf(node.get('leads')).length),
    ]);
  return {
    title: 'Nodes',
    columns: ['Node', 'Health', 'Address', 'Zone', 'Partitions led'],
    rows,
    note: errorIn([reply]) ?? '',
  };
}

function nodeHealth(node: Fields): Cell {
  if (node.get('connected') !== 1) return { text: 'not connected', tone: 'bad' };
  const text = shown(node.get('state'));
  return { text, tone: text === 'active' ? 'good' : 'warning' };
}

function partitionTable(reply: Reply, nodes: readonly Fields[]): Table {
  const rows = itemsOf(reply)
    .map(fieldsOf)
    .map((partition) => [
      shown(partition.get('id')),
      partitionHealth(partition, nodes),
      `${shown(partition.get('first-slot'))}–${shown(partition.get('last-slot'))}`,
      shown(partition.get('leader')),
      itemsOf(partition.get('replicas')).map(shown).join(', '),
      shownSize(partition.get('bytes')),
      shown(partition.get('requests-per-second')),
    ]);
  const columns = ['Partition', 'Health', 'Slots', 'Leader', 'Replicas', 'Size', 'Requests/s'];
  return { title: 'Partitions', columns, rows, note: errorIn([reply]) ?? '' };
}

function partitionHealth(partition: Fields, nodes: readonly Fields[]): Cell {
  if (partition.get('leader') === null) return { text: 'no leader', tone: 'bad' };
  const state = shown(partition.get('state'));
  // A user who may not list the nodes cannot tell whether replicas are missing.
  if (nodes.length === 0) return state;
  const replicas = itemsOf(partition.get('replicas')).map(textOf);
  const missing = missingReplicas({
    factor: Number(partition.get('replication-factor')),
    members: nodes.length,
    connected: nodes.filter((node) => node.get('connected') === 1 && replicas.includes(textOf(node.get('name'))))
      .length,
  });
  if (missing > 0) return { text: `lacks ${missing} ${missing === 1 ? 'replica' : 'replicas'}`, tone: 'warning' };
  return { text: state, tone: state === 'steady' ? 'good' : 'warning' };
}

function commandCount(facts: Fields): number {
  let count = 0;
  for (const [field, value] of facts) {
    const name = /^cmdstat_(.+)/.exec(field)?.[1];
    if (name !== undefined && !OWN_COMMANDS.includes(name)) count += Number(/^calls=(\d+)/.exec(textOf(value))?.[1]);
  }
  return count;
}

/** Adds up the cumulative histograms of the commands, into one count for each bucket. */
function latencies(histograms: Fields, table: CommandTable): readonly number[] {
  const counts = new Array<number>(HISTOGRAM_BUCKETS).fill(0);
  for (const [name, histogram] of histograms) {
    const entry = table.findByFullName(name);
    if (entry === undefined || entry.mayTakeLong || OWN_COMMANDS.includes(name)) continue;
    let below = 0;
    for (const [usec, total] of fieldsOf(fieldsOf(histogram).get('histogram_usec'))) {
      const bucket = Math.round(Math.log2(Number(usec)));
      counts[bucket] = (counts[bucket] ?? 0) + Number(total) - below;
      below = Number(total);
    }
  }
  return counts;
}
