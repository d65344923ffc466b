import assert from 'node:assert/strict';
import { nextTimestamp, WALL_LIMIT_MS } from '../../src/base/hlc.ts';
import { silentLogger } from '../../src/base/log.ts';
import { withBoundedClock } from '../../src/node/platform/bounded-clock.ts';

const TOO_LATE_MS = Date.UTC(2040, 0, 1);

function startAt(wallMs: number) {
  const machine = { wallMs, monotonicMs: 0 };
  const errors: string[] = [];
  const platform = {
    clock: { wallMs: () => machine.wallMs, monotonicMs: () => machine.monotonicMs },
    process: { fatal: (reason, message) => assert.fail(`${reason}: ${message}`) },
  };
  const { clock } = withBoundedClock(platform as never, { ...silentLogger, error: (event) => errors.push(event) });
  return { machine, errors, clock };
}

describe('a wall clock beyond the last timestamp', () => {
  it('ends the start, and names both dates', () => {
    assert.throws(() => startAt(TOO_LATE_MS), /configuration: .* shows 2040-01-01, .* before 2039-09-01/);
    assert.ok(Number.isSafeInteger(nextTimestamp(0, startAt(WALL_LIMIT_MS - 1).clock.wallMs())));
  });

  it('is reported once by a running node, and ignored until it is corrected', () => {
    const { machine, errors, clock } = startAt(1_000);
    Object.assign(machine, { wallMs: TOO_LATE_MS, monotonicMs: 50 });
    assert.deepEqual([clock.wallMs(), clock.wallMs(), errors.length], [1_050, 1_050, 1]);
    machine.wallMs = 2_000;
    assert.equal(clock.wallMs(), 2_000);
  });
});
