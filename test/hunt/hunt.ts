/**
 * The hunt for a planted bug: runs consecutive seeds with the bug, and counts how often it is caught. Only a checker that
 * the bug names counts, because a bug that merely trips an assertion proves nothing about the checker that it aims at.
 */

export interface HuntedBug {
  readonly name: string;
  /** The checkers of which one must catch the bug. */
  readonly caughtBy: readonly string[];
  /** The budget: the hunt gives up after this many seeds. */
  readonly seedsMax: number;
  /** Runs one seed with the bug, and returns the checkers that found a violation. */
  run(seed: number): Promise<readonly string[]>;
}

export interface HuntResult {
  readonly seedCount: number;
  /** The seeds with which a named checker caught the bug. */
  readonly catches: readonly number[];
  /** For each checker that found a violation, named or not, the number of seeds with which it did. */
  readonly findings: ReadonlyMap<string, number>;
}

/** Stops when the bug has been caught `catchesMax` times, or at the end of its budget. */
export async function hunt(bug: HuntedBug, fromSeed: number, catchesMax: number): Promise<HuntResult> {
  const catches: number[] = [];
  const findings = new Map<string, number>();
  let seedCount = 0;
  while (seedCount < bug.seedsMax && catches.length < catchesMax) {
    const seed = fromSeed + seedCount++;
    const checkers = await bug.run(seed);
    for (const checker of checkers) findings.set(checker, (findings.get(checker) ?? 0) + 1);
    if (checkers.some((checker) => bug.caughtBy.includes(checker))) catches.push(seed);
  }
  return { seedCount, catches, findings };
}

export function describeHunt({ name, caughtBy }: HuntedBug, { seedCount, catches, findings }: HuntResult): string {
  const others = [...findings].filter(([checker]) => !caughtBy.includes(checker));
  return [
    `${catches.length > 0 ? 'PASSED' : 'FAILED'}  ${name}: caught by ${caughtBy.join(' or ')}`,
    ` with ${catches.length} of ${seedCount} seeds${catches.length > 0 ? ` (${catches.join(', ')})` : ''}`,
    ...others.map(([checker, count]) => `; by ${checker} with ${count}`),
  ].join('');
}
