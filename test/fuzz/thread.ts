/**
 * A thread that fuzzes one target after the other, and its supervisor. An endless input cannot be stopped from within,
 * and an input that ends the thread cannot be reported from there. So the present input lies in shared memory.
 */
import { Worker } from 'node:worker_threads';

export interface WorkOrder {
  readonly target: string;
  readonly seed: number;
  readonly limit: { readonly ms: number } | { readonly inputs: number };
  readonly keepsFound: boolean;
}

export interface ThreadData {
  /** u32 number of the run, u32 bytes of its input, the input. */
  readonly shared: SharedArrayBuffer;
  /** The path of the thread's own code. */
  readonly program: string;
}

export interface WorkResult {
  readonly runs: number;
  readonly found: number;
  readonly functions: number;
  readonly failure: { readonly input: Uint8Array; readonly stack: string } | null;
}

const SHARED_INPUT_BYTES = 1024 * 1024;
const LOOK_MS = 500;
/** A reading of the coverage visits every function that the thread has run, so a large target slows all later ones. */
const FUNCTIONS_MAX = 400;

/** Loading the code takes longer than most targets run, so a thread serves many of them. */
export class FuzzThread {
  readonly #program: string;
  readonly #shared = new SharedArrayBuffer(8 + SHARED_INPUT_BYTES);
  readonly #numbers = new Uint32Array(this.#shared, 0, 2);
  #worker: Worker | null = null;

  /** `program` is the path of a JavaScript file that answers each WorkOrder with a WorkResult. */
  constructor(program: string) {
    this.#program = program;
  }

  /** Ends the thread if one input takes longer than `stuckMs`. Rejects if the thread ends before its first input. */
  async run(order: WorkOrder, stuckMs: number): Promise<WorkResult> {
    this.#numbers.fill(0);
    const workerData: ThreadData = { shared: this.#shared, program: this.#program };
    this.#worker ??= new Worker(this.#program, { workerData });
    this.#worker.postMessage(order);
    const outcome = await this.#outcomeOf(this.#worker, stuckMs);
    if (typeof outcome !== 'string' && outcome.failure === null && outcome.functions <= FUNCTIONS_MAX) return outcome;
    await this.close();
    if (typeof outcome !== 'string') return outcome;
    const [runs = 0, size = 0] = this.#numbers;
    if (runs === 0) throw new Error(outcome);
    const input = Buffer.from(this.#shared.slice(8, 8 + size));
    return { runs, found: 0, functions: 0, failure: { input, stack: outcome } };
  }

  async close(): Promise<void> {
    await this.#worker?.terminate();
    this.#worker = null;
  }

  /** The result, or the reason why there is none. */
  #outcomeOf(worker: Worker, stuckMs: number): Promise<WorkResult | string> {
    return new Promise((resolve) => {
      let last = 0;
      let lastChange = performance.now();
      const look = (): void => {
        if (this.#numbers[0] !== last) {
          last = this.#numbers[0] ?? 0;
          lastChange = performance.now();
        } else if (last > 0 && performance.now() - lastChange > stuckMs) end(`it did not end within ${stuckMs} ms`);
      };
      const watch = setInterval(look, Math.min(LOOK_MS, stuckMs));
      const died = (error: unknown): void =>
        end(`the thread died: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`);
      const exited = (code: number): void => end(`the thread ended with code ${code}`);
      const end = (outcome: WorkResult | string): void => {
        clearInterval(watch);
        worker.off('message', end).off('error', died).off('exit', exited);
        resolve(outcome);
      };
      worker.on('message', end).on('error', died).on('exit', exited);
    });
  }
}
