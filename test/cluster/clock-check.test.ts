/** The log says once that the clock of the machine and the time of a partition differ, and once that they agree again. */
import { strict as assert } from 'node:assert';
import { silentLogger } from '../../src/base/log.ts';
import { ClockCheck } from '../../src/cluster/members/health/clock-check.ts';
import type { Replica } from '../../src/partition/replica/replica.ts';

describe('the check of clocks', () => {
  it('warns of more than two seconds, in either direction, names the worst partition, and does not repeat itself', () => {
    const lines: string[] = [];
    const times = [{ wallAheadMs: 0 }, { wallAheadMs: 0 }];
    const log = {
      ...silentLogger,
      warn: (_: string, fields: unknown) => lines.push(`warn ${JSON.stringify(fields)}`),
      info: () => lines.push('info'),
    };
    const check = new ClockCheck(log, {
      values: () => times.map((time, i) => ({ group: i, time }) as unknown as Replica),
    });
    const compare = (...aheadMs: readonly number[]): string[] => {
      aheadMs.forEach((ms, i) => Object.assign(times[i] ?? {}, { wallAheadMs: ms }));
      check.compare();
      return lines.splice(0);
    };
    assert.deepEqual(compare(1_900, -1_900), []);
    assert.deepEqual(compare(2_100, -9_000.4), ['warn {"group":1,"aheadMs":-9000}']);
    assert.deepEqual(compare(2_100, 0), []);
    assert.deepEqual(compare(1_500, 0), [], 'not quite yet');
    assert.deepEqual(compare(100, 0), ['info']);
    assert.deepEqual(compare(3_000, 0), ['warn {"group":0,"aheadMs":3000}']);
  });
});
