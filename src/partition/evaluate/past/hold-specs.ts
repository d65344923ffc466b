/**
 * Commands that write the holds of past timestamps into a partition's log. cluster/holds.ts sends them, and explains
 * why a held version is never collected.
 */
import { pastOf } from './as-of-specs.ts';
import { assert } from '../../../base/assert.ts';
import { timestampFromMs } from '../../../base/hlc.ts';
import type { Timestamp } from '../../../base/ids.ts';
import type { Args } from '../../../commands/framework/args.ts';
import { defineCommand } from '../../../commands/framework/define.ts';
import type { DataCommand } from '../../../commands/framework/spec.ts';
import type { View } from '../../../commands/framework/view.ts';
import { fail, stepMalformed } from '../../../resp/errors.ts';
import type { Reply } from '../../../resp/reply.ts';
import { parseInt64 } from '../../../values/integer.ts';
import { EvaluationView } from '../evaluation-view.ts';

/**
 * The list of holds as of `revision`. `floor` is the oldest timestamp that is held and can be kept, 0 if there is no
 * hold.
 */
export interface HeldFloor {
  readonly revision: Timestamp;
  readonly floor: Timestamp;
}

/**
 * Writes the holds into the log, unless the log has a newer revision. Answers with the timestamp from which every
 * replica of this partition keeps all versions: `floor`, or a later one, which is then recorded in the log. Arguments:
 * revision, floor, retention in ms.
 */
export const holdSpec: DataCommand = defineCommand({
  name: '%HOLD',
  group: 'kahuna',
  since: '0.2.0',
  summary: 'Holds timestamps of one partition; internal',
  complexity: 'O(1)',
  flags: ['write'],
  args: [],
  arity: 4,
  run: (view, args): Reply => {
    const { revision, floor } = { revision: numberOf(args), floor: numberOf(args) };
    const retentionMs = numberOf(args);
    const evaluation = evaluationOf(view);
    const from = keptFrom(evaluation, { floor, retentionMs });
    hold(evaluation, { revision, floor: floor === 0 ? 0 : from, retentionMs });
    return from;
  },
});

/** Answers with the oldest timestamp as of which every key here can be read. */
export const floorSpec: DataCommand = defineCommand({
  name: '%PASTFLOOR',
  group: 'kahuna',
  since: '0.2.0',
  summary: 'Oldest timestamp that is kept in one partition; internal',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  args: [],
  arity: 1,
  run: (view): Reply => pastOf(evaluationOf(view)).floor,
});

/**
 * Writes the holds into the log, as the last action of the evaluation. Returns the timestamp up to which versions may
 * have been collected because no hold protected them (`passed`).
 */
export function hold(
  view: EvaluationView,
  { revision, floor, retentionMs }: HeldFloor & { readonly retentionMs: number },
): Timestamp {
  const present = view.changes.holds;
  if (revision <= present.revision) {
    // The entry with these holds may not have committed yet.
    view.reads.observeEvaluated();
    return present.passed;
  }
  const isLetGo = present.floor !== 0 && (floor === 0 || floor > present.floor);
  const letGoUpTo = isLetGo ? (floor === 0 ? view.timestamp : floor) : 0;
  const passed = Math.max(present.passed, letGoUpTo, begins(view, retentionMs) ? view.timestamp : 0);
  view.changes.hold({ floor, passed, revision });
  return passed;
}

/**
 * True if the partition's replicas keep history only from this entry on. The leader's node may keep it already because
 * of another partition's log, but other nodes may not have applied that entry yet. Conversely, the leader's node may
 * not keep it yet although an earlier entry requires it; every replica will have applied that entry before this one.
 */
function begins(view: EvaluationView, retentionMs: number): boolean {
  return view.changes.holds.floor === 0 && (retentionMs === 0 || !pastOf(view).isKept);
}

/**
 * The timestamp from which no replica has collected anything. It depends on the leader's own floor, on what a
 * replica may have collected by the time in the log, and, if only holds keep history, on earlier holds that have ended.
 * Versions that are held already have not been collected, and will not be.
 */
function keptFrom(
  view: EvaluationView,
  { floor, retentionMs }: { readonly floor: Timestamp; readonly retentionMs: number },
): Timestamp {
  if (begins(view, retentionMs)) return Math.max(floor, view.timestamp);
  const collected =
    retentionMs === 0 ? view.changes.holds.passed : timestampFromMs(Math.max(0, view.nowMs - retentionMs));
  const { floor: held } = view.changes.holds;
  const kept = Math.max(pastOf(view).floor, collected);
  return Math.max(floor, held === 0 ? kept : Math.min(kept, held));
}

export function evaluationOf(view: View): EvaluationView {
  assert(view instanceof EvaluationView, 'holds are evaluated at the leader of a partition');
  return view;
}

function numberOf(args: Args): number {
  const number = parseInt64(args.bytes());
  return typeof number === 'number' && number >= 0 ? number : fail(stepMalformed('a number is none'));
}
