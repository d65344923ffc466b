/** The internal commands of KAHUNA.RANGE (leader/range-reads.ts). They need the feature `keyRanges`. */
import * as s from '../../../base/schema.ts';
import type { DataCommand } from '../../../commands/framework/spec.ts';
import { PART_ANSWER, PART_REQUEST } from '../../records/key-ranges/range-codec.ts';
import { spec } from '../steps/transaction-steps.ts';

export const pinSpec = spec('%RANGEPIN', 'readonly', s.latin1, (view, id) =>
  s.encode(s.timestamp, view.ranges.pin(id)),
);

export const partSpec = spec('%RANGEPART', 'readonly', PART_REQUEST, (view, request) =>
  s.encode(PART_ANSWER, view.ranges.part(request)),
);

export const unpinSpec = spec('%RANGEUNPIN', 'readonly', s.latin1, (view, id) => {
  view.ranges.unpin(id);
  view.isUnconfirmed = true;
  return null;
});

export const rangeSpecs: readonly DataCommand[] = [pinSpec, partSpec, unpinSpec];
