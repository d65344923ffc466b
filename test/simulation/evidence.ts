/**
 * The events that many runs together must contain to prove anything: a run in which nothing happens breaks no rule. The
 * numbers are those of a typical hundred seeds, or less. An event is required only if its absence cannot be chance.
 */
import { FAULTS } from './faults/index.ts';
import { WORKLOADS } from './workloads/names.ts';

/** Each fault has an effect in about this many strikes per hundred seeds, unless it is listed below. */
const FAULT_USUAL = 6;
/**
 * Most seeds do not select a given workload, but those that do run hundreds of operations. So after some eighty seeds
 * its absence is noticed.
 */
const DRAWN_USUAL = 60;

const USUAL: ReadonlyMap<string, number> = new Map([
  ...FAULTS.map(({ name }) => [`fault: ${name}`, FAULT_USUAL] as const),
  ...WORKLOADS.map((name) => [`acknowledged by ${name}`, DRAWN_USUAL] as const),
  ['ok', 100_000],
  ['unknown', 800],
  ['failed', 2_000],
  ['leaderships', 1_000],
  ['log: installed a snapshot', 50],
  ['log: the last flush of the log was not finished and is cut off', 6],
  ['cores that went on alone', 40],
  ['a store lost its last writes', 80],
  ['a store lost a write, and kept a later one', 10],
  ['ended: logWrite', 8],
  ['ended: dataWrite', 10],
  ['damage refused', 6],
  ['rebuilt', 15],
  ['nodes that joined', 20],
  ['log: removed a replica that has moved away', 50],
  ['log: splits a partition', 20],
  ['fault: replace', 2],
  ['fault: drain', 3],
  ['fault: balance', 3],
  ['fault: atPoint', 70],
  ['fault: absent', 30],
  ['fault: strayRecord', 1],
  ['fault: flipData', 3],
  ['fault: flipStage', 3],
  ['fault: failFile', 4],
  ['fault: failStore', 4],
  ['looks into the past', DRAWN_USUAL],
  ['moments held', DRAWN_USUAL],
  ['the past was gone', DRAWN_USUAL],
  ['commands failed, as a key had expired', DRAWN_USUAL],
  ['fields that have expired', DRAWN_USUAL],
]);

/** A quarter of the usual number is required. */
const SHARE = 0.25;
/** Events that are expected less often than this may be missing by chance. */
const CERTAIN_COUNT = 50;

/** The missing events after this many consecutive seeds, as text. */
export function missingEvidence(marks: ReadonlyMap<string, number>, seeds: number): readonly string[] {
  return [...USUAL].flatMap(([mark, perHundred]) => {
    const usual = (perHundred * seeds) / 100;
    const wanted = Math.floor(usual * SHARE);
    const times = marks.get(mark) ?? 0;
    if (usual < CERTAIN_COUNT || times >= wanted) return [];
    return [`${mark}: ${times} times, ${wanted} are needed for ${seeds} seeds to prove anything`];
  });
}

/** With fewer seeds, no event can be required. */
export const SEEDS_FOR_EVIDENCE = 30;
