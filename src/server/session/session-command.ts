/**
 * Commands that need a connection or the cluster rather than a partition's keys: the type of their definitions, and the
 * builder that derives a full spec from a definition.
 */
import { assert } from '../../base/assert.ts';
import { deriveSpec } from '../../commands/framework/define.ts';
import type { CommandDefinition, CommandSpec } from '../../commands/framework/spec.ts';
import type { View } from '../../commands/framework/view.ts';
import type { Reply } from '../../resp/reply.ts';
import type { OwnCommand } from '../command-entry.ts';
import type { ServerComponents } from '../server-components.ts';
import type { SessionReply } from './session-reply.ts';
import type { Asker } from './session-state.ts';
import type { Session } from './session.ts';

/**
 * Runs on the node that the client is connected to. A ReplyError thrown, or rejected with, is the answer; any other
 * error closes the connection. While a promise is pending, the session's later commands wait. `argv` must not be kept
 * beyond the answer.
 */
export type SessionRun = (
  session: Session,
  argv: readonly Buffer[],
  server: ServerComponents,
) => SessionReply | Promise<Reply>;

export interface AskingScript extends Asker {
  readonly view: View;
}

export interface SessionCommand extends OwnCommand {
  readonly run: SessionRun;
  /** Scripts may call it too. Runs on the node that runs the script. */
  readonly runInScript?: (script: AskingScript, argv: readonly Buffer[], server: ServerComponents) => Reply;
}

function isSessionCommand(command: OwnCommand): command is SessionCommand {
  return 'run' in command;
}

/** The function of a command of the table. */
export function runOf(command: OwnCommand): SessionRun {
  assert(isSessionCommand(command), `${command.name} has no function`);
  return command.run;
}

/** The fields that a definition states; the rest of CommandSpec follows from them. */
export type SessionCommandSpec = CommandDefinition & Omit<SessionCommand, keyof CommandSpec>;

export function sessionCommand(spec: SessionCommandSpec): SessionCommand {
  return { ...spec, ...deriveSpec(spec) };
}

/** The functions of a definition whose command answers sessions and scripts alike. */
export function forScriptsToo(
  run: (asker: Asker, argv: readonly Buffer[], server: ServerComponents) => Reply,
): Pick<SessionCommandSpec, 'run' | 'runInScript'> {
  return { run, runInScript: run };
}
