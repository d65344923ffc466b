/** What the checks know about one node. `doctor` gets it with commands, and the console from the node's report. */
import type { PostponedSplit } from '../../cluster/rebalancing-api.ts';

export interface NodeFacts {
  /** Of INFO. */
  readonly fields: ReadonlyMap<string, string>;
  readonly settings: ReadonlyMap<string, string>;
  /** Ahead of this machine's clock; the bounds are one round trip apart. */
  readonly clockAheadMs: { readonly min: number; readonly max: number };
  readonly needsNoPassword: boolean;
  readonly balancer: string;
  /** Those of the whole cluster. */
  readonly postponedSplits: readonly PostponedSplit[];
  /** Null if the node does not report it. `isLow`: it is below its reserve. */
  readonly disk: {
    readonly freeBytes: number;
    readonly totalBytes: number;
    readonly reserveBytes: number;
    readonly isLow: boolean;
  } | null;
}

/** Null if the node's file system reports no size. */
export function diskOf(fields: NodeFacts['fields']): NodeFacts['disk'] {
  const totalBytes = Number(fields.get('disk_total_bytes') ?? 0);
  if (totalBytes === 0) return null;
  const [freeBytes, reserveBytes] = [Number(fields.get('disk_free_bytes')), Number(fields.get('disk_reserve_bytes'))];
  return { freeBytes, totalBytes, reserveBytes, isLow: fields.get('disk_status') !== 'ok' };
}

/** One part of a field of INFO such as `role=leader,term=3`; empty if it is absent. */
export function partOf(field: string | undefined, name: string): string {
  const part = field?.split(',').find((one) => one.startsWith(`${name}=`));
  return part?.slice(name.length + 1) ?? '';
}
