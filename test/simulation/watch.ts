/**
 * Watches the running seeds from a thread of its own: if one tick never ends, code in the main thread cannot report it.
 * The same holds if a seed uses up the memory. The thread reports the seed, then ends the process with SIGKILL.
 */
import { Worker } from 'node:worker_threads';

const BEAT_MS = 1_000;
/** Checks of a run may block the main thread for some seconds. */
const SILENCE_MAX_MS = 180_000;
const RESIDENT_BYTES_MAX = 6 * 1024 ** 3;

/** Plain JavaScript, because a thread started from a bundle has no file of its own. */
const LOOK = `
const { workerData: { shared, silenceMaxMs, residentBytesMax, flags } } = require('node:worker_threads');
const { writeSync } = require('node:fs');
const numbers = new Uint32Array(shared);
let beat = 0;
let sinceMs = performance.now();
const end = (reason) => {
  const seed = numbers[1];
  writeSync(1, \`seed \${seed} does not end: \${reason}\\nreplay: npm run simulate -- --seed \${seed}\${flags} --trace\\n\`);
  process.kill(process.pid, 'SIGKILL');
};
setInterval(() => {
  if (process.memoryUsage.rss() > residentBytesMax) {
    end(\`it takes more than \${residentBytesMax} bytes of memory\`);
  } else if (numbers[0] !== beat) {
    beat = numbers[0];
    sinceMs = performance.now();
  } else if (performance.now() - sinceMs > silenceMaxMs) {
    end(\`nothing else ran for \${silenceMaxMs} ms\`);
  }
}, ${BEAT_MS});`;

/**
 * Call the result for each seed that begins. The process may be ended at any time after that. `flags` become part of
 * the command that replays the seed.
 */
export function watchSeeds(
  silenceMaxMs = SILENCE_MAX_MS,
  residentBytesMax = RESIDENT_BYTES_MAX,
  flags = '',
): (seed: number) => void {
  const shared = new SharedArrayBuffer(8);
  const numbers = new Uint32Array(shared);
  const beat = (): void => {
    numbers[0] = (numbers[0] ?? 0) + 1;
  };
  // Without the loaders of the main thread: they would need answers from it, which may never come.
  new Worker(LOOK, { eval: true, execArgv: [], workerData: { shared, silenceMaxMs, residentBytesMax, flags } }).unref();
  setInterval(beat, BEAT_MS).unref();
  return (seed) => {
    numbers[1] = seed;
    beat();
  };
}
