/** When `locks run` stops its command, with clocks and timers that the test moves. */
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { LeaseGuard } from '../../src/bin/tools/lease-guard.ts';
import { Lease, startStopwatch } from '../../src/client/lease.ts';

describe('the guard of a command with a lease of 1000 ms', () => {
  let nowMs: number;
  let suspendedMs: number;
  let signals: string[];
  let guard: LeaseGuard;

  function begin(renew: () => Promise<boolean>): void {
    const lease = new Lease({ title: 'lock', ttlMs: 1000, renew, release: async () => {} }, startStopwatch());
    guard = new LeaseGuard(lease, 1000, { signal: (signal) => signals.push(`${signal} at ${nowMs}`) > 0 });
  }

  async function passTo(ms: number): Promise<void> {
    while (nowMs < ms) {
      nowMs += 10;
      mock.timers.tick(10);
      await new Promise(setImmediate);
    }
  }

  beforeEach(() => {
    [nowMs, suspendedMs, signals] = [0, 0, []];
    mock.timers.enable({ apis: ['setTimeout', 'setInterval'] });
    mock.method(performance, 'now', () => nowMs);
    mock.method(Date, 'now', () => nowMs + suspendedMs);
  });
  afterEach(() => {
    guard.close();
    mock.reset();
  });

  it('sends nothing while at least every third renewal succeeds', async () => {
    begin(async () => nowMs % 600 === 0 || Promise.reject(new Error('down')));
    await passTo(3000);
    assert.deepEqual([signals, guard.hasStopped], [[], false]);
  });

  it('sends SIGTERM, and then SIGKILL before the lease ends, if no renewal is answered', async () => {
    begin(() => new Promise(() => {}));
    await passTo(990);
    assert.deepEqual([[...new Set(signals)], guard.hasStopped], [['SIGTERM at 700', 'SIGKILL at 900'], true]);
  });

  it('sends SIGKILL after SIGTERM even if a renewal succeeds in between', async () => {
    begin(async () => nowMs >= 800 || Promise.reject(new Error('down')));
    await passTo(2000);
    assert.deepEqual(signals, ['SIGTERM at 700', 'SIGKILL at 900']);
  });

  it('sends SIGKILL at once if the lock is no longer held', async () => {
    begin(async () => false);
    await passTo(1000);
    assert.deepEqual(signals, ['SIGKILL at 200']);
  });

  it('sends SIGKILL as soon as a suspended machine resumes', async () => {
    begin(async () => true);
    suspendedMs = 1000;
    await passTo(100);
    assert.deepEqual(signals, ['SIGKILL at 20']);
  });
});
