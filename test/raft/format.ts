/** Messages, entries and memberships as the text that scenarios print. */
import { isResponse } from '../../src/raft/messages.ts';
import {
  type ConfState,
  type Entry,
  ENTRY_TYPES,
  type Message,
  MESSAGE_TYPES,
  type SnapshotMetadata,
} from '../../src/raft/types.ts';

/**
 * One line for a message: `1->2 append term 3 log 7@2 commit 5 entries 8@3`. Fields that are 0 or absent are
 * omitted.
 */
export function formatMessage(m: Message): string {
  let line = `${m.from}->${m.to} ${messageName(m.type) ?? `type ${m.type}`} term ${m.term}`;
  if (m.index !== 0 || m.logTerm !== 0 || m.entries.length > 0) line += ` log ${m.index}@${m.logTerm}`;
  if (m.reject) line += m.rejectHint === 0 ? ' reject' : ` reject hint ${m.rejectHint}`;
  if (m.commit !== 0) line += isResponse(m.type) ? ` amnesia ${m.commit}` : ` commit ${m.commit}`;
  if (m.context !== 0) line += ` context ${m.context}`;
  if (m.entries.length > 0) line += ` entries ${m.entries.map(formatEntry).join(' ')}`;
  if (m.snapshot !== null) line += ` ${formatSnapshot(m.snapshot)}`;
  return line;
}

export function formatEntry(entry: Entry): string {
  const kind = entry.type === ENTRY_TYPES.confChange ? ':conf' : entry.data.length === 0 ? ':empty' : '';
  return `${entry.index}@${entry.term}${kind}`;
}

export function formatSnapshot(snapshot: SnapshotMetadata): string {
  return `snapshot ${snapshot.index}@${snapshot.term} ${formatConfState(snapshot.confState)}`;
}

/** `voters 1,2,3 outgoing 1,2 learners 4 next 2`, without empty parts. */
export function formatConfState(conf: ConfState): string {
  let text = `voters ${conf.voters.join(',')}`;
  if (conf.votersOutgoing.length > 0) text += ` outgoing ${conf.votersOutgoing.join(',')}`;
  if (conf.learners.length > 0) text += ` learners ${conf.learners.join(',')}`;
  if (conf.learnersNext.length > 0) text += ` next ${conf.learnersNext.join(',')}`;
  return text;
}

/** The name of a type as in MESSAGE_TYPES; undefined for an unknown number. */
export function messageName(type: number): string | undefined {
  return Object.entries(MESSAGE_TYPES).find(([, number]) => number === type)?.[0];
}
