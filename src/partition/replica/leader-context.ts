/**
 * Presents a replica to the code that runs only while it leads (leader/leader-host.ts explains each member).
 *
 * Hot path: the leader reads these getters for each request and each batch.
 */
import { type GroupId, type LogIndex, METADATA_GROUP, type NodeId, SLOT_COUNT, type Term } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Clock, Random } from '../../base/platform.ts';
import { tagOfSlot } from '../../base/slots.ts';
import type { Announcement } from '../../commands/framework/publication.ts';
import type { RaftCore } from '../../raft/core.ts';
import type { ConfState } from '../../raft/types.ts';
import type { DataSnapshot, DataStore, RecordRange } from '../../storage/data/types.ts';
import { LogPressure } from '../leader/flow/log-pressure.ts';
import { Leadership, type LeadingReplica } from '../leader/leadership.ts';
import type { PartitionTime } from '../partition-time.ts';
import type { PartitionState } from '../records/partition-state.ts';
import { partitionRange } from '../records/ranges.ts';
import type { RequestLedger } from '../records/request-ledger.ts';
import type { WallTime } from '../wall-time.ts';
import type { Applier } from './applier.ts';
import type { CommittedEntries } from './committed-entries.ts';
import type { DataReplacement } from './data-replacement.ts';
import type { LogWindow } from './log-window.ts';
import { isSoleMember } from './member-changes.ts';
import type { Quiescence } from './quiescence.ts';
import type { ReplicaDisk } from './replica-disk.ts';
import { lacksReplicas } from './replica-minimum.ts';
import type { NodeServices, ReplicaOptions } from './replica-host.ts';
import { whenAppliedExactly } from './scrub-point.ts';
import type { CommandFeature } from '../../commands/framework/features.ts';

interface LeaderParts {
  readonly applier: Applier;
  readonly window: LogWindow;
  readonly replacement: DataReplacement;
  readonly commits: CommittedEntries;
  readonly quiescence: Quiescence;
  readonly time: PartitionTime;
  readonly wallTime: WallTime;
  readonly disks: ReplicaDisk | undefined;
  readonly wake: () => void;
  readonly isListed: () => boolean;
  readonly servingChanged: (isServing: boolean) => void;
}

export class LeaderContext implements LeadingReplica {
  readonly group: GroupId;
  readonly node: NodeId;
  readonly core: RaftCore;
  readonly slots: ReplicaOptions['slots'];
  readonly slotOf: ReplicaOptions['slotOf'];
  readonly transactionTag: string;
  readonly reader: ReplicaOptions['reader'];
  readonly scanner: ReplicaOptions['scanner'];
  readonly ephemeral: ReplicaOptions['ephemeral'];
  readonly data: DataStore;
  readonly budget: NodeServices['budget'];
  readonly dataLimit: NodeServices['dataLimit'];
  readonly order: NodeServices['order'];
  readonly keyspaceStats: NodeServices['keyspaceStats'];
  readonly redlockDetector: NodeServices['redlockDetector'];
  readonly eventDemand: NodeServices['eventDemand'];
  readonly encodingLimits: NodeServices['encodingLimits'];
  readonly onceRecordsMax: NodeServices['onceRecordsMax'];
  readonly lockRecordsMax: NodeServices['lockRecordsMax'];
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly time: PartitionTime;
  readonly wallTime: WallTime;
  readonly disks: ReplicaDisk | undefined;
  readonly wake: () => void;
  readonly pressure: LogPressure;
  readonly leadership: Leadership;
  readonly #services: NodeServices;
  readonly #parts: LeaderParts;
  readonly #commandTimeoutMs: () => number;
  #members: { readonly confState: ConfState; readonly isSole: boolean } | null = null;

  constructor(services: NodeServices, options: ReplicaOptions, parts: LeaderParts) {
    this.#services = services;
    this.#parts = parts;
    this.group = options.group;
    this.node = services.node;
    this.core = options.core;
    this.slots = options.slots;
    this.slotOf = options.slotOf;
    this.transactionTag = options.slots.first < SLOT_COUNT ? tagOfSlot(options.slots.first) : '';
    this.#commandTimeoutMs = options.commandTimeoutMs;
    this.reader = options.reader;
    this.scanner = options.scanner;
    this.ephemeral = options.ephemeral;
    this.data = services.data;
    this.budget = services.budget;
    this.dataLimit = options.group === METADATA_GROUP ? undefined : services.dataLimit;
    this.order = options.group === METADATA_GROUP ? undefined : services.order;
    this.keyspaceStats = services.keyspaceStats;
    this.redlockDetector = services.redlockDetector;
    this.eventDemand = services.eventDemand;
    this.encodingLimits = services.encodingLimits;
    this.onceRecordsMax = services.onceRecordsMax;
    this.lockRecordsMax = services.lockRecordsMax;
    this.clock = services.clock;
    this.random = services.random;
    this.log = services.log;
    this.time = parts.time;
    this.wallTime = parts.wallTime;
    this.disks = parts.disks;
    this.wake = parts.wake;
    this.pressure = new LogPressure({
      clock: services.clock,
      core: options.core,
      applier: parts.applier,
      window: parts.window,
      space: parts.disks?.space,
      budget: services.budget,
      logBudget: services.logBudget,
      flow: options.group === METADATA_GROUP ? undefined : services.flow,
      noteProgress: () => this.noteProgress(),
    });
    this.leadership = new Leadership(this, options);
  }

  get baseLatencyMs(): number {
    return this.#services.load?.baseLatencyMs ?? 0;
  }

  get commandTimeoutMs(): number {
    return this.#commandTimeoutMs();
  }

  get lacksReplicas(): boolean {
    const { replicaMinimum } = this.#services;
    return replicaMinimum !== undefined && lacksReplicas(replicaMinimum, this.core);
  }

  get isExpiryPaused(): boolean {
    return this.#services.isExpiryPaused?.() === true && this.group !== METADATA_GROUP;
  }

  get term(): Term {
    return this.core.term;
  }

  get range(): RecordRange {
    return partitionRange(this.slots);
  }

  get isListed(): boolean {
    return this.#parts.isListed();
  }

  get isQuarantined(): boolean {
    return this.#parts.replacement.isQuarantined;
  }

  get isSoleMember(): boolean {
    const { confState } = this.core;
    if (confState !== this.#members?.confState)
      this.#members = { confState, isSole: isSoleMember(this.core, this.node) };
    return this.#members.isSole;
  }

  get lastIndex(): LogIndex {
    return this.core.lastIndex;
  }

  get commitIndex(): LogIndex {
    return this.core.commitIndex;
  }

  get appliedIndex(): LogIndex {
    return this.#parts.applier.index;
  }

  get appliedState(): PartitionState {
    return this.#parts.applier.state;
  }

  prioritizeUpTo(index: LogIndex): void {
    this.#parts.applier.prioritizeUpTo(index);
  }

  hurryApplier(): void {
    this.#services.applyPace.hurry();
  }

  hasFeature(feature: CommandFeature): boolean {
    return this.#services.hasFeature(feature);
  }

  get isReported(): boolean {
    return this.#parts.commits.onCommit !== null;
  }

  get graceUntilMs(): number {
    return this.#services.lastProgressMs(this.group) + this.commandTimeoutMs;
  }

  noteProgress(): void {
    this.#services.noteProgress(this.group);
  }

  get isLeaseValid(): boolean {
    return this.leadership.isLeaseValid;
  }

  get isActive(): boolean {
    return this.leadership.isActive;
  }

  isQuorumWith(node: NodeId): boolean {
    return this.core.isQuorumWith(node);
  }

  propose(entry: Uint8Array): LogIndex {
    this.#parts.quiescence.used();
    const index = this.core.propose(entry);
    this.#services.logBudget.proposed(entry.length);
    this.disks?.space.spend(entry.length);
    return index;
  }

  publish(announcements: readonly Announcement[]): void {
    this.#services.publish(announcements);
  }

  announce(index: LogIndex, term: Term, announcements: readonly Announcement[]): void {
    this.#parts.commits.announcements.add({ index, term, announcements });
  }

  wakeAt(atMs: number): void {
    this.#parts.quiescence.dueAt(atMs);
    this.#services.wakeAt(atMs);
  }

  transactionOpened(): void {
    this.#services.transactionOpened();
  }

  snapshotAt(index: LogIndex, taken: (snapshot: DataSnapshot | null) => void): void {
    const { group, data, isQuarantined } = this;
    const replica = { group, data, isQuarantined, applier: this.#parts.applier };
    whenAppliedExactly(replica, index, (found) => taken(found?.snapshot ?? null));
  }

  fillLedger(ledger: RequestLedger): void {
    this.#parts.window.fillLedger(ledger);
  }

  servingChanged(isServing: boolean): void {
    this.#parts.quiescence.used();
    this.#parts.servingChanged(isServing);
  }
}
