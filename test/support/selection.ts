/**
 * Divides the tests into fast ones (`npm test`) and slow ones (`npm run test:slow`). A test is slow if its file is named
 * `*.slow.test.ts`, or if its title or that of a `describe` around it contains `@slow`.
 */
import type { Suite, Test } from 'mocha';

function isSlow(test: Test): boolean {
  return test.file?.includes('.slow.test.') === true || test.fullTitle().includes('@slow');
}

/** Removes the other tests from the suite. Mocha does not run the hooks of a suite without tests. */
export function selectTests(suite: Suite, speed: 'fast' | 'slow'): void {
  suite.tests = suite.tests.filter((test) => isSlow(test) === (speed === 'slow'));
  for (const inner of suite.suites) selectTests(inner, speed);
}
