/** Point reads of a replayed replica. */
import { METADATA_GROUP } from '../base/ids.ts';
import type { Timers } from '../base/platform.ts';
import { slotOfKey } from '../base/slots.ts';
import { SharedText, type TextSpecs } from '../cluster/metadata/shared-text.ts';
import { RecordReader } from '../partition/records/record-reader.ts';
import { METADATA_SLOT } from '../storage/data/keys.ts';
import type { Replayed } from './replay.ts';
import { THROWING_PROCESS } from './survivor.ts';

export function readerOf({ survivor, group }: Replayed, timers: Timers): RecordReader {
  const slotOf = group === METADATA_GROUP ? () => METADATA_SLOT : slotOfKey;
  return new RecordReader(survivor.data, { process: THROWING_PROCESS, timers }, slotOf);
}

/** A text of the metadata group; empty, at revision 0, if there is none. */
export function readSharedText(
  metadata: Replayed | null,
  rows: TextSpecs,
  timers: Timers,
): Pick<SharedText, 'text' | 'revision'> {
  if (metadata === null) return { text: '', revision: 0 };
  const noLeader = (): Promise<never> => Promise.reject(new Error('a stopped node has no leader'));
  const shared = new SharedText(rows, readerOf(metadata, timers), {
    call: noLeader,
    appliedEverywhere: noLeader,
    timers,
  });
  shared.applied();
  return shared;
}
