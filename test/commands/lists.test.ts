/** The replies of the list commands, as a real Redis gives them: see golden/lists.txt and compat/comparisons/oracle/golden.ts. */
import { goldenSuite } from './golden-suite.ts';

describe('list commands answer as Redis', () => {
  goldenSuite('lists');
});
