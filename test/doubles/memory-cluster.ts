/**
 * A cluster of one partition for tests of the server: a map of strings. It evaluates at once, and answers when the test
 * says so. `hold` delays completions, `release` completes them in any order; held work shows whether it was cancelled.
 */
import { createHash } from 'node:crypto';
import type { Slot, Timestamp } from '../../src/base/ids.ts';
import { silentLogger } from '../../src/base/log.ts';
import type { Timers } from '../../src/base/platform.ts';
import type { Cluster, OpenTransaction, ScriptCatalog, TextCatalog } from '../../src/cluster/api.ts';
import type {
  DiskStatus,
  EphemeralStatus,
  HistoryReport,
  NodeDescription,
  PartitionDescription,
  ReplicaStatus,
  ScrubReport,
} from '../../src/cluster/status.ts';
import type { Call, WatchedKey } from '../../src/commands/framework/call.ts';
import { Settings } from '../../src/config/live.ts';
import { type Feature, VERSIONS, versionNumbered } from '../../src/cluster/versions.ts';
import type { QuickRead, Work, WriteMark } from '../../src/cluster/work.ts';
import type { HoldsApi } from '../../src/cluster/holds.ts';
import { ReplicatedFunctions } from '../../src/cluster/metadata/function-catalog.ts';
import { SlowScriptReports } from '../../src/cluster/members/slow-scripts.ts';
import { ClientQueries } from '../../src/cluster/members/client-queries.ts';
import { NodeDiscovery } from '../../src/cluster/members/discovery.ts';
import { Messenger } from '../../src/cluster/messenger.ts';
import { MessageBus } from '../../src/cluster/pubsub/message-bus.ts';
import type { KeyspaceCounts } from '../../src/commands/framework/keyspace-counts.ts';
import type { DataCommand } from '../../src/commands/framework/spec.ts';
import { EventDemand } from '../../src/partition/evaluate/event-demand.ts';
import { KeyspaceStats } from '../../src/partition/evaluate/keyspace-stats.ts';
import { encodeReply } from '../../src/resp/encode.ts';
import { NOT_BUSY, UNBLOCKED } from '../../src/resp/errors.ts';
import { EncodedReply, ErrorReply, NULL_ARRAY, type Reply, ReplyError } from '../../src/resp/reply.ts';
import type { TransactionOptions } from '../../src/txn/interactive/interactive.ts';
import { TransactionStats } from '../../src/txn/transaction-stats.ts';
import { MemoryChanges } from './memory-changes.ts';

/** The keys as the double's commands see them, instead of a view. */
export interface MemoryKeyspace {
  get(database: number, key: string): string | undefined;
  set(database: number, key: string, value: string): void;
  remove(database: number, key: string): boolean;
  version(database: number, key: string): number;
}

/** A data command of the double: it runs on the map. */
export type MemoryCommand = DataCommand & {
  readonly onMap: (keys: MemoryKeyspace, argv: readonly string[], database: number) => Reply;
  /** The work stays parked until `unpark`. */
  readonly parks?: boolean;
};

export class MemoryCluster implements Cluster {
  readonly clusterId = 'c'.repeat(40);
  readonly version = 5;
  isReady = true;
  isRestoring = false;
  hasCaughtUp = true;
  lags = [];
  /** Submitted and not yet completed, in order of submission. */
  readonly held: { readonly work: Work; readonly reply: Reply }[] = [];
  readonly parked: Work[] = [];
  readonly cancelled: Work[] = [];
  submitted = 0;
  isHolding = false;
  /** Completes with encoded replies, like those of a leader on another node. */
  isRemote = false;
  /** The reply to every work, instead of an evaluation. */
  failure: Reply | null = null;
  /** Thrown by `submit`, once. */
  bug: Error | null = null;
  replicas = 2;
  readonly waits: { readonly mark: WriteMark; readonly count: number; readonly timeoutMs: number }[] = [];
  nodeList: NodeDescription[];
  partitionList: PartitionDescription[];

  disk: DiskStatus = { level: 'ok', totalBytes: 0, freeBytes: 0, reserveBytes: 0, ballastBytes: 0 };
  health: Cluster['health'] = { state: 'ok', syncMs: 0 };
  ephemeral: EphemeralStatus = { generation: 0, voters: [], leader: 0, usedBytes: 0, isRestoring: false };

  readonly scrub: { readonly report: ScrubReport } = {
    report: {
      rounds: 2,
      ranges: 9,
      records: 800,
      incompleteRanges: 1,
      mismatches: 0,
      undecided: 0,
      condemned: 0,
      lastRoundAtMs: 1_700_000_000_500,
    },
  };

  readonly #values = new Map<string, { value: string; version: number }>();
  #version = 1000;
  readonly #scripts = new Map<string, Buffer>();
  /** Scripts that other nodes know, but this node's copy of the catalogue does not. */
  readonly remoteScripts = new Map<string, Buffer>();
  scriptLoads = 0;
  /** Script operations wait for this. */
  scriptGate: Promise<void> = Promise.resolve();

  readonly #timers: Timers;

  readonly pubsub: MessageBus;
  readonly discovery: NodeDiscovery;
  readonly peerClients: ClientQueries;
  readonly longSteps = { announce: (): null => null, expect: (): void => undefined };
  readonly slowScripts: SlowScriptReports;
  readonly changes = new MemoryChanges();
  /** The settings of the server above this double. */
  nodeSettings = new Settings();
  readonly settings: Cluster['settings'] = {
    set: (changes) => Promise.resolve(this.nodeSettings.set([...changes])),
    fileWasRewritten: () => Promise.resolve(),
  };

  constructor(timers: Timers) {
    this.#timers = timers;
    const messenger = new Messenger(
      { timers, clock: { monotonicMs: () => 0, wallMs: () => 0 } },
      { begin: () => null, end: () => undefined, flush: () => undefined },
    );
    this.discovery = new NodeDiscovery(messenger, 1, () => 0);
    this.peerClients = new ClientQueries(messenger);
    this.slowScripts = new SlowScriptReports(messenger);
    this.pubsub = new MessageBus({
      messenger,
      log: silentLogger,
      node: 1,
      eventDemand: new EventDemand(),
    });
    this.nodeList = [memoryNode(1, true)];
    this.partitionList = [{ id: 1, firstSlot: 0, lastSlot: 16_383, replicas: [1], leader: 1, term: 3 }];
  }

  get isVersionRising(): boolean {
    return this.nodeList.every(({ newestVersion }) => newestVersion > this.version);
  }

  finalizeUpgrade = (): Promise<void> => Promise.resolve();

  hasFeature(feature: Feature): boolean {
    return versionNumbered(VERSIONS, this.version).features.includes(feature);
  }

  get self(): NodeDescription {
    const self = this.nodeList.find((node) => node.isSelf);
    if (self === undefined) throw new Error('no node is this one');
    return self;
  }

  delayRetries(): void {
    // The double never repeats a request.
  }

  pauseExpiry(): void {
    // The double deletes nothing in the background.
  }

  nodes(): readonly NodeDescription[] {
    return this.nodeList;
  }

  partitions(): readonly PartitionDescription[] {
    return this.partitionList;
  }

  readonly transactionStats = new TransactionStats();
  /** The options of each transaction that was begun. */
  readonly begun: TransactionOptions[] = [];

  /** Runs its commands at once, and commits nothing. */
  beginTransaction(options: TransactionOptions, mark: WriteMark): OpenTransaction {
    this.begun.push(options);
    let state: 'open' | 'expired' = 'open';
    return {
      name: '1.2.3',
      memoryBytes: 0,
      run: (call, protocol) =>
        new Promise((complete) => {
          this.submit({ call, transaction: null, protocol, isNoTouch: false, deadlineMs: 0, mark, complete });
        }),
      publish: () => null,
      commit: () => Promise.resolve(4096),
      rollback: () => {
        state = 'expired';
        this.rolledBack++;
      },
      status: () => ({ ...options, name: '1.2.3', state, leftMs: options.timeoutMs, reads: 1, writes: 2 }),
    };
  }

  rolledBack = 0;

  partitionOfSlot(slot: Slot): PartitionDescription {
    const found = this.partitionList.find(({ firstSlot, lastSlot }) => slot >= firstSlot && slot <= lastSlot);
    if (found === undefined) throw new Error(`slot ${slot} lies in no partition`);
    return found;
  }

  readonly reports: Cluster['reports'] = { attach: () => undefined, ask: () => Promise.resolve(null) };

  /** Its topology never changes; test/node tests that with complete nodes. */
  readonly rebalancing = {
    ...Object.fromEntries(
      'remove drain replace activate move replicate split merge transfer pauseBalancer unpin'
        .split(' ')
        .map((change) => [change, () => Promise.resolve()]),
    ),
    requestRates: new Map(),
    balancePlan: () => ({ state: 'balanced', steps: [], postponed: [] }),
    placementOf: () => ({ state: 'steady', factor: 3, isPinned: false, load: undefined }),
  } as unknown as Cluster['rebalancing'];

  replicaStatus(): readonly ReplicaStatus[] {
    return this.partitionList.map(({ id, leader, term }) => ({
      group: id,
      role: 'leader',
      leader,
      term,
      commitIndex: 10,
      appliedIndex: 9,
      lastIndex: 11,
      logBytes: 100,
      residentKeys: this.#values.size,
      keyCount: 0,
      residentKeyCounts: [],
      residentBytes: 1000,
      isQuarantined: false,
      wallAheadMs: 0,
    }));
  }

  get residentBytes(): number {
    return this.replicaStatus().reduce((sum, { residentBytes }) => sum + residentBytes, 0);
  }

  readonly load = {
    baseLatencyMs: 0,
    roundTripsMs: new Map(),
    batchCount: 1,
    progressMs: -Infinity,
    report: (): void => undefined,
  };

  submit(work: Work): void {
    this.submitted++;
    if (this.bug !== null) {
      const { bug } = this;
      this.bug = null;
      throw bug;
    }
    if (work.call !== null && memoryCommandOf(work.call).parks === true) {
      this.parked.push(work);
      return;
    }
    if (work.mark.sessionOrder === 0) work.mark.joinSessionOrder(++this.#sessionOrders);
    this.#author = work.mark.authorAt(this.self.id);
    const answer = this.failure ?? this.#evaluate(work);
    this.#author = 0;
    const reply = this.isRemote ? new EncodedReply(encodeReply(answer, work.protocol)) : answer;
    if (this.isHolding) this.held.push({ work, reply });
    else work.complete(reply);
  }

  #sessionOrders = 0;
  /** Who changes keys now: see KeyChange. */
  #author = 0;

  /** Reads are answered within `answerAtOnce` instead of as work. */
  answersAtOnce = false;

  answerAtOnce(read: QuickRead): Reply | undefined {
    return this.answersAtOnce && read.mark.underWay === 0 && !this.isHolding ? this.#run(read) : undefined;
  }

  /** Completes held work; `positions` are indices into `held`, default all in order. */
  release(positions: readonly number[] = this.held.map((_, i) => i)): void {
    const chosen = positions.map((i) => this.held[i]);
    for (const item of chosen) {
      if (item === undefined) throw new Error('no such held work');
      this.held.splice(this.held.indexOf(item), 1);
      item.work.complete(item.reply);
    }
  }

  unpark(reply: Reply): void {
    this.parked.shift()?.complete(reply);
  }

  cancel(work: Work): void {
    this.cancelled.push(work);
    const parked = this.parked.indexOf(work);
    if (parked !== -1) this.parked.splice(parked, 1);
  }

  unblock(work: Work, how: 'timeout' | 'error'): Promise<boolean> {
    const parked = this.parked.indexOf(work);
    if (parked === -1) return Promise.resolve(false);
    this.parked.splice(parked, 1);
    work.complete(how === 'error' ? UNBLOCKED : NULL_ARRAY);
    return Promise.resolve(true);
  }

  readonly calls: Cluster['calls'] = this;

  keyspaceCounts({ database }: { readonly database: number }): Promise<KeyspaceCounts> {
    const keys = [...this.#values.keys()].filter((key) => key.startsWith(`${database}/`)).length;
    return Promise.resolve({ keys, expiring: 0, averageTtlMs: 0, expiringHashes: 0 });
  }

  readonly keyspaceStats = new KeyspaceStats();
  readonly dataSize = { state: 'off', bytes: 0, limitBytes: 0 } as const;

  waitForReplicas(mark: WriteMark, count: number, timeoutMs: number): Promise<number> {
    this.waits.push({ mark, count, timeoutMs });
    return new Promise((resolve) => {
      if (count <= this.replicas) resolve(this.replicas);
      else if (timeoutMs > 0) this.#timers.after(timeoutMs, () => resolve(this.replicas));
    });
  }

  readonly historyReport: HistoryReport = { isKept: false, floor: 0, heldFloor: 0 };
  readonly holds: HoldsApi = {
    acquire: () => Promise.resolve({ id: 7, at: 5 }),
    renew: () => Promise.resolve(true),
    release: () => Promise.resolve(true),
    list: () => Promise.resolve([{ id: 7, holder: 'me', at: 5, ttlMs: 1_000 }]),
  };

  readonly backups: Cluster['backups'] = {
    timestamp: () => Promise.resolve(5),
    page: () => Promise.resolve({ next: '0', entries: new Uint8Array(0) }),
    changes: () => Promise.resolve({ next: '0', entries: new Uint8Array(0) }),
  };

  historyFloor(): Promise<Timestamp> {
    return Promise.resolve(0);
  }

  killScripts(): Promise<Reply> {
    return Promise.resolve(NOT_BUSY);
  }

  latestTimestamp(): Promise<Timestamp> {
    return this.timestamp();
  }

  keptTimestamp(_keepMs: number, onChosen: () => void): Promise<Timestamp> {
    onChosen();
    return this.timestamp();
  }

  timestamp(): Promise<Timestamp> {
    return Promise.resolve(this.#version);
  }

  readonly scripts: ScriptCatalog = {
    report: { count: 0, memoryBytes: 0 },
    get: (sha) => this.#scripts.get(sha),
    find: async (sha) => {
      await this.scriptGate;
      const body = this.#scripts.get(sha) ?? this.remoteScripts.get(sha);
      if (body !== undefined) this.#scripts.set(sha, body);
      return body;
    },
    load: async (body) => {
      await this.scriptGate;
      this.scriptLoads++;
      const sha = createHash('sha1').update(body).digest('hex');
      this.#scripts.set(sha, Buffer.from(body));
      return sha;
    },
    loadEverywhere: (body) => this.scripts.load(body),
    exists: (shas) => Promise.resolve(shas.map((sha) => this.#scripts.has(sha))),
    flush: () => {
      this.#scripts.clear();
      return Promise.resolve();
    },
  };

  /** Changes of other nodes come by `replace`, too. */
  readonly users = {
    revision: 0,
    text: '',
    onChange: (): void => undefined,
    refresh: (): Promise<void> => Promise.resolve(),
    replace: async (revision: number, text: string): Promise<boolean> => {
      await Promise.resolve();
      if (revision !== this.users.revision) return false;
      this.users.revision++;
      this.users.text = text;
      this.users.onChange();
      return true;
    },
  } satisfies TextCatalog;

  readonly functionText = {
    revision: 0,
    text: '',
    isCurrent: true,
    refreshes: 0,
    refresh: (): Promise<void> => {
      this.functionText.refreshes++;
      return Promise.resolve();
    },
    replace: (revision: number, text: string): Promise<boolean> => {
      if (revision !== this.functionText.revision) return Promise.resolve(false);
      this.functionText.revision++;
      this.functionText.text = text;
      return Promise.resolve(true);
    },
  };
  readonly functions = new ReplicatedFunctions(this.functionText);

  readonly keyspace: MemoryKeyspace = {
    get: (database, key) => this.#values.get(`${database}/${key}`)?.value,
    set: (database, key, value) => {
      this.#values.set(`${database}/${key}`, { value, version: ++this.#version });
      this.changes.key(key, { database, by: this.#author });
    },
    remove: (database, key) => {
      const isThere = this.#values.delete(`${database}/${key}`);
      if (isThere) this.changes.key(key, { database, by: this.#author });
      return isThere;
    },
    version: (database, key) => this.#values.get(`${database}/${key}`)?.version ?? 0,
  };

  #evaluate(work: Work): Reply {
    const { call, transaction } = work;
    if (call !== null) return this.#run(call);
    if (transaction === null) throw new Error('work holds a call or a transaction');
    if (transaction.watched.some((watched) => this.#hasMoved(watched))) return null;
    return transaction.calls.map((inner) => this.#run(inner));
  }

  #hasMoved({ database, key, version }: WatchedKey): boolean {
    return this.keyspace.version(database, key.toString('latin1')) !== version;
  }

  #run(call: Call): Reply {
    try {
      return memoryCommandOf(call).onMap(
        this.keyspace,
        call.argv.map((argument) => argument.toString('latin1')),
        call.database,
      );
    } catch (error) {
      if (error instanceof ReplyError) return error.reply;
      throw error;
    }
  }
}

export function memoryNode(id: number, isSelf: boolean): NodeDescription {
  return {
    id,
    name: `n${id}`,
    hexId: String(id).repeat(40),
    clientHost: '10.0.0.1',
    clientPort: 7000 + id,
    clientHostname: '',
    isAnnounced: false,
    clusterPort: 7100 + id,
    isSelf,
    isConnected: true,
    state: 'active',
    zone: '',
    newestVersion: 5,
  };
}

function memoryCommandOf(call: Call): MemoryCommand {
  const { command } = call;
  if ('onMap' in command) return command as MemoryCommand;
  // Some session commands send real data commands, such as SCAN. test/node tests them with complete nodes.
  return { ...command, onMap: () => new ErrorReply(`ERR ${command.name} is no command of the double`) };
}
