/** The replies of the stream commands, as a real Redis gives them: see golden/streams.txt, and compat/comparisons/oracle/golden.ts. */
import { goldenSuite } from './golden-suite.ts';

describe('stream commands answer as Redis', () => {
  goldenSuite('streams');
});
