/**
 * Checks a counter whose increments were repeated with KAHUNA.ONCE until they were answered. No outcome stays unknown,
 * so the counter must end exact, and all answers to one id must be the same.
 */
import { checkCounter } from './counter.ts';

export interface OnceIncrement {
  readonly id: string;
  /** The start of the first attempt, and the end of the first one that was answered. */
  readonly startMs: number;
  readonly endMs: number;
  /** The values that its attempts have returned; at least one. */
  readonly values: readonly number[];
}

export function checkOnce(key: string, increments: readonly OnceIncrement[], finalValue: number): readonly string[] {
  const differing = increments
    .filter(({ values }) => new Set(values).size > 1)
    .map(({ id, values }) => `counter ${key}: the id ${id} was answered with ${values.join(' and ')}`);
  const operations = increments.map(({ startMs, endMs, values }) => {
    return { kind: 'increment', startMs, endMs, value: values[0] ?? 0 } as const;
  });
  return [...differing, ...checkCounter(key, operations, finalValue)];
}
