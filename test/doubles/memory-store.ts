/**
 * A key-value store in memory that crashes like LevelDB on a real disk.
 *
 * The *device* outlives crashes; `open` returns a store, like a process that opens the directory. The store writes to
 * write-ahead files. A full file is replaced by the next one, and the batches of a replaced file become durable (as a
 * table) only when the file after it is full too, or earlier at random. `disk` shows the files, so that
 * `syncWriteAhead` of the code under test runs against it; a batch is durable when its file was synced after it, or
 * when its file has become a table.
 *
 * `crash` ends the open store: none of its callbacks runs afterwards. The remaining data depends on the kind of crash:
 * - `process`: everything that was written.
 * - `machine`: the durable data, and a random prefix of the rest.
 * - `machine-rotation`: the durable data, and a random prefix of the rest of each file. So an earlier batch may be lost
 *   while a later one, in the next file, remains: LevelDB does not sync a file that it replaces. A batch is whole or
 *   absent: LevelDB drops a torn one.
 *
 * Faults: the n-th write fails, and everything after it, until the device is opened again; the failed batch exists
 * afterwards or not, at random. The n-th write may be delayed. Reads fail once, or for certain keys. Bits of stored
 * values flip, keys vanish. All randomness comes from the given `Random`, and all callbacks go through `schedule`, so a
 * run is a function of its seed.
 *
 * The map is a list of small sorted leaves that are shared with snapshots and copied when changed.
 */
import { strict as assert } from 'node:assert';
import { KahunaError } from '../../src/base/errors.ts';
import { unreadableKey, unreadableRange } from '../../src/storage/data/damage.ts';
import type { Random } from '../../src/base/platform.ts';
import type { WriteAheadDisk } from '../../src/storage/data/checkpoint.ts';
import {
  type KeyValueStore,
  READ_BYTES_MAX,
  type StoreBatch,
  type StoreEntry,
  type StoreIterator,
  type StoreIteratorOptions,
  type StoreRange,
  type StoreSnapshot,
  writeBatch,
} from '../../src/storage/data/key-value-store.ts';
import { SortedMap, type SortedView } from './sorted-map.ts';

export type CrashKind = 'process' | 'machine' | 'machine-rotation';

export interface MemoryDeviceOptions {
  readonly random: Random;
  /** Runs the callback later, never within the call; in the order of the calls unless it models delays. */
  readonly schedule: (callback: () => void) => void;
  /** A write-ahead file is replaced when it holds more than this. Default: 64 KiB. */
  readonly rotationBytes?: number;
  /**
   * False: a replaced file becomes a table only when the file after it is full. Default: true, also earlier by chance.
   */
  readonly isTableEarly?: boolean;
}

interface Batch {
  readonly operations: readonly Operation[];
  readonly bytes: number;
}

interface Operation {
  readonly key: string;
  /** Null to delete. */
  readonly value: Uint8Array | null;
}

interface View {
  readonly entries: SortedView;
  /** The batches that the view shows although they had not completed when it was created. */
  readonly unfinished: readonly (readonly Operation[])[];
}

interface WriteAheadFile {
  readonly name: string;
  readonly batches: Batch[];
  bytes: number;
  /** The number of batches, from the first on, that survive a power failure. */
  durableCount: number;
}

/** Only an opening reads the tables. Most keys are overwritten or deleted before that, so they are sorted late. */
const UNSORTED_COUNT_MAX = 20_000;
/** Copying a short key here is cheaper than creating a Buffer for it. */
const SCRATCH = Buffer.alloc(1_024);

export class MemoryDevice {
  readonly #random: Random;
  readonly #schedule: (callback: () => void) => void;
  readonly #rotationBytes: number;
  readonly #isTableEarly: boolean;
  /** The content of the tables, which is durable, is `#sorted` with the changes in `#unsorted`. */
  readonly #sorted = new SortedMap();
  readonly #unsorted = new Map<string, Uint8Array | null>();
  /** The oldest file first; the last one receives the writes. Never more than two, as in LevelDB. */
  #files: WriteAheadFile[] = [];
  #fileNumber = 3;
  #store: MemoryStore | null = null;
  #failWriteIn = 0;
  #writeError = new Error('EIO: the write failed');
  #delayWriteIn = 0;
  #delayTurns = 0;
  #failSyncIn = 0;
  #failReadIn = 0;
  /** Keys that cannot be read. */
  readonly #unreadable = new Set<string>();
  /** There is no free space: every write fails, and so does opening. */
  isFull = false;
  /** False if a batch of this size does not fit on the disk. */
  hasSpaceFor: (bytes: number) => boolean = () => true;
  /** What its stores report: see KeyValueStore. */
  hasSlowReads = false;
  writeRateMax = Number.POSITIVE_INFINITY;
  /** Calls `go` when the device has had the time to write this many bytes. */
  #whenWritten: ((bytes: number, go: () => void) => void) | null = null;
  /** Number of failures that occurred. */
  failureCount = 0;
  /** Stalls that have not ended, and the callbacks that wait for the last one's end. */
  #stallCount = 0;
  #stalled: (() => void)[] = [];
  /** Number of open iterators, over all openings. */
  openIteratorCount = 0;
  /** Number of records that iterators have returned. */
  iteratedCount = 0;
  /** Number of received batches, over all openings. */
  writeCount = 0;
  /** Number of those that readers see. */
  completedCount = 0;

  constructor(options: MemoryDeviceOptions) {
    this.#random = options.random;
    this.#schedule = options.schedule;
    this.#rotationBytes = options.rotationBytes ?? 64 * 1024;
    this.#isTableEarly = options.isTableEarly ?? true;
    this.#addFile();
  }

  /** Opens the device like a process. Like LevelDB, it turns existing files into tables. */
  open(): KeyValueStore {
    assert.equal(this.#store, null, 'the device is open already');
    if (this.isFull || !this.hasSpaceFor(1)) {
      this.failureCount++;
      throw new KahunaError('DATA_OPEN_FAILED', 'ENOSPC: the data store cannot be opened');
    }
    while (this.#files.length > 0) this.#makeTable();
    this.#addFile();
    const store = new MemoryStore(this, this.#tables.copy());
    this.#store = store;
    return store;
  }

  /**
   * `keptCounts`: the number of volatile batches that each file keeps, oldest file first, instead of random ones.
   * Returns the kind of loss: `earlier` if a batch is lost while a later one remains.
   */
  crash(kind: CrashKind, keptCounts?: readonly number[]): 'nothing' | 'later' | 'earlier' {
    this.#store?.die();
    this.#store = null;
    this.forgetFailures();
    if (kind === 'process') return 'nothing';
    let isPrefixOver = false;
    let lost: 'nothing' | 'later' | 'earlier' = 'nothing';
    for (const [i, file] of this.#files.entries()) {
      const volatileCount = file.batches.length - file.durableCount;
      const wanted = keptCounts?.[i] ?? this.#random.u32() % (volatileCount + 1);
      const keptCount = isPrefixOver ? 0 : Math.min(wanted, volatileCount);
      file.batches.length = file.durableCount + keptCount;
      if (lost !== 'nothing' && file.batches.length > 0) lost = 'earlier';
      if (keptCount === volatileCount) continue;
      if (lost === 'nothing') lost = 'later';
      if (kind === 'machine') isPrefixOver = true;
    }
    return lost;
  }

  /** Cancels planned failures that have not occurred. */
  forgetFailures(): void {
    this.#failWriteIn = 0;
    this.#failSyncIn = 0;
    this.#failReadIn = 0;
    this.#delayWriteIn = 0;
  }

  /** The view of the files that the code under test syncs through. */
  readonly disk: WriteAheadDisk = {
    list: () => this.#later(() => [...this.#files.map((file) => file.name), 'CURRENT', 'LOG', 'MANIFEST-000002']),
    syncFile: (path) =>
      this.#later(() => {
        if (this.#failSyncIn > 0 && --this.#failSyncIn === 0) {
          this.failureCount++;
          throw new Error('EIO: fsync failed');
        }
        const file = this.#files.find(({ name }) => path.endsWith(`/${name}`));
        if (file !== undefined) file.durableCount = file.batches.length;
      }),
    syncDirectory: () => this.#later(() => undefined),
  };

  /** Lets the n-th write from now (1: the next) fail. */
  failWrite(n: number, error = new Error('EIO: the write failed')): void {
    this.#failWriteIn = n;
    this.#writeError = error;
  }

  /** Lets the n-th sync of a file from now fail. */
  failSync(n: number): void {
    this.#failSyncIn = n;
  }

  /** Lets the n-th read from now fail. */
  failRead(n: number): void {
    this.#failReadIn = n;
  }

  /** Reads of the key fail until the returned function is called. */
  makeUnreadable(key: Uint8Array): () => void {
    this.#unreadable.add(nameOf(key));
    return () => {
      this.#unreadable.delete(nameOf(key));
    };
  }

  isUnreadable(name: string): boolean {
    return this.#unreadable.size > 0 && this.#unreadable.has(name);
  }

  /** The n-th write from now reaches its file, and completes, only after this many ticks of the scheduler. */
  delayWrite(n: number, turns: number): void {
    this.#delayWriteIn = n;
    this.#delayTurns = turns;
  }

  /** Replaces the write-ahead file now. */
  rotate(): void {
    this.#addFile();
    while (this.#files.length > 2) this.#makeTable();
  }

  /** The existing keys, sorted. */
  keys(): Buffer[] {
    const map = this.#store === null ? this.#whole() : this.#store.map;
    const entries = map.view().range('', '\u0100');
    const keys: Buffer[] = [];
    for (let next = entries.next(); next.done !== true; next = entries.next()) {
      keys.push(Buffer.from(next.value[0], 'latin1'));
    }
    return keys;
  }

  /** The size of all records. Unlike `volume`, it does not visit them while the store is open. */
  get bytes(): number {
    return (this.#store?.map ?? this.#whole()).bytes;
  }

  /** What the store holds. */
  volume(range?: StoreRange): { readonly records: number; readonly bytes: number } {
    const map = this.#store === null ? this.#whole() : this.#store.map;
    const [start = '', end = '\u0100'] = range
      ? [range.start, range.end].map((key) => Buffer.from(key).toString('latin1'))
      : [];
    const entries = map.view().range(start, end);
    let [records, bytes] = [0, 0];
    for (let next = entries.next(); next.done !== true; next = entries.next()) {
      records++;
      bytes += next.value[0].length + next.value[1].length;
    }
    return { records, bytes };
  }

  /** The content that the next opening would find. */
  #whole(): SortedMap {
    const map = this.#tables.copy();
    for (const file of this.#files) for (const batch of file.batches) applyTo(map, batch.operations);
    return map;
  }

  /** Changes one bit of a stored value, as a disk would, unnoticed by the store. */
  flipBit(key: Uint8Array, bit: number): void {
    this.#replace(key, (value) => {
      const flipped = Uint8Array.from(value);
      const at = (bit >>> 3) % flipped.length;
      flipped[at] = (flipped[at] ?? 0) ^ (1 << (bit & 7));
      return flipped;
    });
  }

  /** Replaces a stored value, unnoticed by the store. */
  overwrite(key: Uint8Array, value: Uint8Array): void {
    this.#replace(key, () => Uint8Array.from(value));
  }

  /** Adds a durable key, unnoticed by the store. */
  add(key: Uint8Array, value: Uint8Array): void {
    for (const map of [this.#tables, ...(this.#store === null ? [] : [this.#store.map])]) {
      map.set(nameOf(key), Uint8Array.from(value));
    }
  }

  has(key: Uint8Array): boolean {
    return this.read(key) !== undefined;
  }

  read(key: Uint8Array): Uint8Array | undefined {
    const map = this.#store === null ? this.#whole() : this.#store.map;
    return map.get(nameOf(key));
  }

  /**
   * Removes the last batches, synced or not, of those that lie in no table: like a write-ahead file with an unreadable
   * end. Returns the number of removed batches. The device must not be open.
   */
  loseTail(): number {
    assert.equal(this.#store, null, 'the device is open');
    const total = this.#files.reduce((sum, file) => sum + file.batches.length, 0);
    let keep = total === 0 ? 0 : this.#random.u32() % total;
    for (const file of this.#files) {
      file.batches.length = Math.min(file.batches.length, keep);
      file.durableCount = Math.min(file.durableCount, file.batches.length);
      keep -= file.batches.length;
    }
    return total - this.#files.reduce((sum, file) => sum + file.batches.length, 0);
  }

  /** Removes a key, unnoticed by the store. */
  loseKey(key: Uint8Array): void {
    this.#replace(key, () => null);
  }

  /** Called before each read of the open store; true if the disk fails. */
  failsToRead(): boolean {
    if (this.#failReadIn === 0 || --this.#failReadIn > 0) return false;
    this.failureCount++;
    return true;
  }

  /** Whether a new view shows the batches that are under way. */
  showsUnfinished(): boolean {
    return this.writeCount % 2 === 0;
  }

  /** A batch arrives from the open store. */
  receive(store: MemoryStore, operations: readonly Operation[], done: (error: Error | null) => void): void {
    let bytes = 0;
    for (const { key, value } of operations) bytes += key.length + (value?.length ?? 0);
    this.writeCount++;
    const isFailing =
      store.hasFailed ||
      this.isFull ||
      !this.hasSpaceFor(bytes) ||
      (this.#failWriteIn > 0 && --this.#failWriteIn === 0);
    if (isFailing) {
      store.hasFailed = true;
      this.failureCount++;
      if (this.#random.u32() % 2 === 0) this.#append({ operations, bytes });
      store.later(() => done(this.#writeError));
      return;
    }
    const isDelayed = this.#delayWriteIn > 0 && --this.#delayWriteIn === 0;
    if (!isDelayed) this.#append({ operations, bytes });
    const complete = (): void => {
      if (isDelayed) this.#append({ operations, bytes });
      store.absorb(operations);
      this.completedCount++;
      done(null);
    };
    store.later(complete, isDelayed ? this.#delayTurns : 0, this.#whenWritten?.bind(null, bytes));
  }

  /** Batches are written one after the other at this rate, until the returned function is called. */
  limitWrites(timers: { after(ms: number, work: () => void): unknown }, bytesPerSecond: number): () => void {
    const queue: { bytes: number; go: () => void }[] = [];
    const writeNext = (): void => {
      if (queue.length === 0) return;
      timers.after((1_000 * queue[0].bytes) / bytesPerSecond, () => {
        queue.shift()?.go();
        writeNext();
      });
    };
    this.#whenWritten = (bytes, go) => {
      if (queue.push({ bytes, go }) === 1) writeNext();
    };
    return () => {
      this.#whenWritten = null;
      for (const { go } of queue.splice(0)) go();
    };
  }

  /** True while an operation that has begun, and perhaps failed, has not reported. */
  get isStalled(): boolean {
    return this.#stallCount > 0;
  }

  /** No operation completes until the returned function is called, for each stall under way. */
  stall(): () => void {
    this.#stallCount++;
    let isOver = false;
    return () => {
      if (isOver) return;
      isOver = true;
      if (--this.#stallCount > 0) return;
      for (const callback of this.#stalled.splice(0)) this.#schedule(callback);
    };
  }

  schedule(callback: () => void, turns: number): void {
    if (this.isStalled) this.#stalled.push(callback);
    else if (turns === 0) this.#schedule(callback);
    else this.#schedule(() => this.schedule(callback, turns - 1));
  }

  closed(): void {
    this.#store = null;
  }

  #append(batch: Batch): void {
    const current = this.#files.at(-1);
    assert.ok(current !== undefined);
    current.batches.push(batch);
    current.bytes += batch.bytes;
    if (current.bytes > this.#rotationBytes) this.rotate();
    else if (this.#isTableEarly && this.#files.length > 1 && this.#random.u32() % 16 === 0) this.#makeTable();
  }

  #addFile(): void {
    const name = `${String(++this.#fileNumber).padStart(6, '0')}.log`;
    this.#files.push({ name, batches: [], bytes: 0, durableCount: 0 });
  }

  #makeTable(): void {
    const oldest = this.#files.shift();
    for (const batch of oldest?.batches ?? []) {
      for (const { key, value } of batch.operations) this.#unsorted.set(key, value);
    }
    if (this.#unsorted.size > UNSORTED_COUNT_MAX) this.#sort();
  }

  get #tables(): SortedMap {
    this.#sort();
    return this.#sorted;
  }

  #sort(): void {
    for (const [key, value] of this.#unsorted) applyOne(this.#sorted, key, value);
    this.#unsorted.clear();
  }

  #replace(key: Uint8Array, change: (value: Uint8Array) => Uint8Array | null): void {
    const name = nameOf(key);
    for (const map of [this.#tables, ...(this.#store === null ? [] : [this.#store.map])]) {
      const value = map.get(name);
      if (value === undefined) continue;
      const changed = change(value);
      if (changed === null) map.delete(name);
      else map.set(name, changed);
    }
    for (const file of this.#files) {
      for (const [i, batch] of file.batches.entries()) {
        file.batches[i] = { bytes: batch.bytes, operations: batch.operations.map((operation) => damaged(operation)) };
      }
    }
    function damaged(operation: Operation): Operation {
      return operation.key === name && operation.value !== null
        ? { key: name, value: change(operation.value) }
        : operation;
    }
  }

  #later<T>(compute: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#schedule(() => {
        try {
          resolve(compute());
        } catch (error) {
          reject(error instanceof Error ? error : new Error(String(error)));
        }
      });
    });
  }
}

class MemoryStore implements KeyValueStore {
  /** So frequent that even the snapshots of small tests are padded. */
  readonly tablePadding = { intervalBytes: 256, createValue: () => Buffer.from('padding') };
  readonly map: SortedMap;
  readonly #device: MemoryDevice;
  hasFailed = false;
  #isDead = false;
  #isClosed = false;
  #underWayCount = 0;
  #startedCount = 0;
  /** Batches that have been started and have not completed, each with the reads that wait for it. */
  readonly #unfinished = new Map<readonly Operation[], (() => void)[]>();
  #onIdle: (() => void) | null = null;

  constructor(device: MemoryDevice, map: SortedMap) {
    this.#device = device;
    this.map = map;
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    return this.#read(this.#liveMap(), key);
  }

  async prefetch(): Promise<void> {
    if (!this.#isClosed) await this.laterValue(() => undefined);
  }

  /** Like a filter, it fails to exclude some absent keys. */
  mayHave(key: Uint8Array): boolean {
    return key.length % 2 === 0 || this.#liveMap().get(nameOf(key)) !== undefined;
  }

  get hasSlowReads(): boolean {
    return this.#device.hasSlowReads;
  }

  get writeRateMax(): number {
    return this.#device.writeRateMax;
  }

  #read(view: SortedView, key: Uint8Array): Uint8Array | undefined {
    const name = nameOf(key);
    if (this.#device.failsToRead() || this.#device.isUnreadable(name)) throw unreadableKey(key, new Error('EIO'));
    const value = view.get(name);
    return value === undefined ? undefined : Buffer.from(value);
  }

  batch(): StoreBatch {
    this.#liveMap();
    return new MemoryBatch((operations, done) => {
      this.#liveMap();
      this.#startedCount++;
      const waiting: (() => void)[] = [];
      this.#unfinished.set(operations, waiting);
      this.#device.receive(this, operations, (error) => {
        this.#unfinished.delete(operations);
        done(error);
        for (const read of waiting) read();
      });
    });
  }

  snapshot(): StoreSnapshot {
    const view = this.#view();
    const startedCount = this.#startedCount;
    let isClosed = false;
    const isFollowed = (): boolean => startedCount !== this.#startedCount;
    return {
      get seeks() {
        return isFollowed();
      },
      get: async (key) => {
        assert.ok(!isClosed, 'the snapshot is closed');
        // As in LevelDB's adapter, a read takes time once a write has followed the snapshot.
        const isAtOnce = !isFollowed() && this.#awaitedBy(view) === undefined;
        return isAtOnce ? this.#read(view.entries, key) : this.laterValue(() => this.#read(view.entries, key), view);
      },
      iterator: (options) => {
        assert.ok(!isClosed, 'the snapshot is closed');
        return new MemoryIterator(this, this.#device, view, options);
      },
      close: () => {
        isClosed = true;
      },
    };
  }

  /** Like LevelDB's adapter, a view may show the batches that are under way. Its reads then wait for them. */
  #view(): View {
    const map = this.#liveMap();
    if (this.#unfinished.size === 0 || this.hasFailed || !this.#device.showsUnfinished()) {
      return { entries: map.view(), unfinished: [] };
    }
    const unfinished = [...this.#unfinished.keys()];
    const ahead = map.copy();
    for (const operations of unfinished) applyTo(ahead, operations);
    return { entries: ahead.view(), unfinished };
  }

  /** The waiting reads of a batch that the view shows and that has not completed. */
  #awaitedBy(view: View | undefined): (() => void)[] | undefined {
    const batch = view?.unfinished.findLast((operations) => this.#unfinished.has(operations));
    return batch === undefined ? undefined : this.#unfinished.get(batch);
  }

  iterator(options: StoreIteratorOptions): StoreIterator {
    return new MemoryIterator(this, this.#device, this.#view(), options);
  }

  /** In several batches, like LevelDB: a crash may leave a part. */
  async clear(range: StoreRange): Promise<void> {
    const iterator = this.iterator({ ...range, keysOnly: true });
    try {
      // A crash may come between two batches. LevelDB deletes millions of keys in seconds, so later ones are larger.
      for (let count = 100; ; count *= 2) {
        const keys = await iterator.nextv(count);
        if (keys.length === 0) break;
        const batch = this.batch();
        for (const [key] of keys) batch.delete(key);
        await writeBatch(batch);
      }
    } finally {
      await iterator.close();
    }
  }

  approximateSize(range: StoreRange): Promise<number> {
    const { bytes } = this.#device.volume(range);
    return this.laterValue(() => bytes);
  }

  async compactRange(): Promise<void> {
    await this.laterValue(() => undefined);
  }

  async close(): Promise<void> {
    this.#liveMap();
    if (this.#underWayCount > 0) {
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve;
      });
    }
    this.#isClosed = true;
    this.#device.closed();
  }

  die(): void {
    this.#isDead = true;
  }

  /** The batch has completed: readers see it. */
  absorb(operations: readonly Operation[]): void {
    applyTo(this.map, operations);
  }

  /** Runs the callback later, unless this process has ended by then. */
  later(callback: () => void, turns = 0, when = (go: () => void): void => go()): void {
    this.#underWayCount++;
    const run = (): void => {
      if (this.#isDead) return;
      this.#underWayCount--;
      callback();
      if (this.#underWayCount === 0) this.#onIdle?.();
    };
    when(() => this.#device.schedule(run, turns));
  }

  /** Computes a value later, and not before the batches that `view` shows have completed. */
  laterValue<T>(compute: () => T, view?: View): Promise<T> {
    return new Promise((resolve, reject) => {
      const attempt = (): void => {
        const waiting = this.#awaitedBy(view);
        try {
          if (waiting === undefined) resolve(compute());
          else waiting.push(attempt);
        } catch (error) {
          reject(error instanceof Error ? error : new Error(String(error)));
        }
      };
      this.later(attempt);
    });
  }

  #liveMap(): SortedMap {
    assert.ok(!this.#isDead, 'a dead process uses its store');
    assert.ok(!this.#isClosed, 'the store is closed');
    return this.map;
  }
}

class MemoryBatch implements StoreBatch {
  readonly #operations: Operation[] = [];
  readonly #write: (operations: readonly Operation[], done: (error: Error | null) => void) => void;
  #isWritten = false;

  constructor(write: (operations: readonly Operation[], done: (error: Error | null) => void) => void) {
    this.#write = write;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    assert.ok(!this.#isWritten, 'the batch was written');
    this.#operations.push({ key: nameOf(key), value: Buffer.from(value) });
  }

  delete(key: Uint8Array): void {
    assert.ok(!this.#isWritten, 'the batch was written');
    this.#operations.push({ key: nameOf(key), value: null });
  }

  write(done: (error: Error | null) => void): void {
    assert.ok(!this.#isWritten, 'the batch was written');
    this.#isWritten = true;
    this.#write(this.#operations, done);
  }
}

class MemoryIterator implements StoreIterator {
  readonly #store: MemoryStore;
  readonly #device: MemoryDevice;
  readonly #view: View;
  readonly #entries: Iterator<readonly [string, Uint8Array]>;
  readonly #options: StoreIteratorOptions;
  #isClosed = false;

  constructor(store: MemoryStore, device: MemoryDevice, view: View, options: StoreIteratorOptions) {
    this.#store = store;
    this.#view = view;
    this.#device = device;
    const [start, end] = [nameOf(options.start), nameOf(options.end)];
    this.#entries = options.isReverse === true ? view.entries.rangeBack(start, end) : view.entries.range(start, end);
    this.#options = options;
    device.openIteratorCount++;
  }

  nextv(countMax: number): Promise<readonly StoreEntry[]> {
    return this.#store.laterValue(() => {
      if (this.#device.failsToRead()) throw unreadableRange(this.#options, new Error('EIO'));
      const entries: StoreEntry[] = [];
      let bytes = 0;
      while (entries.length < countMax && bytes <= READ_BYTES_MAX) {
        const next = this.#entries.next();
        if (next.done === true) break;
        const [name, value] = next.value;
        if (this.#device.isUnreadable(name)) throw unreadableRange(this.#options, new Error('EIO'));
        const entry: StoreEntry = [
          Buffer.from(name, 'latin1'),
          this.#options.keysOnly === true ? new Uint8Array(0) : Buffer.from(value),
        ];
        entries.push(entry);
        bytes += entry[0].length + entry[1].length;
      }
      this.#device.iteratedCount += entries.length;
      return entries;
    }, this.#view);
  }

  close(): Promise<void> {
    if (!this.#isClosed) this.#device.openIteratorCount--;
    this.#isClosed = true;
    return Promise.resolve();
  }
}

function applyTo(map: SortedMap, operations: readonly Operation[]): void {
  for (const { key, value } of operations) applyOne(map, key, value);
}

function applyOne(map: SortedMap, key: string, value: Uint8Array | null): void {
  if (value === null) map.delete(key);
  else map.set(key, value);
}

/** One character a byte: compared by JavaScript in the order of the bytes. */
function nameOf(key: Uint8Array): string {
  if (key.length > SCRATCH.length) return Buffer.from(key).toString('latin1');
  SCRATCH.set(key);
  return SCRATCH.toString('latin1', 0, key.length);
}
