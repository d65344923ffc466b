/**
 * Decides which past timestamps this node can read: those within the retention setting, and those that holds protect
 * (cluster/holds.ts).
 *
 * The store has one floor for all partitions of the node. It never passes
 * - the time of the partition that lags most, minus the retention. This is the time in the log, not that of a clock: so
 *   a replica collects only what follows from entries that it has applied, and the leader that accepts a hold can tell
 *   which versions no replica has collected before it applies the entry with the hold. The leader of an idle partition
 *   writes its time into the log now and then; otherwise nothing would ever become old.
 * - the oldest timestamp that any of its partitions holds, according to applied entries.
 *
 * History is kept while there is a retention, or a hold. A hold is in effect before the changes of its entry are
 * applied, because some of them may have been evaluated after it.
 *
 * Switching history off gives up all past timestamps of all partitions, so the node must be certain that there is no
 * hold. After a crash of the machine, a partition begins at its checkpoint, or where lost batches have left it. A copy
 * of another replica's data may also be older than the data that it replaces. In both cases, holds come back only when
 * their entries are applied again. Until each partition has been applied as far as it may have been before, history is
 * not switched off, and no version is collected. The same holds until the node knows the retention of its cluster.
 */
import { timestampFromMs } from '../../base/hlc.ts';
import type { GroupId, LogIndex, Term, Timestamp } from '../../base/ids.ts';
import type { CurrentSettings } from '../../config/live.ts';
import type { DataStore } from '../../storage/data/types.ts';
import { decodePartitionState } from '../records/partition-state.ts';

export type HistorySettings = CurrentSettings<'version-retention' | 'version-retention-count'>;

/** An entry of a group's log. */
export interface Extent {
  readonly index: LogIndex;
  readonly term: Term;
}

/**
 * What a node must know after its start before it gives up history. `replicas`: `mustReach` has been called for all
 * groups that need it. `settings`: the settings are those of the cluster.
 */
type Prerequisite = 'replicas' | 'settings';

/** Versions may be kept longer than the retention by this share of it, within these bounds, in ms. */
const LAG_DIVISOR = 8;
const LAG_MIN_MS = 1_000;
const LAG_MAX_MS = 600_000;

export class HistoryKeeper {
  readonly #data: DataStore;
  readonly #settings: HistorySettings;
  /** Oldest timestamp that each group holds; absent if it holds none. */
  readonly #floors = new Map<GroupId, Timestamp>();
  /** Partitions whose holds may be incomplete, and the entry up to which they must be applied. */
  readonly #behind = new Map<GroupId, Extent>();
  readonly #awaited = new Set<Prerequisite>();

  /** Starts with the holds that the store has for each group. */
  constructor(data: DataStore, settings: HistorySettings, { awaitsSettings = false } = {}) {
    this.#data = data;
    this.#settings = settings;
    if (!data.isSameBoot) this.#awaited.add('replicas');
    if (awaitsSettings) this.#awaited.add('settings');
    for (const [group, { state }] of data.recovered) {
      if (state.length === 0) continue;
      const { holds, lastTimestamp } = decodePartitionState(state);
      this.#note(group, holds.floor);
      data.changeIndex.noteRecovered(lastTimestamp);
    }
    this.settingsChanged();
  }

  /** Oldest timestamp that is held; 0 if there is no hold. */
  get heldFloor(): Timestamp {
    return this.#floors.size === 0 ? 0 : Math.min(...this.#floors.values());
  }

  /**
   * Time that a partition may be idle before its leader writes the time to the log, in ms; Infinity if nothing needs
   * it.
   */
  get lagMs(): number {
    const retentionMs = this.#settings.values['version-retention'];
    if (retentionMs === 0) return Number.POSITIVE_INFINITY;
    return Math.min(LAG_MAX_MS, Math.max(LAG_MIN_MS, retentionMs / LAG_DIVISOR));
  }

  settingsChanged(): void {
    this.#data.setHistory({
      retentionMs: this.#settings.values['version-retention'],
      // 0 would mean that there is no hold.
      heldFloor: this.#mayKnowTooLittle() ? Math.max(1, this.#data.historyFloor) : this.heldFloor,
      versionsMax: this.#settings.values['version-retention-count'],
    });
  }

  #mayKnowTooLittle(): boolean {
    return (this.#awaited.size > 0 || this.#behind.size > 0) && this.#data.keepsHistory;
  }

  confirm(prerequisite: Prerequisite): void {
    if (this.#awaited.delete(prerequisite)) this.settingsChanged();
  }

  /** The holds of a group are known only once it was applied up to this entry, or to an entry of a later term. */
  mustReach(group: GroupId, extent: Extent): void {
    this.#behind.set(group, extent);
  }

  applied(group: GroupId, index: LogIndex, term: Term): void {
    const behind = this.#behind.get(group);
    if (behind === undefined || (index < behind.index && term <= behind.term)) return;
    this.#behind.delete(group);
    if (this.#behind.size === 0) this.settingsChanged();
  }

  /** The group has left this node. */
  forget(group: GroupId): void {
    this.#floors.delete(group);
    this.#behind.delete(group);
    this.settingsChanged();
  }

  /** The group holds all timestamps from `floor` on, 0 = none. Resolves when that is in effect. */
  holds(group: GroupId, floor: Timestamp): Promise<void> {
    this.#note(group, floor);
    this.settingsChanged();
    return this.#data.historySettled();
  }

  /**
   * Timestamp below which versions may be collected, if the partitions have applied entries of these times. Null if
   * nothing may be collected. `retentionMsMax` shortens the retention, but no hold.
   */
  collectFloor(timesMs: readonly number[], retentionMsMax = Number.POSITIVE_INFINITY): Timestamp | null {
    if (!this.#data.hasHistory) return null;
    const retentionMs = Math.min(this.#settings.values['version-retention'], retentionMsMax);
    const oldMs =
      retentionMs === 0 || timesMs.length === 0 ? Number.POSITIVE_INFINITY : Math.min(...timesMs) - retentionMs;
    const old = oldMs === Number.POSITIVE_INFINITY ? oldMs : timestampFromMs(Math.max(0, oldMs));
    const held = this.#floors.size === 0 ? Number.POSITIVE_INFINITY : this.heldFloor;
    const floor = Math.min(old, held);
    // History is off: all older versions may go.
    return floor === Number.POSITIVE_INFINITY ? 0 : floor;
  }

  #note(group: GroupId, floor: Timestamp): void {
    if (floor === 0) this.#floors.delete(group);
    else this.#floors.set(group, floor);
  }
}
