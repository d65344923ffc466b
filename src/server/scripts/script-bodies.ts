/**
 * EVAL and EVALSHA are evaluated at a leader that may never have seen the script; so the entry node makes sure that the
 * cluster-wide catalogue has the body before the command travels. For FCALL it makes sure that it knows the current
 * functions itself. (Hot path: `lacksScript` runs for each of them.)
 */
import { latin1Of } from '../../base/latin1.ts';
import { scriptKeyCount } from '../../commands/scripts/scripts.ts';
import { resultOrError } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { declaredFlags } from '../../scripting/shebang.ts';
import { ANY_SCRIPT, ENTRY } from '../command-entry.ts';
import type { CommandEntry } from '../command-entry.ts';
import type { ServerContext } from '../context.ts';

/**
 * True if the command runs a script that this node's copy of the catalogue lacks. False for a malformed command: its
 * leader returns the error.
 */
export function lacksScript(context: ServerContext, { bits }: CommandEntry, argv: readonly Buffer[]): boolean {
  const script = argv[1];
  if ((bits & ANY_SCRIPT) === 0 || script === undefined) return false;
  const { cluster, scriptDigests } = context;
  if ((bits & ENTRY.functionCall) !== 0) {
    return !cluster.functions.isCurrent || cluster.functions.find(script.toString('latin1')) === undefined;
  }
  if ((bits & ENTRY.scriptDigest) !== 0) {
    return script.length === 40 && cluster.scripts.get(latin1Of(script).toLowerCase()) === undefined;
  }
  return !cluster.scripts.isNearlyFull && cluster.scripts.get(scriptDigests.of(script)) === undefined;
}

/**
 * True if the command writes, or its script might: a script without the flag `no-writes`, or one that this node does
 * not know.
 */
export function mayWrite({ cluster }: ServerContext, entry: CommandEntry, argv: readonly Buffer[]): boolean {
  if (!entry.mayWrite || (entry.bits & ANY_SCRIPT) === 0) return entry.mayWrite;
  if ((entry.bits & ENTRY.functionCall) !== 0) {
    return cluster.functions.find(argv[1]?.toString('latin1') ?? '')?.called.flags.includes('no-writes') !== true;
  }
  const isDigest = (entry.bits & ENTRY.scriptDigest) !== 0;
  const body = isDigest ? cluster.scripts.get(argv[1]?.toString('latin1').toLowerCase() ?? '') : argv[1];
  return declaredFlags(body)?.includes('no-writes') !== true;
}

/**
 * The error of a command that is refused before its script runs: a bad numkeys, which counts before an unknown digest,
 * or a body that does not compile. Such a body leaves no trace in the catalogue. Null if there is nothing to object to.
 */
export function scriptRefusal(
  { compileScript, scriptDigests }: ServerContext,
  entry: CommandEntry,
  argv: readonly Buffer[],
): ErrorReply | null {
  if ((entry.bits & ENTRY.functionCall) !== 0) return null;
  const keyCount = resultOrError(() => scriptKeyCount(argv));
  if (keyCount instanceof ErrorReply) return keyCount;
  const script = argv[1];
  if (script === undefined || (entry.bits & ENTRY.scriptDigest) !== 0) return null;
  return compileScript(scriptDigests.of(script), script);
}

/**
 * Loads or finds the script of a command that `scriptRefusal` lets pass; false if the cluster has none of this digest.
 * Rejects with ReplyError.
 */
export async function ensureScript(
  { cluster }: ServerContext,
  entry: CommandEntry,
  argv: readonly Buffer[],
): Promise<boolean> {
  const script = argv[1];
  if (script === undefined) return true;
  if ((entry.bits & ENTRY.functionCall) !== 0) {
    // The leader answers that there is no such function.
    await cluster.functions.refresh();
    return true;
  }
  if ((entry.bits & ENTRY.scriptDigest) !== 0) {
    return (await cluster.scripts.find(script.toString('latin1').toLowerCase())) !== undefined;
  }
  await cluster.scripts.load(script);
  return true;
}

/** Puts a script into the catalogue, if it compiles. Rejects with ReplyError. */
export async function loadScript(
  { cluster, compileScript, scriptDigests }: ServerContext,
  body: Buffer,
): Promise<void> {
  if (compileScript(scriptDigests.of(body), body) === null) await cluster.scripts.load(body);
}
