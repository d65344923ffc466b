/** The messages about committed changes (changes.ts). `number` is that of the subscription. */
import * as s from '../../base/schema.ts';
import { type KeyChange, withAuthor } from '../../partition/records/changes/committed-changes.ts';
import { changesStream } from '../message-streams.ts';
import { defineMessage } from '../message-table.ts';

export const WANTED = defineMessage({
  name: 'changesWanted',
  kind: 48,
  since: 3,
  schema: s.struct({
    group: s.groupId,
    term: s.term,
    /** 0: the sender unsubscribes. */
    number: s.u64,
    /** Also requests the changes since this timestamp, if the leader still has them all; 0: only future changes. */
    after: s.timestamp,
  }),
});
export type Wanted = s.Infer<typeof WANTED.schema>;

/** Asks for a report when everything was reported that has committed by now. */
export const FENCE = defineMessage({
  name: 'changesFence',
  kind: 51,
  since: 3,
  schema: s.struct({ group: s.groupId, number: s.u64, fence: s.u64 }),
});
export type Fence = s.Infer<typeof FENCE.schema>;

const ALL_DATABASES = 255;
const FLUSHED_DATABASE = s.map(
  s.u8,
  (number) => (number === ALL_DATABASES ? null : number),
  (database) => database ?? ALL_DATABASES,
);
/** `type` is 0 for a deleted key, and `by` is 0 for an unknown client. */
const NAMED = { database: s.u8, timestamp: s.timestamp, key: s.latin1, type: s.u8, by: s.u64 };
const CHANGE = s.map(
  s.union('kind', {
    set: [1, NAMED],
    deleted: [2, NAMED],
    flushed: [3, { database: FLUSHED_DATABASE, timestamp: s.timestamp }],
    swapped: [4, { database: s.u8, timestamp: s.timestamp, other: s.u8 }],
  }),
  (sent): KeyChange => {
    if (!('key' in sent)) return sent;
    const { kind, database, timestamp, key, type, by } = sent;
    return withAuthor(type === 0 ? { kind, database, timestamp, key } : { kind, database, timestamp, key, type }, by);
  },
  (change) => ('key' in change ? { ...change, type: change.type ?? 0, by: change.by ?? 0 } : change),
);

export const REPORT_CONTENT = s.union('kind', {
  /** `from`: the greatest timestamp of what was committed before. */
  began: [1, { from: s.timestamp }],
  ended: [2, {}],
  changes: [3, { changes: s.repeated(CHANGE) }],
  fenced: [4, { fence: s.u64 }],
});
export type ReportContent = s.Infer<typeof REPORT_CONTENT>;

export const REPORT_HEAD = s.struct({ group: s.groupId, number: s.u64 });
export const REPORT_HEAD_BYTES = 12;

export const REPORT = defineMessage({
  name: 'changes',
  kind: 49,
  since: 3,
  stream: changesStream,
  schema: s.refusing('CHANGES_MALFORMED', 'a report', s.merge(REPORT_HEAD, s.struct({ content: REPORT_CONTENT }))),
});
export type Report = s.Infer<typeof REPORT.schema>;

/** The sender has consumed this many bytes of the content of reports. */
export const TAKEN = defineMessage({ name: 'changesTaken', kind: 50, since: 3, schema: s.u32 });
