/**
 * The use that a command makes of its keys, in the words of Redis (server.h CMD_KEY_*, addReplyFlagsForKeyArgs): its
 * access to the key, then the effect on the value. Clients and proxies read it from COMMAND INFO and COMMAND
 * GETKEYSANDFLAGS.
 *
 *   RO  looks at the key        RW  looks at it and changes it      OW  replaces it unseen     RM  removes it unseen
 *   access  reveals the value to the user     insert, update, delete  what becomes of the value
 *   variable_flags  the arguments decide; the other flags are the most that may happen
 *   incomplete  the key specification may miss keys, so clients must ask COMMAND GETKEYS
 *   not_key  is in a key's position: the name of a shard channel
 */
export type KeyFlag =
  'RO' | 'RW' | 'OW' | 'RM' | 'access' | 'update' | 'insert' | 'delete' | 'variable_flags' | 'incomplete' | 'not_key';

export type KeyUse = readonly KeyFlag[];

export const READS: KeyUse = ['RO', 'access'];
/** Reads properties of the key, but not its value: EXISTS. */
export const INSPECTS: KeyUse = ['RO'];
export const REPLACES: KeyUse = ['OW', 'update'];
export const CREATES: KeyUse = ['OW', 'insert'];
export const REMOVES: KeyUse = ['RM', 'delete'];
/** Returns the value and removes the key: GETDEL. */
export const TAKES: KeyUse = ['RW', 'access', 'delete'];
/** Changes the value without returning it: SETRANGE. */
export const UPDATES: KeyUse = ['RW', 'update'];
/** Takes something out of the value. */
export const REMOVES_FROM: KeyUse = ['RW', 'delete'];
export const EXTENDS: KeyUse = ['RW', 'insert'];
/** Returns something about the value, and may store it in another form: PFCOUNT. */
export const READS_AND_REWRITES: KeyUse = ['RW', 'access'];
export const READS_AND_EXTENDS: KeyUse = ['RW', 'access', 'insert'];
export const READS_AND_UPDATES: KeyUse = ['RW', 'access', 'update'];

export const NO_KEY: KeyUse = ['not_key'];

/** One use for all keys, or one for the first key and one for the others. */
export type KeyUses = readonly [all: KeyUse] | readonly [first: KeyUse, others: KeyUse];

/** The uses of a spec that states none: a write may do anything except remove the key. */
export function usualKeyUses(isWrite: boolean): KeyUses {
  return [isWrite ? READS_AND_UPDATES : READS];
}
