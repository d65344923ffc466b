/** Runs named checks, and keeps their result lines for the end of the output. */
import { inspect } from 'node:util';

import { keepEvidence } from '../../harness/process.ts';
import type { StepResult } from '../../harness/report.ts';

export const results: StepResult[] = [];

/** `run` may return a summary. Resolves with false if it fails. */
export async function check(name: string, run: () => Promise<unknown>): Promise<boolean> {
  const startMs = performance.now();
  try {
    const outcome = await run();
    const summary = typeof outcome === 'string' ? outcome : '';
    results.push({ name, verdict: 'passed', tookMs: performance.now() - startMs, summary });
    return true;
  } catch (error) {
    console.log(`${name}: ${inspect(error)}`);
    keepEvidence();
    const [summary = ''] = String(error).split('\n');
    results.push({ name, verdict: 'failed', tookMs: performance.now() - startMs, summary });
    return false;
  }
}
