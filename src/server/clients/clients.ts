/** The registry of this node's client sessions, by id, and the operations on several of them. */
import type { NodeId } from '../../base/ids.ts';
import type { Connection } from '../../base/platform.ts';
import { Waiters } from '../../base/time/timeouts.ts';
import { hasHeadroom } from '../access/logins.ts';
import { recheck } from '../access/session-access.ts';
import type { Users } from '../access/users.ts';
import { nextClientId } from './client-ids.ts';
import { LINGER_MS } from '../limits.ts';
import type { Monitors } from '../observe/monitor.ts';
import { Session, type SessionServer } from '../session/session.ts';
import { STALL } from '../session/stall.ts';

export class Clients {
  readonly #sessions = new Map<number, Session>();
  readonly #monitors: Monitors;
  readonly #server: () => SessionServer;
  /** Sessions whose connection still exists, those that are closing too. */
  readonly #open = new Set<Session>();
  readonly #allGone = new Waiters();
  readonly #node: NodeId;
  #lastId = 0;

  /** `server` is called only when the server that holds this object is complete. */
  constructor(node: NodeId, monitors: Monitors, server: () => SessionServer) {
    this.#node = node;
    this.#monitors = monitors;
    this.#server = server;
  }

  get count(): number {
    return this.#sessions.size;
  }

  /** Includes connections that are closing, because each holds a file descriptor. */
  get openCount(): number {
    return this.#open.size;
  }

  /** `maxclients`, as far as the operating system has descriptors for them. */
  get countMax(): number {
    const { facts, settings } = this.#server();
    return Math.min(settings.values.maxclients, facts.clientsMax);
  }

  open(connection: Connection): Session {
    const context = this.#server();
    do this.#lastId = nextClientId(this.#node, this.#lastId);
    while (this.#sessions.has(this.#lastId));
    const session = new Session(context, connection, this.#lastId);
    this.#sessions.set(session.id, session);
    this.#open.add(session);
    context.stats.clientsPeak = Math.max(context.stats.clientsPeak, this.#sessions.size);
    session.tellMemory();
    connection.attach(session);
    return session;
  }

  remove(session: Session): void {
    this.#sessions.delete(session.id);
    if (session.isMonitor) this.#monitors.remove(session);
    session.context.subscribers.leave(session);
    session.context.tracking.stop(session);
  }

  get(id: number): Session | undefined {
    return this.#sessions.get(id);
  }

  all(): IterableIterator<Session> {
    return this.#sessions.values();
  }

  blockedCount(): number {
    let count = 0;
    for (const session of this.#sessions.values()) if (session.isBlocked || session.isHeldByPause) count++;
    return count;
  }

  /** Resumes the sessions that were stopped for this reason. */
  resume(reason: 'paused' | 'thawing'): void {
    for (const session of this.#sessions.values()) session.unstall(STALL[reason]);
  }

  /**
   * Users or their passwords have changed. Clients stay logged in, as in Redis, and have the new rights at once. Those
   * of a deleted user are closed. If `default` needs no password, nobody has to log in.
   */
  usersChanged(users: Users): void {
    for (const session of [...this.#sessions.values()]) {
      if (users.default.isForAll && !session.isAuthenticated && hasHeadroom(session, users.default))
        session.setAuthenticated(true);
      const user = users.get(session.user.name);
      if (user === session.user) continue;
      if (user !== undefined) {
        session.setUser(user);
        recheck(session);
      } else {
        session.expel();
      }
    }
  }

  /** Closes clients that were idle for longer than `timeout`, and those that do not read their replies. */
  sweep(nowMs: number): void {
    const context = this.#server();
    const idleMsMax = context.settings.values.timeout * 1000;
    for (const session of this.#sessions.values()) {
      const mayBeIdle = session.isMonitor || session.subscriptions !== null || (session.keptLeases?.count ?? 0) > 0;
      if (idleMsMax > 0 && session.isQuiet && !mayBeIdle && nowMs - session.lastActiveMs > idleMsMax) {
        context.stats.idleDisconnects++;
        context.log.debug('a client was closed: idle', { client: session.id });
        session.kill();
        continue;
      }
      session.checkOutput(nowMs);
      session.tellMemory();
    }
    context.clientMemory.checkLimit();
  }

  /** Ends all connections: each client may read the replies that are ready, for at most LINGER_MS. */
  async closeAll(): Promise<void> {
    const { timers } = this.#server().platform;
    for (const session of [...this.#sessions.values()]) session.shut();
    if (this.#open.size > 0) await this.#allGone.wait(timers, LINGER_MS);
    for (const session of [...this.#open]) session.connection.destroy();
  }

  /** The connection of a session is gone; nothing of it is left. */
  gone(session: Session): void {
    this.#open.delete(session);
    if (this.#open.size === 0) this.#allGone.wakeAll();
  }
}
