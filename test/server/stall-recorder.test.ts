import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { renderMetrics } from '../../src/server/observe/metrics.ts';
import { STALL_ADVICE } from '../../src/server/observe/stall-recorder.ts';
import { createWorld, plain } from './harness.ts';

describe('the stalls of a node', () => {
  it('reach the metrics and LATENCY DOCTOR while the latency monitor is disabled and empty', async () => {
    const world = await createWorld();
    const client = await world.connect();
    const { context } = world.server;
    context.stalls.record('pause-gc', 60);
    context.stalls.record('sync-disk', 50);
    context.stalls.record('sync-disk', 30);
    await world.time.pass(3_000);
    assert.deepEqual(plain(await client.call('LATENCY', 'LATEST')), []);
    assert.equal(await client.call('LATENCY', 'RESET'), 0);
    assert.match(
      String(plain(await client.call('LATENCY', 'DOCTOR'))),
      /sync-disk: 2 \(total 80ms, worst 50ms, latest 3s ago\).*SSD.\n- pause-gc: 1 .*\n\n.*disabled/,
    );
    assert.match(renderMetrics(context), /^kahuna_stalls_total\{event="sync-disk"\} 2$/m);
    assert.match(renderMetrics(context), /^kahuna_stall_seconds_total\{event="sync-disk"\} 0.08$/m);
  });

  it('reach the latency monitor from its threshold on, which does not change the metrics', async () => {
    const world = await createWorld();
    const client = await world.connect();
    const { stalls } = world.server.context;
    await client.call('CONFIG', 'SET', 'latency-monitor-threshold', '5');
    assert.equal(stalls.thresholdMs, 5);
    stalls.record('pause-gc', 5);
    await client.call('CONFIG', 'SET', 'latency-monitor-threshold', '100');
    assert.equal(stalls.thresholdMs, 20);
    stalls.record('pause-apply', 99);
    assert.deepEqual(plain(await client.call('LATENCY', 'LATEST')), [['pause-gc', 1_700_000_000, 5, 5]]);
    assert.deepEqual(
      stalls.totals.filter(({ count }) => count > 0).map(({ event }) => event),
      ['pause-apply'],
    );
    assert.match(String(plain(await client.call('LATENCY', 'DOCTOR'))), /pause-gc: 1 latency spikes.*garbage/);
  });

  it('are all listed in the manual', () => {
    const page = readFileSync(new URL('../../docs/operations/latency.md', import.meta.url), 'utf8');
    const listed = [...page.matchAll(/^\| `(.*?)`/gm)].map(([, event]) => event);
    assert.deepEqual(listed.sort(), Object.keys(STALL_ADVICE).sort());
  });
});
