/**
 * Divides the tests into fast ones (`npm test`), slow ones (`npm run test:slow`) and those that are longest or depend
 * on the machine (`npm run test:nightly`). A test is slow if its file is named `*.slow.test.ts`, or if its title or that
 * of a `describe` around it contains `@slow`. The word `nightly` marks a test in the same way, and takes precedence.
 */
import type { Suite, Test } from 'mocha';

function speedOf(test: Test): string {
  const isMarked = (mark: string): boolean =>
    test.file?.includes(`.${mark}.test.`) === true || test.fullTitle().includes(`@${mark}`);
  return ['nightly', 'slow'].find(isMarked) ?? 'fast';
}

/** Removes the other tests from the suite. Mocha does not run the hooks of a suite without tests. */
export function selectTests(suite: Suite, speed: string): void {
  suite.tests = suite.tests.filter((test) => speedOf(test) === speed);
  for (const inner of suite.suites) selectTests(inner, speed);
}
