/** The order of preference that the setting `leader-zones` gives to nodes. */
import type { NodeId } from '../base/ids.ts';

/** A lower rank is preferred. All nodes outside the listed zones share the last one. */
export type ZoneRank = (node: NodeId) => number;

export function zoneRanks(
  leaderZones: string,
  nodes: readonly { readonly id: NodeId; readonly zone?: string | undefined }[],
): ZoneRank {
  const zones = zonesIn(leaderZones);
  const ranks = new Map(
    nodes.flatMap(({ id, zone = '' }) => (zones.includes(zone) ? [[id, zones.indexOf(zone)]] : [])),
  );
  return (node) => ranks.get(node) ?? zones.length;
}

export function zonesIn(leaderZones: string): readonly string[] {
  return leaderZones === '' ? [] : leaderZones.split(',');
}

/** The first of the nodes that have the best rank; 0 if there are none. */
export function firstByRank(nodes: readonly NodeId[], rankOf: ZoneRank): NodeId {
  return nodes.reduce((best, node) => (rankOf(node) < rankOf(best) ? node : best), nodes[0] ?? 0);
}
