import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { LeaseClocks } from '../../src/partition/evaluate/leases/lease-clocks.ts';
import { REPEAT_WITHIN_MS } from '../../src/partition/evaluate/leases/refused-renewals.ts';
import { dataCommandsByName } from '../../src/commands/index.ts';

const STEP = fc.record({
  event: fc.constantFrom('wait', 'narrow', 'refuse', 'end'),
  at: fc.nat(2),
  passedMs: fc.nat(REPEAT_WITHIN_MS),
  lagMs: fc.nat(2 * REPEAT_WITHIN_MS),
  evaluation: fc.constantFrom('advance', 'advanceWithStops'),
});

function check(steps): void {
  let [nowMs, lastMs, inputDelayMs] = [1, 0, 0];
  const clocks = new LeaseClocks(() => inputDelayMs);
  const waiting = [];
  for (const { event, at, passedMs, lagMs, evaluation } of steps) {
    nowMs += passedMs;
    inputDelayMs = lagMs;
    const job = (event === 'wait' ? undefined : waiting[at]) ?? { call: null, transaction: { calls: [] } };
    if (event === 'wait') {
      waiting.push(job);
      clocks.stop(job, nowMs, true);
    } else if (event === 'narrow') clocks.narrow(job, () => ['lock']);
    else {
      if (event === 'refuse') clocks.awaitRepetition(job, 'lock', nowMs, nowMs - lagMs);
      waiting.splice(at, 1);
      clocks.end(job);
    }
    clocks[evaluation](nowMs);
    const clockMs = clocks.read('lock', nowMs);
    assert.ok(lastMs <= clockMs && clockMs <= nowMs, `${clockMs} follows ${lastMs}`);
    lastMs = clockMs;
  }
  for (const job of waiting) clocks.end(job);
  inputDelayMs = 0;
  nowMs += REPEAT_WITHIN_MS;
  clocks.advance(nowMs);
  assert.equal(clocks.read('lock', nowMs), nowMs);
}

describe('the clock of a lock', () => {
  it('never goes back, and catches up once no write waits', async () => {
    await fc.assert(fc.property(fc.array(STEP, { maxLength: 40, size: 'max' }), check), { numRuns: 2_000 });
  });

  it('does not go back when a transaction has stopped that of the same name in another namespace', () => {
    const clocks = new LeaseClocks(() => 0);
    clocks.advance(500);
    clocks.noticed.replace(
      { node: 1, epoch: 1, counter: 1 },
      [{ namespace: 0, key: 'lock', request: 1, heldMs: 100 }],
      500,
    );
    assert.deepEqual(
      [0, 1].map((namespace) => clocks.readKey({ namespace, key: 'lock' }, 500)),
      [100, 500],
    );
  });

  it('stays at a refused renewal for as long as its repetition waits', () => {
    const clocks = new LeaseClocks(() => 0);
    const argv = ['PEXPIRE', 'lock', '100'].map((word) => Buffer.from(word));
    const job = { call: { command: dataCommandsByName.get('PEXPIRE'), argv }, transaction: null };
    clocks.awaitRepetition(job, 'lock', 10, Infinity);
    clocks.stop(job, 20, false);
    clocks.advance(2 * REPEAT_WITHIN_MS);
    assert.equal(clocks.read('lock', 2 * REPEAT_WITHIN_MS), 10);
  });
});
