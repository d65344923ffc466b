/**
 * A leader over the real LevelDB, as on a busy node: a write follows each snapshot at once, and a read of LevelDB ends
 * only in the next tick. The ticks that a request needs are therefore a measure of its latency under load.
 */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger } from '../../src/base/log.ts';
import { nodeDisk } from '../../src/node/platform/platform-disk.ts';
import { openPlatformStore } from '../../src/node/platform/platform-store.ts';
import type { DataCommand } from '../../src/commands/framework/spec.ts';
import type { Reply } from '../../src/resp/reply.ts';
import { MemoryProcess } from '../doubles/memory-process.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { TestLeader } from './leader.ts';

const binding = createRequire(import.meta.url)('classic-level/binding.js');

interface Counted {
  readonly reply: Reply;
  /** Snapshots that were taken: one for each round of reads. */
  readonly rounds: number;
  /** Ticks in which the request has waited for reads of LevelDB. */
  readonly ticks: number;
  /** Entries that iterators of LevelDB have returned. */
  readonly entries: number;
}

export class BusyLeader {
  readonly leader: TestLeader;
  #rounds = 0;

  private constructor(leader: TestLeader) {
    this.leader = leader;
  }

  static async with(use: (busy: BusyLeader) => Promise<void>): Promise<void> {
    const directory = await mkdtemp(join(tmpdir(), 'kahuna-busy-'));
    const process = new MemoryProcess();
    const { store } = await openPlatformStore({ directory, disk: nodeDisk, process, log: silentLogger });
    const busy = new BusyLeader(await TestLeader.create(1, () => store));
    const snapshot = store.snapshot.bind(store);
    store.snapshot = (range, concurrency) => {
      const taken = snapshot(range, concurrency);
      busy.#rounds++;
      store.batch().write(() => undefined);
      return taken;
    };
    try {
      busy.leader.data.setHistory({ retentionMs: 1, heldFloor: 0 });
      await use(busy);
    } finally {
      busy.leader.leaderState.end();
      await busy.leader.applier.suspend();
      await busy.leader.data.close();
      await rm(directory, { recursive: true, force: true });
    }
  }

  /** Resolves when LevelDB has the change. */
  async write(...argv: readonly string[]): Promise<void> {
    const { leader } = this;
    leader.replies.delete('write');
    leader.submit('write', argv);
    while (!leader.replies.has('write') || leader.appliedIndex < leader.lastIndex) await this.#tick();
  }

  /** `meanwhile` is called in each tick in which the request waits for reads. */
  async count(spec: DataCommand, request: Uint8Array, meanwhile?: () => void): Promise<Counted> {
    const { leader } = this;
    const { iterator_nextv: nextv } = binding;
    const waiting: (() => Promise<void>)[] = [];
    let entries = 0;
    const countedNextv = async (args: readonly unknown[]): Promise<readonly unknown[]> => {
      const read = await nextv(...args);
      entries += read.length;
      return read;
    };
    binding.iterator_nextv = (...args: readonly unknown[]) =>
      new Promise((resolve, reject) => waiting.push(() => countedNextv(args).then(resolve, reject)));
    this.#rounds = 0;
    let ticks = 0;
    try {
      leader.replies.delete('counted');
      leader.submitSpec('counted', spec, [spec.name, Buffer.from(request).toString('latin1')]);
      while (!leader.replies.has('counted')) {
        await this.#tick();
        if (waiting.length === 0) continue;
        assert.ok(++ticks < 10_000);
        meanwhile?.();
        await Promise.all(waiting.splice(0).map((read) => read()));
      }
    } finally {
      binding.iterator_nextv = nextv;
      await Promise.all(waiting.map((read) => read()));
    }
    return { reply: leader.replies.get('counted') ?? null, rounds: this.#rounds, ticks, entries };
  }

  async #tick(): Promise<void> {
    this.leader.leaderState.nextSlice();
    this.leader.endTurn();
    this.leader.commit();
    await drainPromises();
  }
}
