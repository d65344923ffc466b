/** A busy event loop runs a late timer before it reads the sockets, so a timer says nothing about the clients. */
import assert from 'node:assert/strict';
import { FreezeWatch } from '../../src/server/sentinel/freeze-watch.ts';
import { switchOver } from '../../src/server/sentinel/switchover.ts';

/** Each tick takes 200 ms. It runs the timers, reads the sockets, and ends. */
class SlowLoop {
  nowMs = 0;
  readonly #timers = new Set<{ atMs: number; run: () => void }>();
  readonly #atEnd: (() => void)[] = [];
  readonly platform = {
    clock: { monotonicMs: () => this.nowMs },
    timers: {
      after: (ms, run) => {
        const timer = { atMs: this.nowMs + ms, run };
        this.#timers.add(timer);
        return { cancel: () => this.#timers.delete(timer) };
      },
      endOfTick: (run) => this.#atEnd.push(run),
    },
  };

  async tick(readSockets: () => void): Promise<void> {
    this.nowMs += 200;
    for (const timer of [...this.#timers]) if (timer.atMs <= this.nowMs && this.#timers.delete(timer)) timer.run();
    await new Promise(setImmediate);
    readSockets();
    for (const run of this.#atEnd.splice(0)) run();
    await new Promise(setImmediate);
  }
}

describe('on a slow event loop', () => {
  it('a thaw reads the sockets several times', async () => {
    const loop = new SlowLoop();
    const watch = new FreezeWatch({
      platform: loop.platform,
      settings: { values: { 'election-timeout': 1_000, 'command-timeout': 5_000 } },
      cluster: { nodes: () => [1, 2, 3], delayRetries: () => undefined },
      log: { warn: () => undefined },
      clients: { all: () => [], resume: () => undefined },
    } as never);
    watch.start();
    loop.nowMs += 2_000;
    let readCount = 0;
    for (let i = 0; i < 20; i++) await loop.tick(() => (readCount += Number(watch.isThawing(loop.nowMs))));
    assert.ok(readCount >= 5 && !watch.isThawing(loop.nowMs), `${readCount} reads`);
  });

  it('a switchover reads the sockets before it releases the writes', async () => {
    const loop = new SlowLoop();
    const events: string[] = [];
    const session = {
      hasWaitingRequest: true,
      mayHaveLeft: false,
      libraryName: '',
      adjustReading: () => undefined,
      afterReplies: (reached) => reached(),
      expel: () => events.push('expelled'),
    };
    const pause = { holdForSwitchover: (isHeld) => events.push(isHeld ? 'held' : 'released') };
    const host = { platform: loop.platform, pause, clients: { all: () => [session] } };
    let appointedMs = Number.POSITIVE_INFINITY;
    const switched = switchOver(host as never, 2_000, () => (appointedMs = loop.nowMs));
    // The end of the connection arrives during the tick before the last timer.
    for (let i = 0; i < 5; i++) await loop.tick(() => (session.mayHaveLeft = loop.nowMs >= appointedMs + 400));
    await switched;
    assert.deepEqual(events, ['held', 'expelled', 'released']);
  });
});
