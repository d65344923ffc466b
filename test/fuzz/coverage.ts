/**
 * Finds code that runs for the first time: V8's own block coverage, read between inputs. An input that reaches a new
 * block is worth keeping.
 *
 * A reading gives, for each function that ran since the last one, its blocks with counts. Blocks with count 0 are
 * listed only inside functions that ran. So for each function a list of intervals holds the parts that were never
 * reached; it only shrinks.
 */
import { Session } from 'node:inspector';

interface Interval {
  readonly start: number;
  readonly end: number;
}

interface FunctionCoverage {
  readonly ranges: readonly { readonly startOffset: number; readonly endOffset: number; readonly count: number }[];
}

export interface Reading {
  /** True if some code ran for the first time. */
  readonly isNew: boolean;
  note(): void;
}

export class Coverage {
  readonly #session = new Session();
  readonly #covers: (url: string, offset: number) => boolean;
  /** By function: its parts that have never run. */
  readonly #missing = new Map<string, readonly Interval[]>();

  /** `covers` chooses the functions that count, by their script and the offset at which they begin. */
  constructor(covers: (url: string, offset: number) => boolean) {
    this.#covers = covers;
    this.#session.connect();
    this.#session.post('Profiler.enable');
    this.#session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
  }

  /** Functions that have run at least once. */
  get functionCount(): number {
    return this.#missing.size;
  }

  /** Reads the code that ran since the last reading. New code counts as known only after `note`. */
  read(): Reading {
    const changes = new Map<string, readonly Interval[]>();
    this.#session.post('Profiler.takePreciseCoverage', (error, coverage) => {
      if (error !== null) throw new Error(`no coverage: ${error.message}`);
      for (const { url, functions } of coverage.result) {
        for (const one of functions) this.#compare(url, one, changes);
      }
    });
    return {
      isNew: changes.size > 0,
      note: () => {
        for (const [name, missing] of changes) this.#missing.set(name, missing);
      },
    };
  }

  /** From now on, all code counts as never run. */
  forget(): void {
    this.read();
    this.#missing.clear();
  }

  #compare(url: string, { ranges }: FunctionCoverage, changes: Map<string, readonly Interval[]>): void {
    const [whole] = ranges;
    if (whole === undefined || whole.count === 0 || !this.#covers(url, whole.startOffset)) return;
    const name = `${url}:${whole.startOffset}:${whole.endOffset}`;
    const now = unreached(ranges);
    const before = this.#missing.get(name);
    const both = before === undefined ? now : intersection(before, now);
    if (before === undefined || sizeOf(both) !== sizeOf(before)) changes.set(name, both);
  }

  close(): void {
    this.#session.disconnect();
  }
}

/** Ranges are nested, outer ones first: an inner one overrides the count of its part. */
function unreached(ranges: FunctionCoverage['ranges']): Interval[] {
  const missing: Interval[] = [];
  for (const { startOffset, endOffset, count } of ranges) {
    if (count === 0) missing.push({ start: startOffset, end: endOffset });
  }
  return missing.sort((a, b) => a.start - b.start);
}

function intersection(a: readonly Interval[], b: readonly Interval[]): Interval[] {
  const both: Interval[] = [];
  for (const one of a) {
    for (const other of b) {
      const start = Math.max(one.start, other.start);
      const end = Math.min(one.end, other.end);
      if (start < end) both.push({ start, end });
    }
  }
  return both;
}

function sizeOf(intervals: readonly Interval[]): number {
  return intervals.reduce((sum, { start, end }) => sum + end - start, 0);
}
