/** The syntax of KAHUNA.ONCE, which wraps another command. The keys of such a request are those of that command. */
import { isToken } from '../commands/framework/args.ts';
import { type CommandEntry, ENTRY } from './command-entry.ts';
import type { CommandTable } from './command-table.ts';

export interface Request {
  readonly entry: CommandEntry;
  readonly argv: readonly Buffer[];
}

/** The index of the wrapped command's name in `KAHUNA.ONCE id [PX ttl] [command …]`. */
export function wrappedAt(argv: readonly Buffer[]): number {
  return argv[2] !== undefined && isToken(argv[2], 'PX') ? 4 : 2;
}

/** The command that the request wraps; the request itself if it wraps none that is known. */
export function unwrapped(table: CommandTable, request: Request): Request {
  if ((request.entry.bits & ENTRY.wraps) === 0) return request;
  const argv = request.argv.slice(wrappedAt(request.argv));
  const entry = table.resolveWhole(argv);
  return entry === undefined ? request : { entry, argv };
}
