/** The code of the thread that fuzzes targets for fuzz.ts; see thread.ts. It runs as one bundle. */
import { readFileSync, realpathSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { parentPort, workerData } from 'node:worker_threads';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { keep, readCorpus } from './corpus.ts';
import { Coverage } from './coverage.ts';
import { fuzz } from './fuzzer.ts';
import { productCodeIn } from './product-code.ts';
import { runCountOf } from './target.ts';
import { targets } from './targets.ts';
import type { ThreadData, WorkOrder, WorkResult } from './thread.ts';

/** Inputs between two readings of the coverage, in a run that must not depend on time. */
const BATCH_COUNT = 50;

const { shared, program } = workerData as ThreadData;
const programUrl = pathToFileURL(realpathSync(program)).href;
const isProduct = productCodeIn(readFileSync(program, 'utf8'));
const coverage = new Coverage((url, offset) => url === programUrl && isProduct(offset));

async function work(order: WorkOrder): Promise<WorkResult> {
  const target = targets.find(({ name }) => name === order.target);
  if (target === undefined) throw new Error(`there is no target ${order.target}`);
  coverage.forget();
  const numbers = new Uint32Array(shared, 0, 2);
  const current = new Uint8Array(shared, 8);
  const { limit } = order;
  const corpus = readCorpus(target.name);
  const runCount = 'inputs' in limit ? runCountOf(target, corpus, limit.inputs) : 0;
  const startMs = performance.now();
  const { runs, found, failure } = await fuzz(target, {
    random: new SeededRandom(order.seed),
    corpus,
    coverage,
    ...('ms' in limit
      ? { isOver: () => performance.now() - startMs > limit.ms }
      : { isOver: (done: number) => done > runCount, batchCount: BATCH_COUNT }),
    onInput: (input) => {
      numbers[0] = (numbers[0] ?? 0) + 1;
      numbers[1] = Math.min(input.length, current.length);
      current.set(input.subarray(0, current.length));
    },
  });
  if (order.keepsFound) for (const input of found) keep(target.name, input);
  const shown = failure === null ? null : { input: failure.input, stack: describe(failure.error) };
  return { runs, found: found.length, functions: coverage.functionCount, failure: shown };
}

function describe(error: Error): string {
  const cause = error.cause instanceof Error ? `\ncaused by ${error.cause.stack ?? error.cause.message}` : '';
  return `${error.stack ?? error.message}${cause}`;
}

parentPort?.on('message', (order: WorkOrder) => {
  void work(order).then((result) => parentPort?.postMessage(result));
});
