/**
 * Random histories with power failures and kills at any step, against the naive model: every start finds the state of
 * the last acknowledged flush or of the one that was under way, for all groups together, never a mix. Replay one:
 * SEED=n npx mocha -g "log: crashes"
 */
import assert from 'node:assert/strict';
import { silentLogger } from '../../../src/base/log.ts';
import { openRaftLog } from '../../../src/storage/log/open.ts';
import type { RaftLog } from '../../../src/storage/log/types.ts';
import { MemoryDisk } from '../../doubles/memory-disk.ts';
import { MemoryProcess } from '../../doubles/memory-process.ts';
import { SeededRandom } from '../../doubles/seeded-random.ts';
import { StepScheduler } from '../../doubles/stepping.ts';
import { type ChangeSizes, LogModel, textOf } from './model.ts';

const SEEDS = process.env['SEED'] === undefined ? 2000 : 1;
const FIRST_SEED = Number(process.env['SEED'] ?? 1);
const DIRECTORY = 'log';

interface Evidence {
  crashes: number;
  openCrashes: number;
  cutFlushes: number;
  keptFlushes: number;
  rotations: number;
  removals: number;
  longParts: number;
}

class History {
  readonly #random: SeededRandom;
  readonly #scheduler = new StepScheduler();
  readonly #disk: MemoryDisk;
  readonly #evidence: Evidence;
  readonly #segmentBytes: number;
  /** Entries of this size and above are written in chunks. */
  readonly #partBytes: number;
  readonly #sizes: ChangeSizes;
  /** States that a start may find: that of the last acknowledged flush first, then every later one. */
  #allowed: string[] = [''];

  constructor(seed: number, evidence: Evidence) {
    this.#random = new SeededRandom(seed);
    this.#evidence = evidence;
    this.#disk = new MemoryDisk({ random: this.#random.fork('disk'), schedule: this.#scheduler.schedule });
    this.#segmentBytes = 512 * this.#random.pick([8, 12, 32, 200]);
    this.#partBytes = 512 * this.#random.pick([1, 1, 2, 5, 1_000]);
    this.#sizes = {
      groups: 1 + this.#random.below(5),
      dataBytesMax: this.#random.pick([1, 100, 600, 3000]),
      // Rare compactions that delete many segments at once.
      compactionOdds: this.#random.pick([0.14, 0.14, 0.02]),
    };
  }

  async run(): Promise<void> {
    const lives = 2 + this.#random.below(4);
    for (let life = 0; life < lives; life++) await this.#live();
  }

  async #live(): Promise<void> {
    const process = new MemoryProcess();
    const opening = openRaftLog({
      disk: this.#disk,
      directory: DIRECTORY,
      identity: { clusterId: 'test', nodeId: 1 },
      process,
      log: silentLogger,
      random: this.#random.fork('salt'),
      segmentBytes: this.#segmentBytes,
      chunkBytes: this.#partBytes,
    });
    opening.catch(() => undefined);
    if (this.#random.chance(0.25)) {
      // A crash during recovery or creation: the next start must find the same state.
      const steps = this.#random.below(12);
      for (let i = 0; i < steps; i++) await this.#scheduler.step();
      this.#evidence.openCrashes++;
      this.#crash();
      return;
    }
    const log = await this.#scheduler.until(opening);
    const found = textOf(log.recovered);
    const position = this.#allowed.indexOf(found);
    assert.notEqual(
      position,
      -1,
      `recovered a state that never was:\n${found}\n--- allowed:\n${this.#allowed.join('\n---\n')}`,
    );
    if (this.#allowed.length > 1) this.#evidence[position === 0 ? 'cutFlushes' : 'keptFlushes']++;
    this.#allowed = [found];
    await this.#use(log, LogModel.of(log.recovered));
    this.#evidence.longParts += log.writtenChunks;
    assert.equal(process.ended, null);
  }

  async #use(log: RaftLog, model: LogModel): Promise<void> {
    const random = this.#random;
    const actions = random.below(random.chance(0.1) ? 400 : 60);
    for (let i = 0; i < actions; i++) {
      const roll = random.float();
      if (roll < 0.5) {
        model.change(random, log, this.#sizes);
        // Staged changes may join a flush that waits for its segment.
        if (log.isFlushing) this.#allowed.push(model.text());
      } else if (roll < 0.7 && log.hasStaged && !log.isFlushing) {
        this.#flush(log, model);
      } else {
        await this.#scheduler.step(random.chance(0.8) ? 0 : random.below(3));
      }
    }
    if (random.chance(0.15)) {
      this.#allowed.push(model.text());
      await this.#scheduler.until(log.close());
      this.#evidence.rotations += log.sizeBytes > this.#segmentBytes ? 1 : 0;
    }
    this.#evidence.rotations += this.#disk.names(DIRECTORY).length > 3 ? 1 : 0;
    this.#evidence.removals += this.#disk.names(DIRECTORY).includes('segment-000000000001.log') ? 0 : 1;
    this.#crash();
  }

  #flush(log: RaftLog, model: LogModel): void {
    const text = model.text();
    this.#allowed.push(text);
    log.flush(() => {
      // After the acknowledgement no older state may be found. Changes staged meanwhile remain possible.
      this.#allowed = this.#allowed.slice(this.#allowed.lastIndexOf(text));
    });
    assert.equal(log.isFlushing, true);
    assert.equal(log.hasStaged, false);
  }

  #crash(): void {
    this.#evidence.crashes++;
    if (this.#random.chance(0.25)) this.#disk.kill();
    else this.#disk.crash();
    this.#scheduler.clear();
  }
}

describe('log: crashes', () => {
  it('a start finds the last acknowledged flush or the one under way, intact @slow', async () => {
    const evidence: Evidence = {
      crashes: 0,
      openCrashes: 0,
      cutFlushes: 0,
      keptFlushes: 0,
      rotations: 0,
      removals: 0,
      longParts: 0,
    };
    for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
      try {
        await new History(seed, evidence).run();
      } catch (error) {
        console.error(`replay with: SEED=${seed} npx mocha -g "log: crashes"`);
        throw error;
      }
    }
    if (SEEDS > 1)
      for (const [what, count] of Object.entries<number>({ ...evidence }))
        assert.ok(count > 20, `${what}: only ${count}`);
  }).timeout(120_000);
});
