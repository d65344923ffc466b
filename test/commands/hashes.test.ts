/** The replies of the hash commands, as a real Redis gives them: see golden/hashes.txt and compat/comparisons/oracle/golden.ts. */
import { goldenSuite } from './golden-suite.ts';

describe('hash commands answer as Redis', () => {
  goldenSuite('hashes');
});
