/**
 * The evaluation's view against plain maps: random evaluations that are kept, partly rolled back, or undone as a whole.
 * After each, the view shows the same as the maps; so does the data store after the entries were replayed into it. All
 * keys are unloaded in between.
 */
import { DEFAULT_ENCODING_LIMITS } from '../../src/commands/framework/encoding-limits.ts';
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import type { LogIndex } from '../../src/base/ids.ts';
import { silentLogger } from '../../src/base/log.ts';
import { slotOfKey } from '../../src/base/slots.ts';
import type { Savepoint } from '../../src/commands/framework/view.ts';
import { Batch } from '../../src/partition/evaluate/batch.ts';
import type { EvaluationContext, EvaluationHost } from '../../src/partition/evaluate/evaluation-context.ts';
import { isSuspend } from '../../src/partition/evaluate/evaluation-interrupts.ts';
import { EvaluationView } from '../../src/partition/evaluate/evaluation-view.ts';
import { EventDemand } from '../../src/partition/evaluate/event-demand.ts';
import { KeyspaceStats } from '../../src/partition/evaluate/keyspace-stats.ts';
import { MemoryBudget } from '../../src/partition/evaluate/cache/resident.ts';
import { decodeEntry } from '../../src/partition/records/entry-format.ts';
import { KeyLocks } from '../../src/partition/records/key-locks.ts';
import type { OpenDecision } from '../../src/partition/records/open-transactions.ts';
import {
  afterEntry,
  emptyPartitionState,
  encodePartitionState,
  type PartitionState,
} from '../../src/partition/records/partition-state.ts';
import { RecordReader } from '../../src/partition/records/record-reader.ts';
import type { DataStore } from '../../src/storage/data/types.ts';
import { stringFromBytes, toBytes } from '../../src/values/string.ts';
import { DATABASE_COUNT, type Namespace, type StringValue, type Value } from '../../src/values/value.ts';
import { MemoryProcess } from '../doubles/memory-process.ts';
import { MemoryView } from '../doubles/memory-view.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { GROUP, TestLeader } from './leader.ts';

const NAMESPACES = [0, 1, 16];
const KEYS = ['a', 'b', 'c', 'long'];
const START_MS = 1_700_000_000_000;

interface Held {
  readonly bytes: string;
  readonly expiresAtMs: number;
}
type Model = Map<string, Held>;

const nameOf = (namespace: Namespace, key: string): string => `${namespace} ${key}`;

/** A short value, or one of a few pages. */
function valueOf(seed: number, isLong: boolean): StringValue {
  return stringFromBytes(Buffer.alloc(isLong ? 40_000 + (seed % 3) * 16_384 : 5, String(seed)));
}

function told(value: Value): string {
  if (typeof value !== 'string' && !('pages' in value)) throw new Error('the test writes strings only');
  return toBytes(value).toString('latin1');
}

const nothing = (): undefined => undefined;

class Bench implements EvaluationContext {
  readonly batch = new Batch();
  readonly host: EvaluationHost;
  readonly locks = new KeyLocks();
  readonly decisions = new Map<string, OpenDecision>();
  readonly past = new MemoryView().past;
  // This test has no waiting requests, no scans, and no sweeper.
  readonly time = { wallAheadMs: 0, wakeAtTime: nothing };
  readonly waits = { released: nothing, waiterCount: () => 0, isAllAwaited: () => false };
  readonly scans = { page: () => assert.fail('nothing is scanned'), randomKey: nothing };
  readonly expiries = {
    schedule: nothing,
    heap: { averageTtlMs: () => 7, hashCount: () => 0 },
    expiredFields: () => null,
    mustHaveCaughtUp: nothing,
  };
  readonly sweeper = { prioritize: nothing };
  readonly view: EvaluationView;
  readonly budget = new MemoryBudget(0);
  readonly #data: DataStore;
  #index: LogIndex = 0;
  #state: PartitionState = emptyPartitionState({ voters: [1], votersOutgoing: [], learners: [], learnersNext: [] });
  nowMs = START_MS;

  constructor(data: DataStore) {
    this.#data = data;
    const timers = { after: () => ({ cancel: () => undefined }), endOfTick: () => undefined };
    this.host = {
      appliedState: this.#state,
      clock: { monotonicMs: () => 0, wallMs: () => 0 },
      group: GROUP,
      keyspaceStats: new KeyspaceStats(),
      data: { hasHistory: false, trimsVersions: false },
      eventDemand: new EventDemand(),
      encodingLimits: () => DEFAULT_ENCODING_LIMITS,
      onceRecordsMax: () => Number.POSITIVE_INFINITY,
      log: silentLogger,
      random: new SeededRandom(1),
      reader: new RecordReader(data, { process: new MemoryProcess(), timers }, slotOfKey),
      slotOf: slotOfKey,
      slots: { first: 0, last: 16_383 },
      term: 1,
      transactionOpened: nothing,
      transactionTag: '0',
    };
    this.view = new EvaluationView(this, this.budget);
    this.view.reset(this.#state);
  }

  begin(): EvaluationView {
    if (this.batch.isEmpty) this.batch.index = this.#index + 1;
    this.view.begin(this.nowMs, 2);
    return this.view;
  }

  /** Closes the batch and applies its entry like every replica. */
  async close(): Promise<void> {
    if (this.batch.isEmpty) return;
    this.batch.timeMs = this.nowMs;
    const entry = this.batch.encode();
    this.batch.reset();
    const decoded = decodeEntry(entry);
    this.#state = afterEntry(this.#state, entry, decoded);
    this.#index++;
    const applied = { index: this.#index, term: 1, state: encodePartitionState(this.#state) };
    await new Promise<void>((resolve) => {
      this.#data.apply(GROUP, decoded.records, applied, resolve);
    });
  }

  unload(): void {
    this.budget.limitBytes = 1;
    for (let i = 0; i < 3; i++) this.view.residents.unload(this.#index, 1_000);
    this.budget.limitBytes = 0;
  }

  check(model: Model): void {
    const view = this.begin();
    for (const namespace of NAMESPACES) {
      let count = 0;
      let expiring = 0;
      for (const key of KEYS) {
        const held = model.get(nameOf(namespace, key));
        const found = view.peek(namespace, key);
        const shown = found === undefined ? undefined : { bytes: told(found.value), expiresAtMs: found.expiresAtMs };
        assert.deepEqual(shown, held, `namespace ${namespace}, key ${key}`);
        if (held !== undefined) count++;
        if (held !== undefined && held.expiresAtMs !== 0) expiring++;
      }
      assert.equal(view.keyspace.keyCount(namespace), count, `keys of namespace ${namespace}`);
      if (namespace >= DATABASE_COUNT) continue;
      const averageTtlMs = expiring === 0 ? 0 : 7;
      assert.deepEqual(
        view.keyspace.expiring(namespace),
        { count: expiring, averageTtlMs, hashes: 0 },
        `keys of namespace ${namespace} that expire`,
      );
    }
    view.commit();
  }
}

const place = { namespace: fc.constantFrom(...NAMESPACES), key: fc.constantFrom(...KEYS) };
const op = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant('put' as const),
      ...place,
      seed: fc.nat(9),
      ttlMs: fc.constantFrom(0, 0, 5, 50, -1),
    }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('remove' as const), ...place }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('find' as const), ...place }) },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant('flush' as const),
      namespace: fc.constantFrom<Namespace | 'all'>(0, 1, 'all'),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('mark' as const) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('rollback' as const) }) },
);
type Op = typeof op extends fc.Arbitrary<infer T> ? T : never;
const evaluation = fc.record({
  ops: fc.array(op, { maxLength: 8 }),
  end: fc.constantFrom('keep', 'keep', 'undo'),
  then: fc.constantFrom('', '', 'close', 'unload', 'pass'),
});

/** The entry that the batch would become; of a long one only the changes, because its memory becomes the entry. */
function contentOf(batch: Batch): Uint8Array {
  return batch.sizeBytes < 128 * 1024 ? batch.encode() : Buffer.from(batch.changes());
}

function expire(model: Model, nowMs: number): void {
  for (const [name, { expiresAtMs }] of model) if (expiresAtMs !== 0 && expiresAtMs <= nowMs) model.delete(name);
}

function run(bench: Bench, model: Model, ops: readonly Op[]): void {
  const { view } = bench;
  let mark: { readonly savepoint: Savepoint; readonly model: Model } | null = null;
  for (const one of ops) {
    if (one.kind === 'mark') {
      mark = { savepoint: view.savepoint(), model: new Map(model) };
    } else if (one.kind === 'rollback') {
      if (mark === null) continue;
      view.rollback(mark.savepoint);
      restore(model, mark.model);
    } else if (one.kind === 'flush') {
      view.databases.flush(one.namespace);
      for (const name of [...model.keys()]) {
        const namespace = Number(name.split(' ', 1)[0]);
        if (one.namespace === 'all' ? namespace < 16 : namespace === one.namespace) model.delete(name);
      }
    } else {
      runOnKey(bench, model, one);
    }
  }
}

function runOnKey(bench: Bench, model: Model, one: Extract<Op, { readonly key: string }>): void {
  const { view, nowMs } = bench;
  const name = nameOf(one.namespace, one.key);
  if (one.kind === 'find') {
    const found = view.find(one.namespace, one.key);
    assert.equal(found === undefined ? undefined : told(found.value), model.get(name)?.bytes);
  } else if (one.kind === 'remove') {
    assert.equal(view.remove(one.namespace, one.key), model.delete(name));
  } else {
    const value = valueOf(one.seed, one.key === 'long');
    const expiresAtMs = one.ttlMs === 0 ? 0 : nowMs + one.ttlMs;
    view.put(one.namespace, one.key, value, expiresAtMs);
    if (one.ttlMs < 0) model.delete(name);
    else model.set(name, { bytes: told(value), expiresAtMs });
  }
}

function restore(model: Model, from: Model): void {
  model.clear();
  for (const [name, held] of from) model.set(name, held);
}

describe('evaluation view', () => {
  it('agrees with plain maps: kept, rolled back, undone, replayed and unloaded', async () => {
    await fc.assert(
      fc.property(fc.array(evaluation, { maxLength: 12 }), async (evaluations) => {
        const { data } = await TestLeader.create();
        const bench = new Bench(data);
        const model: Model = new Map();
        for (const { ops, end, then } of evaluations) {
          // The leader deletes an expired key when it is accessed; the model deletes all of them at once, for the
          // comparison.
          expire(model, bench.nowMs);
          bench.check(model);
          const before = new Map(model);
          const bytes = contentOf(bench.batch);
          bench.begin();
          run(bench, model, ops);
          if (end === 'keep') {
            bench.view.commit();
          } else {
            bench.view.undoAll();
            restore(model, before);
            assert.deepEqual(contentOf(bench.batch), bytes, 'an evaluation that was taken back leaves no bytes');
          }
          if (then === 'close' || then === 'unload') await bench.close();
          if (then === 'unload') bench.unload();
          if (then === 'pass') bench.nowMs += 10;
        }
        expire(model, bench.nowMs);
        bench.check(model);
        await bench.close();
        bench.unload();
        bench.check(model);
      }),
      { numRuns: 150 },
    );
  });

  it('asks for what does not fit between two evaluations, and keeps nothing of the attempt', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SETRANGE', 'long', '399999', 'x');
    leader.unloadAll();
    const bench = new Bench(leader.data);
    bench.view.reset(leader.appliedState);
    const view = bench.begin();
    view.put(0, 'other', 'v', 0);
    assert.throws(
      () => view.find(0, 'long'),
      (thrown) => isSuspend(thrown, 'pages'),
    );
    view.undoAll();
    assert.ok(!view.hasChanged && bench.batch.isEmpty);
  });

  it('tells a watch that a flush took a key which had left memory: absent, present and absent again is a change', async () => {
    const { data } = await TestLeader.create();
    const bench = new Bench(data);
    const before = bench.begin().version(0, 'k');
    bench.begin().put(0, 'k', 'v', 0);
    bench.view.commit();
    await bench.close();
    bench.unload();
    bench.begin().databases.flush(0);
    bench.view.commit();
    assert.notEqual(bench.begin().version(0, 'k'), before);
  });

  it('names the last entry that it saw a change of, absences included', async () => {
    const { data } = await TestLeader.create();
    const bench = new Bench(data);
    bench.begin().put(0, 'a', 'v', 0);
    bench.view.commit();
    await bench.close();
    bench.begin().remove(0, 'a');
    bench.view.commit();
    const view = bench.begin();
    assert.equal(view.peek(0, 'b'), undefined);
    assert.equal(view.reads.observedIndex, 0);
    assert.equal(view.peek(0, 'a'), undefined);
    assert.equal(view.reads.observedIndex, 2);
  });

  it('gives each evaluation that changes something a timestamp above all before', async () => {
    const { data } = await TestLeader.create();
    const bench = new Bench(data);
    const seen: number[] = [];
    for (let i = 0; i < 5; i++) {
      const view = bench.begin();
      view.put(0, 'a', `${i}`, 0);
      view.put(0, 'b', `${i}`, 0);
      assert.equal(view.peek(0, 'a')?.version, view.peek(0, 'b')?.version);
      seen.push(view.peek(0, 'a')?.version ?? 0);
      if (i % 2 === 0) view.commit();
      else view.undoAll();
    }
    assert.deepEqual(
      seen,
      [...new Set(seen)].sort((a, b) => a - b),
    );
  });
});
