/**
 * A library of functions, and its first line `#!lua name=…` (functions.c functionExtractLibMetaData and
 * functionsVerifyName). Texts have one character per byte.
 */
import { splitQuotedWords } from '../base/quoted-words.ts';
import { genericError } from '../resp/errors.ts';
import type { ErrorReply } from '../resp/reply.ts';

/** Flags that a function or a script can declare, in the order in which FUNCTION LIST shows them. */
export const SCRIPT_FLAGS = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys'] as const;
export type ScriptFlag = (typeof SCRIPT_FLAGS)[number];

export interface LibraryFunction {
  readonly name: string;
  readonly description: string | null;
  readonly flags: readonly ScriptFlag[];
}

export interface Library {
  readonly name: string;
  /** With its first line. */
  readonly code: string;
  /** At least one. */
  readonly functions: readonly LibraryFunction[];
}

export const BAD_NAME =
  'Library names can only contain letters, numbers, or underscores(_) and must be at least one character long';

/** The rule for names of libraries and of functions. */
export function isName(name: string): boolean {
  return /^[A-Za-z0-9_]+$/.test(name);
}

export interface LibraryHead {
  readonly name: string;
  /** Length of the first line without its end; the rest is the program, so that its line numbers do not change. */
  readonly length: number;
}

export function parseLibraryHead(code: string): LibraryHead | ErrorReply {
  if (!code.startsWith('#!')) return genericError('Missing library metadata');
  const length = code.indexOf('\n');
  const words = length === -1 ? null : splitQuotedWords(code.slice(0, length));
  if (words === null) return genericError('Invalid library metadata');
  const [engine = '', ...options] = words;
  let name: string | null = null;
  for (const option of options) {
    if (!/^name=/i.test(option)) return genericError(`Invalid metadata value given: ${option}`);
    if (name !== null) return genericError('Invalid metadata value, name argument was given multiple times');
    name = option.slice('name='.length);
  }
  if (name === null) return genericError('Library name was not given');
  if (!isName(name)) return genericError(BAD_NAME);
  const engineName = engine.slice('#!'.length);
  if (engineName.toLowerCase() !== 'lua') return genericError(`Engine '${engineName}' not found`);
  return { name, length };
}
