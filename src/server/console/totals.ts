/** The figures of each partition, and the totals of the cluster. A sum is unknown if one of its parts is. */
import { textOf } from '../../resp/reply.ts';
import { namesUp, type Row } from '../health/checks.ts';
import { keyCountAt, type Reports, rateAt } from '../health/node-reports.ts';
import { shownCount, shownSize } from './cells.ts';
import type { Total } from './view.ts';

/** `partitions` name only leaders that can serve. */
export function totalsOf(nodes: readonly Row[], partitions: readonly Row[], reports: Reports): readonly Total[] {
  const connected = nodes.filter((node) => node.get('connected') === 1);
  const led = partitions.filter((partition) => partition.get('leader') !== null);
  const ofNodes = (field: string): number | null =>
    sum(connected.map((node) => numberOf(reports.answers.get(textOf(node.get('name')))?.fields.get(field))));
  return [
    { label: 'Nodes up', text: `${namesUp({ nodes, partitions, silent: reports.silent }).size} of ${nodes.length}` },
    { label: 'Partitions up', text: `${led.length} of ${partitions.length}` },
    { label: 'Keys', text: shownCount(sum(partitions.map((one) => keyCount(one, reports)))) },
    { label: 'Size', text: shownSize(sum(partitions.map((one) => numberOf(textOf(one.get('bytes')))))) },
    { label: 'Requests/s', text: shownCount(sum(partitions.map((one) => requestRate(one, reports)))) },
    { label: 'Locks granted', text: shownCount(ofNodes('locks_granted')) },
    { label: 'Clients', text: shownCount(ofNodes('connected_clients')) },
    { label: 'Memory', text: shownSize(ofNodes('used_memory_rss')) },
  ];
}

export function keyCount(partition: Row, { answers }: Reports): number | null {
  const report = answers.get(textOf(partition.get('leader')));
  return numberOf(report && keyCountAt(report, Number(partition.get('id'))));
}

/** Only a leader that has just answered knows the rate. */
export function requestRate(partition: Row, { answers }: Reports): number | null {
  const report = answers.get(textOf(partition.get('leader')));
  return numberOf(report && rateAt(report, Number(partition.get('id'))));
}

function numberOf(text = ''): number | null {
  return text === '' ? null : Number(text);
}

function sum(parts: readonly (number | null)[]): number | null {
  return parts.reduce((total, part) => (total === null || part === null ? null : total + part), 0);
}
