/** Deletes the old versions of a store that are not kept any more (history-keeper.ts), in short rounds. */
import { Pacer } from '../../base/pacer.ts';
import type { GroupId, LogIndex } from '../../base/ids.ts';
import type { Platform } from '../../base/platform.ts';
import { StoredDamage } from '../../storage/data/damage.ts';
import type { DataStore } from '../../storage/data/types.ts';
import type { DiskSpace } from '../../storage/space/disk-space.ts';
import { isDamage } from '../damage.ts';
import { hasSlot } from '../records/slot-spans.ts';
import type { HistoryKeeper } from './history-keeper.ts';
import type { Replica } from './replica.ts';

/** Maximum number of records that one round reads. */
const COLLECT_STEPS_MAX = 1_000;
/** Least time between two rounds, in ms, if the last one has finished its work. */
const COLLECT_GAP_MS = 250;
/** An index that is never reached. */
const NOWHERE = { index: Number.POSITIVE_INFINITY, term: Number.POSITIVE_INFINITY };
/**
 * While older versions are kept, deleting a key frees nothing. So a disk that has been low for `afterMs` keeps them
 * only for `retentionMs`. A compaction that briefly takes disk space does not last that long.
 */
const LOW_DISK_HISTORY = { afterMs: 10_000, retentionMs: 1_000 } as const;

export interface CollectorOptions {
  readonly platform: Pick<Platform, 'clock' | 'timers' | 'process'>;
  readonly data: DataStore;
  /** Absent if nothing is stored on a disk. */
  readonly space?: DiskSpace;
  /** Asks for `runDue` at this monotonic time (ms), or soon after. */
  readonly wakeAt: (atMs: number) => void;
}

export class VersionCollector {
  readonly #options: CollectorOptions;
  readonly #history: HistoryKeeper;
  readonly #replicas: ReadonlyMap<GroupId, Replica>;
  /** A sweep reads the whole store, as after each start. Without pauses, it would slow down even a few clients. */
  readonly #pace: Pacer;
  #isCollecting = false;
  /** Time of the next round; Infinity if no version can have become old. */
  #collectAtMs = Number.POSITIVE_INFINITY;
  #isClosed = false;

  constructor(options: CollectorOptions, history: HistoryKeeper, replicas: ReadonlyMap<GroupId, Replica>) {
    this.#options = options;
    this.#history = history;
    this.#replicas = replicas;
    this.#pace = new Pacer(options.platform, 'always');
  }

  /** After the replicas that the node finds at its start were opened. */
  start(): void {
    this.runAfter(0);
    for (const replica of this.#replicas.values())
      if (!this.#options.data.isSameBoot && !replica.isQuarantined) this.#reachAgain(replica, replica.core.lastIndex);
    this.#history.confirm('replicas');
  }

  /** The replica's data is damaged and must not be used. */
  quarantined(replica: Replica): void {
    this.#history.mustReach(replica.group, NOWHERE);
  }

  /** The data was replaced by a copy, which may be older. */
  rebuilt(replica: Replica): void {
    this.#reachAgain(replica, replica.core.commitIndex);
  }

  /** The holds of the group are known for certain once it has been applied to `index` (history-keeper.ts). */
  #reachAgain(replica: Replica, index: LogIndex): void {
    const { core, group, applier } = replica;
    this.#history.mustReach(group, { index, term: core.termAt(index) });
    this.#history.applied(group, applier.index, applier.term);
  }

  appliedTo({ group, applier }: Replica): void {
    this.#history.applied(group, applier.index, applier.term);
    this.runAfter(COLLECT_GAP_MS);
  }

  /** A setting of the history has changed. */
  settingsChanged(): void {
    this.#history.settingsChanged();
    this.runAfter(0);
  }

  /** The settings are those of the cluster. */
  settingsConfirmed(): void {
    if (this.#isClosed) return;
    this.#history.confirm('settings');
    this.runAfter(0);
  }

  runAfter(afterMs: number): void {
    if (!this.#options.data.hasHistory) return;
    const atMs = this.#options.platform.clock.monotonicMs() + afterMs;
    if (atMs < this.#collectAtMs) this.#collectAtMs = atMs;
    this.#options.wakeAt(this.#collectAtMs);
  }

  /** Returns when it must run next (monotonic ms). */
  runDue(): number {
    if (this.#isCollecting || this.#replicas.size === 0) return Number.POSITIVE_INFINITY;
    const nowMs = this.#options.platform.clock.monotonicMs();
    if (nowMs < this.#collectAtMs) return this.#collectAtMs;
    const { space } = this.#options;
    const { afterMs, retentionMs } = LOW_DISK_HISTORY;
    const isLow = space !== undefined && space.level !== 'ok';
    const lagMs = isLow ? Math.min(this.#history.lagMs, retentionMs) : this.#history.lagMs;
    for (const replica of this.#replicas.values()) replica.leadership.activeLeaderState()?.writeTime(lagMs);
    this.#collectAtMs = nowMs + lagMs;
    const times = [...this.#replicas.values()]
      .map((replica) => replica.applier.state.timeMs)
      .filter((time) => time > 0);
    const floor = this.#history.collectFloor(times, isLow && space.lowForMs >= afterMs ? retentionMs : undefined);
    if (floor === null) return Number.POSITIVE_INFINITY;
    this.#isCollecting = true;
    const endStep = space?.isTight === true ? undefined : this.#pace.beginStep();
    this.#options.data.collect(floor, COLLECT_STEPS_MAX).then(
      (isDone) => {
        this.#isCollecting = false;
        if (!isDone) this.runAfter(endStep?.() ?? 0);
        // Entries that were applied meanwhile have already set the next time.
        this.#options.wakeAt(this.#collectAtMs);
      },
      (error: unknown) => {
        this.#isCollecting = false;
        if (!this.#isClosed) this.#collectingFailed(error);
      },
    );
    return Number.POSITIVE_INFINITY;
  }

  /** The replica with damaged data leaves service. Its garbage is found after the rebuild. Other replicas continue. */
  #collectingFailed(error: unknown): void {
    const { process } = this.#options.platform;
    if (!isDamage(error)) {
      process.fatal('dataWrite', 'collecting old versions failed', error);
      return;
    }
    const replica = error instanceof StoredDamage ? this.#replicaOf(error.slot) : undefined;
    if (replica === undefined) {
      process.fatal('dataDamaged', 'old versions cannot be read', error);
      return;
    }
    replica.reader.fail(error);
    this.runAfter(COLLECT_GAP_MS);
  }

  #replicaOf(slot: number): Replica | undefined {
    return [...this.#replicas.values()].find(({ slots }) => hasSlot(slots, slot));
  }

  close(): void {
    this.#isClosed = true;
  }
}
