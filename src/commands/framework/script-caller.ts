/**
 * The user who sent a script, if that user has limited rights. Commands are identified by their full upper-case names.
 */
import type { ErrorReply } from '../../resp/reply.ts';

export interface ScriptCaller {
  may(name: string, argv: readonly Buffer[]): boolean;
  /** The error of a call that the user may not make; null if it may. */
  refusal(name: string, argv: readonly Buffer[]): ErrorReply | null;
}
