/** Reading streams, and their consumer groups, as a real Redis does: see golden/stream-groups.txt and compat/comparisons/oracle/golden.ts. */
import { goldenSuite } from './golden-suite.ts';

describe('commands that read streams answer as Redis', () => {
  goldenSuite('stream-groups');
});
