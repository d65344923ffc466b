/**
 * The user who sent a script, if that user has limited rights. Commands are identified by their full upper-case names.
 */
import type { ErrorReply } from '../../resp/reply.ts';
import type { Features } from './features.ts';

export interface ReadRights {
  /** The glob patterns of the keys that the user may read. None contains a space. */
  readonly readPatterns: readonly string[];
  allows(argv: readonly Buffer[]): boolean;
}

/** Returns the request that runs in place of one that would show its user too much; null if it does not. */
export type LimitedTo = (rights: ReadRights, argv: readonly Buffer[], features: Features) => Buffer[] | null;

export interface ScriptCaller {
  readonly rights: ReadRights | null;
  may(name: string, argv: readonly Buffer[]): boolean;
  /** The error of a call that the user may not make; null if it may. */
  refusal(name: string, argv: readonly Buffer[]): ErrorReply | null;
}
