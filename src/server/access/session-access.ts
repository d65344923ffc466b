/** Checks the commands of a connection against the rights of its user, and passes these on with its scripts. */
import { mustExist } from '../../base/assert.ts';
import type { Call } from '../../commands/framework/call.ts';
import { databaseOfCall } from '../../commands/framework/ephemeral.ts';
import { encodeSender } from '../../commands/scripts/sender.ts';
import { withReader } from '../../commands/scripts/read-keys.ts';
import { noPermission, resultOrError } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { describeClient } from '../clients/client-line.ts';
import { type CommandEntry, ENTRY } from '../command-entry.ts';
import type { QueuedCommand } from '../session/queued-transaction.ts';
import type { Session } from '../session/session.ts';
import { hasHeadroom } from './logins.ts';
import { missingRight, noteDenial, patternRefusal, type UserRequest } from './refusals.ts';
import type { Denial } from './rights.ts';
import { encodeRights } from './script-callers.ts';
import type { User } from './users.ts';

const MISSING_IN_EXEC = {
  command: 'no permission to execute the command or subcommand',
  key: 'no permission to touch the specified keys',
  channel: 'no permission to access one of the channels used as arguments',
} as const;
const rulesChanged = (missing: keyof typeof MISSING_IN_EXEC): ErrorReply =>
  new ErrorReply(
    'NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. ' +
      `This command is no longer allowed for the following reason: ${MISSING_IN_EXEC[missing]}`,
  );

/** The error for a command that the user of the session may not send; null if it may. */
export function refusalOf(session: Session, entry: CommandEntry, argv: readonly Buffer[]): ErrorReply | null {
  const { user } = session;
  const isInMulti = session.transaction !== null;
  const denial = user.rights?.denial(entry, argv) ?? null;
  if (denial === null) return isInMulti ? null : patternRefusal(user, entry, argv);
  note(session, { user, entry, argv }, denial, isInMulti ? 'multi' : 'toplevel');
  return noPermission(missingRight(denial, { user, entry, argv }));
}

/** The request that runs in place of one that would show its user too much; null if it does not. */
export function limitedToRights({ context }: Session, { user: { rights }, entry, argv }: UserRequest): Buffer[] | null {
  return rights && (entry.data?.limitedTo?.(rights, argv, context.cluster) ?? null);
}

const NO_BYTES = Buffer.alloc(0);

function note(session: Session, request: UserRequest, denial: Denial, context: 'toplevel' | 'multi'): void {
  const clientInfo = describeClient(session);
  session.context.audit?.denied(session, request);
  noteDenial(session.context, denial, request, { context, clientInfo });
}

/**
 * The commands of a transaction when EXEC runs it, each with its user and, if that may not run it any more, its error.
 * A login among them applies to the commands after it.
 */
export function checkedQueue(session: Session, queued: readonly QueuedCommand[]): readonly QueuedCommand[] {
  let { user } = session;
  return queued.map(({ entry, argv }) => {
    const refusal = refusalInExec(session, { user, entry, argv });
    const checked = { entry, argv: limitedToRights(session, { user, entry, argv }) ?? argv, user, refusal };
    if (refusal === null) user = userAfter(session, entry, argv) ?? user;
    return checked;
  });
}

/** The error for a queued command that its user may not run any more; null if it may. */
export function refusalInExec(session: Session, { user, entry, argv }: UserRequest): ErrorReply | null {
  const denial = user.rights?.denial(entry, argv) ?? null;
  if (denial !== null) note(session, { user, entry, argv }, denial, 'multi');
  return denial === null ? patternRefusal(user, entry, argv) : rulesChanged(denial.reason);
}

/** True if the command may change the user of its connection. */
export function isLogin({ session }: CommandEntry): boolean {
  return session?.credentialsOf !== undefined;
}

function userAfter(session: Session, entry: CommandEntry, argv: readonly Buffer[]): User | null {
  const credentials = resultOrError(() => entry.session?.credentialsOf?.(argv) ?? null);
  // A malformed request changes nothing.
  if (credentials === null || credentials instanceof ErrorReply) return null;
  const [name, password] = credentials;
  const user = session.context.users.authenticate(name.toString('latin1'), password);
  return user !== null && hasHeadroom(session, user) ? user : null;
}

/** False if `callOf` leaves the session's requests for this script command as they are. Hot path. */
export function hasSender({ user, tracking }: Session, entry: CommandEntry): boolean {
  return (entry.bits & ENTRY.functionCall) !== 0 || user.rights !== null || tracking !== null;
}

/**
 * The call as a leader runs it: a script of a user with limited rights comes with these, one whose reads are tracked
 * with its reader, and a function with the revision of the libraries.
 */
export function callOf(
  { context }: Pick<Session, 'context'>,
  { user, entry, argv }: UserRequest,
  selected: number,
): Call {
  const command = mustExist(entry.data, 'a leader runs data commands');
  const database = databaseOfCall(command, argv, selected, context.cluster);
  const isFunction = (entry.bits & ENTRY.functionCall) !== 0;
  if (command.script === null) return { command, argv, database };
  const reader = context.tracking.readerOf(argv);
  if (!isFunction && user.rights === null && reader === null) return { command, argv, database };
  const forUsers = mustExist(entry.forUsers, `${entry.fullName} can be limited to the rights of its user`);
  const rights = withReader(reader, user.rights === null ? NO_BYTES : encodeRights(user));
  const sender = isFunction
    ? encodeSender(argv[0] ?? NO_BYTES, { revision: context.cluster.functions.revision, rights })
    : rights;
  return { command: forUsers, argv: [sender, ...argv.slice(1)], database };
}

/**
 * The user of the session has changed: what it waits for, or has begun, may be something that it may not do any more.
 */
export function recheck(session: Session): void {
  const { user, blockedWork, context } = session;
  if (user.rights === null) return;
  // The transaction may hold changes that the user may not make any more. It has expired for the client.
  session.openTransaction?.rollback();
  if (!maySubscribe(session)) {
    session.expel();
    return;
  }
  if (blockedWork === null) return;
  const { entry, argv } = blockedWork;
  const denial = user.rights.denial(entry, argv);
  if (denial === null) return;
  note(session, { user, entry, argv }, denial, 'toplevel');
  blockedWork.ifUnblocked((complete) => complete(noPermission(missingRight(denial, { user, entry, argv }))));
  void context.cluster.unblock(blockedWork, 'error');
}

function maySubscribe({ user: { rights }, subscriptions }: Session): boolean {
  if (rights === null || subscriptions === null) return true;
  const { channels, patterns, shardChannels } = subscriptions;
  const areAllowed = (names: ReadonlySet<string>, isPattern: boolean): boolean =>
    [...names].every((name) => rights.allowsChannel(name, isPattern));
  return areAllowed(channels, false) && areAllowed(shardChannels, false) && areAllowed(patterns, true);
}
