/** The timing of a lease, with clocks and timers that the test moves, and renewals that it answers. */
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { acquire } from '../../src/client/acquire.ts';
import { holding, Lease, startStopwatch } from '../../src/client/lease.ts';
import type { Route } from '../../src/client/route.ts';
import { answerOf } from '../../src/client/waiting.ts';

describe('client: a lease of 1000 ms', () => {
  let monotonicMs: number;
  let wallMs: number;
  let renewals: { resolve: (isHeld: boolean) => void; reject: (error: Error) => void }[];
  const never = () => new Promise<never>(() => {});
  const grant = {
    title: 'lock',
    ttlMs: 1000,
    renew: () => new Promise<boolean>((resolve, reject) => renewals.push({ resolve, reject })),
    release: async () => {},
  };
  const begin = () => new Lease(grant, startStopwatch());

  async function passTo(ms: number): Promise<void> {
    while (monotonicMs < ms) {
      await new Promise(setImmediate);
      monotonicMs += 10;
      mock.timers.tick(10);
    }
  }

  beforeEach(() => {
    [monotonicMs, wallMs, renewals] = [0, 0, []];
    mock.timers.enable({ apis: ['setTimeout', 'setInterval'] });
    mock.method(performance, 'now', () => monotonicMs);
    mock.method(Date, 'now', () => wallMs);
  });
  afterEach(() => mock.reset());

  it('is trusted for 900 ms from the sending of a renewal, not from its reply', async () => {
    const { signal } = begin();
    await passTo(850);
    renewals[0].resolve(true);
    await passTo(1090);
    assert.equal(signal.aborted, false);
    await passTo(1100);
    assert.equal(signal.reason?.code, 'LOST');
  });

  it('outlives renewals that fail or get no answer', async () => {
    const { signal } = begin();
    await passTo(800);
    renewals[0].reject(new Error('down'));
    renewals[3].resolve(true);
    await passTo(1690);
    assert.equal(signal.aborted, false);
  });

  it('is not shortened by a reply that a later renewal has overtaken', async () => {
    const { signal } = begin();
    await passTo(800);
    renewals[3].resolve(true);
    await passTo(1050);
    renewals[0].resolve(true);
    await passTo(1690);
    assert.equal(signal.aborted, false);
    await passTo(1700);
    assert.equal(signal.reason?.code, 'LOST');
  });

  it('names the failed renewal, and is not renewed after its loss', async () => {
    const { signal } = begin();
    await passTo(200);
    renewals[0].reject(new Error('down'));
    await passTo(900);
    renewals[3].resolve(true);
    await passTo(2000);
    assert.deepEqual([signal.reason.cause.message, renewals.length], ['down', 4]);
  });

  it('is lost after a blocked event loop or a suspended machine, before any timer runs', async () => {
    await assert.rejects(
      holding(begin(), () => (monotonicMs += 900)),
      { code: 'LOST' },
    );
    await assert.rejects(
      holding(begin(), () => (wallMs += 900)),
      { code: 'LOST' },
    );
  });

  it('fires a signal that was handed out soon after a suspended machine resumes', async () => {
    const { signal } = new Lease({ ...grant, ttlMs: 3_600_000 }, startStopwatch());
    await passTo(1000);
    wallMs += 3_600_000;
    await passTo(1250);
    assert.equal(signal.reason?.code, 'LOST');
  });

  it('is first renewed at the usual age, also if it was acquired a while ago', async () => {
    const ageMs = startStopwatch();
    await passTo(150);
    void new Lease(grant, ageMs);
    await passTo(200);
    assert.equal(renewals.length, 1);
    await passTo(400);
    assert.equal(renewals.length, 2);
  });

  it('is renewed before use if it was granted after a long wait', async () => {
    const slowly = async () => (monotonicMs += 5000) > 0;
    const take = (renew: () => Promise<boolean>) =>
      acquire({} as Route, { ...grant, take: slowly, renew }, { waitMs: 0 });
    assert.equal((await take(async () => true))(), 0);
    await assert.rejects(
      take(async () => false),
      { code: 'BUSY' },
    );
    await assert.rejects(take(slowly), { code: 'TIMEOUT' });
  });

  it('does not wait for a silent server for ever', async () => {
    const lease = new Lease({ ...grant, release: never }, startStopwatch());
    await Promise.all([lease.release(), assert.rejects(answerOf(never()), { code: 'TIMEOUT' }), passTo(15_000)]);
  });
});
