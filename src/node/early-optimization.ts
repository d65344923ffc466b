/**
 * Makes V8 optimize functions earlier. In Node.js 20 it has no compiler between the baseline and the optimizing one,
 * and waits for thousands of calls. A request passes through hundreds of short functions, and many of them run only
 * once for each batch, so a node would need a long time under load to reach its full speed. This gains a tenth
 * to a fifth during its first 200,000 writes (bench: compat/bench, SET on three nodes).
 *
 * The compiler's threads compete with the node for CPU time. A node that starts under load needs that time to replay
 * its log and to catch up, so it keeps V8's default until then, which optimizes only the hottest functions.
 */
import { setFlagsFromString } from 'node:v8';

/** Bytes of bytecode that a function executes between two checks whether to optimize it. V8's default is 67,584. */
const INTERRUPT_BUDGET = 12_000;
/** Time from the readiness of a node until it lowers the budget. */
const DELAY_MS = 10_000;

/** Called when the node is ready. Does not keep the process alive. */
export function optimizeEarly(): void {
  // Later versions do not have this flag.
  if (!process.versions.v8.startsWith('11.3.')) return;
  setTimeout(() => setFlagsFromString(`--interrupt-budget=${INTERRUPT_BUDGET}`), DELAY_MS).unref();
}
