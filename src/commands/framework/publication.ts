import type { KeyEvent } from './key-events.ts';

/** A message of PUBLISH or SPUBLISH. */
export interface Publication {
  readonly channel: Uint8Array;
  readonly payload: Uint8Array;
  /** Shard channels are apart from the others: a name may stand for one of each. */
  readonly isSharded: boolean;
}

/** A message for subscribers, or a keyspace event, of which each node makes the messages that its subscribers want. */
export type Announcement = Publication | KeyEvent;

export function isKeyEvent(announcement: Announcement): announcement is KeyEvent {
  return 'eventClass' in announcement;
}
