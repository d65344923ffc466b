/**
 * The first view: the totals, the map of partitions, the history of this node, and the tables of nodes and partitions.
 * None of its sources needs a majority. The history is included if the request has the parameter `after`.
 */
import { ErrorReply, fieldsOf, itemsOf, textOf } from '../../resp/reply.ts';
import { isAvailable, namesUp, type Row, withServingLeaders } from '../health/checks.ts';
import type { Reports } from '../health/node-reports.ts';
import { missingReplicas } from '../observe/partition-health.ts';
import { errorIn, shown, shownDuration, shownSize } from './cells.ts';
import { reportsFor } from './health.ts';
import { nodeHealth, partitionMap } from './partition-map.ts';
import { keyCount, requestRate, totalsOf } from './totals.ts';
import type { Cell, ConsoleView, Table, ViewSources } from './view.ts';

export async function overview(sources: ViewSources): Promise<ConsoleView> {
  const { client } = sources;
  const reports = await reportsFor(sources);
  const [info, nodeList, partitionList] = await Promise.all([
    client.call(['INFO', 'server', 'clients', 'memory', 'kahuna']),
    client.call(['KAHUNA.CLUSTER', 'NODES']),
    client.call(['KAHUNA.CLUSTER', 'PARTITIONS']),
  ]);
  const lines = [...textOf(info).matchAll(/^([^:\r\n]+):(.*)$/gm)];
  const facts: Row = new Map(lines.map(([, name = '', value = '']) => [name, value]));
  const [nodes, listed] = [itemsOf(nodeList).map(fieldsOf), itemsOf(partitionList).map(fieldsOf)];
  const partitions =
    nodes.length === 0 ? listed : withServingLeaders({ nodes, partitions: listed, silent: reports.silent });
  const latencyRefusal = client.refusalOf(['LATENCY', 'HISTOGRAM']);
  return {
    tables: [
      ownTable(facts, errorIn([info, latencyRefusal]) ?? ''),
      { ...nodeTable(nodes, partitions, reports), note: errorIn([nodeList]) ?? '' },
      { ...partitionTable(partitions, nodes, reports), note: errorIn([partitionList]) ?? '' },
    ],
    ...(nodes.length > 0 && partitions.length > 0
      ? { totals: totalsOf(nodes, partitions, reports), map: partitionMap(nodes, partitions, reports) }
      : {}),
    ...(info instanceof ErrorReply ? {} : loadOf(sources, latencyRefusal === null)),
  };
}

function loadOf({ history, query }: ViewSources, mayKnowLatency: boolean): Pick<ConsoleView, 'counters' | 'history'> {
  const counters = mayKnowLatency ? history.counters() : { ...history.counters(), latencies: null };
  if (!query.has('after')) return { counters };
  const page = history.page({ run: query.get('run') ?? '', afterMs: Number(query.get('after')) });
  const samples = mayKnowLatency
    ? page.samples
    : page.samples.map((one) => ({ ...one, medianUsec: null, p99Usec: null }));
  return { counters, history: { ...page, samples } };
}

function ownTable(facts: Row, note: string): Table {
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

function nodeTable(nodes: readonly Row[], partitions: readonly Row[], reports: Reports): Omit<Table, 'note'> {
  const ledBy = (node: Row): number =>
    partitions.length === 0
      ? itemsOf(node.get('leads')).length
      : partitions.filter((one) => textOf(one.get('leader')) === textOf(node.get('name'))).length;
  const isClusterAvailable = isAvailable({ nodes, partitions, silent: reports.silent });
  const rows = nodes.map((node) => [
    shown(node.get('name')),
    nodeHealth(node, reports, isClusterAvailable),
    shown(node.get('client')),
    shown(node.get('zone')),
    String(ledBy(node)),
  ]);
  return {
    title: 'Nodes',
    columns: ['Node', 'Health', 'Address', 'Zone', 'Partitions led'],
    rows,
  };
}

function partitionTable(partitions: readonly Row[], nodes: readonly Row[], reports: Reports): Omit<Table, 'note'> {
  const up = namesUp({ nodes, partitions, silent: reports.silent });
  const rows = partitions.map((partition) => [
    shown(partition.get('id')),
    partitionHealth(partition, nodes, up),
    `${shown(partition.get('first-slot'))}–${shown(partition.get('last-slot'))}`,
    shown(partition.get('leader')),
    itemsOf(partition.get('replicas')).map(shown).join(', '),
    shown(keyCount(partition, reports)),
    shownSize(partition.get('bytes')),
    shown(requestRate(partition, reports)),
  ]);
  const columns = ['Partition', 'Health', 'Slots', 'Leader', 'Replicas', 'Keys', 'Size', 'Requests/s'];
  return { title: 'Partitions', columns, rows };
}

function partitionHealth(partition: Row, nodes: readonly Row[], up: ReadonlySet<string>): Cell {
  if (partition.get('leader') === null) return { text: 'no leader', tone: 'bad' };
  const state = shown(partition.get('state'));
  // A user who may not list the nodes cannot tell whether replicas are missing.
  if (nodes.length === 0) return state;
  const replicas = itemsOf(partition.get('replicas')).map(textOf);
  const missing = missingReplicas({
    factor: Number(partition.get('replication-factor')),
    members: nodes.length,
    connected: replicas.filter((name) => up.has(name)).length,
  });
  if (missing > 0) return { text: `lacks ${missing} ${missing === 1 ? 'replica' : 'replicas'}`, tone: 'warning' };
  return { text: state, tone: state === 'steady' ? 'good' : 'warning' };
}
