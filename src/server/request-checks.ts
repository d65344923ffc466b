/**
 * The checks of a request that has left the dispatcher's fast path. Their order is that of Redis (server.c
 * processCommand), because clients see which error comes first: authentication, no_multi, rights, loading, CLIENT PAUSE.
 * Each check tests its bit of the gate first, since every command of a user with limited rights passes here.
 */
import { type FeatureOf, lacksFeature, tooEarly } from '../commands/framework/features.ts';
import { asksKeepAlive } from '../commands/locks/keepalive.ts';
import { LOADING, NOT_ALLOWED_IN_MULTI } from '../resp/errors.ts';
import { ErrorReply } from '../resp/reply.ts';
import { refusalOf as accessRefusal } from './access/session-access.ts';
import { type CommandEntry, ENTRY } from './command-entry.ts';
import type { ServerContext } from './context.ts';
import { ephemeralRefusal, MODE_GATES, modeRefusal } from './mode-refusals.ts';
import { onceRefusal, type OnceRequest } from './once.ts';
import { mayWrite } from './scripts/script-bodies.ts';
import { SERVER_GATE, type ServerGate } from './server-gate.ts';
import { admitLeaseRequest } from './session/keepalive-admission.ts';
import { GATE } from './session/session-state.ts';
import { STALL } from './session/stall.ts';
import type { Session } from './session/session.ts';
import { holdsForVersion } from './version-wait.ts';
import type { Request } from './wrapped-command.ts';

const NO_AUTH = new ErrorReply('NOAUTH Authentication required.');
/** For a client with subscriptions in RESP2 (server.c processCommand). `command` is the full name in any case. */
const onlySubscribeAllowed = (command: string): ErrorReply =>
  new ErrorReply(
    `ERR Can't execute '${command.toLowerCase()}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET ` +
      'are allowed in this context',
  );

/** A request as the client has sent it. `once` is null unless it is a KAHUNA.ONCE. */
export interface SentRequest extends Request {
  readonly once: OnceRequest | null;
}

/** Null if the request may run. 'held': it gets no reply now, because it is parked or its session ends. */
type Objection = ErrorReply | 'held' | null;

export class RequestChecks {
  readonly #context: ServerContext;
  readonly #serverGate: ServerGate;

  constructor(context: ServerContext, serverGate: ServerGate) {
    this.#context = context;
    this.#serverGate = serverGate;
  }

  /** The reasons for which the request needs checks, as bits of GATE, SERVER_GATE and ENTRY. Hot path. */
  gateOf(session: Session, entry: CommandEntry, argv: readonly Buffer[]): number {
    const { bits } = entry;
    let gate = session.gate | this.#serverGate.bits | (bits & ENTRY.wraps);
    if ((bits & ENTRY.versioned) !== 0 && lacksFeature(this.#context.cluster, featureOf(entry), argv))
      gate |= ENTRY.versioned;
    if ((bits & ENTRY.lease) !== 0 && asksKeepAlive(entry.spec, argv)) gate |= ENTRY.lease;
    return gate;
  }

  /** `command` is the request itself, or the one that it wraps. Rights and the cluster version must allow both. */
  objection(session: Session, request: SentRequest, command: Request, gate: number): Objection {
    const isWrapped = command !== request;
    return (
      connectionObjection(session, request, gate) ??
      rightsRefusal(session, request, gate) ??
      (isWrapped ? rightsRefusal(session, command, gate) : null) ??
      subscriberRefusal(session, request, gate) ??
      this.#loadingRefusal(session, request) ??
      this.#holdFirstDataForVersion(session, request, command) ??
      this.#versionObjection(session, request, request, gate) ??
      (isWrapped ? this.#versionObjection(session, request, command, gate) : null) ??
      this.#holdIfEarly(session, request, gate) ??
      (request.once === null ? null : onceRefusal(session, request.once)) ??
      ((gate & MODE_GATES) === 0 ? null : modeRefusal(session, command.entry, gate)) ??
      ((gate & (GATE.open | GATE.tracking)) === 0 ? null : ephemeralRefusal(session, command.entry, command.argv)) ??
      this.#leaseRefusal(session, command, gate)
    );
  }

  #loadingRefusal(session: Session, { entry }: Request): ErrorReply | null {
    if ((entry.bits & ENTRY.loading) !== 0 || !this.#serverGate.isLoading) return null;
    if (entry.session?.begins === 'KAHUNA.TX') session.setUnbegun('KAHUNA.TX');
    return LOADING;
  }

  /**
   * Any data command may depend on the cluster version, for example through a script or a transaction. They wait for it
   * only until the node has served one, so that the end of an upgrade pauses no running traffic.
   */
  #holdFirstDataForVersion(session: Session, request: Request, command: Request): 'held' | null {
    if ((this.#serverGate.bits & SERVER_GATE.firstData) === 0 || command.entry.data === null) return null;
    if (holdsForVersion(session, request.argv)) return 'held';
    this.#serverGate.endFirstData();
    return null;
  }

  /** Checks `part`, which is the request or the command that it wraps. */
  #versionObjection(session: Session, request: Request, part: Request, gate: number): Objection {
    if ((gate & (ENTRY.versioned | ENTRY.wraps)) === 0) return null;
    const { entry, argv } = part;
    if (!lacksFeature(this.#context.cluster, featureOf(entry), argv)) return null;
    return holdsForVersion(session, request.argv) ? 'held' : tooEarly(entry.spec.name);
  }

  #holdIfEarly(session: Session, { entry, argv }: Request, gate: number): 'held' | null {
    if ((gate & SERVER_GATE.paused) !== 0 && this.#isPaused(session, entry, argv))
      return hold(session, argv, STALL.paused);
    return (gate & GATE.multi) !== 0 && isEarlyInMulti(session, entry, argv)
      ? hold(session, argv, STALL.earlier)
      : null;
  }

  #isPaused(session: Session, entry: CommandEntry, argv: readonly Buffer[]): boolean {
    const { pause } = this.#context;
    if (pause.mode === 'all') return true;
    if (pause.isOnlyForSwitchover && session.ignoresSwitchover) return false;
    const isWrite = (call: Request): boolean =>
      call.entry.spec.mayReplicate || mayWrite(this.#context, call.entry, call.argv);
    if ((entry.bits & ENTRY.exec) !== 0) return session.transaction?.queued.some(isWrite) === true;
    if (entry.session?.commits === true) return (session.openTransaction?.status().writes ?? 0) > 0;
    return isWrite({ entry, argv });
  }

  #leaseRefusal(session: Session, command: Request, gate: number): ErrorReply | null {
    if ((command.entry.bits & ENTRY.write) === 0) return null;
    const isAlone = (gate & (GATE.multi | GATE.open | ENTRY.wraps)) === 0;
    return admitLeaseRequest(session, command, isAlone);
  }
}

function connectionObjection(session: Session, { entry: { bits }, argv }: Request, gate: number): Objection {
  if ((gate & GATE.ending) !== 0 || session.keptLeases?.closeIfOverdue() === true) return 'held';
  if ((gate & GATE.rated) !== 0 && session.allowance?.takeToken(session) === false)
    return hold(session, argv, STALL.rate);
  if ((gate & GATE.unauthenticated) !== 0 && (bits & ENTRY.noAuth) === 0) return NO_AUTH;
  return (gate & GATE.multi) !== 0 && (bits & ENTRY.noMulti) !== 0 ? NOT_ALLOWED_IN_MULTI : null;
}

function rightsRefusal(session: Session, { entry, argv }: Request, gate: number): ErrorReply | null {
  return (gate & GATE.restricted) === 0 ? null : accessRefusal(session, entry, argv);
}

function subscriberRefusal(session: Session, { entry }: Request, gate: number): ErrorReply | null {
  const isSubscribed = (gate & GATE.subscribed) !== 0 && session.protocol === 2;
  return isSubscribed && entry.session?.runsWhileSubscribed !== true ? onlySubscribeAllowed(entry.fullName) : null;
}

function isEarlyInMulti(session: Session, { bits, session: own }: CommandEntry, argv: readonly Buffer[]): boolean {
  // Like a PUBLISH outside MULTI, an EXEC that publishes runs after the session's earlier changes.
  if ((bits & ENTRY.exec) !== 0)
    return session.transaction?.isPublishing === true && session.isTooEarly(ENTRY.publishing);
  // The commands after a SELECT are queued before it takes effect.
  return own?.databaseOf !== undefined && !session.tryEnterClass(own.databaseOf(argv) ?? session.database);
}

function featureOf({ data, session }: CommandEntry): FeatureOf | null {
  return (data ?? session)?.featureOf ?? null;
}

function hold(session: Session, argv: readonly Buffer[], reason: number): 'held' {
  session.park(argv, reason);
  return 'held';
}
