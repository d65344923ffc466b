/**
 * The state of a client that its commands read and change. The dispatcher tests the bits of GATE once per command, to
 * learn whether it may take the fast path.
 */
import type { Timestamp } from '../../base/ids.ts';
import type { WatchedKey } from '../../commands/framework/call.ts';
import { clientText } from '../../values/locks/client.ts';
import type { Connection } from '../../base/platform.ts';
import type { OpenTransaction } from '../../cluster/api.ts';
import type { PartitionDescription } from '../../cluster/status.ts';
import { type Work, WriteMark } from '../../cluster/work.ts';
import type { Protocol } from '../../resp/reply.ts';
import type { User } from '../access/users.ts';
import type { ServerContext } from '../context.ts';
import { ARGUMENT_BYTES, COMMAND_BYTES } from '../limits.ts';
import type { Subscriptions } from '../pubsub/subscriptions.ts';
import type { ClientTracking } from '../tracking/client-tracking.ts';
import type { KeptLeases } from './kept-leases.ts';
import type { QueuedTransaction } from './queued-transaction.ts';

/** Per-session reasons to leave the dispatcher's fast path; the bits are disjoint from SERVER_GATE. */
export const GATE = {
  unauthenticated: 1,
  multi: 2,
  reply: 4,
  ending: 8,
  open: 16,
  asOf: 32,
  unbegun: 64,
  restricted: 4096,
  subscribed: 128,
  tracking: 8192,
  /** Its user has a limit on commands per second. */
  rated: 16384,
  /** SCRIPT DEBUG was refused, and no script has been sent since. */
  debugging: 32768,
  /** It has asked for a lease with KEEPALIVE. */
  keeping: 65536,
} as const;

const WATCHED_KEY_BYTES = COMMAND_BYTES + ARGUMENT_BYTES;

/** The caller of a command that describes the node: a session or a script. */
export interface Asker {
  readonly context: ServerContext;
  readonly isClusterClient: boolean;
}

export abstract class SessionState implements Asker {
  abstract readonly id: number;
  readonly context: ServerContext;
  readonly connection: Connection;
  protocol: Protocol = 2;
  database = 0;
  #name = '';
  /** AUTH or HELLO has failed at least once. */
  hasFailedAuthentication = false;
  libraryName = '';
  libraryVersion = '';
  /** CLIENT CAPA REDIRECT. Any node serves any request, so only the filters of CLIENT LIST and KILL use it. */
  followsRedirects = false;
  transaction: QueuedTransaction | null = null;
  #watched: readonly WatchedKey[] = [];
  #watchedBytes = 0;
  /** KAHUNA.TX: data commands run inside it. */
  openTransaction: OpenTransaction | null = null;
  /** The steps of the last work that the running command has submitted in the background, for the slow log. */
  backgroundTrace: Work['trace'] = undefined;
  /**
   * MULTI inside KAHUNA.TX, or KAHUNA.TX BEGIN, was refused, and its client may have sent more commands before it could
   * know that. Those must run neither by themselves nor in another transaction on the same connection.
   */
  unbegun: 'MULTI' | 'KAHUNA.TX' | null = null;
  /** The last write of the session that was acknowledged; the cluster keeps it. */
  readonly mark = new WriteMark();
  /** WAIT, WAITAOF or KAHUNA.WATCH that has not ended; it sets and clears this. */
  replicaWait: { end(isError: boolean): void } | null = null;
  isMonitor = false;
  subscriptions: Subscriptions | null = null;
  /** CLIENT TRACKING is on. */
  tracking: ClientTracking | null = null;
  /** Null until it asks for a lease with KEEPALIVE. */
  keptLeases: KeptLeases | null = null;
  /** PUBLISH commands that are not answered. */
  publishing = 0;
  isNoEvict = false;
  isNoTouch = false;
  /** The timestamp at which its commands read (KAHUNA.ASOF); 0 = the present. */
  asOf: Timestamp = 0;
  isReadOnly = false;
  /** The client is treated as a Redis Cluster client (own-slots.ts). */
  isClusterClient = false;
  /** The client has connected to `role-port` (sentinel/role.ts). */
  isOnRolePort = false;
  /** The partitions that its last SCAN began with, if it is a cluster client. */
  scanned: readonly PartitionDescription[] | null = null;
  /** EXEC is running its session commands: they must not wait. */
  isInExec = false;
  /** Its commands run one by one (multi.ts), and are held until it ends. */
  runningTransaction: QueuedTransaction | null = null;
  /** CLIENT REPLY: 'skip' holds for the next command, 'skipping' while that one is handled. */
  replyMode: 'on' | 'off' | 'skip' | 'skipping' = 'on';
  /** The command being dispatched gets no reply. */
  isSilent = false;
  /** Bits of GATE; 0 for a plain, authenticated client. */
  gate = 0;
  #user: User;

  constructor(context: ServerContext, connection: Connection) {
    this.context = context;
    this.connection = connection;
    this.name = '';
    this.#user = context.users.default;
    this.setUser(this.#user);
  }

  get name(): string {
    return this.#name;
  }

  set name(name: string) {
    this.#name = name;
    this.mark.client = clientText(this.connection.remoteAddress, name);
  }

  get watched(): readonly WatchedKey[] {
    return this.#watched;
  }

  set watched(keys: readonly WatchedKey[]) {
    this.#watched = keys;
    this.#watchedBytes = 0;
    for (const { key } of keys) this.#watchedBytes += key.length + WATCHED_KEY_BYTES;
  }

  /** Memory that MULTI, WATCH and KAHUNA.TX hold. */
  get transactionBytes(): number {
    const queued = (this.transaction?.memoryBytes ?? 0) + (this.runningTransaction?.memoryBytes ?? 0);
    return this.#watchedBytes + queued + (this.openTransaction?.memoryBytes ?? 0);
  }

  get isAuthenticated(): boolean {
    return (this.gate & GATE.unauthenticated) === 0;
  }

  setAuthenticated(isAuthenticated: boolean): void {
    this.#setGate(GATE.unauthenticated, !isAuthenticated);
  }

  get user(): User {
    return this.#user;
  }

  setUser(user: User): void {
    this.#user = user;
    this.#setGate(GATE.restricted, user.rights !== null);
  }

  setReplyMode(mode: 'on' | 'off' | 'skip'): void {
    this.replyMode = mode;
    this.#setGate(GATE.reply, mode !== 'on');
    if (mode === 'on') this.isSilent = false;
  }

  /** Decides whether the command being dispatched gets a reply; called once per command. */
  beginReply(): void {
    if ((this.gate & GATE.reply) === 0) return;
    if (this.replyMode === 'skipping') {
      this.setReplyMode('on');
      return;
    }
    this.isSilent = true;
    if (this.replyMode === 'skip') this.replyMode = 'skipping';
  }

  setTransaction(transaction: QueuedTransaction | null): void {
    this.transaction = transaction;
    this.#setGate(GATE.multi, transaction !== null);
  }

  /** 0 = the present. */
  setAsOf(asOf: Timestamp): void {
    this.asOf = asOf;
    this.#setGate(GATE.asOf, asOf !== 0);
  }

  setOpenTransaction(transaction: OpenTransaction | null): void {
    this.openTransaction = transaction;
    this.#setGate(GATE.open, transaction !== null);
  }

  setSubscriptions(subscriptions: Subscriptions | null): void {
    this.subscriptions = subscriptions;
    this.#setGate(GATE.subscribed, subscriptions !== null);
  }

  setTracking(tracking: ClientTracking | null): void {
    this.tracking = tracking;
    this.#setGate(GATE.tracking, tracking !== null);
  }

  /** The caller closes the previous leases. */
  setKeptLeases(leases: KeptLeases | null): void {
    this.keptLeases = leases;
    this.#setGate(GATE.keeping, leases !== null);
  }

  setUnbegun(unbegun: SessionState['unbegun']): void {
    this.unbegun = unbegun;
    this.#setGate(GATE.unbegun, unbegun !== null);
  }

  setDebugging(isDebugging: boolean): void {
    this.#setGate(GATE.debugging, isDebugging);
  }

  #setGate(bit: number, isShut: boolean): void {
    this.gate = isShut ? this.gate | bit : this.gate & ~bit;
  }
}
