/** All faults. Seeds choose from this table; a new spec adds a fault. */
import { FLOOD_FAULTS } from './flood.ts';
import { DISK_FAULTS } from './disks.ts';
import type { Fault } from './fault.ts';
import { MERGE_FAULTS } from './merges.ts';
import { NETWORK_FAULTS } from './network.ts';
import { POINT_FAULTS } from './points.ts';
import { PROCESS_FAULTS } from './processes.ts';
import { SHAPE_FAULTS } from './topology.ts';
import { SICKNESS_FAULTS } from './sickness.ts';
import { SNAPSHOT_FAULTS } from './snapshots.ts';
import { SPACE_FAULTS } from './space.ts';
import { UPGRADE_FAULTS } from './upgrades.ts';

const ROWS = [
  ...NETWORK_FAULTS,
  ...PROCESS_FAULTS,
  ...DISK_FAULTS,
  ...POINT_FAULTS,
  ...SHAPE_FAULTS,
  ...SICKNESS_FAULTS,
  ...FLOOD_FAULTS,
] as const;
export type FaultName = (
  | typeof ROWS
  | typeof MERGE_FAULTS
  | typeof SNAPSHOT_FAULTS
  | typeof SPACE_FAULTS
  | typeof UPGRADE_FAULTS
)[number]['name'];
export const FAULTS: readonly Fault<FaultName>[] = ROWS;

const BY_NAME: ReadonlyMap<string, Fault<FaultName>> = new Map(
  [...FAULTS, ...MERGE_FAULTS, ...SNAPSHOT_FAULTS, ...SPACE_FAULTS, ...UPGRADE_FAULTS].map((fault) => [
    fault.name,
    fault,
  ]),
);

export function faultNamed(name: string): Fault<FaultName> {
  const fault = BY_NAME.get(name);
  if (fault === undefined) throw new Error(`no fault is called ${name}`);
  return fault;
}
