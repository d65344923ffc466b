import type { KeyEvent } from './key-events.ts';

/** A message of PUBLISH or SPUBLISH. */
export interface Publication {
  readonly channel: Uint8Array;
  readonly payload: Uint8Array;
  /** Shard channels are apart from the others: a name may stand for one of each. */
  readonly isSharded: boolean;
}

/** The keys that a script has read for a client with CLIENT TRACKING. Only the node of that client gets them. */
export interface ScriptReads {
  /** What that node has sent with the script, to know the client again. */
  readonly reader: string;
  /** Null if they are too many to list. */
  readonly keys: readonly string[] | null;
}

/** A message for subscribers, or a keyspace event, of which each node makes the messages that its subscribers want. */
export type Broadcast = Publication | KeyEvent;

/** What a request makes known, besides its reply, once it has committed. */
export type Announcement = Broadcast | ScriptReads;

export function isScriptReads(announcement: Announcement): announcement is ScriptReads {
  return 'reader' in announcement;
}

export function isKeyEvent(announcement: Announcement): announcement is KeyEvent {
  return 'eventClass' in announcement;
}
