/**
 * Limits V8's marking and its optimizing compiler to half of the cores each. They would use four threads, and on a small
 * machine leave no core for requests until they are done.
 */
import { availableParallelism } from 'node:os';
import { setFlagsFromString } from 'node:v8';

const THREADS_DEFAULT = 4;

/** Call it before the server's thread is created. */
export function limitHelperThreads(): void {
  const count = Math.ceil(availableParallelism() / 2);
  if (count >= THREADS_DEFAULT) return;
  setFlagsFromString(`--concurrent-marking-max-worker-num=${count}`);
  // A scavenge waits for its helpers, and with two cores these often wait for a core (bench: compat/bench/latency).
  if (count === 1) setFlagsFromString('--no-parallel-scavenge');
  // Node.js 20 does not have this flag.
  if (!process.versions.v8.startsWith('11.')) setFlagsFromString(`--concurrent-turbofan-max-threads=${count}`);
}
