/**
 * One running Redis of a live import: the only one, or a primary of a Redis Cluster.
 *
 * To compare, it asks Redis for a second snapshot, and lets the follower apply the stream exactly up to the offset of
 * that snapshot. Kahuna must then equal the snapshot, with no allowance for changes or expiries that are under way.
 * This needs no right beyond those of a replica, and runs no command on Redis's keys.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { ClusterLoader, mustBeServed } from './cluster-loader.ts';
import type { SourceNode } from './cluster-map.ts';
import type { Comparison } from './verify/comparison.ts';
import { Connection } from './connection.ts';
import { Follower } from './follower.ts';
import { LaterChanges } from './later-changes.ts';
import { type ImportJob, Loader, type SharedState } from './loader.ts';
import { ReplicaLink } from './replica-link.ts';
import { retryOn } from './retry.ts';
import type { SnapshotRecord } from './snapshot-reader.ts';
import { type SourceState, stateOf, stateOfPrimary } from './source-state.ts';
import type { UnsupportedData } from './unsupported.ts';

const POLL_INTERVAL_MS = 50;
/** How long Redis may report another stream than the follower's, or lag behind its own primary. */
const GRACE_MS = 120_000;

export class Shard {
  readonly kahuna: Connection;
  readonly loader: Loader;
  readonly follower: Follower;
  readonly #node: SourceNode;
  readonly #redis: Connection;

  /** Begins to connect; `close` must follow. */
  constructor(job: ImportJob, node: SourceNode, shared: SharedState) {
    this.#node = node;
    this.#redis = new Connection(node.name, node.address);
    this.kahuna = job.kahuna.another();
    const own = { ...job, kahuna: this.kahuna };
    this.loader =
      node.membership === null
        ? new Loader(own, { ...shared, expectsChanges: true })
        : new ClusterLoader(own, shared, node.membership);
    this.follower = new Follower(own, node.address, this.loader);
  }

  async open(): Promise<SourceState> {
    await this.#redis.open();
    await this.kahuna.open();
    return this.#checkedState();
  }

  /** Names the unsupported keys in a snapshot that is taken only for this purpose. */
  async survey(unsupported: UnsupportedData, ended: AbortSignal): Promise<void> {
    await this.#withLink(ended, async (link) => {
      await link.begin();
      let database = 0;
      for await (const record of link.snapshot()) {
        if (record.kind === 'database') database = record.database;
        unsupported.noteRecord(database, record);
      }
    });
  }

  /** Redis's state, with an offset in the follower's stream. Throws if the slot map of its cluster has changed. */
  async look(ended: AbortSignal): Promise<SourceState> {
    // Detects the loss of the connection while Redis is quiet.
    await this.kahuna.mustBeAlive();
    const deadlineMs = performance.now() + GRACE_MS;
    while (performance.now() < deadlineMs) {
      const state = await retryOn(this.#redis, () => this.#checkedState(), ended);
      // Offsets of another stream say nothing. After a failover the follower soon gets the new id, or fails.
      if (state.id === this.follower.applied.id) return state;
      await pause(POLL_INTERVAL_MS, undefined, { signal: ended });
    }
    throw new Error(`The address of ${this.#node.name} leads to more than one server`);
  }

  /** Afterwards the follower stands at the compared snapshot. */
  async compare(comparison: Comparison, ended: AbortSignal): Promise<void> {
    const { follower } = this;
    follower.limitTo(0);
    await this.#withLink(ended, async (link) => {
      const { id, offset } = await link.begin();
      // Redis lets a replica share a snapshot that it began earlier for another one.
      if (id !== follower.applied.id || offset < follower.changedOffset) {
        throw new Error(`${this.#node.name} offered a snapshot of another point in time`);
      }
      follower.limitTo(offset);
      await this.#reach(offset, ended);
      await comparison.compareSnapshot(this.kahuna, this.#served(link.snapshot()));
    });
  }

  /** True if Redis, or the primary whose replica it is, has changed since the compared snapshot. */
  async hasChangedSinceComparison(ended: AbortSignal): Promise<boolean> {
    const { offset } = await stateOfPrimary(this.#node.address, await this.look(ended));
    const deadlineMs = performance.now() + GRACE_MS;
    while ((await this.look(ended)).offset < offset) {
      if (performance.now() > deadlineMs) throw new Error('The source is a replica that stays behind its primary');
      await pause(POLL_INTERVAL_MS, undefined, { signal: ended });
    }
    const later = new LaterChanges(this.kahuna, this.loader.database);
    this.follower.limitTo(offset, later);
    await this.#reach(offset, ended);
    return later.hasChanges;
  }

  close(): void {
    this.follower.close();
    this.#redis.close();
    this.kahuna.close();
  }

  async #withLink(ended: AbortSignal, work: (link: ReplicaLink) => Promise<void>): Promise<void> {
    ended.throwIfAborted();
    const link = new ReplicaLink(this.#node.address);
    const close = (): void => link.close();
    ended.addEventListener('abort', close);
    try {
      await work(link);
    } finally {
      ended.removeEventListener('abort', close);
      close();
    }
  }

  async #checkedState(): Promise<SourceState> {
    const state = await stateOf(this.#redis);
    await this.#node.membership?.mustBeUnchanged(this.#redis);
    return state;
  }

  async #reach(offset: number, ended: AbortSignal): Promise<void> {
    while (this.follower.applied.offset < offset) await pause(POLL_INTERVAL_MS, undefined, { signal: ended });
  }

  /** The records that Kahuna must have. */
  async *#served(records: AsyncIterable<SnapshotRecord>): AsyncGenerator<SnapshotRecord, void, void> {
    const { membership } = this.#node;
    let database = 0;
    for await (const record of records) {
      if (membership !== null) mustBeServed(record, membership);
      if (record.kind === 'database') database = record.database;
      if (record.kind !== 'key' || !this.loader.leftOut.has(database, record.name)) yield record;
    }
  }
}
