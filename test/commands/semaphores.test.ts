/** The scenarios of semaphores and shared locks. Waiting is tested in locks.test.ts. */
import { goldenSuite } from './golden-suite.ts';

describe('semaphores', () => {
  goldenSuite('semaphores');
});
