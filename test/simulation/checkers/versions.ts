/**
 * Checks a library that is replaced while it is called: a call runs a version whose loading had begun, and none that was
 * replaced for certain before the call began. While a change is under way nodes may differ.
 *
 * A change does not wait for nodes without a connection, nor for long for those that lag. These may go on with the earlier
 * version; but the node that has made the change calls no earlier one, whichever node runs the function.
 */
import { latestMs, type OutcomeKind, type Span, when } from './history.ts';

export interface VersionLoad extends Span {
  /** Absent while the load is under way. */
  readonly connection?: string;
  readonly version: number;
  readonly outcome: OutcomeKind;
  /** During the change, a node had no connection to another one. */
  readonly wasApart: boolean;
}

export interface VersionCall extends Span {
  readonly connection: string;
  /** Null: there was no such function. */
  readonly version: number | null;
}

const TOLD_MAX = 5;
/** As for scripts (catalog.ts), ms. */
const GRACE_MS = 900;

export function checkVersions(
  {
    loads,
    calls,
    mayMiss,
  }: {
    readonly loads: readonly VersionLoad[];
    readonly calls: readonly VersionCall[];
    readonly mayMiss: boolean;
  },
  subject = 'functions',
): readonly string[] {
  const broken: string[] = [];
  const mayHaveMissed = (load: VersionLoad, call: VersionCall): boolean =>
    mayMiss && load.connection !== call.connection && (load.wasApart || load.endMs - load.startMs >= GRACE_MS);
  for (const call of calls) {
    const ran = call.version === null ? undefined : loads[call.version];
    if (call.version !== null && (ran === undefined || ran.outcome === 'failed' || ran.startMs > call.endMs)) {
      broken.push(`${subject}: version ${call.version} ran (${when(call)}), but was not loaded`);
      continue;
    }
    const since = ran === undefined ? Number.NEGATIVE_INFINITY : latestMs(ran);
    const later = loads.find(
      (load) =>
        load.outcome === 'ok' && load.endMs < call.startMs && load.startMs > since && !mayHaveMissed(load, call),
    );
    if (later === undefined) continue;
    const what = call.version === null ? 'there was no version' : `version ${call.version} ran`;
    broken.push(`${subject}: ${what} (${when(call)}), after version ${later.version} was loaded (${when(later)})`);
  }
  return broken.slice(0, TOLD_MAX);
}
