/**
 * When the engine lets a replica handle its Ready, with a replica that only counts the calls and a log whose flush
 * never ends.
 */
import { strict as assert } from 'node:assert';
import type { Platform } from '../../src/base/platform.ts';
import { STAGED_BYTES_MAX, STAGED_WITH_SHORT_BYTES_MAX, UNCOUNTED_ENTRY_BYTES } from '../../src/partition/limits.ts';
import { Engine, type EngineOptions } from '../../src/partition/replica/engine.ts';
import type { Replica } from '../../src/partition/replica/replica.ts';
import type { StorageClass } from '../../src/partition/replica/storage-class.ts';
import type { Message } from '../../src/raft/types.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

/** An engine whose log has this many bytes staged; `endTick` runs what it has scheduled. */
function engineWith(stagedBytes: number): { readonly engine: Engine; readonly endTick: () => void } {
  const due: (() => void)[] = [];
  const platform = {
    clock: { monotonicMs: () => 0, wallMs: () => 0 },
    timers: { endOfTick: (callback: () => void) => due.push(callback) },
  } as unknown as Platform;
  const engine = new Engine({
    platform,
    durable: { isDurable: true, raftLog: { stagedBytes, isFlushing: true }, replicas: new Map() },
    events: { flushMessages: () => undefined },
  } as unknown as EngineOptions);
  return { engine, endTick: () => due.splice(0).forEach((callback) => callback()) };
}

function inMemory(hasTerm = (_: number): boolean => true): StorageClass {
  return { isDurable: false, replicas: new Map(), hasTerm } as unknown as StorageClass;
}

/** True if a replica with this many bytes of new entries may handle its Ready. */
function hasTurn(stagedBytes: number, unstagedBytes: number): boolean {
  const { engine, endTick } = engineWith(stagedBytes);
  let turns = 0;
  const handleReady = (): null => {
    turns++;
    return null;
  };
  const replica = { core: { unstagedBytes }, handleReady } as unknown as Replica;
  engine.add(replica);
  engine.wake(replica);
  endTick();
  return turns > 0;
}

describe('engine', () => {
  it('lets other work run between leaders that have much to do, and reaches all of them', async () => {
    const time = new VirtualTime();
    const clock = { monotonicMs: () => time.monotonicMs(), isPauseDue: () => true };
    const durable = { replicas: new Map(), runDue: () => Number.POSITIVE_INFINITY };
    const engine = new Engine({ platform: { clock, timers: time }, durable });
    const calls = [];
    let passCount = 0;
    const leadership = { leaderState: { time: { pass: () => passCount++ } } };
    for (const group of [1, 2, 3]) {
      const runDue = () => {
        calls.push(group);
        time.after(0, () => calls.push('other'));
      };
      engine.add({ group, runDue, leadership, quiescence: { dueAt: () => undefined } });
    }
    engine.wakeAt(0);
    await time.pass(100);
    assert.deepEqual(calls, [1, 'other', 2, 'other', 3, 'other']);
    assert.equal(passCount, 9, 'no leader holds its time through a pause');
  });

  it('lets no replica in memory wait for the log', () => {
    const { engine, endTick } = engineWith(STAGED_WITH_SHORT_BYTES_MAX);
    const calls: string[] = [];
    const handleReady = (isLogBusy: boolean): object => {
      calls.push(`busy: ${isLogBusy}`);
      return { mustSync: true };
    };
    const replica = { core: { unstagedBytes: 1 }, handleReady, persisted: () => calls.push('persisted') };
    engine.add(replica as unknown as Replica, inMemory());
    engine.wake(replica as unknown as Replica);
    endTick();
    assert.deepEqual(calls, ['busy: false', 'persisted']);
  });

  it('lists a replica with its own storage class only, and gives it only the messages of its terms', async () => {
    const { engine } = engineWith(0);
    const terms: number[] = [];
    const step = ({ term }: Message): number => terms.push(term);
    const replica = { group: 7, step, close: () => Promise.resolve() } as unknown as Replica;
    const storage = inMemory((term) => term >= 10);
    const sizes = (): number[] => [engine, storage, engine.durable].map(({ replicas }) => replicas.size);
    engine.add(replica, storage);
    assert.deepEqual(sizes(), [1, 1, 0]);
    for (const term of [9, 10]) engine.step(7, { term } as Message);
    await engine.remove(replica);
    engine.step(7, { term: 11 } as Message);
    assert.deepEqual(terms, [10]);
    assert.deepEqual(sizes(), [0, 0, 0]);
  });

  it('handles Readys, and so sends heartbeats, while a long entry waits for the log', () => {
    assert.equal(hasTurn(STAGED_BYTES_MAX, 2 * STAGED_BYTES_MAX), true);
    assert.equal(hasTurn(5 * STAGED_BYTES_MAX, 0), true);
    assert.equal(hasTurn(5 * STAGED_BYTES_MAX, UNCOUNTED_ENTRY_BYTES), true);
    assert.equal(hasTurn(5 * STAGED_BYTES_MAX, UNCOUNTED_ENTRY_BYTES + 1), false);
    assert.equal(hasTurn(STAGED_WITH_SHORT_BYTES_MAX, 1), false);
    assert.equal(hasTurn(STAGED_WITH_SHORT_BYTES_MAX, 0), true);
  });
});
