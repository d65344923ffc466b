/**
 * Runs the server in a worker thread, because only there can a program choose the limit of its heap.
 *
 * Short values live on V8's heap. The main thread's heap is limited to at most 4 GB when Node.js starts, and no flag
 * that is set later changes that. A child process with other flags would not be the process that the user started and
 * signals. `process.execve` is experimental. The thread is used whatever `maxmemory` says, because CONFIG SET
 * may raise it. The limit reserves no memory; node/memory/memory-ceiling.ts keeps values within what the machine has.
 *
 * The main thread passes on signals, which threads do not receive, keeps LevelDB's code loaded, and exits with the
 * thread's exit code.
 */
import { createRequire } from 'node:module';
import { parentPort, Worker } from 'node:worker_threads';
import { FATAL_EXIT_CODES } from '../base/platform.ts';
import { machineMemoryBytes } from '../node/memory/machine-memory.ts';

const SIGNALS = ['SIGHUP', 'SIGINT', 'SIGTERM'] as const;
type Signal = (typeof SIGNALS)[number];

/** Above 1, so that the machine's memory is reached before V8 spends its time on collections near the limit. */
const HEAP_PER_MEMORY = 1.25;
/** V8's own limit is higher, but gains no speed (bench: compat/bench/runtime-flags.ts). */
const YOUNG_MB_MAX = 48;
const YOUNG_PER_MEMORY = 1 / 64;
/** Leaves JavaScript the stack that it has on a main thread, for which the limits of Lua scripts are made. */
const STACK_MB = 1.15;
/** A call that takes longer is blocked, for example because the configuration file is a pipe or a terminal. */
const BLOCKED_MS = 2_500;
/** Time for the thread's last output to reach a slow reader. */
const OUTPUT_MS = 1_000;

/** Called on the main thread; `entry` is the file that the thread runs. */
export function runServerThread(entry: URL): void {
  let blockingSinceMs = Number.POSITIVE_INFINITY;
  for (const signal of SIGNALS) {
    process.on(signal, () => {
      thread.postMessage(signal);
      if (signal === 'SIGHUP') return;
      setInterval(() => {
        if (performance.now() - blockingSinceMs > BLOCKED_MS) dieOf(signal);
      }, BLOCKED_MS).unref();
    });
  }
  const machineBytes = machineMemoryBytes();
  // This also opens process.stdout, which makes a pipe non-blocking, as node/logging/log-output.ts needs it.
  const thread = new Worker(entry, {
    argv: process.argv.slice(2),
    trackUnmanagedFds: false,
    resourceLimits: {
      maxOldGenerationSizeMb: Math.ceil((HEAP_PER_MEMORY * machineBytes) / 2 ** 20),
      maxYoungGenerationSizeMb: Math.min(YOUNG_MB_MAX, Math.ceil((YOUNG_PER_MEMORY * machineBytes) / 2 ** 20)),
      stackSizeMb: STACK_MB,
    },
  });
  thread.on('message', (isBlocking: boolean) => {
    blockingSinceMs = isBlocking ? performance.now() : Number.POSITIVE_INFINITY;
  });
  let hasFailed = false;
  const report = (error: Error): void => {
    hasFailed = true;
    process.stderr.write(`kahuna-server: ${error.stack || error.message}\n`);
  };
  thread.on('error', report);
  thread.on('exit', (code) => {
    process.exitCode = hasFailed ? FATAL_EXIT_CODES.invariant : code;
    setTimeout(() => process.exit(), OUTPUT_MS).unref();
  });
  // Node.js unloads an addon when the last worker that uses it ends, but never one of the main thread. LevelDB's
  // compaction thread outlives the database, and would crash the process if its code were gone.
  Promise.try(createRequire(import.meta.url), 'level').catch(report);
}

/** `process.exit` would wait for the blocked thread. */
function dieOf(signal: Signal): void {
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
}

/** Called on the server's thread. In a worker, signals that have arrived since the start are delivered first. */
export function onSignal(handle: (signal: Signal) => void): void {
  if (parentPort !== null) parentPort.on('message', handle);
  else for (const signal of SIGNALS) process.on(signal, handle);
}

/** Called on the server's thread. If `call` blocks it, SIGTERM and SIGINT still end the process. */
export function interruptibly<T>(call: () => T): T {
  if (parentPort !== null) parentPort.postMessage(true);
  try {
    return call();
  } finally {
    if (parentPort !== null) parentPort.postMessage(false);
  }
}
