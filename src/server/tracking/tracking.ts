/**
 * CLIENT TRACKING: notifies clients when keys that they have read change. (Hot path: `read` runs once per read of a
 * tracking client, `changed` once per log entry while there is such a client. Without one, nothing here runs.)
 *
 * The node remembers a key before the read leaves for its leader, and the leaders of all partitions report every
 * change. So a report may come before the reply that it invalidates. Therefore each message is queued after the replies
 * to the requests that the client has sent. It cannot wait for a read that blocks (XREAD), so if it names a key of that
 * read, the key is invalidated once more after the reply.
 *
 * The keys that a script reads come with its answer (commands/scripts/read-keys.ts). Those that have changed since the
 * script left are invalidated at once, and the others are remembered.
 *
 * While the reports of a partition are incomplete, nothing that is read there is remembered, and the key is invalidated
 * at once. When reports may have been missed, the keys that were remembered before are invalidated. BCAST clients may
 * cache keys that the node has not seen them read, so they get repeated invalidations while reports are incomplete.
 *
 * Messages leave at the end of the tick, because a leader calls `changed` in the middle of a commit.
 */
import type { GroupId, NodeId, Timestamp } from '../../base/ids.ts';
import type { Timers } from '../../base/platform.ts';
import { slotOfKey } from '../../base/slots.ts';
import { Waiters } from '../../base/time/timeouts.ts';
import type { ChangeListener, Cluster, KeyChange } from '../../cluster/api.ts';
import { keyIndicesIfValid } from '../../commands/framework/key-indices.ts';
import type { ScriptReads } from '../../commands/framework/publication.ts';
import { PushReply } from '../../resp/reply.ts';
import { textAt } from '../arguments.ts';
import { ANY_SCRIPT, type CommandEntry, ENTRY } from '../command-entry.ts';
import {
  TRACKED_BYTES_MAX,
  TRACKED_KEYS_LISTED_MAX,
  TRACKED_KEYS_MAX,
  TRACKING_INVALIDATIONS_PER_TICK,
} from '../limits.ts';
import type { QueuedCommand } from '../session/queued-transaction.ts';
import type { TickMember } from '../session/tick-queue.ts';
import { ClientTracking, type TrackingClient, type TrackingOptions } from './client-tracking.ts';
import { ALL_OUTDATED, deliver, Invalidation } from './invalidation.ts';
import { Prefixes } from './prefixes.ts';
import { RecentChanges } from './recent-changes.ts';
import { TrackedKeys } from './tracked-keys.ts';

/** Time that CLIENT TRACKING ON waits until the reports of all partitions are complete, in ms. */
const COMPLETE_MS = 1_000;

export interface TrackingHost {
  readonly cluster: Pick<Cluster, 'changes' | 'partitions' | 'partitionOfSlot' | 'self'>;
  readonly timers: Timers;
  readonly tickQueue: { mark(member: TickMember): void };
  /** `tracking-table-max-keys`; 0 = no limit. */
  keysMax(): number;
  client(id: number): TrackingClient | undefined;
  readonly remoteClients: {
    /** Sends the message to a client of another node. Returns false if that cannot be reached. */
    send(id: number, message: Invalidation): boolean;
    /** The source no longer redirects to the target, which may be any id. */
    release(target: number, source: number): void;
  };
}

/** The invalidation messages for one client. */
interface Outdated {
  readonly messages: Invalidation[];
  /** Then ALL_OUTDATED comes last. */
  isAll: boolean;
}

export class Tracking implements ChangeListener, TickMember {
  isMarked = false;
  readonly #host: TrackingHost;
  readonly #clients = new Set<TrackingClient>();
  readonly #keys = new TrackedKeys();
  /** Partitions of the keys that were remembered since everything was last forgotten. */
  readonly #partitions = new Set<GroupId>();
  readonly #prefixes = new Prefixes();
  readonly #recent = new RecentChanges();
  /** By the request of a script: the id of its client, and the moment at which it left. */
  readonly #readers = new WeakMap<readonly Buffer[], string>();
  readonly #node: NodeId;
  #detach: (() => void) | null = null;
  /** No client was tracking at the last call of `tick`. */
  #isIdle = false;
  /** Callbacks that end the waits for complete reports. */
  readonly #awaiting = new Waiters();
  /** Messages that are queued at the end of this tick. */
  readonly #outdated = new Map<TrackingClient, Outdated>();
  /** Messages whose earlier replies have all been written. */
  #due: (readonly [TrackingClient, Outdated])[] = [];
  /** The last flush, or swap of databases, which all partitions report with one timestamp. */
  #partitionWideChangeAt: Timestamp = 0;

  constructor(host: TrackingHost) {
    this.#host = host;
    this.#node = host.cluster.self.id;
  }

  get clientCount(): number {
    return this.#clients.size;
  }

  get keyCount(): number {
    return this.#keys.keyCount;
  }

  /** Pairs of a key and a client. */
  get itemCount(): number {
    return this.#keys.itemCount;
  }

  get prefixCount(): number {
    return this.#prefixes.size;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Clients

  /** Null if the leaders report all changes from now on; otherwise resolves when they do, or after a time limit. */
  ready(): Promise<unknown> | null {
    this.#listen();
    return this.#isComplete() ? null : this.#awaiting.wait(this.#host.timers, COMPLETE_MS);
  }

  #listen(): void {
    this.#isIdle = false;
    this.#detach ??= this.#host.cluster.changes.attach(this);
  }

  #isComplete(): boolean {
    const { cluster } = this.#host;
    return cluster.partitions().every(({ id }) => cluster.changes.isComplete(id));
  }

  /** Begins to track, or changes the options. */
  start(client: TrackingClient, options: TrackingOptions, prefixes: readonly string[]): void {
    this.#listen();
    const tracking = client.tracking ?? new ClientTracking(options);
    if (tracking.options.redirect !== options.redirect) this.#releaseTarget(client, tracking);
    tracking.options = options;
    tracking.isRedirectBroken = false;
    if (client.tracking === null) client.setTracking(tracking);
    this.#clients.add(client);
    if (!options.isBroadcast) return;
    for (const prefix of prefixes.length === 0 ? [''] : prefixes) {
      tracking.addPrefix(prefix);
      this.#prefixes.add(prefix, client);
    }
  }

  /** The client is gone, or does not track any more. */
  stop(client: TrackingClient): void {
    const { tracking } = client;
    if (tracking === null) return;
    for (const prefix of tracking.prefixes) this.#prefixes.delete(prefix, client);
    this.#releaseTarget(client, tracking);
    client.setTracking(null);
    this.#clients.delete(client);
    this.#outdated.delete(client);
  }

  #releaseTarget(client: TrackingClient, { options: { redirect } }: ClientTracking): void {
    if (redirect !== 0) this.#host.remoteClients.release(redirect, client.id);
  }

  /** Called once a second. */
  tick(): void {
    if (this.#prefixes.size > 0 && !this.#isComplete()) this.#outdateBroadcasts();
    if (this.#clients.size > 0 || this.#detach === null) return;
    if (this.#isIdle) {
      this.#detach();
      this.#detach = null;
      this.#forget();
    }
    this.#isIdle = true;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Reads

  /**
   * The client sends a command. Must be called before the command leaves for its leader, and in the tick in which its
   * reply gets a slot in the queue. `isPresent`: it reads what is committed now, and not the past or what a transaction
   * may never commit.
   */
  command(client: TrackingClient, { entry, argv }: QueuedCommand, isPresent: boolean): void {
    if ((entry.bits & ENTRY.tracked) === 0 || client.tracking?.isReading !== true) return;
    const isScript = (entry.bits & ANY_SCRIPT) !== 0;
    if (isScript && !isPresent) this.outdateAll(client);
    else if (isScript) this.#readers.set(argv, `${client.id} ${this.#recent.now()}`);
    else for (const key of keysOf(entry, argv)) this.#read(client, key, isPresent);
  }

  /** What must be sent with a script that `command` has seen; null if its answer need not name the keys that it read. */
  readerOf(argv: readonly Buffer[]): string | null {
    return this.#readers.get(argv) ?? null;
  }

  /** A script is about to be answered. */
  scriptHasRead({ reader, keys }: ScriptReads): void {
    const [id = 0, since = 0] = reader.split(' ').map(Number);
    const client = this.#host.client(id);
    if (client?.tracking?.options.isBroadcast !== false) return;
    if (keys === null) this.outdateAll(client);
    const isOwn = (by: number): boolean => this.#isOwn(client, by);
    for (const key of keys ?? []) this.#read(client, key, !this.#recent.hasChanged(key, since, isOwn));
  }

  /** The blocking command of the client has been answered. */
  unblocked(client: TrackingClient): void {
    const { tracking } = client;
    if (tracking === null || tracking.blockedRead === null) return;
    const messages = [...tracking.blockedRead.outdated].map((key) => new Invalidation([key]));
    tracking.blockedRead = null;
    this.#sendAfterReplies(client, { messages, isAll: false });
  }

  /** `tracking-table-max-keys` has changed. */
  limitChanged(): void {
    this.#host.tickQueue.mark(this);
  }

  /** EXEC runs these commands. */
  transaction(client: TrackingClient, queued: readonly QueuedCommand[]): void {
    const { tracking } = client;
    if (tracking === null) return;
    for (const command of queued) {
      if ((command.refusal ?? null) !== null) continue;
      if (command.entry.session?.setsCaching === true) tracking.cacheNext(command.argv);
      this.command(client, command, true);
    }
  }

  #read(client: TrackingClient, key: string, isPresent: boolean): void {
    const partition = this.#partitionOf(key);
    if (!isPresent || !this.#host.cluster.changes.isComplete(partition)) {
      this.#outdate(client, new Invalidation([key]));
      return;
    }
    this.#keys.add(key, client.id);
    this.#partitions.add(partition);
    if (this.#isFull()) this.#host.tickQueue.mark(this);
  }

  #keysMax(): number {
    return Math.min(this.#host.keysMax() || TRACKED_KEYS_MAX, TRACKED_KEYS_MAX);
  }

  #isFull(): boolean {
    return this.#keys.keyCount > this.#keysMax() || this.#keys.bytes > TRACKED_BYTES_MAX;
  }

  /** Everything that the client has cached is outdated. */
  outdateAll(client: TrackingClient): void {
    // After that message, node-redis keeps the values that it is waiting for, and ignores later invalidations of their
    // keys. So those keys are invalidated first.
    for (const { entry, argv } of client.unansweredReads()) {
      for (const key of keysOf(entry, argv)) this.#outdate(client, new Invalidation([key]));
    }
    this.#outdatedOf(client).isAll = true;
  }

  #outdate(client: TrackingClient, message: Invalidation): void {
    this.#outdatedOf(client).messages.push(message);
  }

  #outdatedOf(client: TrackingClient): Outdated {
    this.#host.tickQueue.mark(this);
    let outdated = this.#outdated.get(client);
    if (outdated === undefined) {
      outdated = { messages: [], isAll: false };
      this.#outdated.set(client, outdated);
    }
    return outdated;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Changes

  changed(_partition: GroupId, changes: readonly KeyChange[]): void {
    for (const change of changes) {
      if ('key' in change) {
        this.#keyChanged(change.key, change.by ?? 0);
      } else if (change.timestamp !== this.#partitionWideChangeAt) {
        this.#partitionWideChangeAt = change.timestamp;
        this.#outdateEverything();
      }
    }
  }

  lost(partition: GroupId): void {
    this.#missed(partition);
  }

  began(partition: GroupId): void {
    this.#missed(partition);
    if (!this.#awaiting.isEmpty && this.#isComplete()) this.#awaiting.wakeAll();
  }

  /** If few keys are tracked, they are invalidated one by one, so that clients keep those of other partitions. */
  #missed(partition: GroupId): void {
    this.#recent.allChanged();
    this.#outdateBroadcasts();
    if (!this.#partitions.delete(partition)) return;
    if (this.#keys.keyCount > TRACKED_KEYS_LISTED_MAX) {
      this.#outdateEverything();
      return;
    }
    for (const key of this.#keys.names()) if (this.#partitionOf(key) === partition) this.#outdateKey(key, 0);
  }

  #partitionOf(key: string): GroupId {
    return this.#host.cluster.partitionOfSlot(slotOfKey(key)).id;
  }

  #keyChanged(key: string, by: number): void {
    this.#recent.changed(key, by);
    if (this.#prefixes.size > 0) {
      this.#prefixes.changed(key, by);
      this.#host.tickQueue.mark(this);
    }
    this.#outdateKey(key, by);
  }

  #outdateKey(key: string, by: number): void {
    const clients = this.#keys.take(key);
    if (clients.length === 0) return;
    const message = new Invalidation([key]);
    for (const id of clients) {
      const client = this.#host.client(id);
      const tracking = client?.tracking ?? null;
      if (client === undefined || tracking?.options.isBroadcast !== false) continue;
      // The next change may be another client's.
      if (this.#isOwn(client, by)) this.#keys.add(key, id);
      else this.#outdate(client, message);
    }
  }

  /** The client has made the change itself, and does not want to be notified. */
  #isOwn(client: TrackingClient, by: number): boolean {
    return by !== 0 && client.tracking?.options.isNoLoop === true && client.mark.authorAt(this.#node) === by;
  }

  #outdateEverything(): void {
    for (const client of this.#clients) this.outdateAll(client);
    this.#forget();
  }

  #forget(): void {
    this.#recent.allChanged();
    this.#keys.clear();
    this.#partitions.clear();
    this.#prefixes.forgetChanges();
  }

  #outdateBroadcasts(): void {
    if (this.#prefixes.size === 0) return;
    for (const client of this.#clients) if (client.tracking?.options.isBroadcast === true) this.outdateAll(client);
  }

  // -------------------------------------------------------------------------------------------------------------
  // The end of a turn

  endOfTick(): boolean {
    const isStillFull = this.#invalidateExcess();
    this.#prefixes.takeChanges((clients, keys) => {
      const message = new Invalidation(keys.map(([key]) => key));
      for (const client of clients) {
        const others = keys.filter(([, by]) => !this.#isOwn(client, by));
        if (others.length === keys.length) this.#outdate(client, message);
        else if (others.length > 0) this.#outdate(client, new Invalidation(others.map(([key]) => key)));
      }
    });
    for (const [client, outdated] of this.#outdated) {
      noteOvertaking(client, outdated.messages);
      this.#sendAfterReplies(client, outdated);
    }
    this.#outdated.clear();
    const due = this.#due;
    this.#due = [];
    for (const [client, { messages, isAll }] of due) {
      for (const message of messages) this.#send(client, message);
      if (isAll) this.#send(client, ALL_OUTDATED);
    }
    return isStillFull || this.#due.length > 0;
  }

  #sendAfterReplies(client: TrackingClient, outdated: Outdated): void {
    client.afterReplies(() => {
      this.#due.push([client, outdated]);
      this.#host.tickQueue.mark(this);
    });
  }

  /** Forgets keys beyond the limit. True if there are more. */
  #invalidateExcess(): boolean {
    if (!this.#isFull()) return false;
    const keysMax = this.#keysMax();
    // A few more than needed, because finding the first key of a Map is slow after many deletions.
    const wanted = keysMax - Math.floor(keysMax / SLACK);
    let count = 0;
    const wantedBytes = TRACKED_BYTES_MAX - TRACKED_BYTES_MAX / SLACK;
    for (const key of this.#keys.names()) {
      if (this.#keys.keyCount <= wanted && this.#keys.bytes <= wantedBytes) break;
      if (count++ === TRACKING_INVALIDATIONS_PER_TICK) return true;
      this.#outdateKey(key, 0);
    }
    return false;
  }

  #send(client: TrackingClient, message: Invalidation): void {
    const { tracking, protocol } = client;
    if (tracking === null) return;
    const { redirect } = tracking.options;
    if (redirect === 0) {
      if (protocol === 3) client.push(message.push);
      return;
    }
    const target = this.#host.client(redirect);
    if (target !== undefined) deliver(target, message);
    else if (tracking.isRedirectBroken || !this.#host.remoteClients.send(redirect, message))
      breakRedirect(client, tracking);
  }

  /** The node of this client has found it gone. */
  targetLost(id: number): void {
    for (const client of this.#clients) {
      const { tracking } = client;
      if (tracking?.options.redirect === id && !tracking.isRedirectBroken) breakRedirect(client, tracking);
    }
  }
}

/** Notes which keys of a blocked read the messages name. ALL_OUTDATED needs no note: `outdateAll` names those keys. */
function noteOvertaking({ tracking, blockedWork: work }: TrackingClient, messages: readonly Invalidation[]): void {
  if (tracking === null || work === null || (work.entry.bits & ENTRY.tracked) === 0) return;
  tracking.blockedRead ??= { keys: new Set(keysOf(work.entry, work.argv)), outdated: new Set() };
  const { keys, outdated } = tracking.blockedRead;
  for (const message of messages) for (const key of message.keys ?? []) if (keys.has(key)) outdated.add(key);
}

function breakRedirect(client: TrackingClient, tracking: ClientTracking): void {
  tracking.isRedirectBroken = true;
  if (client.protocol === 3) client.push(new PushReply(['tracking-redir-broken', tracking.options.redirect]));
}

const SLACK = 1024;

/** The keys that a command names; none if it is malformed, for then it reads nothing. */
function keysOf(entry: CommandEntry, argv: readonly Buffer[]): readonly string[] {
  return keyIndicesIfValid(entry.spec, argv).map((at) => textAt(argv, at));
}
