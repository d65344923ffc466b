/** Connects the stall detector with the real event loop, V8, the kernel and LevelDB. */
import { openSync, readSync, stat } from 'node:fs';
import { type PerformanceEntry, PerformanceObserver, performance } from 'node:perf_hooks';
import { rethrowIfBug } from '../../base/assert.ts';
import { type StallSink, thread } from '../../base/stalls.ts';
import { SAMPLE_MS, StallDetector, type ThreadProbes } from './stall-detector.ts';

const COLLECTIONS_KEPT = 256;

/** Observes the calling thread until it ends, without keeping it alive. */
export function watchStalls(sink: StallSink, probes: ThreadProbes): void {
  const detector = new StallDetector(probes, sink);
  thread.observer = detector;
  const sample = (): void => {
    if (detector.sample() === 'timer') timer.refresh();
    // An unreferenced immediate runs in the next iteration, but does not cause one.
    else setImmediate(sample).unref();
  };
  const timer = setTimeout(sample, SAMPLE_MS).unref();
}

export function openThreadProbes(storeDirectory: string): ThreadProbes {
  const { nodeTiming } = performance;
  return {
    monotonicMs: () => performance.now(),
    idleMs: () => nodeTiming.idleTime,
    collectionMs: watchCollections(),
    schedulerTimes: openSchedulerTimes(),
    hasCompacted: (withinMs, done) => {
      const sinceMs = Date.now() - withinMs;
      // LevelDB has no call for this, but it logs a line for each table that it writes.
      stat(`${storeDirectory}/LOG`, (error, stats) => done(error === null && stats.mtimeMs >= sinceMs));
    },
  };
}

function watchCollections(): ThreadProbes['collectionMs'] {
  const recent: PerformanceEntry[] = [];
  const keep = (entries: readonly PerformanceEntry[]): void => {
    for (const entry of entries) if (recent.push(entry) > COLLECTIONS_KEPT) recent.shift();
  };
  const observer = new PerformanceObserver((list) => keep(list.getEntries()));
  observer.observe({ entryTypes: ['gc'] });
  return (fromMs, toMs, done) => {
    // Node.js creates the entry of a collection just before it runs the next immediates.
    setImmediate(() => {
      keep(observer.takeRecords());
      const within = recent.filter(({ startTime }) => startTime >= fromMs && startTime < toMs);
      done(within.reduce((sum, { duration }) => sum + duration, 0));
    });
  };
}

/** Only Linux has the file. A kernel that does not keep these times reports zeros. */
function openSchedulerTimes(): ThreadProbes['schedulerTimes'] {
  const buffer = Buffer.alloc(64);
  try {
    const file = openSync('/proc/thread-self/schedstat', 'r');
    const read: ThreadProbes['schedulerTimes'] = () => {
      const text = buffer.toString('latin1', 0, readSync(file, buffer, 0, buffer.length, 0));
      const [runningNs = 0, waitingNs = 0] = text.split(' ').map(Number);
      return runningNs > 0 ? { runningMs: runningNs / 1e6, waitingMs: waitingNs / 1e6 } : null;
    };
    // A sandbox may allow the opening and refuse the reading.
    read();
    return read;
  } catch (error) {
    rethrowIfBug(error);
    return () => null;
  }
}
