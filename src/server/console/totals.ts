/** The figures of each partition, and the totals of the cluster. A sum is unknown if one of its parts is. */
import { sleep } from '../../base/pause.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { namesUp, type Row } from '../health/checks.ts';
import { keyCountAt, type Reports, rateAt } from '../health/node-reports.ts';
import { itemsOf, shownCount, shownSize, textOf } from './cells.ts';
import type { Total, ViewSources } from './view.ts';

/** Each refresh counts the locks again, among about this many names. Released locks have names too. */
const LOCK_NAMES_MAX = 4_000;
/** The names are divided among this many steps, and one more for each partition. */
const LOCK_STEPS = 16;
/** The overview must not wait for a leader that has just been lost. */
const LOCK_COUNT_MS_MAX = 1_000;

/** `partitions` name only leaders that can serve. */
export async function totalsOf(
  sources: ViewSources,
  nodes: readonly Row[],
  partitions: readonly Row[],
  reports: Reports,
): Promise<readonly Total[]> {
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
    {
      label: 'Locks held',
      text: led.length < partitions.length ? shownCount(null) : await locksHeld(sources, led.length),
    },
    { label: 'Clients', text: shownCount(ofNodes('connected_clients')) },
    { label: 'Memory', text: shownSize(ofNodes('used_memory_rss')) },
  ];
}

/** A plus sign marks a count that has stopped at one of its bounds. */
async function locksHeld(sources: ViewSources, partitionCount: number): Promise<string> {
  const stepsMax = LOCK_STEPS + partitionCount;
  const stepNames = String(Math.ceil(LOCK_NAMES_MAX / stepsMax));
  const late = sleep(sources, LOCK_COUNT_MS_MAX);
  const held = new Set<string>();
  for (let step = 0, cursor = '0'; step < stepsMax; step++) {
    const reply = await Promise.race([late, sources.client.call(['KAHUNA.LOCK', 'LIST', cursor, 'COUNT', stepNames])]);
    if (reply === undefined || reply instanceof ErrorReply) break;
    const [next, names] = itemsOf(reply);
    for (const name of itemsOf(names)) held.add(textOf(name));
    cursor = textOf(next);
    if (cursor === '0') return shownCount(held.size);
  }
  return held.size === 0 ? shownCount(null) : `${shownCount(held.size)}+`;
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
