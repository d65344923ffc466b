/**
 * Real stalls. On a busy machine any of them may rightly be blamed on the CPU, so each is repeated until it is named.
 * That ends on any machine only if the work fits into one time slice of the scheduler. Longer work needs a free core.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { utimesSync } from 'node:fs';
import { waitFor } from '../../compat/harness/wait.ts';
import { startServer } from '../../src/embed/index.ts';
import { createDatabase } from '../../src/node/leveldb/database.ts';
import { openThreadProbes } from '../../src/node/stalls/watch-stalls.ts';
import { ask, useFolder } from '../embed/host.ts';

type Server = Awaited<ReturnType<typeof startServer>>;

/** Repeats `provoke` until the node has recorded the event with at least this duration. */
async function expectStall(event: string, ms: number, provoke: (server: Server) => unknown): Promise<void> {
  const server = await startServer({ 'latency-monitor-threshold': ms });
  try {
    await ask(server.url, 'LATENCY', 'RESET');
    await waitFor({ what: event, timeoutMs: 30_000 }, async () => {
      await provoke(server);
      return ((await ask(server.url, 'LATENCY', 'HISTORY', event)) as unknown[]).length > 0;
    });
  } finally {
    await server.close();
  }
}

function computeWithoutPause(url: string, ms: number): Promise<unknown> {
  const script = 'coroutine.wrap(function() local t = os.clock() + ARGV[1] / 1000 while os.clock() < t do end end)()';
  return ask(url, 'EVAL', script, '0', String(ms));
}

describe('a real node', () => {
  const folder = useFolder();

  it('names a script', () => expectStall('pause-script', 1, ({ url }) => computeWithoutPause(url, 2)));

  it('reports a long script that cannot pause as one stall @nightly', () =>
    expectStall('pause-script', 90, ({ url }) => computeWithoutPause(url, 100)));

  it('names the time for which it was stopped', () =>
    expectStall('pause-cpu', 250, ({ pid }) =>
      execFileSync('sh', ['-c', `kill -STOP ${pid}; sleep 0.4; kill -CONT ${pid}`]),
    ));

  it('names a garbage collection', () => {
    const members = Array.from({ length: 100 }, (_, i) => `member ${i}`);
    let count = 0;
    return expectStall('pause-gc', 2, async ({ url }) => {
      for (let i = 0; i < 100; i++) await ask(url, 'SADD', `set ${count++}`, ...members);
    });
  });

  it('names the application of a large write', () => {
    const words = Array.from({ length: 10_000 }, (_, i) => `{a}${i}`);
    return expectStall('pause-apply', 1, ({ url }) => ask(url, 'MSET', ...words));
  });

  it('tells a compaction of LevelDB from a write', async () => {
    const database = createDatabase(folder(), { cacheSize: 2 ** 20, writeBufferSize: 2 ** 20 });
    const probes = openThreadProbes(folder());
    const hasCompacted = () => new Promise((resolve) => probes.hasCompacted(60_000, resolve));
    await database.open();
    try {
      utimesSync(`${folder()}/LOG`, 0, 0);
      await database.put(Buffer.of(1), Buffer.of(1));
      assert.equal(await hasCompacted(), false);
      await database.compactRange(Buffer.of(0), Buffer.of(2));
      assert.equal(await hasCompacted(), true);
    } finally {
      await database.close();
    }
  });
});
