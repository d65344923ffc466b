/**
 * KAHUNA.WATCH: the changes of keys after a revision, each once and in order. A request names the revision up to which
 * it knows everything, so any node can answer it, at any time. Recent changes are in memory, earlier ones in the
 * history.
 *
 * The node listens to the changes of all partitions only while somebody asks.
 */
import type { Timestamp } from '../../base/ids.ts';
import { sleep } from '../../base/pause.ts';
import type { Clock, TimerHandle, Timers } from '../../base/platform.ts';
import { within } from '../../base/time/timeouts.ts';
import { databaseSwapped, fail, mustNotBeFuture, tryAgain } from '../../resp/errors.ts';
import type { ChangeFeed, FeedPage, FeedRequest, KeyChange, KeyChanges } from '../api.ts';
import type { GroupCalls } from '../requests/group-calls.ts';
import type { LiveTopology } from '../topology.ts';
import { AGAIN_MS, ChangeLog, type ChangeLogHost, positionAfter } from './change-log.ts';
import { ChangeValues } from './change-values.ts';
import { type Found, PastSearch } from './past-search.ts';
import { changesOnlyExpiry } from '../../partition/records/changes/committed-changes.ts';

/** The node stops listening this long after the last request, in ms. */
const IDLE_MS = 60_000;
/** Minimum time for a search in the history, and for a first round after a loss, in ms. */
const SEARCH_MS = 1_000;

export interface ChangeFeedHost {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly topology: Pick<LiveTopology, 'groups' | 'groupOf' | 'groupOfSlot'>;
  readonly calls: Pick<GroupCalls, 'latestTimestamp' | 'close' | 'changes' | 'revisions'>;
  readonly subscriptions: Pick<KeyChanges, 'attach'> & ChangeLogHost['subscriptions'];
}

export class ClusterChangeFeed implements ChangeFeed {
  readonly #host: ChangeFeedHost;
  #log: ChangeLog | null = null;
  #detach: (() => void) | null = null;
  readonly #past: PastSearch;
  readonly #values: ChangeValues;
  #usedMs = 0;
  #timer: TimerHandle | null = null;

  constructor(host: ChangeFeedHost) {
    this.#host = host;
    this.#values = new ChangeValues(host);
    this.#past = new PastSearch(host);
  }

  async read(request: FeedRequest): Promise<FeedPage> {
    const { clock } = this.#host;
    const startMs = clock.monotonicMs();
    const untilMs = startMs + request.waitMs;
    let { after } = request;
    const ready = this.#ready(request);
    if (ready !== null) return ready;
    if (after !== null && after > (this.#log?.latest ?? 0)) await this.#mustBeOver(after);
    const log = this.#listen(after);
    // A round at the beginning of each wait would delay the round for the next change.
    const willWait = request.waitMs > 0 && after !== null && log.isRecent && isQuiet(log, request, after);
    if (willWait) after = Math.max(after ?? 0, log.closed);
    let hasClosed = willWait || (await log.round());
    for (;;) {
      // The current revision is unknown until a round has closed everything from before this node began to listen.
      if (after === null && hasClosed && log.closed >= log.floor) return { upTo: log.closed, changes: [] };
      while (after !== null && after < log.closed) {
        const page =
          after < log.floor
            ? await this.#search(request, after, { log, untilMs: Math.max(untilMs, startMs + SEARCH_MS) })
            : live(log, request, after);
        if (page === null) return { upTo: after, changes: [] };
        if (page.changes.length > 0) return page;
        after = page.upTo;
      }
      const leftMs = untilMs - clock.monotonicMs();
      if (leftMs <= 0 && after !== null) return { upTo: after, changes: [] };
      if (leftMs <= -SEARCH_MS) fail(tryAgain('the current revision is not known'));
      // The log does not report changes below its floor.
      if (!hasClosed || after === null || after < log.floor) await sleep(this.#host, AGAIN_MS);
      else if (!(await log.changes(leftMs, (change) => concerns(request, change)))) return { upTo: after, changes: [] };
      this.#usedMs = clock.monotonicMs();
      hasClosed = await log.round();
    }
  }

  values(changes: readonly KeyChange[]): Promise<readonly (string | null)[]> {
    return this.#values.of(changes);
  }

  /** A page that is full of changes in order needs no round. */
  #ready(request: FeedRequest): FeedPage | null {
    const log = this.#log;
    const { after, countMax } = request;
    if (log === null || after === null || after >= log.closed) return null;
    const found = after < log.floor ? this.#past.found(request, after) : null;
    if (after < log.floor && found === null) return null;
    const page = found === null ? live(log, request, after) : past(found, request, after);
    if (page.changes.length < countMax) return null;
    this.#usedMs = this.#host.clock.monotonicMs();
    return page;
  }

  async #mustBeOver(at: Timestamp): Promise<void> {
    const now = await this.#host.calls.latestTimestamp();
    mustNotBeFuture(at, now);
  }

  /** Null if the search takes longer than the request waits. */
  async #search(
    request: FeedRequest,
    after: Timestamp,
    { log, untilMs }: { readonly log: ChangeLog; readonly untilMs: number },
  ): Promise<FeedPage | null> {
    const { database, filter } = request;
    const found = this.#past.find({ database, filter, after, upTo: log.closed });
    const { clock, timers } = this.#host;
    const inTime = await within(timers, Math.max(0, untilMs - clock.monotonicMs()), found, null);
    return inTime === null ? null : past(inTime, request, after);
  }

  /** `after`: the revision that the client knows. If the leaders still have all later changes, no search is needed. */
  #listen(after: Timestamp | null): ChangeLog {
    const { clock, subscriptions } = this.#host;
    this.#usedMs = clock.monotonicMs();
    if (this.#log !== null) return this.#log;
    const log = new ChangeLog(this.#host, after ?? 0);
    this.#log = log;
    this.#detach = subscriptions.attach(log);
    this.#restLater(IDLE_MS);
    return log;
  }

  #restLater(afterMs: number): void {
    this.#timer = this.#host.timers.after(afterMs, () => {
      const leftMs = this.#usedMs + IDLE_MS - this.#host.clock.monotonicMs();
      if (leftMs > 0) this.#restLater(leftMs);
      else this.close();
    });
  }

  /** Stops listening, until the next request. */
  close(): void {
    this.#timer?.cancel();
    this.#detach?.();
    this.#log = null;
    this.#past.clear();
  }
}

/** True for changes that the request asks for, and for those that end it. */
function concerns({ database, filter, omitsExpiry = false }: FeedRequest, change: KeyChange): boolean {
  if (change.kind === 'swapped') return change.database === database || change.other === database;
  if (change.database !== database && change.database !== null) return false;
  if (change.kind === 'flushed') return true;
  if (omitsExpiry && changesOnlyExpiry(change)) return false;
  return filter.isPrefix ? change.key.startsWith(filter.text) : change.key === filter.text;
}

function isQuiet(log: ChangeLog, request: FeedRequest, after: Timestamp): boolean {
  return after >= log.floor && live(log, request, after).changes.length === 0;
}

function past({ upTo, changes }: Found, request: FeedRequest, after: Timestamp): FeedPage {
  return pageOf(changes.slice(positionAfter(changes, after)), upTo, request);
}

function live(log: ChangeLog, request: FeedRequest, after: Timestamp): FeedPage {
  return pageOf(log.after(after), log.closed, request);
}

/** The first changes that the request asks for; those of one transaction stay together. */
function pageOf(ordered: Iterable<KeyChange>, upTo: Timestamp, request: FeedRequest): FeedPage {
  const changes: KeyChange[] = [];
  let end: Timestamp = 0;
  for (const change of ordered) {
    if (!concerns(request, change)) continue;
    if (change.kind === 'swapped') fail(databaseSwapped(request.database, change.timestamp));
    if (changes.length >= request.countMax && change.timestamp > end) return { upTo: end, changes };
    changes.push(change);
    // What a transaction writes after a flush has the next revision.
    end = change.timestamp + Number(change.kind === 'flushed');
  }
  return { upTo, changes };
}
