/**
 * When the engine lets a replica handle its Ready, with a replica that only counts the calls and a log whose flush
 * never ends.
 */
import { strict as assert } from 'node:assert';
import type { Platform } from '../../src/base/platform.ts';
import { STAGED_BYTES_MAX, STAGED_WITH_SHORT_BYTES_MAX, UNCOUNTED_ENTRY_BYTES } from '../../src/partition/limits.ts';
import { Engine, type EngineOptions } from '../../src/partition/replica/engine.ts';
import type { Replica } from '../../src/partition/replica/replica.ts';

/** True if a replica with this many bytes of new entries may handle its Ready. */
function hasTurn(stagedBytes: number, unstagedBytes: number): boolean {
  const due: (() => void)[] = [];
  const platform = {
    clock: { monotonicMs: () => 0, wallMs: () => 0 },
    timers: { endOfTick: (callback: () => void) => due.push(callback) },
  } as unknown as Platform;
  const engine = new Engine({
    platform,
    durable: { isDurable: true, raftLog: { stagedBytes, isFlushing: true }, replicas: new Map() },
    events: { flushMessages: () => undefined, moved: () => undefined },
  } as unknown as EngineOptions);
  let turns = 0;
  const handleReady = (): null => {
    turns++;
    return null;
  };
  const replica = { core: { unstagedBytes }, handleReady } as unknown as Replica;
  engine.add(replica);
  engine.wake(replica);
  for (const callback of due) callback();
  return turns > 0;
}

describe('engine', () => {
  it('handles Readys, and so sends heartbeats, while a long entry waits for the log', () => {
    assert.equal(hasTurn(STAGED_BYTES_MAX, 2 * STAGED_BYTES_MAX), true);
    assert.equal(hasTurn(5 * STAGED_BYTES_MAX, 0), true);
    assert.equal(hasTurn(5 * STAGED_BYTES_MAX, UNCOUNTED_ENTRY_BYTES), true);
    assert.equal(hasTurn(5 * STAGED_BYTES_MAX, UNCOUNTED_ENTRY_BYTES + 1), false);
    assert.equal(hasTurn(STAGED_WITH_SHORT_BYTES_MAX, 1), false);
    assert.equal(hasTurn(STAGED_WITH_SHORT_BYTES_MAX, 0), true);
  });
});
