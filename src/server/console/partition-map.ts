/**
 * The map of partitions on nodes. The topology says where replicas should be, and the reports of the nodes say where
 * they are. During a move, the difference shows its source and its target.
 */
import { itemsOf, textOf } from '../../resp/reply.ts';
import { isAvailable, namesUp, type Row } from '../health/checks.ts';
import { partOf } from '../health/node-facts.ts';
import type { Reports } from '../health/node-reports.ts';
import { shown, shownAge, shownSize } from './cells.ts';
import type { Cell, MapReplica, PartitionMap } from './view.ts';

export function partitionMap(nodes: readonly Row[], partitions: readonly Row[], reports: Reports): PartitionMap {
  const topology = { nodes, partitions, silent: reports.silent };
  const [isClusterAvailable, up] = [isAvailable(topology), namesUp(topology)];
  const placed = nodes.map((node) => {
    const report = reports.answers.get(textOf(node.get('name')));
    const replicas = partitions.flatMap((partition): MapReplica[] => {
      const role = roleOf(textOf(node.get('name')), partition, up, report?.fields);
      const hasLeader = partition.get('leader') !== null;
      return role === null ? [] : [{ partition: Number(partition.get('id')), role, hasLeader }];
    });
    const zone = node.get('zone') === null ? [] : [`zone ${shown(node.get('zone'))}`];
    const disk = report?.disk ? [`${shownSize(report.disk.freeBytes)} free`] : [];
    const unheardMs = reports.unheardMs.get(textOf(node.get('name'))) ?? Number.POSITIVE_INFINITY;
    const lastHeard =
      report === undefined && Number.isFinite(unheardMs) ? [`last heard ${shownAge(unheardMs)} ago`] : [];
    return {
      name: shown(node.get('name')),
      health: nodeHealth(node, reports, isClusterAvailable),
      detail: [...zone, ...disk, ...lastHeard].join(', '),
      replicas,
    };
  });
  const changes = partitions.flatMap((partition) => changeOf(partition, placed) ?? []);
  return { nodes: placed, changes };
}

export function nodeHealth(node: Row, { silent }: Reports, isClusterAvailable: boolean): Cell {
  const tone = isClusterAvailable ? 'warning' : 'bad';
  if (node.get('connected') !== 1) return { text: 'not connected', tone };
  if (silent.includes(textOf(node.get('name')))) return { text: 'not answering', tone };
  const text = shown(node.get('state'));
  return { text, tone: text === 'active' ? 'good' : 'warning' };
}

/** `fields`: of the node's INFO, if it has given a report. */
function roleOf(
  name: string,
  partition: Row,
  up: ReadonlySet<string>,
  fields: ReadonlyMap<string, string> | undefined,
): MapReplica['role'] | null {
  const isWanted = itemsOf(partition.get('replicas')).map(textOf).includes(name);
  const isMoving = textOf(partition.get('state')) !== 'steady';
  const reported = partOf(fields?.get(`replica${textOf(partition.get('id'))}`), 'role');
  if (!isWanted) return isMoving && reported !== '' ? 'leaving' : null;
  if (!up.has(name)) return 'unreachable';
  if (textOf(partition.get('leader')) === name) return 'leader';
  if (!isMoving || fields === undefined) return 'follower';
  // A new replica has applied nothing until it has installed its snapshot, and only then learns that it is a learner.
  const isEmpty = Number(partOf(fields.get(`replica${textOf(partition.get('id'))}`), 'applied')) === 0;
  return reported === 'learner' || isEmpty ? 'arriving' : 'follower';
}

function changeOf(partition: Row, nodes: PartitionMap['nodes']): string | null {
  const id = Number(partition.get('id'));
  const state = textOf(partition.get('state'));
  if (state === 'steady') return null;
  if (state !== 'moving') return `Partition ${id} is being ${state === 'splitting' ? 'split' : 'merged'}.`;
  const where = (word: string, wanted: MapReplica['role']): string => {
    const found = nodes.filter(({ replicas }) => replicas.some((one) => one.partition === id && one.role === wanted));
    return found.length === 0 ? '' : ` ${word} ${found.map(({ name }) => name).join(', ')}`;
  };
  return `Partition ${id} is moving${where('from', 'leaving')}${where('to', 'arriving')}.`;
}
