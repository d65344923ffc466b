/**
 * Writes the archive of a running cluster, one segment after the other.
 *
 * Invariants:
 * - The archive has a hold, named after its folder, at or before the end of its newest segment. The hold advances only
 *   after the segment is durable. So the target and the cluster together determine where to resume, no matter when this
 *   program was killed.
 * - A segment is finished only if the cluster still has that hold after all of it was read. No backup contains holds,
 *   so this also proves that it is the same cluster, and not one that was restored or emptied under the same address.
 * - Without the hold the archive ends. Another one begins, with a full backup.
 */
import { messageOf } from '../base/errors.ts';
import type { Timestamp } from '../base/ids.ts';
import { pause } from '../base/retry.ts';
import type { Interval } from '../partition/records/backup/change-cursor.ts';
import { archiveFolders, openArchive } from './archives.ts';
import type { Entries } from './chunks.ts';
import { createBackup } from './create.ts';
import { abandonHold, acquireHold, type Hold, listHolds, releaseHold, renewHold, whileRenewing } from './holds.ts';
import { newId } from './manifest.ts';
import type { BackupTarget } from './target.ts';
import { archiveFolder, writeSegment } from './segments.ts';
import { presentFormat, presentTimestamp, readPages, type Source } from './source.ts';

/** After a failure the pause doubles up to this length, unless the interval is longer. */
const RETRY_MS_MAX = 60_000;
/** A hold that is gone may merely have been advanced by a second archiver. */
const ATTEMPTS_MAX = 3;

export type ArchiveEvent =
  | { readonly event: 'began'; readonly archive: string; readonly timestamp: Timestamp; readonly backup: string }
  | { readonly event: 'resumed' | 'gap'; readonly archive: string; readonly timestamp: Timestamp }
  | { readonly event: 'segment'; readonly archive: string; readonly timestamp: Timestamp; readonly changes: number }
  | { readonly event: 'failure'; readonly reason: string };

export interface ArchiverOptions {
  /** The pause between two segments. */
  readonly intervalMs: number;
  readonly leaseMs: number;
  /** 0 = no limit. */
  readonly bytesPerSecond: number;
  readonly report: (event: ArchiveEvent) => void;
}

interface Position {
  readonly hold: Hold;
  /** The end of the newest segment; 0 while the first backup is made. */
  readonly end: Timestamp;
}

class HoldLost extends Error {}

export class Archiver {
  readonly #source: Source;
  readonly #target: BackupTarget;
  readonly #options: ArchiverOptions;
  /** Null if it must be looked up. */
  #position: Position | null = null;

  constructor(source: Source, target: BackupTarget, options: ArchiverOptions) {
    this.#source = source;
    this.#target = target;
    this.#options = options;
  }

  /**
   * Stores everything that was acknowledged before the call, after a gap as a new backup. One call at a time; after a
   * failure, another may follow.
   */
  catchUp(): Promise<void> {
    return this.#whileRenewing(() => this.#catchUp());
  }

  /**
   * Catches up repeatedly, until the source's signal aborts it with an error. It also rejects if the first attempt
   * fails, most likely because of a wrong target or user. Later failures are only reported, because nobody is there to
   * restart it.
   */
  run(): Promise<never> {
    const { intervalMs, report } = this.#options;
    return this.#whileRenewing(async () => {
      await this.#catchUp();
      for (let pauseMs = intervalMs; ;) {
        await pause(this.#source, pauseMs);
        try {
          await this.#catchUp();
          pauseMs = intervalMs;
        } catch (error) {
          this.#source.signal?.throwIfAborted();
          report({ event: 'failure', reason: messageOf(error) });
          pauseMs = Math.max(intervalMs, Math.min(2 * pauseMs, RETRY_MS_MAX));
        }
      }
    });
  }

  #whileRenewing<T>(work: () => Promise<T>): Promise<T> {
    const lease = { current: () => this.#position?.hold ?? null, leaseMs: this.#options.leaseMs };
    return whileRenewing(this.#source, lease, work);
  }

  async #catchUp(): Promise<void> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const position = this.#position ?? (await this.#resume());
      if (position === null) return this.#begin();
      if (await this.#extend(position)) return;
    }
    throw new Error(`another program writes the archive in ${this.#target.name}`);
  }

  /** Null if the target has no archive that the cluster still holds. */
  async #resume(): Promise<Position | null> {
    // In this order, because a hold follows the segments.
    const holds = await listHolds(this.#source);
    const folder = (await archiveFolders(this.#target)).at(-1);
    if (folder === undefined) return null;
    const { end } = await openArchive(this.#target, folder);
    const own = holds.filter(({ holder }) => holder === folder).sort((a, b) => a.at - b.at);
    const hold = own.find(({ at }) => at <= end);
    // Holds later than the end mean that the newest segments were lost.
    if (hold === undefined) for (const useless of own) await releaseHold(this.#source, useless);
    if (end !== 0)
      this.#options.report({ event: hold === undefined ? 'gap' : 'resumed', archive: folder, timestamp: end });
    this.#position = hold === undefined ? null : { hold, end };
    return this.#position;
  }

  async #begin(): Promise<void> {
    const source = this.#source;
    const { leaseMs, bytesPerSecond, report } = this.#options;
    const folder = archiveFolder(newId(await presentTimestamp(source)));
    const hold = await acquireHold(source, { holder: folder, at: 0 }, leaseMs);
    this.#position = { hold, end: 0 };
    try {
      const { id, timestamp } = await createBackup(source, this.#target, { isIncremental: false, bytesPerSecond });
      const format = await presentFormat(source);
      await writeSegment(this.#target, { folder, format, after: timestamp, upTo: timestamp }, null);
      this.#position = { hold, end: timestamp };
      report({ event: 'began', archive: folder, timestamp, backup: id });
    } catch (error) {
      this.#position = null;
      await abandonHold(source, hold);
      throw error;
    }
  }

  /** Adds a segment. False if the history since the last one is not held. */
  async #extend({ hold, end: after }: Position): Promise<boolean> {
    const source = this.#source;
    const { holder: folder } = hold;
    try {
      await this.#mustRenew(hold);
      const upTo = Math.max(after, await presentTimestamp(source));
      const segment = { folder, format: await presentFormat(source), after, upTo };
      const changes = await writeSegment(this.#target, segment, this.#changes(hold, { after, upTo }));
      this.#position = { hold, end: upTo };
      this.#options.report({ event: 'segment', archive: folder, timestamp: upTo, changes });
      await this.#moveHold(hold, upTo);
      return true;
    } catch (error) {
      if (!(error instanceof HoldLost) && !messageOf(error).startsWith('HISTORYGONE ')) throw error;
      await releaseHold(source, hold);
      this.#position = null;
      return false;
    }
  }

  async *#changes(hold: Hold, { after, upTo }: Interval): Entries {
    yield* readPages(this.#source, ['CHANGES', String(after), String(upTo)], this.#options.bytesPerSecond);
    await this.#mustRenew(hold);
  }

  async #moveHold(old: Hold, end: Timestamp): Promise<void> {
    const source = this.#source;
    const hold = await acquireHold(source, { holder: old.holder, at: end }, this.#options.leaseMs);
    // The request may have been repeated at another cluster, which must not get a hold of this archive.
    const holds = (await listHolds(source)).filter(({ holder }) => holder === old.holder);
    if (!holds.some(({ id }) => id === old.id)) {
      await releaseHold(source, hold);
      return;
    }
    this.#position = { hold, end };
    for (const earlier of holds) if (earlier.at < end) await releaseHold(source, earlier);
  }

  async #mustRenew(hold: Hold): Promise<void> {
    if (!(await renewHold(this.#source, hold, this.#options.leaseMs))) throw new HoldLost();
  }
}
