/**
 * Records commands in the statistics and the command logs, and shows them to MONITOR. (Hot path: `record` and
 * `recordSizes` run once per command. Bench: test/server/dispatch-cost.)
 */
import { bulkBytes, errorOf, type Reply } from '../../resp/reply.ts';
import { type CommandEntry, ENTRY } from '../command-entry.ts';
import type { ServerContext } from '../context.ts';
import type { ClusterSlot } from '../session/pending.ts';
import type { SessionState } from '../session/session-state.ts';
import type { Session } from '../session/session.ts';
import type { LoggedCommand } from './command-log.ts';
import { countLockRequest } from './lock-requests.ts';
import type { Monitors } from './monitor.ts';

interface RecorderContext extends ServerContext {
  readonly monitors: Monitors;
}

export class CommandRecorder {
  readonly #context: RecorderContext;

  constructor(context: RecorderContext) {
    this.#context = context;
  }

  /** Counts a command that the cluster has answered. Returns how long it took, in ms. */
  record(slot: ClusterSlot, reply: Reply): number {
    const { entry } = slot;
    const tookMs = this.recordCall(slot.session, entry, slot.argv, slot.startedMs, reply, slot.trace);
    if ((entry.bits & ENTRY.blocking) !== 0)
      countLockRequest(this.#context.cluster.keyspaceStats.locks, entry.spec, reply, slot.isBlocking ? tookMs : null);
    return tookMs;
  }

  /** Follows `record`, once the reply is known to take at most `encodedBytes` on the wire. */
  recordSizes(slot: ClusterSlot, reply: Reply, encodedBytes: number): void {
    if (this.mayBeLarge(slot.bytes, encodedBytes)) this.recordIfLarge(slot.session, slot.entry, slot.argv, reply);
  }

  /** Counts a command that ran inside EXEC, without a time of its own. */
  recordInExec(entry: CommandEntry, reply: Reply): void {
    entry.stats.calls++;
    this.#context.stats.commandsProcessed++;
    const error = errorOf(reply);
    if (error === null) return;
    entry.stats.failed++;
    this.#context.stats.recordError(error);
  }

  recordAllInExec(entries: readonly CommandEntry[], replies: readonly Reply[]): void {
    entries.forEach((entry, i) => {
      this.recordInExec(entry, replies[i] ?? null);
    });
  }

  /**
   * Shows a command once its reply has a slot in the queue, so that a client of MONITOR gets the reply before the line.
   * A data command is shown before it goes to its leader, so that a script comes before its calls; a session command
   * after it ran, as in Redis (SELECT shows the new database).
   */
  feedMonitors(session: Session, entry: CommandEntry, argv: readonly Buffer[], database = session.database): void {
    const { monitors, platform } = this.#context;
    if (monitors.count === 0 || (entry.bits & ENTRY.unmonitored) !== 0) return;
    monitors.feed(session, entry, argv, { wallMs: platform.clock.wallMs(), database });
  }

  /** Counts an answered command. Returns how long it took, in ms. */
  recordCall(
    session: SessionState,
    entry: CommandEntry,
    argv: readonly Buffer[],
    startedMs: number,
    reply: Reply,
    trace?: ClusterSlot['trace'],
  ): number {
    const { live, stats, platform } = this.#context;
    const tookMs = platform.clock.monotonicMs() - startedMs;
    const usec = tookMs * 1000;
    const error = typeof reply === 'object' ? errorOf(reply) : null;
    stats.commandsProcessed++;
    entry.stats.recordCall(usec, error !== null);
    if (error !== null) {
      stats.recordError(error);
      this.#context.audit?.failed(session, entry, error);
    }
    if (usec >= live.slowestOrdinaryUsec) this.#recordSlow({ client: session, entry, argv, trace }, usec);
    return tookMs;
  }

  /** COMMANDLOG measures the strings of a request or reply, which are never longer than its bytes on the wire. */
  mayBeLarge(requestBytes: number, encodedBytes: number): boolean {
    const { live } = this.#context;
    return requestBytes >= live.largeRequestBytes || encodedBytes >= live.largeReplyBytes;
  }

  /** Walks the request and the reply, so the hot path asks `mayBeLarge` first. */
  recordIfLarge(client: SessionState, entry: CommandEntry, argv: readonly Buffer[], reply: Reply): void {
    const { live } = this.#context;
    let sentBytes = 0;
    for (const word of argv) sentBytes += word.length;
    const receivedBytes = bulkBytes(reply);
    if (sentBytes < live.largeRequestBytes && receivedBytes < live.largeReplyBytes) return;
    // The pages of one backup would fill a whole log.
    if (entry.session?.takesLong === 'working') return;
    const { platform, settings, largeRequestLog, largeReplyLog } = this.#context;
    const command = { wallSeconds: Math.floor(platform.clock.wallMs() / 1000), entry, argv, client };
    if (sentBytes >= live.largeRequestBytes) {
      largeRequestLog.record({ ...command, amount: sentBytes }, settings.values['commandlog-large-request-max-len']);
    }
    if (receivedBytes >= live.largeReplyBytes) {
      largeReplyLog.record({ ...command, amount: receivedBytes }, settings.values['commandlog-large-reply-max-len']);
    }
  }

  #recordSlow(
    call: Pick<LoggedCommand, 'client' | 'argv' | 'trace'> & { entry: CommandEntry },
    tookUsec: number,
  ): void {
    const { client, entry, argv, trace } = call;
    // The pages of one backup would fill the whole slow log.
    if (entry.session?.takesLong === 'working') return;
    // The wait of a blocking command is no slowness, and this node cannot tell it from the rest.
    const mayWait = (entry.spec.waitMsOf?.(argv) ?? 0) > 0;
    const usec = mayWait ? 0 : tookUsec;
    const { live, platform, settings, slowLog, latency } = this.#context;
    const wallSeconds = Math.floor(platform.clock.wallMs() / 1000);
    const { 'slowlog-log-slower-than': slowUsec, 'slowlog-max-len': lengthMax } = settings.values;
    const isLogged = slowUsec >= 0 && usec >= slowUsec;
    const command = { wallSeconds, amount: usec, entry, argv, trace, client };
    if (isLogged && mayWait) slowLog.recordWoken(command, lengthMax);
    else if (isLogged) slowLog.record(command, lengthMax);
    if (live.latencyThresholdMs > 0 && usec >= live.latencyThresholdMs * 1000) {
      latency.record('command', usec / 1000, wallSeconds);
    }
  }
}
