/** The replies of the set commands, as a real Redis gives them: see golden/sets.txt and compat/comparisons/oracle/golden.ts. */
import { goldenSuite } from './golden-suite.ts';

describe('set commands answer as Redis', () => {
  goldenSuite('sets');
});
