/**
 * A thread that fuzzes one target, and its supervisor. An endless input cannot be stopped from within, and an input
 * that ends the thread cannot be reported from there. So the present input lies in shared memory.
 */
import { Worker } from 'node:worker_threads';

export interface WorkOrder {
  readonly target: string;
  readonly seed: number;
  readonly limit: { readonly ms: number } | { readonly inputs: number };
  readonly keepsFound: boolean;
  /** u32 number of the run, u32 bytes of its input, the input. */
  readonly shared: SharedArrayBuffer;
}

export interface WorkResult {
  readonly runs: number;
  readonly found: number;
  readonly functions: number;
  readonly failure: { readonly input: Uint8Array; readonly stack: string } | null;
}

const SHARED_INPUT_BYTES = 1024 * 1024;
const LOOK_MS = 500;

/**
 * Runs `program`, which is JavaScript and posts a WorkResult; ends it if one input takes longer than `stuckMs`. Rejects
 * if there was no result.
 */
export function runThread(program: string, order: Omit<WorkOrder, 'shared'>, stuckMs: number): Promise<WorkResult> {
  const shared = new SharedArrayBuffer(8 + SHARED_INPUT_BYTES);
  const numbers = new Uint32Array(shared, 0, 2);
  const worker = new Worker(program, { eval: true, workerData: { ...order, shared } satisfies WorkOrder });
  return new Promise((resolve, reject) => {
    let last = 0;
    let lastChange = performance.now();
    const fail = (stack: string): void => {
      const [runs = 0, size = 0] = numbers;
      if (runs === 0) reject(new Error(stack));
      else resolve({ runs, found: 0, functions: 0, failure: { input: Buffer.from(shared.slice(8, 8 + size)), stack } });
    };
    const watch = setInterval(
      () => {
        if (numbers[0] !== last) {
          last = numbers[0] ?? 0;
          lastChange = performance.now();
        } else if (last > 0 && performance.now() - lastChange > stuckMs) {
          fail(`it did not end within ${stuckMs} ms`);
          void worker.terminate();
        }
      },
      Math.min(LOOK_MS, stuckMs),
    );
    worker.once('message', resolve);
    worker.once('error', (error) => {
      fail(`the thread died: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`);
    });
    worker.once('exit', (code) => {
      clearInterval(watch);
      // If the thread has posted its result, this has no effect.
      fail(`the thread ended with code ${code}`);
    });
  });
}
